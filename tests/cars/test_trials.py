"""A site gives away the trial of a cable that a car's agent disowns, within its caps."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from charger_agent.sale.waivers import unsold_wh
from ledger_core import TOKEN
from tangleway.negotiation import DialogueState
from tangleway.negotiation.bill import Bill, Chunk, Reading
from tangleway.negotiation.exposure import earned
from tests.cars.road import AT_M, KWH_PRICE, trip
from tests.support.shares import slow_after
from tests.support.town.shops import tariff
from tests.visits.virtual_time import MINUTE, wait

pytestmark = pytest.mark.heavy

START_FEE = 0.5


async def unsold(road):
    sales = [DialogueState.decode(each.snapshot) for each in await road.town.entries("mill")]
    return [unsold_wh(each) for each in sales if unsold_wh(each)]


async def parked(road, name="anna", **settings):
    car = await road.car(name, **settings)
    car.at_m = AT_M["mill"]
    await wait(2)
    return car


async def trial(road, car, outlet, *, power_w=11_000):
    """Let a car wrongly report a stranger's cable; return the energy, and what the car has paid."""
    spent, before_wh = car.spent, road.outlet(outlet).energy_wh
    road.station.plug_in(outlet, power_w)
    car.outlet, car.is_charging = outlet, lambda: False
    await wait(8 * MINUTE)
    assert not road.outlet(outlet).power_w
    car.unplug()
    await wait(5 * MINUTE)
    return road.outlet(outlet).energy_wh - before_wh, car.spent - spent


@trip
async def test_trial_of_a_strangers_cable_costs_nothing_and_counts_as_unsold(road):
    await road.site(start_fee=START_FEE)
    energy_wh, paid = await trial(road, await parked(road), 1)
    assert (energy_wh > 200, paid, road.earned("mill")) == (True, 0, 0)
    assert await unsold(road) == [pytest.approx(energy_wh, abs=5)]


@trip
@pytest.mark.parametrize(
    ("energy_wh", "has_neighbours"), slow_after(1, [(300, True), (300, False), (80, False)])
)
async def test_car_gets_its_power_after_a_short_unreported_flow(road, energy_wh, has_neighbours):
    """That flow may have been a stranger's, so it is disowned if it is worth a new start."""
    await road.site(start_fee=START_FEE)
    car = await parked(road)
    car.report_nothing()
    car.agent._car.signals.look_interval_s = 5 * MINUTE
    car.agent.report(plugged=False, charging=False)
    await wait(5)
    for outlet in (1, 2, 3) if has_neighbours else (2,):
        road.station.plug_in(outlet, 11_000, needs_wh=energy_wh if outlet == 2 else None)
        await wait(1)
    for _ in range(8):
        car.agent.report(plugged=True, charging=False)
        await wait(5 * MINUTE)
    is_disowned = any("takes no power, so the agent tries" in line for line in car.lines)
    assert is_disowned == (energy_wh == 300), car.lines

    road.station.plug_in(2, 11_000)
    await wait(MINUTE)
    assert road.outlet(2).power_w, car.lines


@trip
async def test_buyer_that_disowns_a_cable_after_hours_still_pays_for_that_time(road):
    await road.site(start_fee=START_FEE)
    await trial(road, await parked(road), 1)
    states = [DialogueState.decode(each.snapshot) for each in await road.town.entries("mill")]
    (sale,) = [each for each in states if each.is_trial_waived]

    prices = tariff(flat=TOKEN, energy=TOKEN, parking_time=6 * TOKEN)
    sale.terms = replace(sale.terms, tariff=prices)
    start, end = Reading(at_us=0), Reading(at_us=1, energy_wh=900, idle_s=10 * 3_600)
    sale.bill = Bill(chunks=(Chunk(start=start, end=end, cost=prices.cost(end.since(start))),))
    assert earned(sale) == 59 * TOKEN


@trip
@pytest.mark.parametrize(
    "trials",
    [[("anna", 1), ("anna", 2)], [("anna", 1), ("ben", 1)]],
    ids=["account", "outlet"],
)
async def test_trials_are_free_up_to_the_cap_of_an_account_and_of_an_outlet(road, trials):
    await road.site(start_fee=START_FEE)
    cars = {name: await parked(road, name) for name in dict(trials)}
    first_wh, first_paid = await trial(road, cars["anna"], 1)
    with patch("charger_agent.sale.waivers.WAIVED_WH_MAX", round(first_wh) + 100):
        energy_wh, paid = await trial(road, cars[trials[1][0]], trials[1][1])
    assert first_paid == 0
    assert paid == pytest.approx((energy_wh - 100) / 1_000 * KWH_PRICE, abs=0.005)
    assert sum(await unsold(road)) == round(first_wh) + 100
