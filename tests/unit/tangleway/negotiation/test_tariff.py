"""Tariffs: elements, steps, the stated rounding; hours, loads, and how far a price yields."""

import datetime as dt
from typing import Any

import msgspec
import pytest

from ledger_core import SUPPLY_MAX
from tangleway.negotiation import (
    Element,
    ElementKind,
    HourPrice,
    Tariff,
    Usage,
    amount_to_hold,
    conceded_tariff,
    hour_percent,
    load_percent,
    scaled_tariff,
    share_of,
)
from tangleway.negotiation.terms import Day

USAGE = Usage(energy_wh=2_500, time_s=5_400, idle_s=900, reserved_s=600)


def element(kind: ElementKind, price: int, step: int = 1) -> Element:
    """Return one line of a tariff."""
    return Element(kind=kind, price=price, step=step)


@pytest.mark.parametrize(
    ("line", "cost"),
    [
        (element(ElementKind.FLAT, 70), 70),
        (element(ElementKind.ENERGY, 400_000), 1_000_000),
        (element(ElementKind.TIME, 400_000), 600_000),
        (element(ElementKind.PARKING_TIME, 400_000), 100_000),
        (element(ElementKind.RESERVATION, 60), 10),
    ],
)
def test_each_tariff_element_kind_bills_its_own_quantity(line: Element, cost: int) -> None:
    """A price is per kWh, per hour, or once."""
    assert line.cost(USAGE) == cost
    assert Tariff(elements=(line,)).cost(USAGE) == cost


@pytest.mark.parametrize(
    ("energy_wh", "step", "cost"),
    [(0, 100, 0), (1, 100, 40), (100, 100, 40), (101, 100, 80), (2_500, 1_000, 1_200)],
)
def test_started_steps_are_billed_whole(energy_wh: int, step: int, cost: int) -> None:
    """A quantity goes up to the next multiple of the step; nothing costs nothing."""
    line = element(ElementKind.ENERGY, 400, step)
    assert line.cost(Usage(energy_wh=energy_wh)) == cost


@pytest.mark.parametrize(("time_s", "cost"), [(35, 0), (36, 1), (71, 1), (72, 2)])
def test_cost_is_rounded_down_to_a_whole_base_unit(time_s: int, cost: int) -> None:
    assert element(ElementKind.TIME, 100).cost(Usage(time_s=time_s)) == cost


@pytest.mark.parametrize(
    ("energy_wh", "cost"), [(0, 500), (1_249, 500), (1_251, 500), (1_300, 520), (99_000, 2_000)]
)
def test_total_is_clamped_between_minimum_and_maximum(energy_wh: int, cost: int) -> None:
    tariff = Tariff(elements=(element(ElementKind.ENERGY, 400),), minimum=500, maximum=2_000)
    assert tariff.cost(Usage(energy_wh=energy_wh)) == cost


def test_elements_of_one_kind_add_up() -> None:
    """A tariff may have several lines of a kind, for example with different steps."""
    lines = (element(ElementKind.ENERGY, 100), element(ElementKind.ENERGY, 20, 1_000))
    tariff = Tariff(elements=(*lines, element(ElementKind.FLAT, 5)))
    assert tariff.price(ElementKind.ENERGY) == 120
    assert tariff.price(ElementKind.TIME) == 0
    assert tariff.cost(Usage(energy_wh=1_500)) == 150 + 40 + 5


@pytest.mark.parametrize("price", [-1, SUPPLY_MAX + 1])
def test_negative_or_excessive_price_is_refused(price: int) -> None:
    with pytest.raises(ValueError, match="price must be between 0 and"):
        element(ElementKind.FLAT, price)


@pytest.mark.parametrize("step", [0, -1, 86_401])
def test_billing_step_outside_one_second_to_one_day_is_refused(step: int) -> None:
    with pytest.raises(ValueError, match="step must be between 1 and 86400"):
        element(ElementKind.TIME, 1, step)


@pytest.mark.parametrize("count", [0, 9])
def test_tariff_must_have_one_to_eight_elements(count: int) -> None:
    with pytest.raises(ValueError, match="a tariff must have 1 to 8 elements"):
        Tariff(elements=(element(ElementKind.FLAT, 1),) * count)


@pytest.mark.parametrize("minimum", [-1, SUPPLY_MAX + 1])
def test_negative_or_excessive_minimum_is_refused(minimum: int) -> None:
    with pytest.raises(ValueError, match="minimum must be between 0 and"):
        Tariff(elements=(element(ElementKind.FLAT, 1),), minimum=minimum)


def test_maximum_below_the_minimum_is_refused() -> None:
    with pytest.raises(ValueError, match="maximum must not be below minimum"):
        Tariff(elements=(element(ElementKind.FLAT, 1),), minimum=2, maximum=1)


@pytest.mark.parametrize(
    ("usage", "cost"),
    [
        (Usage(time_s=600), 0),
        (Usage(time_s=601), 100),
        (Usage(time_s=1_200), 100),
        (Usage(time_s=1_201), 200),
        (Usage(time_s=1_800), 200),
        (Usage(time_s=9_999), 200),
    ],
)
def test_time_price_applies_only_within_its_duration_band(usage: Usage, cost: int) -> None:
    """Steps count from the start of the band."""
    line = Element(kind=ElementKind.TIME, price=600, step=600, from_s=600, until_s=1_800)
    assert Tariff(elements=(line,)).cost(usage) == cost


def test_hourly_price_for_the_whole_stay_also_bills_time_beyond_the_booking() -> None:
    """A garage asks for the time between its barriers, whatever was booked."""
    line = Element(kind=ElementKind.TIME, price=3_600, whole_stay=True)
    assert line.cost(Usage(time_s=600, idle_s=300)) == 900


def test_fee_of_a_later_duration_band_replaces_the_earlier_one() -> None:
    """Bands as they are published: up to an hour 5, up to two hours 8; what was due stays due."""
    bands = (
        Element(kind=ElementKind.FLAT, price=5, until_s=3_600),
        Element(kind=ElementKind.FLAT, price=8, from_s=3_600, until_s=7_200),
    )
    tariff = Tariff(elements=bands)
    found = [tariff.cost(Usage(time_s=time_s)) for time_s in (0, 3_600, 3_601, 7_200, 9_000)]
    assert found == [5, 5, 8, 8, 8]
    assert tariff.price(ElementKind.FLAT) == 8


@pytest.mark.parametrize(
    ("kind", "changes", "sentence"),
    [
        (
            ElementKind.ENERGY,
            {"from_s": 60},
            "an element of kind energy cannot have from_s and until_s: move them to",
        ),
        (ElementKind.FLAT, {"whole_stay": True}, "whole_stay only works for prices of time"),
        (
            ElementKind.TIME,
            {"from_s": 120, "until_s": 60},
            "begins at minute 2 and ends at minute 1",
        ),
    ],
)
def test_invalid_duration_conditions_on_an_element_are_refused(
    kind: ElementKind, changes: dict[str, int], sentence: str
) -> None:
    with pytest.raises(ValueError, match=sentence):
        Element(kind=kind, price=1, **changes)


def test_element_without_duration_band_keeps_its_original_encoding() -> None:
    """Terms are hashed and signed: what is not used is not written."""
    line = Element(kind=ElementKind.TIME, price=7)
    assert msgspec.msgpack.encode(line) == b"\x83\xa4kind\xa4time\xa5price\x07\xa4step\x01"
    longer = msgspec.msgpack.encode(msgspec.structs.replace(line, from_s=60))
    assert longer == b"\x84" + msgspec.msgpack.encode(line)[1:] + b"\xa6from_s\x3c"


@pytest.mark.parametrize(
    ("changes", "name"),
    [
        ({}, "flat"),
        ({"until_s": 1_200}, "flat, up to 20 min"),
        ({"from_s": 1_200, "until_s": 3_600}, "flat, 20 min to 1 h"),
        ({"from_s": 90}, "flat, after 90 s"),
    ],
)
def test_element_name_describes_its_duration_band(changes: dict[str, int], name: str) -> None:
    assert Element(kind=ElementKind.FLAT, price=1, **changes).name == name


NIGHT = HourPrice(from_hour=22, until_hour=6, percent=50)
RUSH = HourPrice(from_hour=5, until_hour=9, percent=200)


@pytest.mark.parametrize(
    ("hour", "percent"),
    [
        (4, 50),
        (5, 50),
        (6, 200),
        (8.99, 200),
        (9, 100),
        (21.99, 100),
        (22, 50),
        (47, 50),
        (33, 100),
    ],
)
def test_first_matching_time_of_day_rule_sets_the_price_percentage(
    hour: float, percent: int
) -> None:
    """Hours may pass midnight and come again each day; an uncovered hour changes nothing."""
    assert hour_percent([NIGHT, RUSH], first_hour=0, at_s=hour * 3_600) == percent


def test_time_of_day_prices_count_from_the_scenarios_start_hour() -> None:
    assert hour_percent([NIGHT], first_hour=22, at_s=0) == 50
    assert hour_percent([NIGHT], first_hour=22, at_s=8 * 3_600) == 100


@pytest.mark.parametrize(("from_hour", "until_hour"), [(-1, 5), (24, 5), (3, 0), (3, 25)])
def test_hours_outside_a_day_are_refused(from_hour: int, until_hour: int) -> None:
    with pytest.raises(ValueError, match="from_hour must be between 0 and 23"):
        HourPrice(from_hour=from_hour, until_hour=until_hour, percent=100)


@pytest.mark.parametrize(("load", "percent"), [(-1, 100), (0, 100), (0.5, 120), (1, 140), (7, 140)])
def test_load_surcharge_is_linear_and_clamped_between_empty_and_full(
    load: float, percent: int
) -> None:
    assert load_percent(40, load=load) == percent


@pytest.mark.parametrize(
    ("price", "part", "whole", "share"),
    [(100, 50, 100, 50), (1, 1, 100, 1), (0, 50, 100, 0), (7, 3, 0, 7)],
)
def test_fraction_of_a_price_is_rounded_up_to_a_whole_base_unit(
    price: int, part: int, whole: int, share: int
) -> None:
    """What costs something never becomes free, what is free stays free."""
    assert share_of(price, part, whole) == share


def energy(price: int, **changes: Any) -> Tariff:
    """Return a tariff with a price for energy and some other fields."""
    return Tariff(elements=(Element(kind=ElementKind.ENERGY, price=price),), **changes)


def test_scaling_the_energy_price_leaves_the_parking_price_and_the_maximum_unchanged() -> None:
    """Percentages multiply before they are rounded, and steps stay."""
    idle = Element(kind=ElementKind.PARKING_TIME, price=600, step=60)
    tariff = Tariff(elements=(*energy(101).elements, idle), maximum=9)
    scaled = scaled_tariff(tariff, (ElementKind.ENERGY,), 150, 50)
    assert scaled == Tariff(elements=(*energy(76).elements, idle), maximum=9)


@pytest.mark.parametrize(("asked_price", "price"), [(390, 390), (360, 360), (1, 360), (500, 400)])
def test_seller_concedes_to_a_counter_offer_down_to_its_floor_price(
    asked_price: int, price: int
) -> None:
    assert conceded_tariff(energy(400), energy(asked_price), floor_percent=90) == energy(price)


def test_counter_offer_changes_prices_but_not_minimum_or_maximum() -> None:
    idle = Element(kind=ElementKind.PARKING_TIME, price=600, step=60)
    offered = Tariff(elements=(*energy(400).elements, idle), minimum=7)
    answer = conceded_tariff(offered, energy(400, maximum=1), floor_percent=90)
    assert (answer.minimum, answer.maximum) == (7, None)
    assert answer.elements[1] == Element(kind=ElementKind.PARKING_TIME, price=540, step=60)


@pytest.mark.parametrize(("cap", "amount"), [(None, 1_100), (900, 900), (5_000, 1_100)])
def test_hold_is_the_cost_plus_ten_percent_up_to_the_spending_cap(
    cap: int | None, amount: int
) -> None:
    assert amount_to_hold(energy(1_000), Usage(energy_wh=1_000), cap=cap) == amount


def test_free_service_has_a_hold_of_one_base_unit() -> None:
    """The ledger accepts no empty holds."""
    assert amount_to_hold(energy(0), Usage(energy_wh=1_000)) == 1


def test_time_of_day_price_can_be_limited_to_some_weekdays() -> None:
    """A scenario begins on a Monday; a clock shows its own day."""
    weekend = HourPrice(from_hour=0, until_hour=24, percent=80, days=(Day.SATURDAY, Day.SUNDAY))
    days = [hour_percent([weekend], first_hour=0, at_s=day * 86_400) for day in range(8)]
    assert days == [100] * 5 + [80, 80, 100]
    sunday = dt.datetime(2026, 3, 1, 12, tzinfo=dt.UTC)
    assert hour_percent([weekend], first_hour=0, at_s=0, moment=sunday) == 80
