"""Car parks and gates ask for what the clock at the place says, however long they have run."""

import datetime as dt
import random

import pytest

from parking_agent import DevicePorts, ParkingPricing, TollPricing
from parking_agent.car_parks.stays import ParkedCar, debt_of
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import (
    Cfp,
    DialogueEnd,
    Element,
    ElementKind,
    Needs,
    Rate,
    Service,
    Tariff,
    Terms,
    Usage,
)
from tangleway.pricing.toll_table import TollRate
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.places import START_SLACK_S
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.town.shops import car_park, gate, tariff

BANDS = Tariff(
    elements=(
        Element(kind=ElementKind.FLAT, price=1_400, from_s=1_200, until_s=3_600),
        Element(kind=ElementKind.FLAT, price=2_800, from_s=3_600, until_s=7_200),
        Element(kind=ElementKind.FLAT, price=4_200, from_s=7_200),
    )
)
"""Twenty minutes free, then by the hour."""

EVENING = Element(kind=ElementKind.FLAT, price=3_000)


def clock_at(hour: int) -> ManualClock:
    """Return a clock that has just been started at an hour of a Monday. [UTC]"""
    moment = dt.datetime(2026, 3, 2, hour, tzinfo=dt.UTC)
    return ManualClock(now_us=round(moment.timestamp()) * 1_000_000)


def ports(clock: ManualClock) -> DevicePorts:
    """Return what a seller needs."""
    return DevicePorts(clock=clock, random=random.Random(1))


def offered(seller: ParkingSeller | TollGateSeller, service: Service, needs: Needs) -> Terms:
    memory = memory_of(service, needs, 1)
    return agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None))


@pytest.mark.parametrize(
    ("hour", "cost"), [(10, 2_800), (15, 2_800), (16, 4_400), (17, 3_000), (23, 3_000)]
)
async def test_parking_price_follows_the_local_time_of_day(hour: int, cost: int) -> None:
    """Two hours from an hour in UTC at which the process has just begun; evening is at five."""
    rates = (Rate(from_time="18:00", until_time="08:00", elements=(EVENING,)),)
    pricing = ParkingPricing(
        tariff=BANDS, published=True, rates=rates, time_zone="Europe/Berlin", longest_s=7_200
    )
    seller = ParkingSeller(
        car_park("square", pricing=pricing), ports(clock_at(hour)), account=bytes(32)
    )
    terms = offered(seller, Service.PARK, Needs(time_s=7_200))
    assert terms.tariff.cost(Usage(time_s=7_200)) == cost
    with pytest.raises(
        ValueError, match="a parking session is limited to 120 minutes here: book less time"
    ):
        offered(seller, Service.PARK, Needs(time_s=7_201))


async def test_car_with_no_recorded_entry_owes_for_the_day_even_if_it_leaves_in_free_hours() -> (
    None
):
    """Leaving under another account does not avoid the day's price."""
    nothing = (Element(kind=ElementKind.TIME, price=0),)
    free = Rate(from_time="21:00", until_time="08:00", elements=nothing)
    pricing = ParkingPricing(tariff=tariff(time=1_000, parking_time=1_000), rates=(free,))
    clock = clock_at(9)
    seller = ParkingSeller(car_park("square", pricing=pricing), ports(clock), account=bytes(32))
    await seller.open()
    owed = []
    for number in (1, 2, 3):
        await clock.advance(6 * 3_600)
        memory = memory_of(Service.PARK, Needs(), number)
        way_out = Cfp(service=Service.PARK, needs=Needs(), stay=b"")
        owed.append(
            agreed(memory, seller.offer_or_refuse(memory, way_out, None)).tariff.cost(Usage())
        )
    assert owed == [6_000, 12_000, 12_000]


@pytest.mark.parametrize(("hour", "toll"), [(5, 1_650), (7, 1_950)])
async def test_toll_follows_the_time_of_day(hour: int, toll: int) -> None:
    """Each rate has its own amount, not a percentage."""
    rate = TollRate(from_time="06:00", until_time="09:00", classes={"car": 1_950})
    pricing = TollPricing(classes={"car": 1_650}, rates=(rate,))
    seller = TollGateSeller(
        gate("bridge", pricing=pricing), ports(clock_at(hour)), account=bytes(32)
    )
    needs = Needs(vehicle_class="car")
    assert offered(seller, Service.TOLL, needs).limits.amount_max == toll


async def test_toll_offer_expires_soon_after_the_announced_arrival() -> None:
    """So a car that names the last cheap minute must pass within a quarter of an hour."""
    clock = clock_at(5)
    seller = TollGateSeller(gate("bridge"), ports(clock), account=bytes(32))
    arrival_us = clock.now_us() + 3_599 * 1_000_000
    terms = offered(seller, Service.TOLL, Needs(vehicle_class="car", arrival_us=arrival_us))
    assert terms.start_by_us - arrival_us <= (900 + START_SLACK_S) * 1_000_000


@pytest.mark.parametrize(
    ("paid_s", "paid", "now_s", "owed"),
    [
        (3_600, 1_400, 3_500, 0),
        (3_600, 1_400, 3_700, 1_400),
        (600, 0, 1_000, 0),
        (600, 0, 8_000, 4_200),
    ],
)
def test_extended_parking_is_priced_as_one_continuous_session(
    paid_s: int, paid: int, now_s: int, owed: int
) -> None:
    """No second free twenty minutes, and no band twice."""
    parked = ParkedCar(
        stay=bytes(16),
        car=bytes(32),
        bay="bay-1",
        tariff=BANDS,
        since_us=1,
        paid_until_us=1 + paid_s * 1_000_000,
        booked_until_us=1 + paid_s * 1_000_000,
        paid=paid,
    )
    debt = debt_of(parked, 1 + now_s * 1_000_000, speed=1.0)
    assert debt.amount == owed
    whole = [BANDS.cost(Usage(time_s=now_s + more_s)) for more_s in (0, 3_000, 9_000)]
    rest = [debt.tariff.cost(Usage(time_s=more_s)) for more_s in (0, 3_000, 9_000)]
    assert rest == [cost - whole[0] for cost in whole]


NIGHT = Rate(
    from_time="20:00",
    until_time="08:00",
    elements=(Element(kind=ElementKind.TIME, price=0),),
)
"""Free, also for cars that came by day."""

BY_DAY = Rate(from_time="08:00", until_time="20:00", maximum=6_000)

PRICES = {
    "by the hour": ParkingPricing(tariff=tariff(time=1_000, parking_time=1_000)),
    "by length": ParkingPricing(
        tariff=Tariff(
            elements=(
                Element(kind=ElementKind.FLAT, price=1_000, until_s=3_600),
                Element(kind=ElementKind.FLAT, price=2_000, from_s=3_600),
                Element(kind=ElementKind.TIME, price=500, from_s=7_200, whole_stay=True),
            )
        )
    ),
    "by time of day": ParkingPricing(
        published=True,
        rates=(BY_DAY, NIGHT),
        tariff=Tariff(elements=(Element(kind=ElementKind.TIME, price=1_000, whole_stay=True),)),
    ),
}
"""An hour costs 1,000 to all of them."""


@pytest.mark.parametrize("kind", PRICES)
@pytest.mark.parametrize("hour", [9, 21])
async def test_car_that_goes_offline_owes_the_same_as_one_that_booked_the_whole_time(
    kind: str, hour: int
) -> None:
    """A minute is booked, and the car stays for five days."""
    clock = clock_at(hour)
    settings = car_park("square", pricing=PRICES[kind])
    seller = ParkingSeller(settings, ports(clock), account=bytes(32))
    await seller.open()
    days = 5 * 86_400
    others = offered(seller, Service.PARK, Needs(time_s=days)).tariff.cost(Usage(time_s=days))
    terms = offered(seller, Service.PARK, Needs(time_s=60))
    await seller.deliver(terms, 0)
    await seller.read(terms)
    await seller.free(terms, DialogueEnd.FAILED)
    await clock.advance(days)
    (parked,) = seller.cars
    assert seller.owed(parked) == pytest.approx(others, abs=1), "two prices are rounded"
    memory = memory_of(Service.PARK, Needs(), 7)
    memory.partner = parked.car
    way_out = Cfp(service=Service.PARK, needs=Needs(), stay=parked.stay)
    assert agreed(memory, seller.offer_or_refuse(memory, way_out, None)).tariff.cost(
        Usage()
    ) == seller.owed(parked)
