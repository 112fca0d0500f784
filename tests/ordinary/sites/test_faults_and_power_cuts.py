"""With every driver, one purchase outlasts a passing fault and power cuts."""

import asyncio

import pytest

from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.page_judge import NIGHT_S, WAIVER
from tests.ordinary.sites.plan import PRICE
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

FORGETS = ("loses count",)

DEVICES = {
    # The driver, its habits, and a ground fault as it names one.
    "OpenEVSE": ("openevse", (), "ground fault"),
    "EVerest, MQTT": ("everest", (), "ac_rcd/DC"),
    "EVerest, OCPP 2": ("ocpp201", ("everest", "refuses after boot"), "ac_rcd/DC"),
    "KEBA that forgets": ("keba", FORGETS, ""),
    "evcc": ("evcc", (), ""),
    "EVerest, OCPP 1.6": ("ocpp16", ("everest",), "GroundFailure"),
    "OCPP 1.6": ("ocpp16", (), "GroundFailure"),
    "OCPP 2": ("ocpp201", (), "GroundFailure"),
    "go-e": ("goe", (), "ground failure"),
    "own driver": ("own", (), "ground failure"),
    "Alfen": ("alfen", (), ""),
    "KEBA": ("keba", (), ""),
    "Bender": ("bender", (), ""),
    "Bender that forgets": ("bender", FORGETS, ""),
    "Vestel": ("vestel", (), ""),
    "Vestel that forgets": ("vestel", FORGETS, ""),
}

SETTLES_S = 30
"""After a power cut, some wallboxes charge by themselves until the site has reached them."""

TRIP_S = 300
"""An OpenEVSE tries again after this time."""


async def cut_building(stage, for_s):
    """The device is dark before the site can tell it anything, and is back before the site."""

    async def site_is_off():
        await wait(0.001)
        await stage.trouble("site restart", for_s + 30, variant=True)

    await asyncio.gather(stage.trouble("reboot", for_s), site_is_off())
    await wait(SETTLES_S)


@pytest.mark.parametrize("name", slow_after(5, DEVICES))
def test_paid_charge_resumes_after_faults_and_power_cuts_until_a_second_ground_fault(name):
    driver, habits, ground_fault = DEVICES[name]

    async def steps(stage):
        await stage.start_charge()
        await wait(60)
        await stage.trouble("fault", 8, code=ground_fault)
        assert await stage.charges(TRIP_S + 60), "after a fault"

        await stage.trouble("reboot", 40)
        await wait(SETTLES_S)
        assert await stage.charges(120), "after the device's power cut"
        await cut_building(stage, 40)
        assert await stage.charges(120), "after the building's power cut"
        assert not WAIVER.search(await stage.page())

        await stage.trouble("fault", 8, code=ground_fault)
        assert await stage.charges(TRIP_S + 60) == (not ground_fault)
        assert ("the second with this cable" in await stage.alerts()) == bool(ground_fault)

        stage.bay.unplug()
        await wait(60)
        (stay,) = stage._people
        billed_wh = await stage._spent(stay) * 1_000 / PRICE
        assert 0.6 * stage.bay.cable.energy_wh < billed_wh < stage.bay.cable.energy_wh + 25

    play(steps, driver, habits=habits)


@pytest.mark.parametrize("name", slow_after(1, ["OpenEVSE", "KEBA that forgets", "evcc"]))
def test_energy_counter_that_falls_while_the_site_is_off_proves_no_car(name):
    async def steps(stage):
        await stage.start_charge()
        await wait(60)
        await cut_building(stage, 20)
        assert await stage.charges(120)
        await (await stage.new_person()).scan(f"/at/{stage.site.name}/1")
        await wait(30)
        assert WAIVER.search(await stage.page())

    driver, habits, *_ = DEVICES[name]
    play(steps, driver, habits=habits)


@pytest.mark.parametrize(
    ("name", "off_s"),
    slow_after(
        1,
        [
            (name, off_s)
            for name in ("KEBA that forgets", "OpenEVSE", "EVerest, MQTT")
            for off_s in (NIGHT_S - 600, NIGHT_S + 600)
        ],
    ),
)
def test_only_a_power_cut_of_over_twelve_hours_ends_a_purchase(name, off_s):
    async def steps(stage):
        await stage.start_charge()
        await wait(60)
        await cut_building(stage, off_s)
        assert await stage.charges(120) == (off_s < NIGHT_S)

    driver, habits, *_ = DEVICES[name]
    play(steps, driver, habits=habits)


@pytest.mark.parametrize("name", slow_after(1, ["EVerest, MQTT", "OpenEVSE", "KEBA that forgets"]))
@pytest.mark.parametrize("kind", slow_after(1, ["link down", "reboot"]))
def test_purchase_ends_if_the_car_was_unplugged_during_an_outage(name, kind):
    async def steps(stage):
        await stage.start_charge()
        outage = asyncio.create_task(stage.trouble(kind, 40))
        await wait(20)
        stage.bay.unplug()
        await outage
        await wait(45)
        stage.plug_in()
        assert not await stage.charges(30)
        await stage.page()
        assert not stage.person.phone.button("Stop")

    driver, habits, *_ = DEVICES[name]
    play(steps, driver, habits=habits)


def test_openevse_ground_fault_raises_an_alert_and_the_next_car_can_still_charge():
    async def steps(stage):
        await stage.start_charge()
        await stage.trouble("fault", 60, code="ground fault")
        assert "ground fault" in await stage.alerts()

        stage.bay.unplug()
        await wait(45)
        stage.plug_in()
        assert not await stage.charges(15)
        await stage.pay(await stage.new_person())
        assert await stage.charges()

    play(steps, "openevse")


def test_keba_that_resets_its_energy_counter_late_charges_through_a_short_outage():
    """It shows the previous car's energy until the next car takes some."""

    async def steps(stage):
        await stage.start_charge()
        await wait(60)
        stage.bay.unplug()
        await wait(45)

        reset_count, stage.bay.meter.begin_car = stage.bay.meter.begin_car, lambda: None
        stage.plug_in()
        stage.draw(0)
        await stage.pay(await stage.new_person())
        await wait(30)
        outage = asyncio.create_task(stage.trouble("link down", 20))
        await wait(1)
        reset_count()
        stage.draw(11_040)
        await outage
        await wait(SETTLES_S)
        assert await stage.charges()

    play(steps, "keba")
