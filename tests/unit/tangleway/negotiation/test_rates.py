"""Rates: published prices by day and hour, laid along a stay."""

import datetime as dt
import zoneinfo
from typing import Any

import pytest

from ledger_core.units import S_PER_HOUR
from tangleway.negotiation import (
    Element,
    ElementKind,
    Hours,
    Rate,
    Tariff,
    Usage,
    beyond,
    check_hours,
    check_lengths,
    rate_at,
    with_grace,
)
from tangleway.negotiation.rates import laid_along
from tangleway.negotiation.terms import BANDS_MAX, Day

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
def test_night_rate_is_shorter_or_longer_on_daylight_saving_changes(begins: str, cost: int) -> None:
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
def test_rate_boundary_in_a_skipped_or_repeated_dst_hour_uses_the_earliest_instant(
    begins: str, until: str, hours: float
) -> None:
    """A skipped time is reached when the clock jumps. Of a repeated time, the first one counts."""
    moment = dt.datetime.fromisoformat(begins).replace(tzinfo=BERLIN)
    early = Rate(from_time="00:00", until_time=until, elements=(hourly(0),))
    tariff = laid_along(USUAL, [early], begins=moment, stay_s=6 * S_PER_HOUR)
    assert costs(tariff, hours, hours + 1) == [0, 1_000]


def test_rates_with_the_same_price_merge_into_one_tariff_element() -> None:
    rates = [
        Rate(from_time="08:00", until_time="20:00"),
        Rate(from_time="20:00", until_time="08:00"),
    ]
    plain = Tariff(elements=(Element(kind=ElementKind.TIME, price=1_000),))
    moment = dt.datetime(2026, 3, 2, 10, tzinfo=dt.UTC)
    assert laid_along(plain, rates, begins=moment, stay_s=3 * 86_400) == plain


def test_always_free_rate_gives_a_valid_tariff_that_costs_nothing() -> None:
    free = Rate(elements=(hourly(0),))
    moment = dt.datetime(2026, 3, 2, 10, tzinfo=dt.UTC)
    assert costs(laid_along(USUAL, [free], begins=moment, stay_s=86_400), 0, 30) == [0, 0]


def test_rate_maximum_caps_the_cost_in_the_middle_of_a_billing_step() -> None:
    """The last step costs what is left of the cap; the next rate begins when its hours do."""
    rates = [Rate(from_time="08:00", until_time="12:00", maximum=2_500, elements=(hourly(1_000),))]
    moment = dt.datetime(2026, 3, 2, 8, tzinfo=dt.UTC)
    steps = Tariff(elements=(hourly(2_000, step=3_600),))
    tariff = laid_along(steps, rates, begins=moment, stay_s=86_400)
    assert costs(tariff, 2, 2.5, 4, 4.01, 5.01) == [2_000, 2_500, 2_500, 4_500, 6_500]


def test_parking_time_that_needs_too_many_tariff_elements_is_refused() -> None:
    bands = tuple(flat(price, from_s=price, until_s=price + 1) for price in range(1, 30))
    moment = dt.datetime(2026, 3, 2, tzinfo=dt.UTC)
    with pytest.raises(ValueError, match=f"a tariff must have 1 to {BANDS_MAX} elements"):
        laid_along(USUAL, [Rate(elements=bands)], begins=moment, stay_s=7 * 86_400)


def test_rate_for_a_named_day_or_holiday_overrides_the_daily_rate() -> None:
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
def test_duration_bands_that_overlap_leave_gaps_or_get_cheaper_are_refused(
    lines: list[Element], sentence: str
) -> None:
    """The sentence names the minute, whatever the order of the lines."""
    for order in (lines, lines[::-1]):
        with pytest.raises(ValueError, match=sentence):
            check_lengths(order)
        with pytest.raises(ValueError, match=sentence):
            Rate(elements=tuple(order))


def test_empty_overlapping_or_malformed_rate_hours_are_refused() -> None:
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


def test_overstaying_the_grace_period_by_one_second_bills_the_whole_grace_period() -> None:
    """Ten minutes beyond the booked hour cost nothing; a second more costs all of them."""
    tariff = with_grace(Tariff(elements=(hourly(3_600),)), booked_s=3_600, grace_s=600)
    found = [tariff.cost(Usage(time_s=3_600, idle_s=idle_s)) for idle_s in (0, 600, 601, 700)]
    assert found == [3_600, 3_600, 4_201, 4_300]


def test_separate_overstay_price_applies_only_to_time_after_the_grace_period() -> None:
    elements = (
        Element(kind=ElementKind.TIME, price=3_600),
        Element(kind=ElementKind.PARKING_TIME, price=7_200),
    )
    tariff = with_grace(Tariff(elements=elements), booked_s=3_600, grace_s=600)
    found = [tariff.cost(Usage(time_s=3_600, idle_s=idle_s)) for idle_s in (0, 600, 601, 700)]
    assert found == [3_600, 3_600, 3_602, 3_800]


@pytest.mark.parametrize("paid_s", [1, 1_800, 3_600, 3_601, 9_000, 20_000])
def test_extended_parking_costs_the_same_as_one_continuous_session(paid_s: int) -> None:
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


def test_hours_include_their_first_minute_but_not_their_end() -> None:
    day, night = Hours(from_time="06:30", until_time="22:00"), NIGHT
    minutes = (359, 360, 389, 390, 1_319, 1_320)
    assert [each for each in minutes if day.covers(Day.MONDAY, each)] == [390, 1_319]
    assert [each for each in minutes if night.covers(Day.MONDAY, each)] == [359, 1_320]


def test_a_holiday_without_a_rate_is_an_ordinary_day() -> None:
    monday, moment = Rate(days=(Day.MONDAY,)), dt.datetime(2026, 5, 4, tzinfo=dt.UTC)
    assert rate_at([monday], moment, [moment.date()]) == monday


def test_two_rates_may_not_name_the_same_day() -> None:
    with pytest.raises(ValueError, match="two rates apply on a sunday at 00:00"):
        check_hours([Rate(days=(Day.SUNDAY,)), Rate(days=(Day.SATURDAY, Day.SUNDAY))])


def test_rate_for_longer_parking_may_have_the_same_flat_fee_or_a_lower_hourly_price() -> None:
    check_lengths([flat(2, until_s=60), flat(2, from_s=60)])
    check_lengths([hourly(2, until_s=60), hourly(1, from_s=60)])


def test_rate_declared_as_a_free_break_is_refused_if_it_has_prices() -> None:
    with pytest.raises(ValueError, match="a rate with pauses = true is free"):
        Rate(pauses=True, elements=(flat(1),))


BANDS = (hourly(600, until_s=7_200), hourly(60, from_s=7_200))
BY_HOUR = (hourly(600, step=3_600),)
NOON = Rate(from_time="12:00", until_time="13:00", pauses=True)


def morning(*elements: Element, **changes: Any) -> Rate:
    return Rate(until_time="12:00", elements=elements, **changes)


def afternoon(*elements: Element, **changes: Any) -> Rate:
    return Rate(from_time="13:00", elements=elements, **changes)


STAYS = {
    "a begun step is completed": ([morning(*BY_HOUR)], {2: 1_200, 3: 2_200}),
    "a free step is not": ([morning(hourly(0, step=3_600))], {1.5: 0, 2: 500}),
    "steps count from their band": (
        [morning(hourly(600, step=3_600, from_s=2_700))],
        {0.75: 0, 1.75: 600, 2.75: 1_600},
    ),
    "a step ends with its band": (
        [morning(hourly(600, step=3_600, until_s=6_300))],
        {1.75: 1_200, 2.75: 2_200},
    ),
    "a band after the rate's end": (
        [morning(flat(50, from_s=5_400), hourly(600, from_s=5_400), flat(7))],
        {0: 7, 2.5: 1_007},
    ),
    "a maximum is reached": ([morning(*BY_HOUR, maximum=1_200)], {2: 1_200}),
    "a maximum is exceeded": ([morning(*BY_HOUR, maximum=700)], {1: 600, 1.01: 700, 2: 1_200}),
    "a fee above the maximum": ([morning(flat(900), maximum=700)], {0: 700, 2: 1_200}),
    "a rate goes on after a break": (
        [morning(*BANDS, maximum=1_290), NOON, afternoon(*BANDS, maximum=1_290)],
        {1.5: 900, 2.5: 900, 3: 1_200, 4: 1_260, 6: 1_290},
    ),
    "a step goes on after a break": (
        [morning(*BY_HOUR), NOON, afternoon(*BY_HOUR)],
        {3: 1_200, 3.01: 1_800},
    ),
    "another rate after a break": ([morning(*BANDS), NOON, afternoon(flat(5))], {2.5: 900, 4: 905}),
    "a ticket until a time": ([morning(flat(5), ends_time="14:15")], {3.75: 5, 4.75: 1_005}),
    "a ticket for a duration": ([morning(flat(5), lasts_s=3_600)], {1: 5, 2: 10, 3: 1_010}),
    "a rate begins days later": (
        [Rate(days=(Day.THURSDAY,), elements=(flat(5),))],
        {61.5: 61_500, 70: 61_505},
    ),
}


@pytest.mark.parametrize(("rates", "by_hours"), STAYS.values(), ids=STAYS)
def test_parking_from_monday_10_30_costs_the_expected_amount_under_each_rate(
    rates, by_hours
) -> None:
    begins = dt.datetime(2026, 3, 2, 10, 30, tzinfo=BERLIN)
    tariff = laid_along(USUAL, rates, begins=begins, stay_s=round(max(by_hours) * S_PER_HOUR))
    assert costs(tariff, *by_hours) == list(by_hours.values())


def test_fee_band_starting_within_the_grace_period_is_due_only_after_it() -> None:
    early = Element(kind=ElementKind.PARKING_TIME, price=3_600, until_s=600)
    lines = (flat(500, until_s=3_900), flat(900, from_s=3_900), early)
    tariff = with_grace(Tariff(elements=lines), booked_s=3_600, grace_s=600)
    assert [tariff.cost(Usage(time_s=3_600, idle_s=each)) for each in (600, 601)] == [500, 900]


def test_parking_extension_repeats_no_flat_fee_but_keeps_the_overstay_price() -> None:
    overstay = Element(kind=ElementKind.PARKING_TIME, price=3_600)
    whole = Tariff(elements=(flat(500), overstay), minimum=600)
    assert beyond(whole, 0) == whole
    assert beyond(whole, 60).cost(Usage(time_s=60, idle_s=7)) == 7
    assert costs(beyond(Tariff(elements=(flat(500),)), 60), 1) == [0]
