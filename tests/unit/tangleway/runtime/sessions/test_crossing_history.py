"""Which tolls a price function sees for a crossing that is paid late."""

import datetime as dt
from zoneinfo import ZoneInfo

import pytest

from ledger_core import TOKEN
from tangleway.negotiation import Needs, Service
from tangleway.runtime import SaleHistory
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import memory_of


def local(clock):
    return dt.datetime.fromisoformat(f"2027-{clock}").replace(tzinfo=ZoneInfo("Europe/Oslo"))


@pytest.mark.parametrize(
    ("crossing", "seconds", "paid", "counts"),
    [
        ("03-01 05:10", "today", "03-01 17:00", True),
        ("03-01 23:50", "today", "03-02 00:10", False),
        ("03-01 07:00", 3_600, "03-01 07:30", True),
        ("03-01 07:00", 3_600, "03-01 08:10", False),
        ("03-01 07:00", 3_600, "03-01 05:50", False),
        ("03-28 12:00", "today", "03-27 23:30", False),
        ("10-31 12:00", "today", "10-31 00:30", True),
    ],
)
def test_late_paid_toll_is_priced_with_the_earlier_tolls_as_of_its_crossing_time(
    crossing, seconds, paid, counts
):
    at = local(crossing)
    now = at + dt.timedelta(hours=20)
    history = SaleHistory(ManualClock(now_us=round(now.timestamp()) * 10**6))
    toll = memory_of(Service.TOLL, Needs())
    toll.paid = TOKEN
    toll.crossed_us = round(local(paid).timestamp()) * 10**6
    history.add(toll)

    if seconds == "today":
        seconds = at.hour * 3_600 + at.minute * 60
    starts = [each.start for each in history.within(seconds, now=now, at=at)]
    assert starts == ([local(paid)] if counts else [])
