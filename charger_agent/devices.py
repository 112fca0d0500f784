"""The devices of all outlets of a site."""

import asyncio
import math
from collections.abc import Collection, Iterable, Mapping

from charger_agent.drivers import (
    ChargerDriver,
    DriverNotes,
    DriverSetup,
    MemoryNotes,
    SharedParts,
    load_driver,
    phases_of,
    voltage_of,
)
from charger_agent.drivers.phases import THREE_PHASES, phases_by_rating
from charger_agent.settings import ChargerSettings, OutletSettings
from charger_agent.site import Site
from charger_agent.traces import trace_outlet
from tangleway.runtime import Clock, DeviceCallQueue, DevicePorts, SystemClock
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName

DRIVER_NOTE = NoteKind("driver/", bytes, encoding="bytes")
"""The prefix of all journal entries of drivers. A custom driver may use any name after it."""

SMALL_FUSES_A = (10, 13, 15)
"""The fuses below 16 A that connections with three phases have. [A]"""


class PrefixedNotes:
    """The drivers' own entries in the agent's journal.

    The journal stores their names with the prefix `DRIVER_NOTE`; the drivers use them without it.
    """

    def __init__(self, notes: DriverNotes) -> None:
        self._notes = notes

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name; None deletes the saved value."""
        await self._notes.note(DRIVER_NOTE + name, value)

    async def notes(self, beginning: str) -> dict[str, bytes]:
        """Return all entries whose names start with `beginning`, by name."""
        notes = await self._notes.notes(DRIVER_NOTE + beginning)
        return {name.removeprefix(DRIVER_NOTE): value for name, value in notes.items()}


def new_drivers(
    settings: ChargerSettings,
    ports: DevicePorts,
    shared: SharedParts | None = None,
    *,
    only: Collection[str] | None = None,
    stored: DriverNotes | None = None,
) -> dict[str, ChargerDriver]:
    """Create the drivers of all outlets, by name, without connecting to the devices.

    Args:
        shared: The parts that the drivers share, if some exist already.
        only: The names of the outlets that need one; None for all.
        stored: The site's notes, if `ports` has no journal.

    Raises:
        UnknownDriverError: There is no such driver, or its options are invalid.
    """
    notes = PrefixedNotes(ports.journal or stored or MemoryNotes())
    shared = shared or SharedParts()
    site = settings.new_site()
    has_room = always_has_room(settings)
    drivers = {
        each.name: load_driver(each.driver)(
            DriverSetup(
                outlet=each.name,
                power_w_max=each.power_w_max,
                fallback_w=each.fallback_w,
                carried_w=site.alone_w(each.name),
                voltage_v=settings.site_voltage_v,
                site_phases=settings.site_phases,
                has_room=has_room,
                options=settings.options_of(each),
                clock=ports.clock,
                random=ports.random,
                agent=settings.name,
                log=ports.log.bind(outlet=each.name),
                shared=shared,
                notes=notes,
            )
        )
        for each in settings.outlets
        if only is None or each.name in only
    }
    if ports.traces is not None:
        for name, driver in drivers.items():
            trace_outlet(driver, name, traces=ports.traces, clock=ports.clock)
    return drivers


def always_has_room(settings: ChargerSettings) -> bool:
    """Return whether a site always carries all its outlets at once, on each phase."""
    site = settings.new_site()
    single = {each.name: int(_may_use_one_phase(settings, each)) for each in settings.outlets}
    assumed = [each.name for each in settings.outlets if "phases" not in settings.options_of(each)]
    _connect_phases(settings, site, single, measured=assumed)
    return not settings.has_variable_power and site.carries_all


def _may_use_one_phase(settings: ChargerSettings, outlet: OutletSettings) -> bool:
    if declared := settings.options_of(outlet).get("phases"):
        return bool(declared == 1)
    phases = phases_by_rating(
        outlet.power_w_max, voltage_v=settings.site_voltage_v, site_phases=settings.site_phases
    )
    return phases.number == 1 or phases.is_assumed


def connect_outlets(
    settings: ChargerSettings,
    site: Site,
    drivers: Mapping[str, ChargerDriver],
    *,
    measured: Collection[str] = (),
) -> None:
    """Store how many phases each outlet's device uses, and to which phases it is connected.

    Args:
        measured: The outlets that may have more phases than their present car shows.
    """
    for name, driver in drivers.items():
        site.outlets[name].voltage_v = voltage_of(driver)
    phases = {name: phases_of(driver) for name, driver in drivers.items()}
    _connect_phases(settings, site, phases, measured=measured)


def _connect_phases(
    settings: ChargerSettings, site: Site, phases: Mapping[str, int], *, measured: Collection[str]
) -> None:
    for each in settings.outlets:
        if phases[each.name]:
            site.outlets[each.name].connect(phases[each.name], each.phase_rotation)
    if _may_be_three_phase_fuse(settings):  # A single-phase car cannot test that fuse.
        phases = {**phases, **dict.fromkeys(measured, THREE_PHASES)}
    site.wires = settings.wire_limit(phases)


def _may_be_three_phase_fuse(settings: ChargerSettings) -> bool:
    current_a = settings.site_power_w / THREE_PHASES / settings.site_voltage_v
    is_small_fuse = any(math.isclose(current_a, each, rel_tol=0.01) for each in SMALL_FUSES_A)
    return is_small_fuse or current_a > max(SMALL_FUSES_A)


async def close_all(drivers: Iterable[ChargerDriver], *, clock: Clock | None = None) -> None:
    """Close all devices at the same time.

    A device that fails or does not answer does not delay the others. Sessions that are still open
    are only paused, because their charges go on at the next start.

    Args:
        clock: The real-time clock, for the time limit of each call.
    """
    drivers = tuple(drivers)
    for driver in drivers:
        _leave_session_open(driver)

    calls = (DeviceCallQueue(clock or SystemClock()).call(driver.close) for driver in drivers)
    await asyncio.gather(*calls, return_exceptions=True)


def _leave_session_open(driver: ChargerDriver) -> None:
    """Let a driver's `close` only pause the running session, if it can continue it later."""
    if (leave_open := getattr(driver, "leave_session_open", None)) is not None:
        leave_open()
