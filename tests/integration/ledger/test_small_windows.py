"""A `window` that is too small in the settings of a node or a validator."""

import asyncio
import json
import signal
from pathlib import Path

import numpy as np
from msgspec.structs import replace

from ledger_core import record_ids
from tangleway.node import ValidatorSettings
from tangleway.node.settings import LimitSettings
from tangleway.settings import dump, load
from tests.integration.support.validator_processes import Validator, policy_of, put_policy
from tests.support.processes.node_process import ANN, BEN, END_S, NodeSite, running_node

WINDOW = 1_000
"""The smallest window that settings may name; the ledger needs more."""


def warnings(log: str) -> list[str]:
    """Return what a process has said about its window."""
    lines = [json.loads(line) for line in log.splitlines()]
    return [line["message"] for line in lines if line["event"] == "window"]


async def pay_on_old_parents(site: NodeSite) -> None:
    """Pay 1,600 times, then with parents that are 1,550 records older, as vouchers do all day."""
    records = np.stack([site.pay(ANN, BEN, sequence=number) for number in range(1_600)])
    parents = record_ids(records[50]).tobytes(), record_ids(records[51]).tobytes()
    async with site.client() as client:
        for some in np.split(records, 16):
            assert all(each.is_accepted for each in await client.submit(some))
        (last,) = await client.submit(site.pay(ANN, BEN, sequence=1_600, parents=parents))
        assert last.position == 1_601


async def test_too_small_transaction_window_is_increased_with_a_warning_and_the_node_restarts(
    tmp_path: Path,
) -> None:
    """A validator that checks the whole ledger at once still signs it."""
    policy = put_policy(tmp_path, policy_of(("city",), quorum=1))
    limits = LimitSettings(window=WINDOW)
    async with running_node(tmp_path, policy_file=policy, limits=limits) as site:
        await pay_on_old_parents(site)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        await asyncio.to_thread(site.start)

        city = Validator("city", tmp_path / "city")
        city.prepare(site)
        file = city.folder / "validator.toml"
        settings = load(file, ValidatorSettings, environment={})
        file.write_text(dump(replace(settings, window=WINDOW)))
        await asyncio.to_thread(city.start)
        try:
            async with site.client() as client:
                await client.final(1_601, timeout_s=END_S)
        finally:
            city.end(signal.SIGKILL)

    said = (
        "With window = 1000, the ledger might not open again, so 4096 is used: set at least that."
    )
    assert warnings(site.log) == [said, said], "once for each start"
    assert (warnings(city.log), city.alarms()) == ([said], [])
