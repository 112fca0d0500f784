"""Tariffs: elements, steps, the stated rounding; hours, loads, and how far a price yields."""

import datetime as dt
from typing import Any

import msgspec
import pytest

from ledger_core import SUPPLY_MAX
from tangleway.negotiation import (
    Day,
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
def test_each_kind_charges_for_its_quantity(line: Element, cost: int) -> None:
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
def test_money_is_rounded_down(time_s: int, cost: int) -> None:
    """A fraction of a base unit is the buyer's."""
    assert element(ElementKind.TIME, 100).cost(Usage(time_s=time_s)) == cost


@pytest.mark.parametrize(
    ("energy_wh", "cost"), [(0, 500), (1_249, 500), (1_251, 500), (1_300, 520), (99_000, 2_000)]
)
def test_a_sum_is_kept_between_minimum_and_maximum(energy_wh: int, cost: int) -> None:
    """What has begun costs the minimum, and however long it takes, the maximum."""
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
def test_a_price_has_bounds(price: int) -> None:
    """No price is negative, or more than all the money there can be."""
    with pytest.raises(ValueError, match="price must be between 0 and"):
        element(ElementKind.FLAT, price)


@pytest.mark.parametrize("step", [0, -1, 86_401])
def test_a_step_has_bounds(step: int) -> None:
    """A step is something, and at most a day."""
    with pytest.raises(ValueError, match="step must be between 1 and 86400"):
        element(ElementKind.TIME, 1, step)


@pytest.mark.parametrize("count", [0, 9])
def test_a_tariff_has_some_elements(count: int) -> None:
    """An empty price list is none, and a long one is a trap."""
    with pytest.raises(ValueError, match="a tariff must have 1 to 8 elements"):
        Tariff(elements=(element(ElementKind.FLAT, 1),) * count)


@pytest.mark.parametrize("minimum", [-1, SUPPLY_MAX + 1])
def test_a_minimum_has_bounds(minimum: int) -> None:
    """Nobody is paid for buying, and nobody asks for more than there is."""
    with pytest.raises(ValueError, match="minimum must be between 0 and"):
        Tariff(elements=(element(ElementKind.FLAT, 1),), minimum=minimum)


def test_a_maximum_is_not_below_the_minimum() -> None:
    """Otherwise the two would contradict each other."""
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
def test_a_price_holds_from_and_until_a_length(usage: Usage, cost: int) -> None:
    """What is longer than its beginning counts, in steps from there, up to its end."""
    line = Element(kind=ElementKind.TIME, price=600, step=600, from_s=600, until_s=1_800)
    assert Tariff(elements=(line,)).cost(usage) == cost


def test_a_whole_stay_counts_overstay() -> None:
    """A garage asks for the time between its barriers, whatever was booked."""
    line = Element(kind=ElementKind.TIME, price=3_600, whole_stay=True)
    assert line.cost(Usage(time_s=600, idle_s=300)) == 900


def test_a_fee_takes_the_place_of_the_one_before() -> None:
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
def test_lengths_have_a_meaning(kind: ElementKind, changes: dict[str, int], sentence: str) -> None:
    """What no bill could say is refused."""
    with pytest.raises(ValueError, match=sentence):
        Element(kind=kind, price=1, **changes)


def test_a_tariff_without_lengths_has_the_bytes_it_always_had() -> None:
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
def test_a_band_has_a_name(changes: dict[str, int], name: str) -> None:
    """Who starts a site reads for how long each price holds."""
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
def test_the_first_hour_that_covers_counts(hour: float, percent: int) -> None:
    """Hours may pass midnight and come again each day; an uncovered hour changes nothing."""
    assert hour_percent([NIGHT, RUSH], first_hour=0, at_s=hour * 3_600) == percent


def test_a_scenario_may_begin_at_any_hour() -> None:
    """Second 0 is the first hour of the scenario."""
    assert hour_percent([NIGHT], first_hour=22, at_s=0) == 50
    assert hour_percent([NIGHT], first_hour=22, at_s=8 * 3_600) == 100


@pytest.mark.parametrize(("from_hour", "until_hour"), [(-1, 5), (24, 5), (3, 0), (3, 25)])
def test_hours_are_those_of_a_day(from_hour: int, until_hour: int) -> None:
    """Hours that no clock shows are refused."""
    with pytest.raises(ValueError, match="from_hour must be between 0 and 23"):
        HourPrice(from_hour=from_hour, until_hour=until_hour, percent=100)


@pytest.mark.parametrize(("load", "percent"), [(-1, 100), (0, 100), (0.5, 120), (1, 140), (7, 140)])
def test_load_counts_between_empty_and_full(load: float, percent: int) -> None:
    """More than full is full, less than empty is empty."""
    assert load_percent(40, load=load) == percent


@pytest.mark.parametrize(
    ("price", "part", "whole", "share"),
    [(100, 50, 100, 50), (1, 1, 100, 1), (0, 50, 100, 0), (7, 3, 0, 7)],
)
def test_a_share_is_rounded_up(price: int, part: int, whole: int, share: int) -> None:
    """What costs something never becomes free, what is free stays free."""
    assert share_of(price, part, whole) == share


def energy(price: int, **changes: Any) -> Tariff:
    """Return a tariff with a price for energy and some other fields."""
    return Tariff(elements=(Element(kind=ElementKind.ENERGY, price=price),), **changes)


def test_only_the_named_kinds_are_scaled() -> None:
    """Percentages multiply before they are rounded, and steps stay."""
    idle = Element(kind=ElementKind.PARKING_TIME, price=600, step=60)
    tariff = Tariff(elements=(*energy(101).elements, idle), maximum=9)
    scaled = scaled_tariff(tariff, (ElementKind.ENERGY,), 150, 50)
    assert scaled == Tariff(elements=(*energy(76).elements, idle), maximum=9)


@pytest.mark.parametrize(
    ("charge_request", "price"), [(390, 390), (360, 360), (1, 360), (500, 400)]
)
def test_a_price_yields_to_its_floor(charge_request: int, price: int) -> None:
    """A price meets the charge request between its floor and itself."""
    assert conceded_tariff(energy(400), energy(charge_request), floor_percent=90) == energy(price)


def test_only_prices_yield() -> None:
    """Caps, minima and missing elements of a counter-offer move nothing below the floor."""
    idle = Element(kind=ElementKind.PARKING_TIME, price=600, step=60)
    offered = Tariff(elements=(*energy(400).elements, idle), minimum=7)
    answer = conceded_tariff(offered, energy(400, maximum=1), floor_percent=90)
    assert (answer.minimum, answer.maximum) == (7, None)
    assert answer.elements[1] == Element(kind=ElementKind.PARKING_TIME, price=540, step=60)


@pytest.mark.parametrize(("cap", "amount"), [(None, 1_100), (900, 900), (5_000, 1_100)])
def test_a_hold_has_a_margin_below_the_cap(cap: int | None, amount: int) -> None:
    """A tenth more than the cost is set aside, and never more than the buyer can spend."""
    assert amount_to_hold(energy(1_000), Usage(energy_wh=1_000), cap=cap) == amount


def test_a_hold_is_never_empty() -> None:
    """A free service has a hold of one base unit: the ledger knows no empty ones."""
    assert amount_to_hold(energy(0), Usage(energy_wh=1_000)) == 1


def test_hours_may_be_those_of_some_days() -> None:
    """A scenario begins on a Monday; a clock shows its own day."""
    weekend = HourPrice(from_hour=0, until_hour=24, percent=80, days=(Day.SATURDAY, Day.SUNDAY))
    days = [hour_percent([weekend], first_hour=0, at_s=day * 86_400) for day in range(8)]
    assert days == [100] * 5 + [80, 80, 100]
    sunday = dt.datetime(2026, 3, 1, 12, tzinfo=dt.UTC)
    assert hour_percent([weekend], first_hour=0, at_s=0, moment=sunday) == 80
