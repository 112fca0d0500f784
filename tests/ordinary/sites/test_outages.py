"""A driver who has paid and stays plugged in gets a charge after an outage, and a true page."""

import re
from unittest import mock

import pytest

from charger_agent.staff.wording import why_text
from tests.ordinary.sites.energy_judge import METER_STEP_WH
from tests.ordinary.sites.judge import findings, outcome
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.page_judge import WAIVER
from tests.ordinary.sites.plan import PRICE, Stay, Trouble
from tests.ordinary.sites.scripted import site
from tests.ordinary.sites.stage import play as play_plan
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

FULL_W = 11_040

NIGHTS = [
    ("alfen", "visitor", "link down", 30, FULL_W),
    ("keba", "visitor", "link down", 30, 0),
    ("ocpp16", "member", "reboot", 1_200, FULL_W),
    ("ocpp16", "visitor", "link down", 1_200, FULL_W),
    ("ocpp201", "visitor", "reboot", 600, FULL_W),
    ("keba", "visitor", "link down", 30, FULL_W),
    ("alfen", "visitor", "site restart", 30, FULL_W),
    ("goe", "visitor", "site restart", 30, 0),
    ("ocpp16", "visitor", "reboot", 1_200, FULL_W),
    ("ocpp201", "card", "reboot", 1_200, FULL_W),
    ("own", "visitor", "reboot", 1_200, FULL_W),
    ("own", "visitor", "site restart", 1_200, 0),
    ("alfen", "visitor", "fault", 1_200, FULL_W),
    ("ocpp201", "visitor", "fault", 1_200, 0),
    ("ocpp16", "owner", "reboot", 1_200, FULL_W),
]


@pytest.mark.parametrize(("driver", "payer", "kind", "for_s", "before_w"), slow_after(2, NIGHTS))
def test_a_paid_car_charges_after_an_outage(driver, payer, kind, for_s, before_w):
    """With a power of 0, the car waits for its timer until the outage is over."""

    async def steps(at):
        at.plug_in()
        at.draw(before_w)
        await at.pay()
        await wait(100)
        await at.trouble(kind, for_s)
        await wait(60)
        at.draw(FULL_W)
        await wait(60)
        assert at.power_w == FULL_W

    play(steps, driver, payer)


LATE_CABLES = [
    ("ocpp201", 3, 20, 660),
    ("own", 130, 20, 660),
    ("ocpp201", 3, 20, 300),
    ("ocpp16", 3, 20, 660),
    ("ocpp16", 3, 120, 660),
    ("ocpp201", 130, 20, 660),
    ("keba", 3, 20, 660),
    ("keba", 25, 20, 660),
    ("goe", 25, 20, 660),
]


@pytest.mark.parametrize(("driver", "paid_s", "cable_s", "for_s"), slow_after(2, LATE_CABLES))
def test_paid_car_plugged_in_during_an_outage_is_charged(driver, paid_s, cable_s, for_s):
    """After a minute, the purchase has no agreement, so no start reaches the device."""

    async def steps(at):
        await at.pay()
        await wait(paid_s)
        outage = at.site.beside(at.trouble("link down", for_s))
        await wait(cable_s)
        assert "tap Stop" in await at.page() or paid_s < 60
        at.plug_in()
        await outage
        await wait(100)
        assert at.power_w == FULL_W

        at.bay.unplug()
        await wait(40)
        page = await at.page()
        is_exact = at.plan.is_ocpp and paid_s + cable_s < 60  # Its start names the purchase.
        is_waived = at.plan.is_ocpp and not is_exact  # Nothing proves the car after this gap.
        assert ("Nothing was paid" in page) == is_waived, page
        billed_wh = 0 if is_waived else float(re.search(r"([\d.]+) kWh", page)[1]) * 1_000
        unsold_wh = sum(
            it.energy_wh for it in (await at.staff_view()).events if it.kind == "unsold"
        )
        missing_wh = at.bay.cable.energy_wh - billed_wh - unsold_wh * (not is_exact)
        assert -10 <= missing_wh <= (10 if is_exact else METER_STEP_WH)

    play(steps, driver)


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "own"]))
def test_purchase_ends_after_an_outage_if_no_cable_was_ever_plugged_in(driver):
    async def steps(at):
        await at.pay()
        await wait(3)
        await at.trouble("link down", 660)
        await wait(90)
        assert "No cable was plugged in" in await at.page()

    play(steps, driver)


def swap_in_an_outage(driver):
    stays = Stay(1, 0, leaves_s=130), Stay(1, 160, plugs_first=True, pays=False)
    return site(driver, *stays, troubles=[Trouble("link down", 1, 100, 100)], for_s=60)


@pytest.mark.parametrize("driver", slow_after(1, ["goe", "ocpp16"]))
def test_car_swap_during_an_outage_ends_the_purchase_if_the_device_reveals_it(driver):
    plan = swap_in_an_outage(driver)
    assert outcome(findings(plan, play_plan(plan))) == "right"


@pytest.mark.parametrize(
    ("driver", "kind"), slow_after(1, [("own", "link down"), ("ocpp16", "reboot")])
)
def test_undetected_car_swap_in_a_long_outage_is_not_billed_and_the_next_driver_can_buy(
    driver, kind
):
    async def steps(at):
        at.plug_in()
        await at.pay()
        await wait(100)
        assert "tap Stop" not in await at.page()
        outage = at.site.beside(at.trouble(kind, 1_000))
        await wait(200)
        assert "tap Stop" in await at.page()
        at.bay.unplug()
        own_wh = at.bay.cable.energy_wh
        await wait(60)
        at.plug_in()
        await outage
        await wait(150)
        assert WAIVER.search(await at.page())
        assert "cable unseen for 16m" in why_text((await at.staff_view()).outlets[0])

        await at.person.press("Stop")
        await wait(40)
        since = float(WAIVER.search(await at.page())[1])
        others = (at.bay.cable.energy_wh - own_wh) * PRICE / 1_000
        assert 0.1 < others - 0.01 <= since

        await at.pay(await at.new_person())
        await wait(40)
        assert at.power_w == FULL_W

    play(steps, driver)


@pytest.mark.parametrize("driver", slow_after(1, ["own", "ocpp201"]))
def test_drivers_page_shows_the_time_limit_for_plugging_in_again(driver):
    async def steps(at):
        at.plug_in()
        at.draw(0)
        await at.pay()
        await wait(30)
        at.bay.unplug()
        await wait(15)
        assert "again within 30 seconds" in await at.page()
        await wait(30)
        at.plug_in()
        await wait(30)
        page = await at.page()
        assert "Charge again" in page
        assert "has come" not in page

    play(steps, driver)


def test_owners_outlet_does_not_restart_by_itself_if_staff_stop_it_after_an_outage():
    async def steps(at):
        at.plug_in()
        await wait(60)
        await at.trouble("reboot", 1_000)
        await wait(60)
        assert at.power_w == FULL_W
        await at._command(verb="stop", target="1")
        await wait(90)
        assert at.power_w == 0

    play(steps, "ocpp16", "owner")


@pytest.mark.parametrize(
    ("for_s", "is_site_off", "before_w"),
    slow_after(1, [(1_000, False, FULL_W), (120, True, FULL_W), (120, False, 0)]),
)
def test_go_e_that_loses_its_energy_counter_in_a_power_cut_resumes_and_bills_correctly(
    for_s, is_site_off, before_w
):
    async def steps(at):
        at.plug_in()
        await at.pay()
        await wait(100)
        at.draw(before_w)
        await wait(20)
        kinds = ["reboot", *["site restart"] * is_site_off]
        outages = [at.site.beside(at.trouble(kind, for_s)) for kind in kinds]
        await wait(60)
        at.bay.meter.begin_car()
        for outage in outages:
            await outage
        await wait(60)
        at.draw(FULL_W)
        await wait(60)
        assert at.power_w == FULL_W
        assert bool(WAIVER.search(await at.page())) == (for_s > 900)

        await at.person.press("Stop")
        await wait(40)
        billed_wh = float(re.search(r"([\d.]+) kWh", await at.page())[1]) * 1_000
        assert billed_wh == pytest.approx(at.bay.cable.energy_wh, abs=20)

    play(steps, "goe")


@pytest.mark.parametrize("kind", slow_after(1, ["link down", "site restart"]))
def test_stop_in_the_app_of_a_go_e_ends_the_sale_although_the_site_has_missed_it(kind):
    """The site crashes. In an orderly stop, it would itself switch off, with the app's key."""

    async def steps(at):
        await at.start_charge()
        with mock.patch("charger_agent.drivers.goe.GoE._release_device"):
            outage = at.site.beside(at.trouble(kind, 90))
            await wait(20)
        assert at.bay.fake._keys["frc"] == 0
        at.bay.fake._keys["frc"] = 1
        at.bay.changed()
        await outage
        await wait(90)
        assert at.power_w == 0
        assert "Charge again" in await at.page()

    play(steps, "goe")
