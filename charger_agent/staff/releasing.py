"""The command `release`: gives a station back as the site has found it.

A running site does this over its connection. For a stopped site, `release_without_site` takes its
place: it waits for the station, and reads the old settings from the site's journal.
"""

import contextlib
import random
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec
from sqlalchemy import Connection, inspect, select

from charger_agent.devices import close_all, new_drivers
from charger_agent.drivers import Arriving, ChargerDriver, Releasable
from charger_agent.settings import ChargerSettings
from charger_agent.staff.closures import CLOSURES
from charger_agent.staff.messages import SiteCommand, SiteReply
from charger_agent.staff.running_site import RunningSite, one_of
from charger_agent.staff.station_controls import StationControls, stations_of
from ledger_core import InputError, RefusedError
from tangleway.basics.commands import command_line
from tangleway.runtime import Clock, DevicePorts, JournalReader, UnconvertedNotes

UNSAVED = (
    "If an earlier release has configured it, check its meter interval, measurands, offline"
    " authorisation and maximum current yourself, because those releases saved nothing"
)


async def release(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Give a station back. Its outlets are out of service until the site is restarted."""
    stations = _outlets_of(command.target, site.stations)
    for name in stations:
        if site.sale_at(site.outlet(name)) is not None:
            stopping = command_line("site", "stop", name)
            raise RefusedError(f"outlet {name} has a sale: end it with {stopping}")
    for name in stations:
        if site.outlet(name).is_closed:
            await site.closures.resume(name)
    identity = next(iter(stations.values())).identity
    return await _release_all(identity, (site.seller.drivers[name] for name in stations))


async def release_without_site(
    settings: ChargerSettings,
    station: str,
    *,
    journal_file: Path | None,
    clock: Clock,
    report: Callable[[str], None],
) -> SiteReply:
    """Wait for a station of a stopped site, and give it back.

    Args:
        station: The station's identity, or the name of one of its outlets.
        journal_file: The site's journal; None if it has none yet.
        report: Called with a message about the wait.

    Raises:
        InputError: The site has no such station.
        DriverSilentError: The station does not connect, or does not answer.
    """
    async with contextlib.AsyncExitStack() as stack:
        notes = None
        closed = set()
        if journal_file is not None:
            notes = UnconvertedNotes(journal_file)
            with JournalReader(journal_file) as journal:
                closed = journal.read(_closed_outlets)
        chance = random.Random(settings.seed)  # noqa: S311 (jitter, no secret)
        drivers = new_drivers(settings, DevicePorts(clock=clock, random=chance), stored=notes)
        stations = _outlets_of(station, stations_of(drivers))
        own = [drivers[name] for name in stations]
        identity = next(iter(stations.values())).identity

        stack.push_async_callback(close_all, own, clock=clock)
        for driver in own:
            assert isinstance(driver, Releasable), "it is a station"
            driver.configure_nothing()
            await driver.open()
        report(f"waiting for station {identity} to connect")
        if isinstance(own[0], Arriving):
            await own[0].arrive()
        for name in closed & stations.keys():
            await stations[name].set_available(is_available=True)
        return await _release_all(identity, own)


def _closed_outlets(file: Connection) -> set[str]:
    has_table = inspect(file).has_table(CLOSURES.name)
    return set(file.execute(select(CLOSURES.c.outlet)).scalars()) if has_table else set()


def _outlets_of(name: str, stations: dict[str, StationControls]) -> dict[str, StationControls]:
    """Return the outlets of a station that is named by its identity, or by one of them."""
    identities = sorted({each.identity for each in stations.values()})
    if name not in identities and name not in stations:
        advice = f"choose {one_of(identities)}" if identities else "this site has no OCPP station"
        raise InputError(f"there is no station {name!r}: {advice}")
    identity = name if name in identities else stations[name].identity
    return {outlet: each for outlet, each in stations.items() if each.identity == identity}


async def _release_all(identity: str, drivers: Iterable[ChargerDriver]) -> SiteReply:
    results = [await each.release() for each in drivers if isinstance(each, Releasable)]
    done = results[0]
    for each in results[1:]:
        done = done.plus(each)

    facts = {"station": identity, **msgspec.to_builtins(done)}
    if done.remedy:
        text = f"station {identity} is not fully released: {done.remedy}"
        return SiteReply(text=text, exit_code=RefusedError.exit_code, facts=facts)
    lines = [
        f"station {identity} is released: {done.summary}",
        "Now set its old CSMS address, and remove its outlets from the site's settings",
    ]
    if done.is_from_earlier_release or not done.restored:
        lines.append(UNSAVED)
    return SiteReply(text=". ".join(lines) + ".", facts=facts)
