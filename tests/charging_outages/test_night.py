"""A night with everything: all energy arrives, for the price of an undisturbed charge."""

import random
from functools import partial

import pytest

from ledger_core.units import S_PER_HOUR, US_PER_S
from tests.charging_outages.outlet import COUNTS_PER_CAR, SLICE_WH, STATIONS, play, price_of
from tests.support.chargers.virtual_site import BEYOND_WH, NEAR_WH, ROUNDING_WH
from tests.support.shares import slow_after

LOST_S = (20, 480, 45, 300, 5, 90, 480, 150, 30, 240)
"""How long the connection fails, each time. [s]"""


async def restart_site(outlet, off_s, *, is_orderly=False):
    outlet.world.devices.outlive("site")
    await outlet.restart_site(off_s, is_orderly=is_orderly)


async def restart_buyer(outlet, off_s):
    await outlet.car.crash()
    await outlet.clock.sleep(off_s)
    outlet.car.start()


async def restart_broker(outlet, off_s):
    for process in outlet.world.processes:
        process.lose_broker()
    await outlet.clock.sleep(off_s)
    for process in outlet.world.processes:
        process.find_broker()


async def restart_node(outlet, off_s):
    await outlet.world.ledger.crash()
    await outlet.clock.sleep(off_s)
    await outlet.world.ledger.start()


async def lose_connection(outlet, off_s):
    """The car is in a garage: it reaches neither site, nor broker, nor node."""
    outlet.world.network.cut_off("car")
    outlet.car.lose_broker()
    await outlet.clock.sleep(off_s)
    outlet.world.network.connect_again("car")
    outlet.car.find_broker()


async def set_clock(outlet, name, by_s):
    outlet.world.process(name).clock.offset_us += by_s * US_PER_S


def restarts(*offs_s):
    """Return restarts of site, buyer, broker and node; the site's second one is an update."""
    return [
        partial(restart, off_s=off_s, **more)
        for number, off_s in enumerate(offs_s)
        for restart, more in (
            (restart_site, {"is_orderly": number % 2 == 1}),
            (restart_buyer, {}),
            (restart_broker, {}),
            (restart_node, {}),
        )
    ]


def night_of(failures, *, seed, between_s):
    """Return a scenario in which failures come in a random order. [s]"""

    async def scenario(outlet):
        outlet.has_seen_all = False
        for fail in random.Random(seed).sample(failures, len(failures)):
            await outlet.clock.sleep(between_s)
            if outlet.car.is_done:
                return
            await fail(outlet)
        outlet.has_seen_all = True

    return scenario


def check_undisturbed_price(outlet, wanted_wh):
    about = outlet.told()
    assert outlet.has_seen_all, f"the charge has ended before the night: {about}"
    assert outlet.cars_done, about
    assert len(outlet.sides) == 1, about
    assert wanted_wh - NEAR_WH <= outlet.sold.wh <= wanted_wh + ROUNDING_WH, about
    assert outlet.sold.paid == price_of(outlet.sold.wh), about


@pytest.mark.slow
@pytest.mark.seeds(0)
def test_overnight_charge_with_many_failures_costs_the_same_as_an_undisturbed_one(seed):
    """Eight hours of power, 12 restarts, 10 lost connections, and a clock that is set twice."""
    power_w, whose = 3_680, ("site", "car")[seed % 2]
    failures = [
        *restarts(5, 60, 240),
        *(partial(lose_connection, off_s=off_s) for off_s in LOST_S),
        partial(set_clock, name=whose, by_s=-3),
        partial(set_clock, name=whose, by_s=S_PER_HOUR if seed % 4 > 1 else -S_PER_HOUR),
    ]
    scenario = night_of(failures, seed=seed, between_s=1_100)

    outlet = play("simulated", scenario, wanted_wh=8 * power_w, limit_s=9_000, power_w_max=power_w)
    check_undisturbed_price(outlet, 8 * power_w)


@pytest.mark.seeds(0)
@pytest.mark.parametrize("device", slow_after(2, COUNTS_PER_CAR))
def test_charge_with_restarts_and_outages_costs_the_undisturbed_price_on_each_device(device, seed):
    """The site is killed once and updated once; all others fail, too."""
    wanted_wh = 1_600 if device in STATIONS else 1_300  # Stations charge on without their site.
    failures = [
        *restarts(45),
        partial(restart_site, off_s=20, is_orderly=True),
        partial(lose_connection, off_s=200),
        partial(set_clock, name="site", by_s=-30),
    ]

    async def scenario(outlet):
        await outlet.flowed(300)  # A coarse meter needs some steps to know a car again.
        await night_of(failures, seed=seed, between_s=25)(outlet)

    outlet = play(device, scenario, wanted_wh=wanted_wh)
    check_undisturbed_price(outlet, wanted_wh)
    assert -ROUNDING_WH <= outlet.delivered_wh - outlet.sold.wh <= 2 * BEYOND_WH, outlet.told()


def test_energy_that_evcc_reports_during_a_pause_is_billed_at_the_undisturbed_price():
    test_charge_with_restarts_and_outages_costs_the_undisturbed_price_on_each_device("evcc", 2)


@pytest.mark.parametrize("device", slow_after(1, ["alfen", "heidelberg"]))
def test_wallbox_that_cannot_detect_a_car_swap_resumes_after_a_restart_without_overbilling(device):
    """Nothing is billed that has not flowed, and the site loses less than a slice."""

    async def scenario(outlet):
        await outlet.flowed(300)
        await outlet.restart_site(20)

    outlet = play(device, scenario, wanted_wh=500)
    assert len(outlet.sides) == 1, outlet.told()
    assert outlet.delivered_wh - SLICE_WH < outlet.sold.wh == 500 <= outlet.delivered_wh
    assert outlet.sold.paid <= outlet.sold.billed


@pytest.mark.parametrize(
    ("whose", "by_s"),
    slow_after(1, [("site", -S_PER_HOUR), ("site", S_PER_HOUR), ("car", S_PER_HOUR)]),
)
def test_charge_survives_restarts_after_a_clock_jumps_by_an_hour(whose, by_s):
    """The site has a new address then, and its adverts seem expired."""

    async def scenario(outlet):
        await outlet.clock.sleep(30)
        await set_clock(outlet, whose, by_s)
        await night_of(restarts(20), seed=0, between_s=30)(outlet)

    check_undisturbed_price(play("simulated", scenario, wanted_wh=1_000), 1_000)


@pytest.mark.parametrize("by_s", slow_after(1, [S_PER_HOUR, -S_PER_HOUR]))
def test_site_restarting_before_the_node_with_a_wrong_clock_continues_the_charge(by_s):
    """After a power cut, the site has no source for the time at first."""

    async def scenario(outlet):
        await outlet.clock.sleep(30)
        await outlet.world.ledger.crash()
        await set_clock(outlet, "site", by_s)
        await restart_site(outlet, 10)
        await outlet.clock.sleep(40)
        await outlet.world.ledger.start()
        outlet.has_seen_all = True

    check_undisturbed_price(play("simulated", scenario, wanted_wh=1_000), 1_000)
