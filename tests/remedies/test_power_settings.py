"""The remedies for wrong limits, phases and building meters let cars charge again."""

import pytest
from msgspec.structs import replace

from charger_agent.settings import CircuitSettings
from tests.ordinary.buildings.meter_setup import KILOWATTS, MeterSetup
from tests.ordinary.sites.supply_plan import Building
from tests.remedies.virtual_site import NEIGHBOUR, play, with_outlet
from tests.support.shares import slow_after
from tests.visits.virtual_time import MINUTE, wait

FULL_W = 11_040
SITE_A = 25
BUILDING_A = 8
SPARE_W = (SITE_A - BUILDING_A) * 690


def with_circuit(power_w):
    def edit(settings):
        first, *others = settings.outlets
        circuit = CircuitSettings(name="carport", power_w_max=power_w)
        outlets = (replace(first, circuit=circuit.name), *others)
        return replace(settings, outlets=outlets, circuits=(circuit,))

    return edit


def with_meter(**options):
    def edit(settings):
        meter = replace(settings.meter, options=settings.meter.options | options)
        return replace(settings, meter=meter)

    return edit


@pytest.mark.cures("no-power")
def test_waiting_car_charges_once_the_limit_of_its_circuit_is_corrected():
    async def steps(site):
        await site.arrive()
        alert = await site.until_alert("no-power", within_min=18)
        assert alert.endswith("check that circuit's power_w_max")
        assert site.power_w() == 0

        await site.restart_with(with_circuit(FULL_W))
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps, mistake=with_circuit(1_104))


@pytest.mark.cures("no-power")
def test_waiting_car_charges_once_the_outlets_rating_is_corrected():
    async def steps(site):
        await site.arrive()
        alert = await site.until_alert("no-power", within_min=18)
        assert alert.endswith("check its power_w_max and phases, and restart the site")

        await site.restart_with(with_outlet(power_w_max=FULL_W))
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps, mistake=with_outlet(power_w_max=1_104))


async def check_that_cars_share_the_spare_power(site):
    await wait(3 * MINUTE)
    powers_w = [site.power_w(), site.power_w(NEIGHBOUR)]
    assert min(powers_w) > 0
    assert 0.8 * SPARE_W <= sum(powers_w) <= SPARE_W
    assert await site.alerts() == {}


@pytest.mark.cures("overload")
def test_overload_ends_and_cars_charge_once_the_meters_unit_is_corrected():
    async def steps(site):
        await site.arrive()
        assert "its meter's unit" in await site.until_alert("overload", within_min=7)
        assert site.power_w() == 0

        await site.restart_with(with_meter(unit="W"))
        await check_that_cars_share_the_spare_power(site)

    play(steps, site_a=SITE_A, building=Building(BUILDING_A), mistake=with_meter(unit="kW"))


@pytest.mark.cures("building-meter-silent")
def test_cars_charge_once_the_topic_of_a_silent_meter_is_corrected():
    async def steps(site):
        await site.arrive()
        assert "its options" in await site.until_alert("building-meter-silent")
        assert site.power_w() == 0

        await site.restart_with(with_meter(topic="meter"))
        await check_that_cars_share_the_spare_power(site)

    play(steps, site_a=SITE_A, building=Building(BUILDING_A), mistake=with_meter(topic="metre"))


WRONG_METERS = {
    "a missing phase": (
        Building(BUILDING_A, by_phase=True, setup=MeterSetup(listed=2)),
        "name all three in `phase_paths`",
        {"phase_paths": ["l1", "l2", "l3"]},
    ),
    "kilowatts": (
        Building(BUILDING_A, setup=MeterSetup(mistake=KILOWATTS)),
        "check its `unit`",
        {"unit": "kW"},
    ),
    "reversed": (Building(BUILDING_A, sign=-1), "inverted", {"inverted": True}),
}
"""The building, the alert's remedy, and the meter's right options."""


@pytest.mark.cures("building-meter-wrong")
@pytest.mark.parametrize("name", slow_after(1, WRONG_METERS))
def test_cars_keep_within_the_fuse_once_the_meter_is_corrected_as_its_alert_says(name):
    building, remedy, options = WRONG_METERS[name]

    async def steps(site):
        await site.arrive()
        assert remedy in await site.until_alert("building-meter-wrong", within_min=8)

        await site.restart_with(with_meter(**options))
        await check_that_cars_share_the_spare_power(site)

    play(steps, site_a=SITE_A, building=building)


@pytest.mark.cures("phases-unknown")
def test_warning_about_unknown_phases_ends_once_the_options_name_them():
    async def steps(site):
        await site.arrive()
        alert = await site.until_alert("phases-unknown")
        assert alert.endswith("phases = 3 in the outlet's options, and restart the site")

        await site.restart_with(with_outlet(options={"phases": 3}))
        assert (site.power_w(), await site.alerts()) == (6_900, {})

    play(steps, outlet_a=10, mistake=with_outlet(without="phases"))


@pytest.mark.cures("phases-wrong")
def test_wallbox_that_counted_as_one_phase_gives_its_whole_rating_once_it_has_three():
    async def steps(site):
        await site.arrive()
        alert = await site.until_alert("phases-wrong")
        assert alert.endswith("check power_w_max, and restart the site")
        await wait(MINUTE)
        assert site.power_w() < FULL_W / 2

        await site.restart_with(with_outlet(power_w_max=FULL_W, options={"phases": 3}))
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps, "keba", mistake=with_outlet(power_w_max=3_700, without="phases"))


@pytest.mark.cures("phases-unmeasured")
def test_openevse_bills_all_three_phases_once_its_options_say_that_all_cars_use_them():
    async def steps(site):
        first = await site.arrive()
        first.may_pay_less = True
        assert "cars_use_all_phases = true" in await site.until_alert("phases-unmeasured")
        await wait(5 * MINUTE)

        await site.restart_with(with_outlet(options={"cars_use_all_phases": True}))
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})
        await site.leave(first)
        await site.arrive()  # The judge compares this bill with the cable.
        await wait(2 * MINUTE)
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps, "openevse", mistake=with_outlet(without="cars_use_all_phases"))
