"""Rates: published prices by day and hour, laid along a stay."""

import datetime as dt
import zoneinfo
from typing import Any

import pytest

from ledger_core.units import S_PER_HOUR
from tangleway.negotiation import (
    Day,
    Element,
    ElementKind,
    Hours,
    Rate,
    Tariff,
    Usage,
    beyond,
    check_hours,
    check_lengths,
    laid_along,
    rate_at,
    with_grace,
)
from tangleway.negotiation.terms import BANDS_MAX

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")


def hourly(price: int, **changes: Any) -> Element:
    """Return a price for each hour of a whole stay."""
    return Element(kind=ElementKind.TIME, price=price, whole_stay=True, **changes)


def flat(price: int, **changes: Any) -> Element:
    """Return a flat fee."""
    return Element(kind=ElementKind.FLAT, price=price, **changes)


def costs(tariff: Tariff, *hours: float) -> list[int]:
    """Return what stays of some hours cost."""
    return [tariff.cost(Usage(time_s=round(hour * S_PER_HOUR))) for hour in hours]


USUAL = Tariff(elements=(hourly(1_000),))
NIGHT = Rate(from_time="22:00", until_time="06:00", elements=(hourly(100),))


@pytest.mark.parametrize(
    ("begins", "cost"),
    [
        ("2026-03-02T20:00", 2_000 + 800 + 2_000),
        ("2026-03-28T20:00", 2_000 + 700 + 3_000),
        ("2026-10-24T20:00", 2_000 + 900 + 1_000),
    ],
    ids=["an ordinary night", "clocks are put forward", "clocks are put back"],
)
def test_a_night_is_as_long_as_the_clock_makes_it(begins: str, cost: int) -> None:
    """Twelve hours from eight in the evening: the night has eight of them, seven, or nine."""
    moment = dt.datetime.fromisoformat(begins).replace(tzinfo=BERLIN)
    tariff = laid_along(USUAL, [NIGHT], begins=moment, stay_s=12 * S_PER_HOUR)
    assert costs(tariff, 12) == [cost]


@pytest.mark.parametrize(
    ("begins", "until", "hours"),
    [
        ("2026-03-29T01:00", "02:30", 1),
        ("2026-03-29T01:00", "03:30", 1.5),
        ("2026-10-25T01:00", "02:30", 1.5),
        ("2026-10-25T01:00", "03:00", 3),
    ],
)
def test_an_hour_that_is_skipped_or_comes_twice(begins: str, until: str, hours: float) -> None:
    """A time that is skipped has come when the clock jumps; of two alike the first one counts."""
    moment = dt.datetime.fromisoformat(begins).replace(tzinfo=BERLIN)
    early = Rate(from_time="00:00", until_time=until, elements=(hourly(0),))
    tariff = laid_along(USUAL, [early], begins=moment, stay_s=6 * S_PER_HOUR)
    assert costs(tariff, hours, hours + 1) == [0, 1_000]


def test_one_price_all_along_is_one_line() -> None:
    """Who pays the same in all hours has terms that any buyer understands."""
    rates = [
        Rate(from_time="08:00", until_time="20:00"),
        Rate(from_time="20:00", until_time="08:00"),
    ]
    plain = Tariff(elements=(Element(kind=ElementKind.TIME, price=1_000),))
    moment = dt.datetime(2026, 3, 2, 10, tzinfo=dt.UTC)
    assert laid_along(plain, rates, begins=moment, stay_s=3 * 86_400) == plain


def test_what_is_free_all_along_costs_nothing() -> None:
    """A tariff needs a line, also where nothing is asked for."""
    free = Rate(elements=(hourly(0),))
    moment = dt.datetime(2026, 3, 2, 10, tzinfo=dt.UTC)
    assert costs(laid_along(USUAL, [free], begins=moment, stay_s=86_400), 0, 30) == [0, 0]


def test_a_cap_ends_within_a_step() -> None:
    """The last step costs what is left of the cap; the next rate begins when its hours do."""
    rates = [Rate(from_time="08:00", until_time="12:00", maximum=2_500, elements=(hourly(1_000),))]
    moment = dt.datetime(2026, 3, 2, 8, tzinfo=dt.UTC)
    steps = Tariff(elements=(hourly(2_000, step=3_600),))
    tariff = laid_along(steps, rates, begins=moment, stay_s=86_400)
    assert costs(tariff, 2, 2.5, 4, 4.01, 5.01) == [2_000, 2_500, 2_500, 4_500, 6_500]


def test_a_stay_through_too_many_rates_is_refused() -> None:
    """A tariff has so many lines; a shorter stay has fewer."""
    bands = tuple(flat(price, from_s=price, until_s=price + 1) for price in range(1, 30))
    moment = dt.datetime(2026, 3, 2, tzinfo=dt.UTC)
    with pytest.raises(ValueError, match=f"a tariff must have 1 to {BANDS_MAX} elements"):
        laid_along(USUAL, [Rate(elements=bands)], begins=moment, stay_s=7 * 86_400)


def test_a_named_day_goes_before_the_others() -> None:
    """Sundays and holidays have rates of their own; the others hold where nobody names a day."""
    daily, sunday = Rate(maximum=1), Rate(days=(Day.SUNDAY, Day.HOLIDAY), maximum=2)
    holidays = [dt.date(2026, 5, 4)]
    found = [
        rate_at([daily, sunday], dt.datetime(2026, 5, day, 12, tzinfo=dt.UTC), holidays)
        for day in (2, 3, 4, 5)
    ]
    assert found == [daily, sunday, sunday, daily]
    check_hours([daily, sunday])


@pytest.mark.parametrize(
    ("lines", "sentence"),
    [
        ([flat(1, until_s=3_600), flat(2, from_s=3_000)], "apply after minute 50"),
        ([flat(1, until_s=3_600), flat(2, from_s=4_200)], "between minutes 60 and 70"),
        ([hourly(1, until_s=3_600), hourly(2, from_s=3_660)], "between minutes 60 and 61"),
        ([flat(2, until_s=3_600), flat(1, from_s=3_600)], "costs less after minute 60"),
    ],
    ids=["overlap", "gap", "gap of time", "cheaper"],
)
def test_lengths_that_can_not_be_meant_are_refused(lines: list[Element], sentence: str) -> None:
    """The sentence names the minute, whatever the order of the lines."""
    for order in (lines, lines[::-1]):
        with pytest.raises(ValueError, match=sentence):
            check_lengths(order)
        with pytest.raises(ValueError, match=sentence):
            Rate(elements=tuple(order))


def test_hours_that_can_not_be_meant_are_refused() -> None:
    """No time between the ends, two rates for one minute, a rate that ends twice."""
    with pytest.raises(
        ValueError, match="from 08:00 until 08:00 is empty: for a whole day, write 00:00 and 24:00"
    ):
        Hours(from_time="08:00", until_time="08:00")
    with pytest.raises(ValueError, match="two rates apply on a monday at 17:30"):
        check_hours([Rate(from_time="08:00", until_time="18:00"), Rate(from_time="17:30")])
    with pytest.raises(ValueError, match="two rates apply on a monday at 00:00"):
        check_hours([Rate(from_time="22:00", until_time="06:00"), Rate(until_time="05:00")])
    for time in ("25:00", "7.30", "24:30", "08:60", "noon"):
        with pytest.raises(ValueError, match=f"'{time}' is not a time of day: write 07:30"):
            Rate(from_time=time)
    with pytest.raises(ValueError, match="'7' is not a time of day"):
        Rate(ends_time="7")
    with pytest.raises(ValueError, match="a rate with pauses = true is free"):
        Rate(pauses=True, maximum=1)
    with pytest.raises(ValueError, match="not both"):
        Rate(ends_time="07:00", lasts_s=60)
    with pytest.raises(ValueError, match="put the others into the tariff"):
        Rate(elements=(Element(kind=ElementKind.ENERGY, price=1),))


def test_grace_is_over_at_once() -> None:
    """Ten minutes beyond the booked hour cost nothing; a second more costs all of them."""
    tariff = with_grace(Tariff(elements=(hourly(3_600),)), booked_s=3_600, grace_s=600)
    found = [tariff.cost(Usage(time_s=3_600, idle_s=idle_s)) for idle_s in (0, 600, 601, 700)]
    assert found == [3_600, 3_600, 4_201, 4_300]


def test_overstay_of_its_own_price_begins_after_the_grace() -> None:
    """What was booked has its price, and what is beyond the grace the other one."""
    elements = (
        Element(kind=ElementKind.TIME, price=3_600),
        Element(kind=ElementKind.PARKING_TIME, price=7_200),
    )
    tariff = with_grace(Tariff(elements=elements), booked_s=3_600, grace_s=600)
    found = [tariff.cost(Usage(time_s=3_600, idle_s=idle_s)) for idle_s in (0, 600, 601, 700)]
    assert found == [3_600, 3_600, 3_602, 3_800]


@pytest.mark.parametrize("paid_s", [1, 1_800, 3_600, 3_601, 9_000, 20_000])
def test_who_stays_on_pays_what_one_stay_costs(paid_s: int) -> None:
    """Bands, steps and caps go on where they were when a second agreement takes over."""
    lines = (
        flat(500, until_s=3_600),
        flat(900, from_s=3_600),
        hourly(1_200, step=600, from_s=7_200, until_s=18_000),
    )
    whole = Tariff(elements=lines, minimum=300)
    rest = beyond(whole, paid_s)
    for more_s in (2, 600, 3_000, 30_000):
        before, after = whole.cost(Usage(time_s=paid_s)), whole.cost(Usage(time_s=paid_s + more_s))
        assert rest.cost(Usage(time_s=more_s)) == after - before
