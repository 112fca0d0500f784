"""A price function counts tolls by the time of crossing, however late they are paid."""

import datetime as dt
from zoneinfo import ZoneInfo

import pytest

from ledger_core import TOKEN
from parking_agent import TollPricing
from tests.cars.road import entry_of, place, trip
from tests.cars.toll_road import TollSeller, outage
from tests.visits.virtual_time import wait

ZONE = "America/New_York"


def paid_within(request, seconds):
    return sum(sale.paid for sale in request.sales(seconds) if sale.address == request.address)


def once_a_day(request):
    return max(0, 9 - paid_within(request, request.at_s))


def once_an_hour(request):
    return max(0, 9 - paid_within(request, 3_600))


def us(clock):
    return round(dt.datetime.fromisoformat(clock).replace(tzinfo=ZoneInfo(ZONE)).timestamp() * 1e6)


@pytest.mark.parametrize(
    ("hook", "crossings", "offline", "due"),
    [
        ("once_a_day", ("03-01 00:05", "03-01 00:10"), ("03-01 00:09", "03-01 00:25"), 9),
        ("once_a_day", ("03-01 23:55", "03-02 00:10"), ("03-01 23:54", "03-02 00:03"), 18),
        ("once_a_day", ("03-01 23:55", "03-02 00:02"), ("03-01 23:54", "03-02 00:06"), 18),
        pytest.param(
            "once_a_day",
            ("03-01 05:10", "03-01 05:40"),
            ("03-01 05:39", "03-01 11:30"),
            9,
            marks=pytest.mark.slow,
        ),
        pytest.param(
            "once_an_hour",
            ("03-01 07:00", "03-01 08:10"),
            ("03-01 06:58", "03-01 07:30"),
            18,
            marks=pytest.mark.slow,
        ),
    ],
)
@pytest.mark.heavy
def test_toll_cap_counts_by_time_of_crossing_not_time_of_payment(hook, crossings, offline, due):
    async def scenario(road):
        async def until(clock):
            await wait(max(0, us(f"2027-{clock}") - road.clock.now_us()) / 1e6)

        async def lose_reception():
            await until(offline[0])
            async with outage(road.town):
                await until(offline[1])

        begins_us = us(f"2027-{min(crossings + offline)}") - 30 * 10**6
        road.clock.offset_us += begins_us - road.clock.now_us()
        pricing = TollPricing(classes={"car": 9 * TOKEN}, time_zone=ZONE, hook=f"{__name__}:{hook}")
        await TollSeller.gantry(road, at_m=1_080, pricing=pricing, has_camera=False)
        car = await road.car(sellers=[entry_of("ring")], purse={"toll_max": "40"})
        car.report_nothing()
        gap = road.beside(lose_reception())
        for each in crossings:
            await until(each)
            for at_m in (*range(900, 1_600, 30), *range(1_600, 600, -30)):
                car.agent.report(latitude=place(at_m)[0], longitude=place(at_m)[1])
                await wait(1)
        await gap
        await wait(180)
        assert round(car.spent, 2) == due

    trip(scenario)()
