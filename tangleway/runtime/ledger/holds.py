"""Finds the open holds of an account. A balance does not include their money."""

from collections.abc import AsyncIterator

from ledger_core import CLOCK_SKEW_MAX_US, Hold, Kind, record_ids, rules
from ledger_core.units import S_PER_DAY, US_PER_S
from tangleway.negotiation import HOLD_DAYS_MAX, ends_us
from tangleway.runtime.held_sum import HeldMoney
from tangleway.runtime.ledger.history import latest_first
from tangleway.runtime.ledger.port import LedgerPort
from tangleway.runtime.ledger.questions import LedgerQuestions

ALWAYS_READ = 1_000
"""This many of an account's latest transactions are searched however old they are: an unused card
may have an expired hold. Beyond them, the search ends where all holds have expired."""


async def open_holds(
    ledger: LedgerPort, account: bytes, *, now_us: int, after: int = -1
) -> AsyncIterator[Hold]:
    """Yield the open holds that an account pays or receives, the latest first.

    Args:
        after: Only holds after this position of the ledger.

    Raises:
        UnavailableError: The node is offline.
    """
    oldest_us = now_us - HOLD_DAYS_MAX * S_PER_DAY * US_PER_S - CLOCK_SKEW_MAX_US
    closed = set[bytes]()
    count = 0
    async for transaction in latest_first(ledger, account):
        record = transaction.record
        count += 1
        if transaction.position <= after or (count > ALWAYS_READ and ends_us(record) < oldest_us):
            return
        if record["kind"] in rules.CLOSING:
            closed.add(record["target"].tobytes())
        elif record["kind"] == Kind.HOLD:
            hold = record_ids(record.reshape(1))[0].tobytes()
            if hold not in closed and (status := await LedgerQuestions(ledger).open_hold(hold)):
                yield status.hold


async def held_money(ledger: LedgerPort, account: bytes, *, now_us: int) -> HeldMoney:
    """Return what an account has on hold.

    Raises:
        UnavailableError: The node is offline.
    """
    holds = [it async for it in open_holds(ledger, account, now_us=now_us) if it.payer == account]
    until_us = max((each.ends_at for each in holds), default=0)
    return HeldMoney(sum(each.amount for each in holds), until_us)
