"""Outlets go out of service for a reason, come back when they work, and are warned of in time."""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator
from typing import Any

import msgspec
import pytest
import structlog
from structlog.testing import capture_logs

from charger_agent import ChargerSettings, CheckVerdict, DriverSilentError, OutletSettings, check_up
from charger_agent.drivers import ConnectionState, FailSafe, LimitExpiry, shortest_limit_s
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.errors import StationAwaitedError
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.outlet_watch import (
    WATCH_S,
    SafetyNotice,
    loss_at_risk,
    unlimited_loss_warning,
)
from charger_agent.suspicions import BACK_OFFS_S, CABLES_NOTE
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Needs,
    Refusal,
    Service,
    StopReason,
    Terms,
)
from tangleway.runtime import DevicePorts, MemoryJournal, SystemClock
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.settings.log_lines import for_programs
from tangleway.supervision.part_logs import PartLog
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.patience import beside
from tests.support.town.shops import charger
from tests.unit.charger_agent.sale.slow_wallbox import Wallbox

NEEDS = Needs(energy_wh=10_000, power_w_max=22_000)


class Site:
    """A site of such devices, and its cars."""

    def __init__(self, outlets: int = 1, journal: Any = None, **changes: Any) -> None:
        Wallbox.made = {}
        self.clock = ManualClock()
        driver = f"{__name__}:Wallbox"
        names = [f"{number:03}" for number in range(outlets)]
        settings = charger(
            outlets=tuple(OutletSettings(name=name, driver=driver) for name in names), **changes
        )
        ports = DevicePorts(clock=self.clock, random=random.Random(1), journal=journal)
        self.backend = ChargingSeller(settings, ports, account=bytes(32))
        self.devices = Wallbox.made
        self.dialogues = 0

    def offer(self) -> Terms | Refusal:
        """Return what a car is offered."""
        memory = self._memory(255)
        return self.backend.offer_or_refuse(memory, call_of(memory), None)

    def _memory(self, dialogue: int) -> DialogueState:
        """Return a new dialogue with the one buyer that comes here."""
        memory = memory_of(Service.CHARGE, NEEDS, dialogue)
        memory.partner = bytes(32)
        return memory

    async def lasts(self, work: Any) -> float:
        """Return how long something takes. [s]"""
        began_s, task = self.clock.story_s(), asyncio.create_task(work)
        await pass_turns()
        while not task.done():
            await self.clock.advance(0.05)
        await task
        return self.clock.story_s() - began_s

    async def charge(self, demand_w: int = 22_000) -> Terms:
        """Return the terms of a car that charges. [W]"""
        self.dialogues += 1
        memory = self._memory(self.dialogues)
        terms = agreed(memory, self.backend.offer_or_refuse(memory, call_of(memory), None))
        assert self.backend.reserve_or_refuse(terms) is None
        self.devices[terms.place].car = ConnectionState.CONNECTED
        await self.lasts(self.backend.arrived(memory))
        await self.lasts(self.backend.deliver(terms, demand_w))
        await self.lasts(self.backend.read(terms))
        return terms

    async def end(self, terms: Terms, why: StopReason) -> None:
        """End a session."""
        await self.lasts(self.backend.end(terms, why))
        await self.lasts(self.backend.free(terms, DialogueEnd.SETTLED))

    async def until_ended(self, terms: Terms) -> Exception:
        """Read the meter each second until that fails; return with what."""
        for _ in range(1_000):
            await self.clock.advance(1)
            try:
                await self.backend.read(terms)
            except Exception as error:  # noqa: BLE001  (the test looks at it)
                return error
        raise AssertionError("the session goes on")


@pytest.fixture(autouse=True)
def log() -> Any:
    """Return what is logged."""
    with structlog.testing.capture_logs() as entries:
        yield entries


@pytest.fixture
async def site() -> AsyncIterator[Site]:
    """Return a site of one outlet that is looked after."""
    site = Site()
    await site.backend.open()
    watching = asyncio.create_task(site.backend.watch())
    yield site
    watching.cancel()
    await asyncio.gather(watching, return_exceptions=True)


async def test_a_fault_in_a_session_takes_the_outlet_out_of_service(site: Site) -> None:
    """Until the device reports that the fault is over."""
    terms = await site.charge()
    site.devices["000"].fault = "ground failure"
    assert "ground failure" in str(await site.until_ended(terms))
    await site.end(terms, StopReason.FAULT)
    for _ in range(100):
        await site.clock.advance(WATCH_S)
        assert site.offer().reason == "no outlet is free, 1 out of service: ground failure"
        assert "ground failure" in site.backend.status["faults"]["000"]  # type: ignore[index]
    site.devices["000"].fault = ""
    await site.clock.advance(2 * WATCH_S)
    assert isinstance(site.offer(), Terms)


@pytest.mark.heavy
async def test_an_outlet_that_delivers_nothing_is_not_sold_repeatedly(
    site: Site, log: list[Any]
) -> None:
    """One log line gives the reason.

    The next car is served at once; the same one waits. The wait grows each time.
    """
    device = site.devices["000"]
    device.is_stuck = True
    idle_s = []
    for _ in range(4):
        terms = await site.charge()
        opening = await site.backend.read(terms)
        error = await site.until_ended(terms)
        assert "has delivered nothing for" in str(error)
        log.clear()
        await site.end(terms, StopReason.FAULT)
        assert [each["reason"] for each in log if each["log_level"] == "warning"] == [str(error)]
        assert opening.energy_wh == 0
        began_s = site.clock.story_s()
        while isinstance(site.offer(), Refusal):
            await site.clock.advance(WATCH_S)
        idle_s.append(site.clock.story_s() - began_s)
    assert idle_s == [pytest.approx(each, abs=2 * WATCH_S) for each in BACK_OFFS_S[1:]]
    terms = await site.charge()
    await site.until_ended(terms)
    await site.end(terms, StopReason.FAULT)
    device.car = ConnectionState.AVAILABLE
    await site.clock.advance(2 * WATCH_S)
    assert isinstance(site.offer(), Terms)


@pytest.mark.heavy
async def test_outlet_that_stopped_delivering_is_offered_again_after_a_back_off(
    site: Site,
) -> None:
    device = site.devices["000"]
    for rest_s in BACK_OFFS_S[1:3]:
        terms = await site.charge()
        await site.backend.read(terms)
        await site.clock.advance(30)
        await site.backend.read(terms)
        device.is_stuck = True
        assert "the charger has delivered nothing for" in str(await site.until_ended(terms))
        await site.end(terms, StopReason.FAULT)
        device.is_stuck = False
        await site.clock.advance(rest_s - 5)
        assert isinstance(site.offer(), Refusal)
        await site.clock.advance(10)
        assert isinstance(site.offer(), Terms)


async def test_time_without_power_is_not_billed(site: Site) -> None:
    terms = await site.charge()
    await site.clock.advance(30)
    before = await site.backend.read(terms)
    site.devices["000"].is_stuck = True
    assert "the charger has delivered nothing for 300 s, although the car requests power" in str(
        await site.until_ended(terms)
    )
    last = await site.backend.end(terms, StopReason.FAULT)
    assert last.since(before).time_s == pytest.approx(10, abs=2)


async def test_a_successful_sale_resets_the_outlets_count_of_faults(site: Site) -> None:
    device = site.devices["000"]
    for _ in range(3):
        terms = await site.charge()
        device.is_away = True
        await site.until_ended(terms)
        device.is_away = False
        await site.end(terms, StopReason.FAULT)
        await site.clock.advance(2 * WATCH_S)
        terms = await site.charge()
        await site.clock.advance(30)
        await site.backend.read(terms)
        await site.end(terms, StopReason.BUYER)
        assert isinstance(site.offer(), Terms)


async def test_a_device_that_missed_its_stop_is_stopped_when_it_answers(site: Site) -> None:
    """Power would flow on after the sale, and nobody would pay for it."""
    terms = await site.charge()
    device = site.devices["000"]
    device.is_away = True
    await site.until_ended(terms)
    with contextlib.suppress(DriverSilentError):
        await site.backend.end(terms, StopReason.FAULT)
    with contextlib.suppress(DriverSilentError):
        await site.backend.free(terms, DialogueEnd.SETTLED)
    assert device.enabled
    device.is_away = False
    await site.clock.advance(3 * WATCH_S)
    assert not device.enabled


async def test_outlet_found_offline_when_the_buyer_arrives_is_no_longer_offered(site: Site) -> None:
    memory = memory_of(Service.CHARGE, NEEDS, 99)
    terms = agreed(memory, site.backend.offer_or_refuse(memory, call_of(memory), None))
    assert site.backend.reserve_or_refuse(terms) is None
    site.devices["000"].is_away = True
    with pytest.raises(DriverSilentError):
        await site.backend.arrived(memory)
    assert site.offer().reason == "no outlet is free, 1 out of service: it is away"


async def test_offline_device_delays_site_startup_only_once() -> None:
    """Its devices are opened before it reports "ready", and again when it begins to sell."""
    site = Site(2)
    offline = site.devices["000"]
    offline.answer_s, offline.is_away = 2, True
    await site.lasts(site.backend.open())

    assert await site.lasts(site.backend.open()) < 0.1
    assert site.offer().place == "001"

    offline.answer_s, offline.is_away = 0, False
    async with beside(site.backend.watch()):
        await site.lasts(site.clock.sleep(2 * WATCH_S))
        assert not site.backend.site.outlets["000"].fault


@pytest.mark.parametrize("outlets", [8, 250])
async def test_devices_are_opened_concurrently(outlets: int) -> None:
    """A site of many slow devices opens as fast as one of them."""
    site = Site(outlets)
    for device in site.devices.values():
        device.answer_s = 0.2
    assert await site.lasts(site.backend.open()) == pytest.approx(0.2, abs=0.06)


@pytest.mark.heavy
@pytest.mark.parametrize("outlets", [8, 250])
async def test_meter_reading_of_one_outlet_is_not_delayed_by_other_outlets_slow_devices(
    outlets: int,
) -> None:
    """It needs three answers (status, meter and limit), however many cars come and go."""
    site = Site(outlets, site_power_w=(outlets - 1) * 4_000)
    await site.backend.open()
    cars = [await site.charge(4_000) for _ in range(outlets - 1)]
    for device in site.devices.values():
        device.answer_s = 0.2
    await site.clock.advance(5)
    coming = asyncio.create_task(site.charge())
    for terms in cars[:3]:
        assert await site.lasts(site.backend.read(terms)) <= 0.85
    while not coming.done():
        await site.clock.advance(0.05)
    site.devices[cars[0].place].answer_s = 15
    stuck = asyncio.create_task(site.backend.read(cars[0]))
    await site.end(cars[1], StopReason.BUYER)
    for terms in cars[2:5]:
        assert await site.lasts(site.backend.read(terms)) <= 0.85
    assert not stuck.done()
    stuck.cancel()
    await asyncio.gather(stuck, return_exceptions=True)


OBEDIENT = FailSafe(
    dies_by=LimitExpiry.AGENT, then="goes on at the last current", after_power_cut="is off"
)
CAREFUL = FailSafe(
    dies_by=LimitExpiry.TIME, then="stops", after_power_cut="is off", shortest_limit_s=30.0
)


class Obedient(SimulatedCharger):
    """A device that does what it is told, and nothing by itself."""

    fail_safe = OBEDIENT


class Careful(SimulatedCharger):
    """A device that ends limits by its own clock, which counts slowly."""

    fail_safe = CAREFUL


def settings_of(**changes: object) -> ChargerSettings:
    """Return the settings of a site with one outlet of 22 kW."""
    table = {
        "name": "mill",
        "network": "test",
        "key_file": "",
        "position_m": (0, 0),
        "site_power_w": 22_000,
        "ledger": {"endpoint": "tcp://127.0.0.1:1", "node_key": "0" * 64},
        "pricing": {"tariff": {"elements": [{"kind": "energy", "price": 420_000}]}},
        "outlets": [{"name": "left", "driver": f"{__name__}:Obedient"}],
    }
    return msgspec.convert(table | changes, ChargerSettings)


LOSS = (
    "nothing stops the power if the agent fails: the device goes on at the last current, and"
    " unpaid energy is not limited (up to 367 Wh a minute, 9.24 tokens an hour); set a"
    " timeout or an energy limit in the device, or let a supervisor restart the agent"
    " at once"
)


def test_warning_about_unlimited_unpaid_energy_names_its_remedies() -> None:
    settings = settings_of()
    assert unlimited_loss_warning(settings, settings.outlets[0], OBEDIENT) == LOSS


def test_worst_case_loss_is_the_energy_between_payments_plus_that_until_the_limit_expires() -> None:
    settings = settings_of()
    assert loss_at_risk(settings, settings.outlets[0], CAREFUL) == (
        "up to 918 Wh: 734 Wh before the next payment, and 184 Wh in the 30 s until a limit"
        " expires if the agent fails"
    )


def test_worst_case_loss_names_the_longer_slices_of_the_sites_own_kiosk() -> None:
    settings = settings_of()
    msgspec.structs.force_setattr(settings.pricing, "kiosks", ("an address",))
    text = loss_at_risk(settings, settings.outlets[0], CAREFUL)
    assert text.endswith("; for the kiosk's visitors, up to 1,834 Wh")


def test_warning_that_a_device_may_deliver_unpaid_energy_forever_is_logged_once_per_outlet() -> (
    None
):
    """A device that ends the power by itself needs no warning."""
    with capture_logs() as said:
        notice = SafetyNotice(settings_of(), structlog.get_logger())
        driver = Obedient.__new__(Obedient)
        notice.warn_once("left", driver)
        notice.warn_once("left", driver)
        notice.warn_once("left", Careful.__new__(Careful))
    assert said == [{"event": LOSS, "log_level": "warning", "outlet": "left"}]


def test_minimum_limit_duration_is_ignored_in_accelerated_or_simulated_runs() -> None:
    driver = Careful.__new__(Careful)
    assert shortest_limit_s(driver, speed=1.0) == 30.0
    assert shortest_limit_s(driver, speed=60.0) == 0.0
    assert shortest_limit_s(SimulatedCharger.__new__(SimulatedCharger), speed=1.0) == 0.0


@pytest.mark.parametrize(
    ("driver", "name", "verdict", "text"),
    [
        ("Obedient", "fallback", CheckVerdict.WARNING, "and unpaid energy is not limited (up to"),
        ("Careful", "fallback", CheckVerdict.SKIPPED, "by its driver, a limit expires by time"),
        ("Careful", "at_risk", CheckVerdict.SKIPPED, "up to 918 Wh"),
    ],
)
async def test_doctor_command_reports_the_unpaid_energy_at_risk(
    driver: str, name: str, verdict: CheckVerdict, text: str
) -> None:
    """A warning is no failure, and no `ok` either."""
    outlets = [{"name": "left", "driver": f"{__name__}:{driver}"}]
    [found] = await check_up(settings_of(outlets=outlets), SystemClock())
    [check] = [each for each in found.checks if each.name == name]
    assert check.verdict is verdict
    assert text in check.text
    assert (found.has_warned, found.has_failed) == (driver == "Obedient", False)


@pytest.mark.heavy
async def test_site_still_sells_if_its_saved_outlet_fault_records_are_corrupt(log):
    await (journal := MemoryJournal()).note(CABLES_NOTE, b'{"000": {"overl')
    site = Site(journal=journal)
    await site.backend.open()
    assert isinstance(site.offer(), Terms)
    assert any("suspicions are damaged" in each["event"] for each in log)


@pytest.mark.parametrize(("error", "shown"), [(StationAwaitedError, 0), (DriverSilentError, 1)])
async def test_scenario_runner_hides_the_out_of_service_warning_of_a_station_not_yet_connected(
    site, log, tmp_path, error, shown
):
    async def status():
        raise error("no status")

    file = tmp_path / "charger.log"
    runners_view = PartLog("charger", file)
    site.devices["000"].status = status
    await site.clock.advance(2 * WATCH_S)

    [warning] = [each for each in log if each["event"] == "an outlet is out of service"]
    file.write_text(for_programs(None, "", warning | {"level": warning["log_level"]}) + "\n")
    assert len(list(runners_view.new_warnings())) == shown
