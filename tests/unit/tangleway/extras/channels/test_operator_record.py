"""What the operator said and the site drew is kept, and can be checked offline."""

import asyncio
import random
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import structlog

from charger_agent.sale.charging_seller import ChargingSeller
from ledger_core import KeyPair
from tangleway.capacity import OperatorLink, OperatorSettings
from tangleway.extras.channels import Channel, Commitments
from tangleway.extras.channels.evidence import read_evidence
from tangleway.extras.channels.frames import SealedMessage, SliceKey, open_message
from tangleway.extras.channels.operator_record import OperatorRecord
from tangleway.extras.channels.verification import verify_evidence
from tangleway.node import LedgerClient
from tangleway.runtime import DevicePorts, end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.support.patience import until
from tests.support.town.shops import charger

pytestmark = pytest.mark.heavy

PAIR = KeyPair.from_seed(bytes(32))
CHANNEL = Channel("town", "operator", PAIR.public_key)


def messages(path: Path) -> list[str]:
    """Return what a file of evidence says."""
    return [
        open_message(
            CHANNEL,
            key := SliceKey(int(piece.note.split("\n")[1][6:]), piece.key[:32], piece.key[32:]),
            SealedMessage(key.number, place, data),
        ).decode()
        for piece in read_evidence(path)
        for place, data in enumerate(piece.messages)
    ]


def recording(
    clock: ManualClock, path: Path, **ports: object
) -> tuple[OperatorLink, OperatorRecord]:
    """Return a site's way to its operator, who limits it after a minute, and the record of that."""
    options = {"orders": [{"at_s": 60, "limit_w": 10_000}]}
    operator = OperatorSettings(driver="simulated", options=options)
    settings = charger("mill", operator=operator)
    seller = ChargingSeller(
        settings, DevicePorts(clock=clock, random=random.Random(1)), account=PAIR.public_key
    )
    log = structlog.get_logger()
    values = {"clock": clock, "settings": settings, "key_pair": PAIR, "boot": 1, "log": log}
    runtime = SimpleNamespace(**(values | {"ledger": None} | ports))
    assert seller.power.operator is not None
    record = OperatorRecord(seller, seller.power.operator, runtime, path=path)  # type: ignore[arg-type]
    return seller.power.operator, record


async def test_curtailment_and_drawn_power_are_recorded_as_tamper_evident_proof(
    tmp_path: Path,
) -> None:
    clock, path = ManualClock(), tmp_path / "mill.operator.jsonl"
    operator, record = recording(clock, path)
    running = [asyncio.create_task(each) for each in (operator.run(), record.run())]
    for _ in range(8):
        await pass_turns()
        await clock.advance(120)
    await end_tasks(*running)
    said = messages(path)
    assert '"state":"limited","allowed_w":10000' in said[-3]
    for drawn in said[-2:]:  # The first quarter hour, and what has run of the second.
        assert '"allowed_w":10000,"highest_w":0,"energy_wh":0' in drawn
    found = verify_evidence(CHANNEL, read_evidence(path))
    assert (found.faults, found.messages) == ([], len(said))
    path.write_text(path.read_text().replace("slice ", "slice 1", 1))
    assert verify_evidence(CHANNEL, read_evidence(path)).faults


async def test_unreachable_node_is_retried_and_logs_one_warning(tmp_path: Path) -> None:
    clock, turns = ManualClock(), Mock(side_effect=nullcontext)
    node = LedgerClient("tcp://127.0.0.1:9", node_key=PAIR.public_key, timeout_s=0.05)

    async def has_tried_again() -> bool:
        await clock.advance(30)
        return turns.call_count == 3

    with structlog.testing.capture_logs() as lines:
        async with node:
            wallet = SimpleNamespace(turn=turns)
            _, record = recording(clock, tmp_path / "record", ledger=node, wallet=wallet)
            running = asyncio.create_task(record.run())
            await until(has_tried_again)
            await end_tasks(running)
    [warning] = [each for each in lines if each["log_level"] == "warning"]
    assert warning["event"] == "the ledger has not confirmed the record yet"
    assert warning["reason"]


async def test_final_power_report_is_committed_to_the_ledger_on_shutdown(
    tmp_path: Path, monkeypatch
) -> None:
    clock, path, committed = ManualClock(), tmp_path / "record", []

    async def commit(self: Commitments) -> None:
        committed.extend(self._waiting)
        self._waiting.clear()

    monkeypatch.setattr(Commitments, "commit", commit)
    ports = {"ledger": Mock(spec=LedgerClient), "wallet": SimpleNamespace(turn=nullcontext)}
    operator, record = recording(clock, path, **ports)
    running = [asyncio.create_task(each) for each in (operator.run(), record.run())]
    await pass_turns()
    await clock.advance(70)
    await end_tasks(*running)
    pieces = list(read_evidence(path))
    assert '"allowed_w":10000,"highest_w":0' in messages(path)[-1]
    assert len(committed) == len(pieces)
