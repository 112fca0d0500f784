"""The faults that a run of EVerest 2026.02.1 has shown, over MQTT and OCPP."""

import asyncio

import pytest

from charger_agent import OutletSettings, check_up
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import Device, Plan, Stay
from tests.ordinary.sites.scripted import EVEREST, FULL_W
from tests.ordinary.sites.wallboxes import EverestBay
from tests.support.shares import slow_after
from tests.support.town.shops import charger
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop, wait

pytestmark = pytest.mark.heavy

DRIVERS = ["everest", "ocpp201", "ocpp16"]


def play_at_everest(steps, driver, *habits):
    play(steps, driver, habits=() if driver == "everest" else (*EVEREST, *habits))


async def let_a_car_come_and_go(stage):
    stage.plug_in()
    await wait(5)
    stage.bay.unplug()
    await wait(40)


async def follow_the_advice_to_replug(stage):
    for _ in range(12):
        if "plug it in again" in await stage.page():
            break
        await wait(10)
    assert "plug it in again" in await stage.page()
    alerts = await stage.alerts()
    assert "plug the car in again" in alerts
    assert "id_tag" not in alerts
    assert ("tangleway site reset" in alerts) == stage.plan.is_ocpp

    stage.bay.unplug()
    await wait(8)
    stage.plug_in()
    await wait(20)
    await stage.page()
    if not stage.person.phone.button("Stop"):
        await stage.pay()
    assert await stage.charges()


@pytest.mark.parametrize("late_s", slow_after(1, [60, 0]))
def test_stop_before_the_car_has_begun_costs_no_replug(late_s):
    async def steps(stage):
        stage.bay.plug_in(Stay(1, 0, late_s=late_s))
        await stage.pay()
        await wait(25)
        assert stage.bay.fake._state() == ("Preparing" if late_s else "Charging")
        await stage.stop()
        await wait(10)
        assert not stage.power_w
        await stage.pay()
        assert await stage.charges(120)
        assert not stage.bay.ends_s

    play_at_everest(steps, "everest")


@pytest.mark.parametrize("driver", DRIVERS)
def test_staff_read_resting_only_for_a_car_that_is_offered_power(driver):
    async def row(stage):
        (view,) = (await stage._show()).outlets
        return f"{view.state}: {view.why}"

    async def steps(stage):
        await stage.start_charge()
        await wait(60)
        stage.bay.troubles.add("starts refused")
        await stage.trouble("reboot", 20)
        for _ in range(30):
            await wait(3)
            assert not stage.power_w
            assert "takes no power" not in await row(stage)

    async def steps_with_full_car(stage):
        await stage.start_charge()
        await wait(60)
        stage.draw(0)
        await wait(70)
        assert await row(stage) == "resting: the car takes no power"

    play_at_everest(steps, driver)
    play_at_everest(steps_with_full_car, driver)


@pytest.mark.parametrize("stays_paused", [True, False])
def test_doctor_command_warns_if_power_does_not_return_after_a_pause(stays_paused):
    found = []

    async def examine(site):
        bay = EverestBay(site, Plan("everest", 16, 64, {1: Device()}), 1)
        bay.fake._stays_paused = stays_paused
        bay.plug_in(Stay(1, 0))
        outlet = OutletSettings(name="1", driver="everest", options=bay.options, power_w_max=FULL_W)
        found.extend(await check_up(charger(outlets=(outlet,), site_power_w=44_160), site.clock))

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(examine, "everest"))
    complaints = [each.text for each in found[0].checks if each.verdict in {"warning", "failed"}]
    assert ["request_zero_power_in_idle" in each for each in complaints] == [True] * stays_paused


def test_station_that_refuses_requests_after_its_boot_is_still_recognised_as_everest():
    async def steps(stage):
        await stage.start_charge()
        await stage.trouble("reboot", 30)
        assert await stage.charges(120)
        await stage.stop()
        await wait(20)
        await stage.pay()
        assert await stage.charges()

    play_at_everest(steps, "ocpp201", "refuses after boot")


@pytest.mark.parametrize("after_s", slow_after(1, [90, 15, 500]))
def test_driver_who_pays_first_has_ten_minutes_to_plug_in(after_s):
    async def steps(stage):
        await let_a_car_come_and_go(stage)
        await stage.pay()
        await wait(after_s)
        stage.plug_in()
        assert await stage.charges()

    play_at_everest(steps, "everest")


@pytest.mark.parametrize("driver", slow_after(2, DRIVERS))
def test_car_plugged_in_soon_after_a_stopped_purchase_can_still_charge(driver):
    """Over OCPP, the stopped purchase has used the start, and nothing can withdraw it."""

    async def steps(stage):
        await let_a_car_come_and_go(stage)
        await stage.pay()
        await wait(8)
        await stage.stop()
        await wait(8)
        stage.plug_in()
        await wait(20)
        await stage.pay()
        if driver == "everest":
            assert await stage.charges()
        else:
            await follow_the_advice_to_replug(stage)

    play_at_everest(steps, driver)


@pytest.mark.parametrize("driver", slow_after(2, DRIVERS))
def test_drivers_page_and_alert_advise_a_replug_after_a_fault_before_payment(driver):
    async def steps(stage):
        stage.plug_in()
        await wait(5)
        await stage.trouble("fault", 6, code="UnderVoltage")
        await wait(20)
        await stage.pay()
        await follow_the_advice_to_replug(stage)

    play_at_everest(steps, driver)


@pytest.mark.parametrize("driver", slow_after(1, DRIVERS))
def test_drivers_page_and_alert_advise_a_replug_after_a_stop_by_staff(driver):
    async def steps(stage):
        await stage.start_charge()
        await stage._command(verb="stop", target="1", reason="wrong outlet")
        await wait(20)
        await stage.pay()
        await follow_the_advice_to_replug(stage)

    play_at_everest(steps, driver)


def test_resetting_the_station_starts_a_paid_charge_that_an_earlier_fault_has_blocked():
    async def steps(stage):
        stage.plug_in()
        await stage.trouble("fault", 6, code="UnderVoltage")
        await wait(20)
        await stage.pay()
        assert not await stage.charges(30)
        await stage._command(verb="reset", target="1")
        assert await stage.charges(120)

    play_at_everest(steps, "ocpp16")


@pytest.mark.parametrize(
    ("driver", "code", "for_s", "goes_on"),
    slow_after(
        2,
        [
            ("everest", "evse_board_support/MREC4OverCurrentFailure", 8, False),
            ("ocpp201", "evse_board_support/MREC6UnderVoltage", 45, True),
            ("everest", "evse_board_support/MREC4OverCurrentFailure", 25, False),
            ("everest", "ac_rcd/DC", 25, False),
            ("everest", "evse_board_support/MREC6UnderVoltage", 45, True),
            ("ocpp16", "UnderVoltage", 45, True),
        ],
    ),
)
def test_only_a_second_electrical_fault_ends_the_charge(driver, code, for_s, goes_on):
    async def steps(stage):
        await stage.start_charge()
        await stage.trouble("fault", for_s, code=code)
        assert await stage.charges(90)
        await stage.trouble("fault", for_s, code=code)
        assert await stage.charges(90) == goes_on

    play_at_everest(steps, driver)


def test_ground_fault_counts_even_if_its_error_code_arrives_after_the_status():
    async def steps(stage):
        await stage.start_charge()
        station = stage.bay.station
        for _ in range(2):
            station.connectors[1].outlet.break_down("ac_rcd/AC")
            station.refresh()
            await wait(3)
            station._send_problem(1, "ac_rcd/AC", is_cleared=False)
            await wait(10)
            station.repair(1)
            await wait(30)
        assert "the second with this cable" in await stage.alerts()

    play_at_everest(steps, "ocpp201")


def test_charge_resumes_if_a_fault_clears_during_a_connection_outage():
    async def steps(stage):
        await stage.start_charge()
        fault = asyncio.create_task(stage.trouble("fault", 30, code="UnderVoltage"))
        await wait(10)
        outage = asyncio.create_task(stage.trouble("link down", 40))
        await fault
        await wait(2)
        stage.bay.fake._error_events.clear()  # EVerest does not repeat what it has published.
        await outage
        assert await stage.charges(90)

    play_at_everest(steps, "everest")
