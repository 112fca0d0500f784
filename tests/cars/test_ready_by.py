"""A car that may be ready later proves its cable, and then waits for the low price."""

import datetime as dt

import pytest

from tangleway.negotiation import HourPrice
from tests.cars.road import AT_M, KWH_PRICE, trip
from tests.support.shares import slow_after
from tests.visits.virtual_time import HOUR, MINUTE, now, wait

BY_ITSELF = {
    "without a minimum charge": {"minimum_wh": 0},
    "if its minimum charge is too expensive": {"kwh_price_max": f"{0.55 * KWH_PRICE:.2f}"},
}


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("how", slow_after(2, [*BY_ITSELF, "by a call", "at a named outlet"]))
async def test_car_with_a_departure_time_waits_for_the_cheap_hours(road, how):
    await wait(45 * MINUTE)  # The day begins at 18:00.
    await road.site(follows_clock=True, hours=(HourPrice(from_hour=19, until_hour=6, percent=50),))
    ready = dt.datetime.fromtimestamp(road.clock.now_us() / 1e6 + 12 * HOUR, dt.UTC).astimezone()
    settings = (
        {"ready_by": f"{ready:%H:%M}", **BY_ITSELF[how]} if how in BY_ITSELF else {"sellers": []}
    )
    anna = await road.car(**settings)
    anna.at_m = AT_M["mill"]
    await wait(2)
    anna.plug(2)
    outlet = "2" if how == "at a named outlet" else ""
    if how not in BY_ITSELF:
        road.beside(anna.agent.charge("mill", energy="2 kWh", outlet=outlet, ready_by=ready))

    await wait(HOUR - now())
    proof_wh = road.outlet(2).energy_wh
    assert proof_wh == 0 if outlet else 0 < proof_wh < 400
    await wait(5 * MINUTE)
    anna.unplug()
    await wait(MINUTE)
    night_wh = road.outlet(2).energy_wh - proof_wh
    assert night_wh > 850
    assert anna.spent == pytest.approx((proof_wh + night_wh / 2) / 1000 * KWH_PRICE, abs=0.005)
