"""What counts as final: only what the agent's own policy says."""

import asyncio
import stat
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from ledger_core import (
    CheckFailedError,
    KeyPair,
    NoteSignatureError,
    Policy,
    Receipt,
    RefusedError,
    UnavailableError,
    log_key,
    record_ids,
)
from tangleway.runtime import Proofs, ReceiptFolder, Wallet
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.runtime.errors import ReceiptUnwritableError
from tangleway.runtime.ledger.proofs import FINAL_S
from tests.support.town.memory_ledger import NETWORK, POLICY, TREASURY, MemoryLedger

PAYEE = KeyPair.from_seed(bytes([1] * 32)).public_key

FOREIGN = Policy(log_key("town", PAYEE))
"""A policy that trusts another log."""


class World:
    """A ledger with one payment."""

    def __init__(self) -> None:
        self.clock = ManualClock()
        self.ledger = MemoryLedger(self.clock)
        self.wallet = Wallet(TREASURY, self.ledger, clock=self.clock, network_number=NETWORK)
        self.payment = bytes(32)

    async def pay(self) -> None:
        """Make the payment."""
        async with self.wallet.turn():
            record = await self.wallet.sign_transfer(
                target=PAYEE, amount=1, digest=bytes(32), valid_for_s=60
            )
        await self.wallet.submit(record)
        self.payment = record_ids(record)[0].tobytes()

    def proofs(self, policy: Policy = POLICY, final_from: int | None = None) -> Proofs:
        """Return what an agent can prove."""
        return Proofs(self.ledger, policy, clock=self.clock, final_from=final_from)


@pytest.fixture
async def world() -> World:
    """Return a ledger with one payment."""
    world = World()
    await world.pay()
    return world


async def test_receipt_is_accepted_only_if_signed_by_the_trusted_log(world: World) -> None:
    receipt = await world.proofs().receipt(world.payment)
    assert receipt.position == 1
    with pytest.raises(NoteSignatureError):
        await world.proofs(FOREIGN).receipt(world.payment)


async def test_receipt_for_another_transaction_is_rejected(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = await world.ledger.receipt(next(iter(world.ledger.records)))

    async def answer(_: bytes) -> Receipt | None:
        return other

    monkeypatch.setattr(world.ledger, "receipt", answer)
    with pytest.raises(CheckFailedError, match="the receipt of another transaction"):
        await world.proofs().receipt(world.payment)


async def test_unknown_not_yet_final_and_pruned_payments_raise_distinct_errors(
    world: World,
) -> None:
    with pytest.raises(UnavailableError, match="the node does not have this transaction"):
        await world.proofs().receipt(bytes(32))
    world.ledger.final_size = 1
    with pytest.raises(UnavailableError, match="no quorum stands over it yet"):
        await world.proofs().receipt(world.payment)
    world.ledger.pruned = {world.payment}
    with pytest.raises(RefusedError, match="pruned"):
        await world.proofs().receipt(world.payment)


@pytest.mark.parametrize(
    ("final_from", "amount", "waits"),
    [(None, 10**15, False), (0, 0, True), (5, 4, False), (5, 5, True)],
)
def test_amounts_at_or_above_the_threshold_wait_for_finality(
    final_from: int | None, amount: int, *, waits: bool
) -> None:
    """Without a threshold, no amount waits."""
    assert World().proofs(final_from=final_from).waits_for_final(amount) is waits


async def ended(world: World, waiting: Awaitable[str], limit_s: float) -> str:
    """Return what a wait came to within a time. [real s]"""
    task = asyncio.ensure_future(waiting)
    for _ in range(int(limit_s * 10)):
        await pass_turns()
        if task.done():
            break
        await world.clock.advance(0.1)
    assert task.done(), f"it did not end within {limit_s} s"
    return task.result()


async def test_wait_for_finality_succeeds_after_an_outage_and_a_late_quorum(world: World) -> None:
    world.ledger.final_size, world.ledger.offline = 1, 3
    waiting = asyncio.ensure_future(world.proofs().until_final(world.payment))
    await pass_turns()
    await world.clock.advance(2)
    world.ledger.final_size = None
    assert await ended(world, waiting, 1) == ""


Trouble = Callable[[World], Policy]


def not_final(world: World) -> Policy:
    """Let no quorum stand over the payment."""
    world.ledger.final_size = 1
    return POLICY


def offline(world: World) -> Policy:
    """Let the node vanish."""
    world.ledger.offline = 10**9
    return POLICY


def lying(_: World) -> Policy:
    """Let the node show signatures that prove nothing."""
    return FOREIGN


@pytest.mark.parametrize(
    ("trouble", "words"),
    [
        (not_final, "no quorum stands"),
        (offline, "the node is away"),
        (lying, "is not signed with the trusted key of the log"),
    ],
)
async def test_wait_for_finality_times_out_with_the_reason(
    world: World, trouble: Trouble, words: str
) -> None:
    policy = trouble(world)
    reason = await ended(world, world.proofs(policy).until_final(world.payment), FINAL_S + 1)
    assert words in reason


async def test_wait_for_finality_ends_at_once_for_a_pruned_payment(world: World) -> None:
    world.ledger.pruned = {world.payment}
    assert "pruned" in await ended(world, world.proofs().until_final(world.payment), 0.1)


async def test_receipt_file_and_folder_are_readable_only_by_their_owner(tmp_path: Path) -> None:
    """The folder is created when needed, and no temporary file remains."""
    folder = tmp_path / "deep" / "receipts"
    await ReceiptFolder(folder).keep("a.json", b"one")
    await ReceiptFolder(folder).keep("a.json", b"two")
    assert [file.name for file in folder.iterdir()] == ["a.json"]
    assert (folder / "a.json").read_bytes() == b"two"
    assert stat.S_IMODE((folder / "a.json").stat().st_mode) == 0o600
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700


async def test_unwritable_receipt_folder_raises_an_error_with_its_path(tmp_path: Path) -> None:
    (tmp_path / "receipts").write_bytes(b"a file")
    with pytest.raises(ReceiptUnwritableError, match=r"cannot write a receipt to .*receipts"):
        await ReceiptFolder(tmp_path / "receipts").keep("a.json", b"one")
    assert (tmp_path / "receipts").read_bytes() == b"a file"
