"""The doctor keeps within the site's limit, and measures what a station does after a power cut."""

import json

import pytest
from msgspec.structs import replace

from charger_agent import CheckVerdict, OutletSettings, check_up
from charger_agent.devices import DRIVER_NOTE
from tangleway.runtime import MemoryJournal
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.town.shops import charger
from tests.visits.small_site import Fuse
from tests.visits.stage import PROTOCOLS, visit
from tests.visits.virtual_time import wait


@pytest.mark.parametrize(
    ("site_kw", "habits", "verdict"),
    [
        (22, (), CheckVerdict.OK),
        (22, ("resumes", "forgets_tx"), CheckVerdict.OK),
        (22, ("resumes", "forgets"), CheckVerdict.FAILED),
        (11, ("resumes", "forgets"), CheckVerdict.SKIPPED),
    ],
)
@visit(usual=0, drivers=["ocpp16", "ocpp201"])
async def test_doctor_tests_a_power_cut_without_exceeding_the_sites_limit(
    site, site_kw, habits, verdict
):
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    options = {"unit": "A"} | dict.fromkeys(habits, "true")
    setup = fake_setup(url, clock=site.clock, power_w=22_080, options=options)
    station = KINDS[PROTOCOLS[site.driver_name]](setup)
    station.plug_in(1, 22_080)
    site.beside(station.run())
    fuse = Fuse(site, [station], site_kw=site_kw)

    async def follow(request):
        if "breaker" in request:
            station.power_off()
            await wait(10)
            station.power_on()

    own = {"station": "CP1", "listen": url}
    outlets = tuple(
        OutletSettings(name=str(n), driver=site.driver_name, options=own | {"connector": n})
        for n in (1, 2)
    )
    settings = charger(outlets=outlets, site_power_w=site_kw * 1000)
    with_car, empty = await check_up(
        settings, site.clock, tell=lambda text: site.beside(follow(text)), power_cut=True
    )

    found = {each.name: each.verdict for each in with_car.checks}
    assert found.pop("power_cut") is verdict, with_car.checks[-4]
    assert set(found.values()) == {CheckVerdict.OK}, with_car.checks
    unmeasured = {each.name for each in empty.checks if each.verdict is CheckVerdict.SKIPPED}
    assert unmeasured == {"meter", "limit", "profiles", "power_cut", "fallback", "at_risk"}
    fuse.check()


@pytest.mark.parametrize("stack", ["everest", ""])
@visit(usual=0, drivers=["ocpp16", "ocpp201"])
async def test_doctor_reports_whether_the_test_car_must_be_plugged_in_again(site, stack):
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    setup = fake_setup(url, clock=site.clock, power_w=22_080, options={"habits": stack})
    station = KINDS[PROTOCOLS[site.driver_name]](setup)
    station.plug_in(1, 22_080)
    site.beside(station.run())

    async def follow(request):
        if "plug it in again" in request:
            station.unplug(1)
            await wait(5)
            station.plug_in(1, 22_080)
        elif "breaker" in request:
            station.power_off()
            await wait(10)
            station.power_on()

    own = {"station": "CP1", "listen": url}
    settings = charger(outlets=(OutletSettings(name="1", driver=site.driver_name, options=own),))
    (found,) = await check_up(
        settings, site.clock, tell=lambda text: site.beside(follow(text)), power_cut=bool(stack)
    )

    others = [(it.name, it.text) for it in found.checks if it.verdict is not CheckVerdict.OK]
    advice = "it starts only once for each cable: plug the test car in again before it buys"
    assert others == ([("second_start", advice)] if stack else [])


async def checked(site, *habits, journal=None, prepare):
    """Return the checks of an outlet by name, and the doctor's reports of its progress."""
    url, told = f"ws://127.0.0.1:{free_port()}/ocpp", []
    setup = fake_setup(url, clock=site.clock, power_w=22_080, options={"unit": "A"})
    station = type("Station", (*habits, KINDS["ocpp1.6"]), {})(setup)
    prepare(station)
    running = site.beside(station.run())
    outlet = OutletSettings(name="1", driver="ocpp16", options={"station": "CP1", "listen": url})
    settings = charger(outlets=(outlet,))
    (found,) = await check_up(settings, site.clock, tell=told.append, journal=journal)
    running.cancel()
    return {each.name: each for each in found.checks}, told


@visit(usual=0, drivers=["ocpp16"])
async def test_limit_checks_are_skipped_if_the_test_car_gets_full(site):
    checks, told = await checked(site, prepare=lambda it: it.plug_in(1, 22_080, needs_wh=15))
    unproven = ("limit", "limit_dies", "profiles", "fallback", "at_risk")
    assert {checks[name].verdict for name in unproven} == {CheckVerdict.SKIPPED}
    assert "outlet 1: power flows; watching the meter" in told


@visit(usual=0, drivers=["ocpp16"])
async def test_doctor_reports_the_saved_fault_of_a_station_that_sends_no_status(site):
    class Mute:
        def send_status(self, connector):
            pass

        async def _try_to_register(self):
            self._is_registered = True
            return 300

    journal, state = MemoryJournal(), {"connection": "faulted", "is_blocked": False, "at_us": 1}
    saved = {"connectors": {"1": state | {"fault": "a ground fault"}}}
    await journal.note(f"{DRIVER_NOTE}ocpp_states/CP1", json.dumps(saved).encode())
    checks, _ = await checked(site, Mute, journal=journal, prepare=lambda it: it.break_down(1))
    assert (checks["reach"].verdict, checks["reach"].text) == ("failed", "a ground fault")


@visit(usual=0, drivers=["ocpp16"])
async def test_site_remembers_a_failed_power_cut_until_the_station_passes_the_test(site):
    url, journal = f"ws://127.0.0.1:{free_port()}/ocpp", MemoryJournal()
    options = {"unit": "A", "resumes": "true", "forgets": "true"}
    station = KINDS["ocpp1.6"](fake_setup(url, clock=site.clock, power_w=22_080, options=options))
    station.plug_in(1, 22_080)
    site.beside(station.run())
    outlet = OutletSettings(name="1", driver="ocpp16", options={"station": "CP1", "listen": url})

    async def follow(request):
        if "breaker" in request:
            station.power_off()
            await wait(10)
            station.power_on()

    async def failures(site_w, *, power_cut=False):
        (found,) = await check_up(
            charger(outlets=(outlet,), site_power_w=site_w),
            site.clock,
            tell=lambda text: site.beside(follow(text)),
            power_cut=power_cut,
            journal=journal,
        )
        return [each.text for each in found.checks if each.verdict is CheckVerdict.FAILED]

    await failures(22_000, power_cut=True)
    (text,) = await failures(11_000)
    assert "limit the current in the device, lower power_w_max" in text

    station.options = replace(station.options, resumes=False)
    await failures(22_000, power_cut=True)
    assert await failures(11_000) == []
