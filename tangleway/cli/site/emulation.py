"""The emulated stations of a site, and the verbs that act at them: `plug`, `unplug` and `tap`.

The stations run in the process of `site run`, and speak OCPP to the charger like real ones. They
save their state, so that a car stays plugged in and charging across a restart of the site.
"""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated
from urllib.parse import quote

import msgspec
import structlog
import typer
from typer import Argument

from ledger_core import InputError
from tangleway.cli.site.finding import SitePath, find_layout
from tangleway.cli.site.layout import OCPP_PORTS, SiteLayout
from tangleway.cli.terminal.lines import say
from tangleway.lab.fakes import FakeDevice, FakeSetup, find_fake, obey
from tangleway.runtime import SystemClock, ask_agent, end_tasks, serve_operator_socket
from tangleway.settings import read_password

if TYPE_CHECKING:
    from tangleway.cli.site.site_file import PartSettings

BADGE = "04A1B2C3"
"""The badge of the member that an emulated site starts with."""

BATTERY_V = 400
"""The voltage of a car at an outlet with direct current. [V]"""

ANSWER_S = 10.0
"""How long the running site may take to answer. [s]"""

SAVE_INTERVAL_S = 1.0
"""Interval at which the stations' state is saved if it has changed. [s]"""

EPOCH_US = 1_700_000_000_000_000
"""The start of the stations' time, which is the same after a restart. [µs since 1970]"""

Outlet = Annotated[str, Argument(metavar="OUTLET", help="The outlet's name.")]

verbs = typer.Typer(rich_markup_mode=None)


class _Action(msgspec.Struct, frozen=True):
    verb: str
    outlet: str
    badge: str = ""


@verbs.command(epilog="Example: tangleway site plug 1")
def plug(outlet: Outlet, *, site: SitePath = None) -> None:
    """Plug a car into an emulated station."""
    _act(site, _Action("plug", outlet))
    say(f"a car is plugged in at outlet {outlet}")


@verbs.command(epilog="Example: tangleway site unplug 1")
def unplug(outlet: Outlet, *, site: SitePath = None) -> None:
    """Unplug the car from an emulated station."""
    _act(site, _Action("unplug", outlet))
    say(f"outlet {outlet} is now unplugged")


@verbs.command(epilog=f"Example: tangleway site tap 1 {BADGE}")
def tap(
    outlet: Outlet,
    badge: Annotated[str, Argument(metavar="[BADGE]", help="The badge's id.")] = BADGE,
    *,
    site: SitePath = None,
) -> None:
    """Hold up a badge at an emulated station."""
    if not (
        badge.isascii() and badge.isprintable() and badge.split() == [badge] and len(badge) <= 20
    ):
        raise InputError(f"a badge's id has up to 20 characters without spaces, like {BADGE}")
    _act(site, _Action("tap", outlet, badge))
    say(f"the station of outlet {outlet} has read the badge {badge}")


def _act(path: Path | None, action: _Action) -> None:
    layout = find_layout(path)
    if layout.table.get("emulated") is not True:
        raise InputError(f"{layout.file} has real stations: this needs emulated = true")
    question = msgspec.json.encode(action)
    answer = ask_agent(_socket(layout), question, within_s=ANSWER_S, otherwise="check its log")
    if error := msgspec.json.decode(answer, type=str):
        raise InputError(error)


def _socket(layout: SiteLayout) -> Path:
    return layout.run_folder / "stations.sock"


@asynccontextmanager
async def emulated_stations(site: "PartSettings") -> AsyncIterator[None]:
    """Run a station for each one that a site's OCPP outlets name, during a block."""
    from tangleway.lab.fakes.ocpp_storage import StationStorage

    clock, places = SystemClock(epoch_us=EPOCH_US), _places(site)
    stations = {name: _new_station(site, name, clock) for name in site.stations}
    folder = site.layout.data / "emulated"
    for each in (folder, site.layout.run_folder):
        each.mkdir(parents=True, exist_ok=True)
    storages = [
        StationStorage(station, folder / f"{quote(name, safe='')}.state")
        for name, station in stations.items()
    ]

    def save() -> None:
        for storage in storages:
            storage.save()

    async def answer(question: bytes, _user: int) -> bytes:
        action = msgspec.json.decode(question, type=_Action)
        if action.outlet not in places:
            names = ", ".join(places)
            return msgspec.json.encode(f"there is no outlet {action.outlet}: name one of {names}")
        station, connector = places[action.outlet]
        await obey(f"{action.verb} {connector} {action.badge}", stations[station].controls)
        save()  # Otherwise a crash could bring back a cable that the user has just pulled.
        return b'""'

    async def keep_saving() -> None:
        while True:
            await asyncio.sleep(SAVE_INTERVAL_S)
            save()

    tasks = [asyncio.create_task(each.run()) for each in stations.values()]
    tasks.append(asyncio.create_task(keep_saving()))
    try:
        log = structlog.get_logger()
        async with serve_operator_socket(_socket(site.layout), answer, clock=clock, log=log):
            yield
    finally:
        await end_tasks(*tasks)
        save()


def _places(site: "PartSettings") -> dict[str, tuple[str, int]]:
    """Return the station and connector of each OCPP outlet."""
    return {
        each.name: (str(options["station"]), int(options.get("connector", 1)))
        for each in site.charger.outlets
        if each.driver in OCPP_PORTS and (options := site.charger.options_of(each))
    }


def _new_station(site: "PartSettings", name: str, clock: SystemClock) -> FakeDevice:
    connectors = {key: place[1] for key, place in _places(site).items() if place[0] == name}
    outlets = [site.charger.outlet(each) for each in connectors]
    options = site.charger.options_of(outlets[0])
    password_file = options.get("password_file")
    is_direct = options.get("phases") == "dc"
    setup = FakeSetup(
        name=name,
        url=site.stations[name].replace("//0.0.0.0:", "//127.0.0.1:"),
        clock=clock,
        chance=random.Random(0),  # noqa: S311 (a fake guards no secret)
        tell=lambda _: None,
        power_w=max(each.power_w_max for each in outlets),
        options={
            "connectors": str(max(connectors.values())),
            "password": read_password(password_file)
            if password_file
            else options.get("password", ""),
            "phases": "0" if is_direct else str(options.get("phases", 3)),
            "voltage_v": str(BATTERY_V if is_direct else site.charger.site_voltage_v),
            "unit": "A,W",
            "trusts": options.get("certificate", ""),
        },
    )
    return find_fake(outlets[0].driver).load()(setup)
