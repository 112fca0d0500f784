"""Recovers money from holds that the journal does not contain.

This happens if a buyer has lost its disk, or if another device has bought with the same prepaid
card. The ledger keeps a hold until somebody closes it, even after its end. So for each journal, the
account's history is searched once, and the holds that were found are reclaimed when they have
ended.
"""

import contextlib

from ledger_core import Kind, RefusedError, UnavailableError, format_sum, record_ids
from ledger_core.units import US_PER_S
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.ledger import ACCEPTED, LedgerQuestions, Wallet, latest_first, open_holds
from tangleway.runtime.runtime import Runtime

NOTE = NoteKind("lost_holds", dict[str, int])
"""Name of the journal entry that lists the lost holds: their ids, hexadecimal, each with the time
when the hold ends. [µs since 1970]"""


async def reclaim_lost_holds(runtime: Runtime) -> None:
    """Take back the money of the account's expired holds; a later call retries what failed.

    Args:
        runtime: The agent's connections, journal and clock.
    """
    with contextlib.suppress(UnavailableError):
        notes = JournalNotes(runtime.journal, NOTE)
        saved_holds = await notes.get()
        holds = await _ends_us_of_open_holds(runtime.wallet) if saved_holds is None else saved_holds
        for hold, ends_us in list(holds.items()):
            has_ended = ends_us <= runtime.clock.now_us()
            if has_ended and await _reclaim_if_open(runtime, runtime.wallet, hold):
                del holds[hold]
        await notes.set("", holds)


async def reclaim_expired_holds(runtime: Runtime) -> None:
    """Take back the money of all recent holds that have ended; a later call retries what failed.

    A restored ledger may have a hold again that the journal knows as closed.
    """
    wallet = runtime.wallet
    now_us = runtime.clock.now_us()
    with contextlib.suppress(RefusedError, UnavailableError):
        async for hold in open_holds(wallet.ledger, wallet.public_key, now_us=now_us):
            if hold.payer == wallet.public_key and hold.ends_at <= now_us:
                await _reclaim_if_open(runtime, wallet, hold.id.hex())


async def reclaim_holds_of(runtime: Runtime, wallet: Wallet) -> bool:
    """Reclaim the holds of a past trip's account; return whether all of them are closed.

    Args:
        runtime: The agent's connections, journal and clock.
        wallet: The account; no open dialogue may use it.

    Raises:
        UnavailableError: The node is offline.
    """
    are_all_closed = True
    for hold, ends_us in (await _ends_us_of_open_holds(wallet)).items():
        has_ended = ends_us <= runtime.clock.now_us()
        are_all_closed &= has_ended and await _reclaim_if_open(runtime, wallet, hold)
    return are_all_closed


async def search_holds_again(runtime: Runtime) -> None:
    """Make the next `reclaim_lost_holds` search the account, because the journal lacks holds.

    Args:
        runtime: The agent's connections, journal and clock.
    """
    await runtime.journal.note(NOTE.name, None)


async def _reclaim_if_open(runtime: Runtime, wallet: Wallet, hold: str) -> bool:
    """Reclaim the money of a hold that has ended. Return whether the hold is closed now."""
    status = await LedgerQuestions(wallet.ledger).open_hold(bytes.fromhex(hold))
    if status is None:
        return True
    answer = await wallet.reclaim(bytes.fromhex(hold))
    runtime.log.info(
        "taking back money that was still on hold",
        amount=format_sum(status.hold.amount),
        verdict=answer.verdict.name,
    )
    return answer.verdict in ACCEPTED


async def _ends_us_of_open_holds(wallet: Wallet) -> dict[str, int]:
    """Return when each open hold of an account ends, by its id. [µs since 1970]"""
    account = wallet.public_key
    end_times = {}
    async for transaction in latest_first(wallet.ledger, account):
        record = transaction.record
        if record["kind"] == Kind.HOLD and record["issuer"].tobytes() == account:
            hold = record_ids(record.reshape(1))[0].tobytes()
            if await LedgerQuestions(wallet.ledger).open_hold(hold) is not None:
                ends_us = int(record["issued_at"]) + int(record["valid_for"]) * US_PER_S
                end_times[hold.hex()] = ends_us
    return end_times
