"""Runs the emulated devices of a site, and lets commands like `site plug` act on them."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import quote, urlsplit

import msgspec
import structlog

from ledger_core import InputError
from tangleway.lab.fakes import FakeDevice, FakeSetup, find_fake, obey
from tangleway.operations.processes.part_runner import emit
from tangleway.operations.sites.layout import OCPP_PORTS, SiteLayout
from tangleway.runtime import SystemClock, end_tasks, local_broker, serve_operator_socket
from tangleway.settings import read_password

if TYPE_CHECKING:
    from tangleway.operations.sites.emulated_lanes import EmulatedLane
    from tangleway.operations.sites.site_file import PartSettings


BATTERY_V = 400
"""The voltage of a car at an outlet with direct current. [V]"""

SAVE_INTERVAL_S = 1.0
"""Interval at which the stations' state is saved if it has changed. [s]"""

EPOCH_US = 1_700_000_000_000_000
"""The start of the stations' time, which is the same after a restart. [µs since 1970]"""


class EmulatedAction(msgspec.Struct, frozen=True):
    verb: str
    outlet: str
    badge: str = ""


class LaneAction(msgspec.Struct, frozen=True, kw_only=True):
    barrier: str
    plate: str = ""
    turns_back: bool = False


class LaneReply(msgspec.Struct, frozen=True):
    text: str
    is_refused: bool = False


def lanes_socket(layout: SiteLayout) -> Path:
    return layout.run_folder / "lanes.sock"


def emulation_socket(layout: SiteLayout) -> Path:
    return layout.run_folder / "stations.sock"


@asynccontextmanager
async def emulated_stations(site: "PartSettings") -> AsyncIterator[None]:
    """Run a station for each one that a site's OCPP outlets name, during a block."""
    from tangleway.lab.fakes.ocpp_storage import StationStorage

    clock = SystemClock(epoch_us=EPOCH_US)
    places = _places(site)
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
        action = msgspec.json.decode(question, type=EmulatedAction)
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
        async with serve_operator_socket(
            emulation_socket(site.layout), answer, clock=clock, log=log
        ):
            yield
    finally:
        await end_tasks(*tasks)
        save()


@asynccontextmanager
async def emulated_lanes(site: "PartSettings") -> AsyncIterator[None]:
    """Run the relays, loops and cameras that a site leaves to the emulation, during a block."""
    clock = SystemClock()
    lanes = _new_lanes(site, clock) if site.barriers else {}

    async def answer(question: bytes, _user: int) -> bytes:
        try:
            reply = LaneReply(_drive(lanes, msgspec.json.decode(question, type=LaneAction)))
        except InputError as error:
            reply = LaneReply(str(error), is_refused=True)
        return msgspec.json.encode(reply)

    async with AsyncExitStack() as stack:
        if lanes:
            port = urlsplit(site.layout.device_broker).port or 0
            await stack.enter_async_context(local_broker(port))
        tasks = [asyncio.create_task(each) for lane in lanes.values() for each in lane.work()]
        stack.push_async_callback(end_tasks, *tasks)
        path = lanes_socket(site.layout)
        server = serve_operator_socket(path, answer, clock=clock, log=structlog.get_logger())
        await stack.enter_async_context(server)
        yield


def _new_lanes(site: "PartSettings", clock: SystemClock) -> dict[str, "EmulatedLane"]:
    """Return the lanes in which cars can be driven, by the names of their barriers."""
    from tangleway.operations.sites.emulated_lanes import EmulatedLane  # Outlets start without it.

    lanes = {}
    for key, barrier in site.barriers.items():
        name = key.rpartition(".")[2]
        name = key if name in lanes else name  # A car park may have a lane called `gate`.
        lane = EmulatedLane(
            name,
            barrier,
            broker=site.layout.device_broker,
            is_gantry=key.startswith("toll_gate.") and site.has_gantry,
            clock=clock,
            report=emit,
        )
        if lane.can_be_driven:
            lanes[name] = lane
    return lanes


def _drive(lanes: dict[str, "EmulatedLane"], action: LaneAction) -> str:
    if not lanes:
        raise InputError(
            'this site has no emulated barrier: give one a relay with broker = "emulated"'
        )
    if action.barrier not in lanes:
        names = " or ".join(lanes)
        raise InputError(f"there is no emulated barrier {action.barrier!r}: name {names}")
    lane = lanes[action.barrier]
    return lane.turn_back() if action.turns_back else lane.drive_up(action.plate)


def _places(site: "PartSettings") -> dict[str, tuple[str, int]]:
    """Return the station and connector of each OCPP outlet."""
    if site.charger is None:
        return {}
    return {
        each.name: (str(options["station"]), int(options.get("connector", 1)))
        for each in site.charger.outlets
        if each.driver in OCPP_PORTS and (options := site.charger.options_of(each))
    }


def _new_station(site: "PartSettings", name: str, clock: SystemClock) -> FakeDevice:
    assert site.charger is not None, "only outlets have stations"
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
