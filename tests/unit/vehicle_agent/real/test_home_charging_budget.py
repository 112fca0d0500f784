"""How much a car with a charge request may spend, from seven o'clock to seven o'clock."""

import time
from collections.abc import Iterator
from datetime import datetime
from types import SimpleNamespace
from zoneinfo import ZoneInfo

import pytest

from ledger_core import KeyPair
from tangleway.negotiation import Reading
from tangleway.runtime import Entry, MemoryJournal
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.bought import bought
from tests.support.old_journals import convert
from tests.support.town.town import LEDGER
from vehicle_agent import VehicleSettings
from vehicle_agent.drivers import CarDataOptions
from vehicle_agent.real.charge_request import HomeChargeRequest
from vehicle_agent.real.spending import BUDGET_NOTE, CarBudget, latest_time_us

BERLIN = ZoneInfo("Europe/Berlin")

AT_MOST = 6_000_000
"""What the owner allows for a day. [base units]"""

CHARGE_REQUEST = HomeChargeRequest(
    seller="mill", outlet="2", at_most=AT_MOST, data=CarDataOptions(plugged="p", charging="c")
)


@pytest.fixture(autouse=True)
def _in_berlin(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let this process's clock show the time of Berlin."""
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "Europe/Berlin")
        time.tzset()
        yield
    time.tzset()


def us(*when: int, fold: int = 0) -> int:
    """Return a time in Berlin as microseconds since 1970."""
    return int(datetime(*when, tzinfo=BERLIN, fold=fold).timestamp()) * 1_000_000


async def left_at(
    now_us: int, *paid_us: int, note: bytes | None = None, settled_late_us: int = 0
) -> int:
    """Return what is left if the car has paid a third of its money at each of these times."""
    clock, journal = ManualClock(now_us=now_us), MemoryJournal()
    for index, at_us in enumerate(paid_us):
        memory = bought(5_000, AT_MOST // 3, latest=Reading(at_us=at_us))
        entry = Entry(
            dialogue=f"{index:032}",
            role="buyer",
            service="charge",
            partner=memory.partner.hex(),
            state="settled",
            ended=True,
            agreed={"place": "2"},
            paid=memory.paid,
            snapshot=memory.encode(),
            opened_at_us=at_us,
            changed_at_us=at_us + settled_late_us,
        )
        await journal.save(entry)
    if note is not None:
        await journal.note(BUDGET_NOTE, note)
        await convert(journal)
    settings = VehicleSettings(
        name="anna", network="town", key_file="unused", ledger=LEDGER, wish=CHARGE_REQUEST
    )
    runtime = SimpleNamespace(
        clock=clock, journal=journal, wallet=None, key_pair=KeyPair.from_seed(bytes(32))
    )
    budget = CarBudget(settings.purse, runtime, charge_request=CHARGE_REQUEST)
    await budget.load()
    return budget.left()


async def test_daily_charging_budget_renews_at_7_in_the_morning() -> None:
    evening, morning = us(2026, 6, 1, 23), us(2026, 6, 2, 10)
    assert await left_at(us(2026, 6, 2, 6), evening) == AT_MOST * 2 // 3
    assert await left_at(us(2026, 6, 2, 12), evening, morning) == AT_MOST * 2 // 3
    assert await left_at(us(2026, 6, 3, 7), evening, morning) == AT_MOST


async def test_payment_seen_late_after_a_crash_counts_for_the_day_of_the_charge() -> None:
    """The agent was off from evening to morning, and has only now seen the payment."""
    evening, hours_us = us(2026, 6, 1, 23), 9 * 3_600_000_000
    assert await left_at(us(2026, 6, 2, 9), evening, settled_late_us=hours_us) == AT_MOST


@pytest.mark.parametrize(
    ("by", "now_us", "began_us"),
    [
        ("07:00", us(2026, 3, 29, 6, 59), us(2026, 3, 28, 7)),
        ("07:00", us(2026, 3, 29, 7), us(2026, 3, 29, 7)),
        ("07:00", us(2026, 10, 25, 6, 10), us(2026, 10, 24, 7)),
        ("07:00", us(2026, 10, 25, 20), us(2026, 10, 25, 7)),
        ("02:30", us(2026, 10, 25, 2, 10, fold=1), us(2026, 10, 25, 2, 30)),
        ("02:30", us(2026, 10, 25, 2, 40, fold=1), us(2026, 10, 25, 2, 30)),
    ],
)
def test_budget_day_starts_exactly_once_on_dst_change_days(
    by: str, now_us: int, began_us: int
) -> None:
    """That day has 23 or 25 hours."""
    assert latest_time_us(by, now_us) == began_us


async def test_briefly_wrong_clock_neither_blocks_charging_nor_renews_the_budget() -> None:
    """It showed next year, or tomorrow, and was corrected a moment later."""
    now_us = us(2026, 6, 1, 20)
    assert await left_at(now_us, us(2027, 6, 1, 20)) == AT_MOST
    assert await left_at(now_us, us(2026, 6, 2, 20)) == AT_MOST * 2 // 3


async def test_budget_state_saved_by_an_older_release_is_still_read() -> None:
    """It had amounts, which the journal knows as well."""
    note = b'{"until_us":1780376400000000,"spent":2000000,"at_risk":4000000}'
    assert await left_at(us(2026, 6, 1, 20), us(2026, 6, 1, 19), note=note) == AT_MOST * 2 // 3
