"""Checks all outlets of a site side by side, and its building's meter."""

import asyncio
import contextlib
import random
from collections.abc import (
    AsyncIterator,
    Callable,
    Collection,
    Iterable,
    Mapping,
)

import msgspec

from charger_agent.commissioning.outlet_checkup import Checkup
from charger_agent.commissioning.results import Check, CheckVerdict, OutletCheckup
from charger_agent.commissioning.side_by_side import SharedChecks
from charger_agent.devices import DRIVER_NOTE, PrefixedNotes, connect_outlets, new_drivers
from charger_agent.drivers import (
    ChargerDriver,
    SharedParts,
)
from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp.learned_quirks import NOTE as QUIRKS_NOTE, copy_power_cut_verdicts
from charger_agent.drivers.ocpp.states.reported_states import NOTE as STATES_NOTE
from charger_agent.duplicate_outlets import duplicates_in
from charger_agent.power.grid_connection import connection_parts
from charger_agent.power.limit_check import UnkeptLimit, unkept_limits
from charger_agent.power.meter_trial import MeterTrial
from charger_agent.settings import ChargerSettings, OutletSettings
from charger_agent.site import Site
from tangleway.alerts.problem import Problem
from tangleway.capacity import ImportCapacity
from tangleway.runtime import (
    Clock,
    DevicePorts,
    MemoryJournal,
    end_tasks,
)

LEFT_ALONE = "skipped"
"""The name of the only check of an outlet whose device was not contacted."""

CAPACITY_WAIT_S = 12.0
"""How long the building's meter and the grid operator get for a first value. [simulated s]"""


async def check_up(
    settings: ChargerSettings,
    clock: Clock,
    *,
    tell: Callable[[str], None] = lambda _: None,
    power_cut: bool = False,
    journal: DriverNotes | None = None,
    left_alone: Mapping[str, str] | None = None,
    charging: Collection[str] = (),
) -> tuple[OutletCheckup, ...]:
    """Check all outlets of a site side by side, within its power limits.

    The checks of a building's meter come with those of the first outlet. Their names start with
    `building_`.

    Args:
        clock: The clock for real time and simulated time.
        tell: Called with a message about what the check is waiting for.
        power_cut: Whether to test what stations do after a person has cut their power.
        journal: The site's journal, with what it has learned about its stations. Only the results
            of the test of a power cut are written to it.
        left_alone: The outlets whose devices must not be contacted, each with the reason.
        charging: Those of them whose rated power counts as taken.

    Raises:
        UnknownDriverError: A driver cannot be loaded, or its options are invalid.
    """
    chance = random.Random(settings.seed)  # noqa: S311 (jitter, no secret)
    notes = MemoryJournal()
    for prefix in (DRIVER_NOTE.of(QUIRKS_NOTE), DRIVER_NOTE.of(STATES_NOTE)):
        for key, value in prefix.among(await journal.notes(prefix) if journal else {}).items():
            await notes.note(prefix + key, value)
    ports = DevicePorts(clock=clock, random=chance, journal=notes)
    left_alone = left_alone or {}
    tested = tuple(each for each in settings.outlets if each.name not in left_alone)
    shared = SharedParts()
    # The other drivers only report their phases. They share no listener, so no station connects.
    drivers = new_drivers(settings, ports, only=left_alone)
    drivers |= new_drivers(settings, ports, shared, only=[each.name for each in tested])
    duplicates = duplicates_in(drivers, clock)
    drivers |= duplicates
    tested = tuple(each for each in tested if each.name not in duplicates)
    for endpoint in shared.doors:
        tell(f"stations can now connect to {endpoint.url}<station>")

    if settings.meter is not None:
        tell("reading the building's meter")
    async with _site_with_capacity(settings, ports, drivers, shared=shared) as (site, trial):
        ratings_w = {each.name: each.power_w_max for each in settings.outlets}
        together = SharedChecks(site.limits, ratings_w, taken=charging)
        checkups = [
            Checkup(
                each.name,
                drivers[each.name],
                kind=each.driver,
                power_w_max=each.power_w_max,
                fallback_w=each.fallback_w,
                clock=clock,
                site=settings,
                carried_w=min(site.alone_w(each.name), together.left_w(each.name)),
                ask_power_cut=tell if power_cut else None,
                shared=together,
                tell=tell,
            )
            for each in tested
        ]
        tell("connecting to the devices")
        await _run_side_by_side(checkups, trial)

    if power_cut and journal is not None:
        await copy_power_cut_verdicts(PrefixedNotes(notes), to=PrefixedNotes(journal))

    site = settings.new_site()
    connect_outlets(settings, site, drivers)
    unkept = tuple(unkept_limits(settings, site, drivers))
    results = {each.name: done.result() for each, done in zip(tested, checkups, strict=True)}
    for each in settings.outlets:
        if each.name in duplicates:
            results[each.name] = _duplicate(each, duplicates[each.name].latest_problem)
    found = (results.get(each.name) or _skipped(each, left_alone) for each in settings.outlets)
    first, *others = (_add_limit_checks(each, unkept) for each in found)
    return (_add_meter_checks(first, trial) if trial else first, *others)


def _duplicate(outlet: OutletSettings, problem: Problem) -> OutletCheckup:
    check = Check(name="reach", verdict=CheckVerdict.FAILED, text=str(problem))
    return OutletCheckup(outlet=outlet.name, driver=outlet.driver, checks=(check,))


def _skipped(outlet: OutletSettings, reasons: Mapping[str, str]) -> OutletCheckup:
    check = Check(name=LEFT_ALONE, verdict=CheckVerdict.SKIPPED, text=reasons[outlet.name])
    return OutletCheckup(outlet=outlet.name, driver=outlet.driver, checks=(check,))


async def _run_side_by_side(checkups: list[Checkup], trial: MeterTrial | None) -> None:
    try:
        # Stations connect at any time, in any order.
        await asyncio.gather(*(each.open() for each in checkups))
        # This comes first, because a late meter would still show the other test charges.
        for each in checkups:
            if trial is not None and trial.needs_charge:
                await each.test_building_meter(trial)

        for phase in zip(*(each.phases for each in checkups), strict=True):
            async with asyncio.TaskGroup() as group:
                for run in phase:
                    group.create_task(run())
    finally:
        await asyncio.gather(*(each.close() for each in checkups))


@contextlib.asynccontextmanager
async def _site_with_capacity(
    settings: ChargerSettings,
    ports: DevicePorts,
    drivers: Mapping[str, ChargerDriver],
    *,
    shared: SharedParts,
) -> AsyncIterator[tuple[Site, MeterTrial | None]]:
    """Yield the site with the power that building and grid operator leave, and its meter's trial.

    There is a trial only for a real meter, which is read until the block ends.
    """
    site = settings.new_site()
    capacity = ImportCapacity(settings.site_power_w, clock=ports.clock)
    connect_outlets(settings, site, drivers)
    meter, operator = connection_parts(settings, capacity, ports, shared=shared)
    trial = None
    if meter and settings.meter and settings.meter.driver != "simulated":
        trial = MeterTrial(meter, settings.meter, ports.clock, connection_w=capacity.connection_w)

    reading = [asyncio.create_task(each.run()) for each in (meter, operator) if each]
    try:
        if reading:
            await ports.clock.sleep(CAPACITY_WAIT_S / ports.clock.speed)
        if trial is not None:
            await trial.await_value()
        site.capacity_w = capacity.power_w()
        site.left_w = capacity.left_by_building_w()
        yield site, trial
    finally:
        await end_tasks(*reading)


def _add_meter_checks(result: OutletCheckup, trial: MeterTrial) -> OutletCheckup:
    """Return an outlet's results, with those about the building's meter."""
    checks = (
        Check(name=name, verdict=CheckVerdict(verdict), text=text, measured=measured)
        for name, verdict, text, measured in trial.findings
    )
    return msgspec.structs.replace(result, checks=(*result.checks, *checks))


def _add_limit_checks(result: OutletCheckup, unkept: Iterable[UnkeptLimit]) -> OutletCheckup:
    """Return an outlet's results, with a check for each site limit that it cannot keep."""
    checks = tuple(
        Check(
            name="site_limits",
            verdict=CheckVerdict.FAILED if each.is_exceeded else CheckVerdict.WARNING,
            text=each.text,
        )
        for each in unkept
        if each.outlet == result.outlet and not result.is_away
    )
    return msgspec.structs.replace(result, checks=(*result.checks, *checks))
