"""Writes sales and refunds with chosen times into the journal of a car park."""

import datetime as dt
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from ledger_core import parse_records
from tangleway.negotiation import DialogueState, Service
from tangleway.runtime.accounts import (
    SalesBook,
    SellerPeriod,
)
from tangleway.runtime.clock import ManualClock
from tests.integration.support.exported_sales import entry_of
from tests.support.records.sold import PARKED, sold

AMSTERDAM = ZoneInfo("Europe/Amsterdam")

SQUARE = SellerPeriod(
    name="square", key=b"s" * 32, network="street", network_number=7, time_zone=AMSTERDAM.key
)


def at(time: str) -> int:
    """Return a time on Amsterdam's clocks, unless it has an offset. [µs since 1970]"""
    moment = dt.datetime.fromisoformat(time)
    return round(moment.replace(tzinfo=moment.tzinfo or AMSTERDAM).timestamp() * 1e6)


async def sell(journal, letter: bytes, paid: int, ended: str, *, began: str = "") -> None:
    entry = entry_of(sold(Service.PARK, PARKED, dialogue=letter * 16, paid=paid))
    changes = {"changed_at_us": at(ended), "opened_at_us": at(began or ended)}
    await journal.save(replace(entry, paid=paid, transactions=("hold", "settle"), **changes))


async def refund(journal, letter: bytes, amount: int, time: str, *, is_released=False) -> None:
    """Save a refund as the seller does; earlier releases have its date only in the credit note."""
    entry = await journal.session((letter * 16).hex())
    memory, note = DialogueState.decode(entry.snapshot), parse_records(bytes(256)).copy()
    note["issued_at"] = at(time) if is_released else 0
    memory.credited, memory.credit_note = amount, note.tobytes()
    book = SalesBook(journal, ManualClock(now_us=at(time)))
    await journal.save(
        replace(entry, snapshot=memory.encode(), transactions=(*entry.transactions, "credit")),
        notes={} if is_released else book.refund_notes(memory),
    )
