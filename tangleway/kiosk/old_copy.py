"""A kiosk whose journal lacks some of its payments: it is an old copy, or a second one is running.

The kiosk recognises its own payments on the ledger (`SignedPayments`). If it finds unknown ones at
its start, its journal comes from a backup. The ledger does not say which cards have paid, so the
cards keep their balances of the backup, and the kiosk saves and logs a `JournalGap`: what visitors
may now spend a second time. If unknown payments appear later, another copy of the kiosk is selling,
and this one stops.
"""

from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from ledger_core import Kind, Records, TanglewayError, format_money, record_ids
from ledger_core.units import US_PER_S
from tangleway.kiosk.errors import SecondKioskError
from tangleway.runtime import (
    Forgotten,
    JournalNotes,
    JournalReader,
    Runtime,
    SignedPayments,
    Wallet,
    latest_first,
    reclaim_lost_holds,
    search_holds_again,
)
from tangleway.runtime.journal.note_kinds import NoteKind

CHECK_INTERVAL_S = 10.0
"""Interval between two checks for a second kiosk, each a single request to the node. [real s]"""


class JournalGap(msgspec.Struct, frozen=True, kw_only=True):
    """The payments that a kiosk made after its journal was copied."""

    first_us: int
    """The time of the first one. [µs since 1970]"""
    last_us: int
    """The time of the last one. [µs since 1970]"""
    payments: int
    """Their number."""
    spent: int
    """Their sum, without the money that has come back. [base units]"""
    is_complete: bool
    """False if the node has pruned records that may belong to the gap."""

    def statement(self) -> str:
        """Return what the gap means for the kiosk's owner."""
        first, last = (
            f"{datetime.fromtimestamp(at_us / US_PER_S, UTC):%Y-%m-%d %H:%M} UTC"
            for at_us in (self.first_us, self.last_us)
        )
        when = f"at {first}" if first == last else f"between {first} and {last}"
        pruned = "" if self.is_complete else ", and perhaps earlier ones that the node has pruned"
        return (
            f"the kiosk was restored from an older copy that lacks {self.payments}"
            f" payment{'s' * (self.payments != 1)} {when}{pruned}: up to"
            f" {format_money(self.spent)} may have been spent since the copy, and is on the cards"
            " again; cards that were made, blocked or paid out since are not recorded"
        )


GAP_NOTE = NoteKind("kiosk gap/", JournalGap)
"""Prefix of the journal keys for gaps; the time of the gap's first payment follows."""


async def continue_from_copy(runtime: Runtime) -> None:
    """Save and log the gap of a journal that is an old copy; do nothing for the latest journal.

    Raises:
        UnavailableError: The node is offline.
    """
    signed = runtime.wallet.payments
    if signed is None:
        return
    if await signed.is_new():
        await signed.catch_up()  # So that a copy from before the first payment is recognised, too.
    if not await signed.are_lost():
        return

    gap = await _find_gap(signed, runtime)
    await JournalNotes(runtime.journal, GAP_NOTE).set(str(gap.first_us), gap)
    runtime.log.warning("older copy", message=gap.statement(), spent=gap.spent)
    await search_holds_again(runtime)
    await signed.catch_up()
    await reclaim_lost_holds(runtime)


async def watch_for_second_kiosk(runtime: Runtime) -> None:
    """Run until another kiosk pays with a copy of this journal.

    Raises:
        SecondKioskError: That has happened.
    """
    while not await _has_other_copy_paid(runtime.wallet):
        await runtime.clock.sleep(CHECK_INTERVAL_S)
    raise SecondKioskError


async def _has_other_copy_paid(wallet: Wallet) -> bool:
    with suppress(TanglewayError):  # Sales report a node that does not answer properly.
        if wallet.payments is not None and await wallet.payments.are_lost():
            # An own payment during the first check looks unknown, but not during the second.
            async with wallet.turn():
                return await wallet.payments.are_lost()
    return False


def stored_gaps(folder: Path) -> list[JournalGap]:
    """Return the gaps in the journal of a kiosk's data folder, oldest first."""
    with JournalReader(folder / "journal.db") as journal:
        gaps = [msgspec.json.decode(note, type=JournalGap) for note in journal.notes(GAP_NOTE)]
    return sorted(gaps, key=lambda gap: gap.first_us)


async def _find_gap(signed: SignedPayments, runtime: Runtime) -> JournalGap:
    unknown = [each async for each in signed.unknown()]
    payments = [
        each for each in unknown if not isinstance(each, Forgotten) and await signed.is_marked(each)
    ]
    times_us = [int(payment["issued_at"]) for payment in payments]
    return JournalGap(
        first_us=min(times_us),
        last_us=max(times_us),
        payments=len(payments),
        spent=await _spent(payments, runtime),
        is_complete=not isinstance(unknown[-1], Forgotten),
    )


async def _spent(payments: list[Records], runtime: Runtime) -> int:
    """Return how much of some payments has not come back; open holds count in full. [base units]

    A charge is a HOLD, whose rest comes back when it is closed. A stay is a TRANSFER to an account
    of its own, which sends the rest back.

    Args:
        payments: The payments, the latest first.
    """
    account = runtime.wallet.public_key
    holds = dict[bytes, int]()
    transfers = Counter[bytes]()
    for payment in payments:
        if payment["kind"] == Kind.HOLD:
            holds[record_ids(payment).tobytes()] = int(payment["amount"])
        else:
            transfers[payment["target"].tobytes()] += int(payment["amount"])

    async for transaction in latest_first(runtime.ledger, account):
        record = transaction.record
        if record.tobytes() == payments[-1].tobytes():
            break
        target = record["target"].tobytes()
        amount = int(record["amount"])
        if target in holds:
            holds[target] = amount
        elif record["kind"] == Kind.TRANSFER and target == account:
            transfers[record["issuer"].tobytes()] -= amount
    return sum(holds.values()) + (+transfers).total()
