"""Outlets on one and three phases, with the key `phases` right, missing or wrong."""

import asyncio
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from charger_agent import OutletSettings, check_up
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import PRICE, Device, Plan, Stay
from tests.ordinary.sites.stage import Stage
from tests.ordinary.sites.stations import Connector, StationBay, Troubled
from tests.ordinary.sites.wallboxes import WALLBOXES, OpenEvseBay
from tests.support.drivers.setups import fake_setup
from tests.support.processes.servers import free_port
from tests.support.shares import slow_after
from tests.support.town.shops import charger
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop, wait

pytestmark = pytest.mark.heavy

DRIVERS = ["keba", "ocpp16", "goe", "evcc", "everest", "own", "ocpp201", "alfen"]
PERIODS = "chargingSchedulePeriod"
ASKS = "set phases = 1 or phases = 3"


def outlet(driver, phases, outlet_a, *, site_a=32, site_phases=3, **flaws):
    """Return the plan of one outlet without the key."""
    keys = {"phases": phases, "site_phases": site_phases, "names_phases": False}
    return Plan(driver, outlet_a, site_a, {1: Device(**flaws)}, **keys)


def with_settings(*, power_w_max=None, **options):
    """Let the settings say something else than the plan."""

    def outlets(stage, example, usual=Stage._outlets):
        for each in usual(stage, example):
            rated_w = power_w_max or each.power_w_max
            yield replace(each, power_w_max=rated_w, options=each.options | options)

    return patch.object(Stage, "_outlets", outlets)


def highest_w(stage):
    stage.bay.cable.pass_time()
    return max(stage.bay.cable.trace.powers_w(0, story_s()))


@pytest.mark.alerts("phases-unknown")
@pytest.mark.parametrize("driver", slow_after(4, DRIVERS))
def test_single_phase_outlet_without_the_key_gives_its_7_4_kw_and_the_site_asks_for_it(driver):
    async def steps(stage):
        await stage.start_charge()
        await wait(150)
        assert stage.power_w == pytest.approx(7_400, abs=50)
        view = await stage._show()
        assert [ASKS in each.text for each in (*view.alerts, *view.warnings)] == [True]

    play(steps, driver, plan=outlet(driver, 1, 32))


@pytest.mark.parametrize(
    ("driver", "outlet_a"),
    slow_after(2, [("heidelberg", 6), ("everest", 10), *((each, 6) for each in DRIVERS)]),
)
def test_three_phase_outlet_without_the_key_never_exceeds_its_low_rating(driver, outlet_a):
    plan = outlet(driver, 3, outlet_a)

    async def steps(stage):
        stage.bay.cable.rated_w = 11_040
        await stage.start_charge()
        await wait(100)
        assert outlet_a * 690 <= stage.power_w <= highest_w(stage) <= plan.rated_w

    play(steps, driver, plan=plan)


@pytest.mark.parametrize(
    ("driver", "phases", "outlet_a", "site_phases"),
    slow_after(1, [("ocpp16", 1, 16, 3), ("keba", 1, 16, 3), ("goe", 1, 32, 1), ("own", 3, 16, 3)]),
)
def test_rating_or_supply_that_allows_one_number_of_phases_needs_no_key(
    driver, phases, outlet_a, site_phases
):
    async def steps(stage):
        await stage.start_charge()
        assert stage.power_w == pytest.approx(outlet_a * phases * 230, abs=50)
        view = await stage._show()
        assert view.alerts == view.warnings == ()

    play(steps, driver, plan=outlet(driver, phases, outlet_a, site_phases=site_phases))


@pytest.mark.parametrize("driver", slow_after(1, ["keba", "ocpp16", "own"]))
def test_single_phase_car_does_not_raise_the_current_of_the_next_car(driver):
    async def steps(stage):
        cable = stage.bay.cable
        cable.rated_w = 22_080
        with patch.object(cable, "_power_w", lambda usual=cable._power_w: usual() // 3):
            await stage.start_charge()
            await wait(60)
            stage.bay.unplug()
        await wait(60)
        stage.plug_in()
        await stage.pay(await stage.new_person())
        assert await stage.charges()
        assert highest_w(stage) <= 6_900

    play(steps, driver, plan=outlet(driver, 3, 10))


@pytest.mark.parametrize("driver", slow_after(1, ["keba", "goe", "ocpp16"]))
def test_car_that_draws_a_third_and_then_all_of_its_offer_is_soon_back_within_the_rating(driver):
    async def steps(stage):
        stage.bay.cable.rated_w = 22_080
        stage.plug_in()
        stage.draw(2_300)
        await stage.pay()
        await wait(100)
        stage.draw(22_080)
        await wait(20)
        assert stage.power_w == 6_900
        assert driver == "keba" or highest_w(stage) == 6_900, "measured currents show the phases"

    play(steps, driver, plan=outlet(driver, 3, 10))


@pytest.mark.parametrize(
    ("driver", "unit"), slow_after(1, [("ocpp201", "A"), ("ocpp16", "W"), ("everest", "")])
)
def test_single_phase_car_at_three_phases_keeps_charging_with_a_share_below_4_kw(driver, unit):
    def new_setup(*arguments, options, **keys):
        return fake_setup(*arguments, options=options | {"unit": unit}, **keys)

    async def steps(stage):
        cable = stage.bay.cable
        cable.rated_w = 22_080
        with (
            patch.object(cable, "_power_w", lambda usual=cable._power_w: usual() // 3),
            patch.object(Connector, "currents_a", lambda *_: {"L1": cable.power_w / 230}),
        ):
            await stage.start_charge()
            await wait(200)
            assert stage.power_w == pytest.approx((10 if unit == "W" else 12) * 230, abs=30)

    with patch("tests.ordinary.sites.stations.fake_setup", new_setup):
        play(steps, driver, plan=outlet(driver, 3, 10, site_a=12))


def test_measured_phase_gets_no_more_than_its_fuse_carries():
    async def steps(stage):
        await stage.start_charge()
        await wait(100)
        assert stage.power_w == highest_w(stage) == 16 * 230

    play(steps, "keba", plan=outlet("keba", 1, 32, site_a=16, site_phases=0))


@pytest.mark.alerts("phases-wrong")
@pytest.mark.parametrize(
    ("driver", "options", "rated_w"),
    slow_after(
        3,
        [
            ("heidelberg", {"phases": 1}, 4_200),
            ("ocpp16", {"phases": 1}, 4_200),
            ("keba", {}, 3_700),
            ("goe", {"phases": 1}, 4_200),
            ("evcc", {"phases": 1}, 4_200),
            ("own", {"phases": 1}, 4_200),
            ("ocpp201", {}, 3_700),
        ],
    ),
)
def test_three_phases_that_count_as_one_are_soon_limited_as_three(driver, options, rated_w):
    async def steps(stage):
        stage.plug_in()
        await stage.pay()
        await wait(130)
        assert highest_w(stage) == 11_040
        assert stage.power_w <= rated_w
        assert "if it has three phases, set phases = 3" in await stage.alerts()

    def ignoring_number_of_phases(station, number, request, install=Troubled.install_profile):
        schedule = request["chargingSchedule"]
        for period in (schedule[0] if isinstance(schedule, list) else schedule)[PERIODS]:
            period.pop("numberPhases", None)
        return install(station, number, request)

    with (
        with_settings(power_w_max=rated_w, **options),
        patch.object(Troubled, "install_profile", ignoring_number_of_phases),
    ):
        play(steps, driver, plan=outlet(driver, 3, 16, site_a=19, site_phases=1 if options else 3))


def test_outlet_that_ignores_its_limits_above_its_rating_stays_off_after_its_second_stop():
    async def steps(stage):
        stage.bay.cable.limit(11_040)
        with patch.object(stage.bay.cable, "limit"):
            await stage.start_charge()
            await wait(1_200)
        trace = stage.bay.cable.trace
        assert trace.between_wh(0, 350) < 11_040 * 150 / 3_600
        assert trace.between_wh(350, 700) < 11_040 * 150 / 3_600
        assert trace.between_wh(700, story_s()) == 0
        assert "its charge was stopped" in await stage.alerts()

    with with_settings(power_w_max=4_200, phases=3):
        play(steps, "own", plan=outlet("own", 3, 16, site_a=8))


def examined(driver, options, *, phases, rated_w):
    """Return the doctor's complaints about an outlet that could give 16 A, by their checks."""
    found = []

    async def examine(site):
        plan = Plan(driver, 16, 64, {1: Device()}, phases=phases)
        if plan.is_ocpp:
            url = f"ws://127.0.0.1:{free_port()}/ocpp"
            bay = StationBay(site, plan, 1, url=url)
            own = {"driver": driver, "options": bay.options | options | {"listen": url}}
        else:
            bay = WALLBOXES[driver](site, plan, 1)
            own = {"driver": bay.driver, "options": bay.options | options}
        bay.plug_in(Stay(1, 0))
        outlets = (OutletSettings(name="1", power_w_max=rated_w, **own),)
        found.extend(await check_up(charger(outlets=outlets, site_power_w=44_160), site.clock))

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(examine, driver))
    checks = (it for it in found[0].checks if it.verdict in {"warning", "failed"})
    return {it.name: f"{it.verdict}: {it.text}" for it in checks}


@pytest.mark.parametrize(
    ("driver", "phases", "rated_w", "options", "verdict", "remedy"),
    [
        ("heidelberg", 3, 4_200, {"phases": 1}, "failed", "set phases = 3"),
        ("heidelberg", 3, 4_200, {}, "warning", "set phases = 3"),
        ("keba", 3, 3_700, {}, "failed", "set phases = 3"),
        ("goe", 1, 7_400, {}, "warning", "set phases = 1"),
        ("ocpp16", 1, 7_400, {"phases": 3}, "warning", "set phases = 1"),
    ],
)
def test_doctor_names_the_key_that_fits_the_test_charge(
    *, driver, phases, rated_w, options, verdict, remedy
):
    complaints = examined(driver, options, phases=phases, rated_w=rated_w)
    assert complaints["phases"].startswith(verdict)
    assert remedy in complaints["phases"]
    assert "ignores" not in str(complaints)


def test_doctor_has_no_complaint_about_the_right_key():
    assert not examined("keba", {"phases": 1}, phases=1, rated_w=3_700)


@pytest.mark.parametrize("driver", slow_after(1, ["own", "everest", "keba"]))
def test_next_car_is_tested_again_after_a_late_meter_has_looked_like_three_phases(driver):
    async def steps(stage):
        await stage.start_charge()
        await wait(200)
        await stage.trouble("site restart", 5)
        await wait(200)
        stage.bay.unplug()
        await wait(40)

        stage.plug_in()
        await stage.pay(await stage.new_person())
        await wait(200)
        assert stage.power_w == pytest.approx(7_400, abs=50)

    play(steps, driver, plan=outlet(driver, 1, 32, site_a=36, lag_s=30, reads_s=10))


def test_car_that_has_shown_three_phases_is_not_tested_again_in_its_second_sale():
    async def steps(stage):
        stage.bay.cable.rated_w = 22_080
        await stage.start_charge()
        await wait(60)
        await stage.stop()
        stage.draw(2_300)  # It tapers off, and so looks like a car with one phase.
        await wait(40)
        await stage.pay()
        await wait(100)
        assert stage.power_w == 2_300

        stage.draw(22_080)
        await wait(20)
        assert highest_w(stage) == 6_900

    play(steps, "own", plan=outlet("own", 3, 10))


@pytest.mark.alerts("phases-unmeasured")
@pytest.mark.parametrize(
    ("count", "site_a", "site_phases"),
    slow_after(2, [(2, 16, 0), (1, 10, 0), (2, 16, 3), (3, 25, 0)]),
)
def test_openevse_of_11_kw_without_the_key_keeps_the_fuse_and_bills_one_phase(
    count, site_a, site_phases
):
    devices = {number: Device() for number in range(1, count + 1)}
    plan = Plan("openevse", 16, site_a, devices, site_phases=site_phases, names_phases=False)

    async def steps(stage):
        for number, bay in stage.bays.items():
            bay.plug_in(Stay(number, 0))
            person = stage.person if number == 1 else await stage.new_person()
            await person.scan(f"/at/{stage.site.name}/{number}")
            await person.pay(takes_s=5)
        await wait(20)
        for _ in range(120):
            await wait(1)
            amperes = [bay.cable.power_w / 690 for bay in stage.bays.values()]
            assert min(amperes) >= 6
            assert site_a - 1 < sum(amperes) <= site_a
        await wait(300)  # By then, its register has been compared with its power.
        view = await stage._show()
        assert (view.warnings, {"cars_use_all_phases" in each.text for each in view.alerts}) == (
            (),
            {True},
        )

        stage.bay.unplug()
        await wait(60)
        billed_wh = await stage._spent(next(iter(stage._people))) * 1_000 / PRICE
        assert billed_wh == pytest.approx(stage.bay.cable.energy_wh / 3, abs=15)

    play(steps, "openevse", plan=plan)


@pytest.mark.parametrize("option", slow_after(1, [None, False]))
def test_openevse_with_three_wired_phases_bills_only_the_measured_one(option, monkeypatch):
    def bay(*arguments):
        made = OpenEvseBay(*arguments)
        del made.options["cars_use_all_phases"]
        made.options |= {} if option is None else {"cars_use_all_phases": option}
        return made

    monkeypatch.setitem(WALLBOXES, "openevse", bay)

    async def steps(stage):
        await stage.start_charge()
        await wait(300)
        assert stage.power_w == 11_040
        assert ("cars_use_all_phases" in await stage.alerts()) == (option is None)
        stage.bay.unplug()
        await wait(60)
        billed_wh = await stage._spent(next(iter(stage._people))) * 1_000 / PRICE
        assert billed_wh == pytest.approx(stage.bay.cable.energy_wh / 3, abs=15)

    play(steps, "openevse")


def test_openevse_of_11_kw_without_the_key_stops_as_soon_as_with_it_if_the_site_fails():
    def unseen_wh(*, names_phases):
        energies_wh = []

        async def steps(stage):
            await stage.start_charge()
            from_s = story_s()
            await stage.trouble("link down", 600)
            stage.bay.cable.pass_time()
            energies_wh.append(stage.bay.cable.trace.between_wh(from_s, from_s + 600))

        plan = Plan("openevse", 16, 32, {1: Device()}, names_phases=names_phases)
        play(steps, "openevse", plan=plan)
        return energies_wh[0]

    assert unseen_wh(names_phases=False) <= 1.5 * unseen_wh(names_phases=True)


def test_openevse_on_three_phases_without_the_key_keeps_a_limit_below_11_kw():
    async def steps(stage):
        await stage.start_charge()
        await wait(600)
        assert stage.power_w == 6_900
        assert ASKS in await stage.alerts()

    with with_settings(power_w_max=6_900):  # The device allows 32 A.
        play(steps, "openevse", plan=outlet("openevse", 3, 32))


def test_openevse_without_the_key_is_not_sold_if_its_power_is_too_low_for_three_phases():
    async def steps(stage):
        stage.plug_in()
        await wait(60)
        person = next(iter(stage._people.values()))
        await person.scan(f"/at/{stage.site.name}/1")
        assert person.phone.button("charge for up to") is None
        assert (stage.power_w, ASKS in await stage.alerts()) == (0, True)

    with with_settings(power_w_max=3_700):
        play(steps, "openevse", plan=outlet("openevse", 3, 32))


def test_assumed_phases_multiply_neither_the_bill_nor_the_shown_power_of_an_openevse():
    async def steps(stage):
        await stage.start_charge()
        await wait(600)
        view = await stage._show()
        assert stage.power_w == view.outlets[0].power_w == view.power_w == 2_300
        assert "2.3 kW" in await stage.page()
        assert ([ASKS in each.text for each in view.alerts], view.warnings) == ([True], ())
        stage.bay.unplug()
        await wait(60)
        billed_wh = await stage._spent(next(iter(stage._people))) * 1_000 / PRICE
        assert billed_wh == pytest.approx(stage.bay.cable.energy_wh, abs=15)

    with with_settings(cars_use_all_phases=True):
        play(steps, "openevse", plan=outlet("openevse", 1, 32))
