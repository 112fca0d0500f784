"""The benchmarks of `site run`: what its start costs, and what it uses while nothing happens.

For the second, visitors fill a car park. They pay on the kiosk's page, and put their phones away.
Each bay has a sensor, and both barriers have a sensor and a camera; all of them use MQTT. The site
also has as many idle outlets, each at its own emulated OCPP station. No interval is changed.
"""

import asyncio
import re
import sys
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

import aiomqtt

from ledger_core import CheckFailedError
from tangleway.basics.connections import allow_many_files
from tangleway.kiosk.scenario.phone import Phone
from tangleway.lab.benchmarks.charging_site import (
    MEGABYTE,
    RETRY_S,
    TANGLEWAY,
    new_card,
)
from tangleway.lab.benchmarks.metered_programs import MeteredPrograms
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.site_process import READY_S
from tangleway.supervision.ports import choose_ports

CARS = 100
CARS_QUICK = 3

# The length of a run: the interval at which each parked car is billed. [s]
WATCHED_S = 126.0
WATCHED_QUICK_S = 3.0

SETTLE_S = 20.0
"""The time after the last arrival in which cars still get their first bills. [s]"""

WITHOUT_FORK = "import os; from tangleway.cli.command import main; del os.fork; main()"
"""The command on a system that cannot fork, where each process loads its own modules."""

SITE_SETTINGS = """\
name = "mill"
emulated = true
site_power_w = "22 kW"
outlets = [{outlets}]
broker.url = "mqtt://{broker}"
drivers.ocpp16.listen = "ws://{stations}/ocpp"
pricing = {{ published = true, tariff.elements = [{{ kind = "energy", price = "0.40" }}] }}
kiosk = {{ address = "http://{pages}", listen = "{pages}", up_to = "20" }}
"""

OUTLET_SETTINGS = '{{ name = "{0}", driver = "ocpp16", options.station = "CP{0}" }}'

CAR_PARK_SETTINGS = """
[car_park]
name = "square"
bays = {bays}
pricing.published = true
pricing.tariff.elements = [{{ kind = "time", price = "2", whole_stay = true }}]
"""

DEVICE_SETTINGS = (
    '{0} = {{ driver = "mqtt", options = {{ broker = "mqtt://{1}", topic = "{0}" }} }}\n'
)
"""A sensor or camera; its topic is its key in the settings."""

BARRIER_DEVICES = ("entry.sensor", "entry.camera", "exit.sensor", "exit.camera")


class _OpenSite(NamedTuple):
    pid: int
    parts: dict[str, int]
    """The process of each part, by name."""
    broker: str
    pages: str


def run_start(options: Options) -> list[Result]:
    """Measure a new site with two outlets until it is open, with and without forking.

    Returns:
        For all its processes together: ``start.processor_s`` and ``start.memory_mb``.

    Raises:
        NotReadyError: The site has not started.
    """
    rounds = Rounds[tuple[float, float]]()
    for done in range(options.runs):
        options.progress(done, options.runs, "starting a site twice")
        rounds.measure(
            lambda: asyncio.run(_measure_start(TANGLEWAY, options)),
            lambda: asyncio.run(_measure_start((sys.executable, "-c", WITHOUT_FORK), options)),
        )
    options.progress(options.runs, options.runs, "done")

    peer = "without forking, same runs"
    return [
        rounds.result("start.processor_s", unit="s", peer_name=peer, figure=itemgetter(0)),
        rounds.result("start.memory_mb", unit="MB", peer_name=peer, figure=itemgetter(1)),
    ]


async def _measure_start(command: tuple[str, ...], options: Options) -> tuple[float, float]:
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        programs = MeteredPrograms(folder := Path(name))
        async with _open_site(programs, folder, command=command, outlets=2) as site:
            family = list(_family(site.pid))
            seconds = sum(programs.cost(pid).processor_s for pid in family)
            return seconds, sum(map(_proportional_bytes, family)) / MEGABYTE


def run_idle(options: Options) -> list[Result]:
    """Measure a site with a full car park and idle outlets.

    Returns:
        Each process's share of one core: ``idle.car_park_percent``, ``idle.kiosk_percent`` and
        ``idle.charger_percent``.

    Raises:
        NotReadyError: The site has not started.
        CheckFailedError: Not all cars have parked, or a parking session has ended.
    """
    allow_many_files()
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        percents = asyncio.run(_measure_idle(Path(name), options))
    options.progress(options.runs, options.runs, "done")
    return [summarize(f"idle.{part}_percent", each, unit="%") for part, each in percents.items()]


async def _measure_idle(folder: Path, options: Options) -> dict[str, list[float]]:
    cars, watched_s = (CARS_QUICK, WATCHED_QUICK_S) if options.is_quick else (CARS, WATCHED_S)
    programs = MeteredPrograms(folder)
    percents: dict[str, list[float]] = {"car_park": [], "kiosk": [], "charger": []}

    options.progress(0, options.runs, "the cars arrive")
    async with _open_site(programs, folder, command=TANGLEWAY, outlets=cars, bays=cars) as site:
        visits = await _fill(site, folder, cars)
        await asyncio.sleep(min(watched_s, SETTLE_S))  # until the starts are over
        for done in range(options.runs):
            options.progress(done, options.runs, "all cars are parked")
            before = {part: programs.cost(site.parts[part]) for part in percents}
            await asyncio.sleep(watched_s)
            for part, cost in before.items():
                used_s = programs.cost(site.parts[part]).since(cost).processor_s
                percents[part].append(used_s / watched_s * 100)

        if not all([await _is_parked(phone, address) for phone, address in visits]):
            raise CheckFailedError("a parking session has ended: measure with less other load")
    return percents


@asynccontextmanager
async def _open_site(
    programs: MeteredPrograms,
    folder: Path,
    *,
    command: tuple[str, ...],
    outlets: int,
    bays: int = 0,
) -> AsyncIterator[_OpenSite]:
    """Write a new site into a folder, and run it."""
    broker, stations, pages = (f"127.0.0.1:{port}" for port in choose_ports(0, 0, 0))
    rows = ", ".join(map(OUTLET_SETTINGS.format, range(1, outlets + 1)))
    text = SITE_SETTINGS.format(outlets=rows, broker=broker, stations=stations, pages=pages)
    if bays:
        text += CAR_PARK_SETTINGS.format(bays=bays)
        devices = (*BARRIER_DEVICES, *_bay_sensors(bays))
        text += "".join(DEVICE_SETTINGS.format(key, broker) for key in devices)
    (folder / "site.toml").write_text(text, "utf-8")

    log = folder / "site.log"
    async with programs.running(log, *command, "site", "run", until="is open") as pid:
        parts = re.findall(r"(\w+) runs \(process (\d+)\)", log.read_text("utf-8"))
        yield _OpenSite(pid, {name: int(each) for name, each in parts}, broker, f"http://{pages}")


def _bay_sensors(bays: int) -> list[str]:
    return [f"bay_sensors.bay-{number}" for number in range(1, bays + 1)]


async def _fill(site: _OpenSite, folder: Path, cars: int) -> list[tuple[Phone, str]]:
    """Let a queue of cars enter; return each driver's phone, and the address of its page."""
    host, _, port = site.broker.partition(":")
    async with aiomqtt.Client(host, int(port)) as devices:
        for topic in ("exit.sensor", *_bay_sensors(cars)):
            await devices.publish(topic, "free", qos=1)
        await devices.publish("entry.sensor", "occupied", qos=1)

        visits = []
        for number in range(cars):
            await devices.publish("entry.camera", f"M-{number:02}{number:02}{number:02}", qos=1)
            code = await asyncio.to_thread(new_card, folder / "data" / "kiosk")
            try:
                visits.append(await asyncio.wait_for(_enter(Phone(site.pages), code), READY_S))
            except TimeoutError as error:
                raise CheckFailedError("a car cannot enter: measure with less load") from error

        await devices.publish("entry.sensor", "free", qos=1)
        for topic in _bay_sensors(cars):
            await devices.publish(topic, "occupied", qos=1)
    return visits


async def _enter(phone: Phone, code: str) -> tuple[Phone, str]:
    while "/sale/" not in (page := await phone.open("/at/square")).address:
        if form := page.form(name="seal"):
            page = await phone.send(page, form, code=code)
        if "/sale/" in page.address:
            break
        await asyncio.sleep(RETRY_S)

    while not await _is_parked(phone, page.address):  # noqa: ASYNC110 (a page has no event)
        await asyncio.sleep(RETRY_S / 10)
    return phone, page.address


async def _is_parked(phone: Phone, address: str) -> bool:
    return "I am at the exit" in (await phone.open(address)).text


def _family(pid: int) -> Iterator[int]:
    """Yield a process and all its descendants."""
    yield pid
    for file in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in file.read_text("ascii").split():
            yield from _family(int(child))


def _proportional_bytes(pid: int) -> int:
    """Return a process's memory, with its share of the pages that others use, too."""
    text = Path(f"/proc/{pid}/smaps_rollup").read_text("ascii")
    return int(text.partition("\nPss:")[2].split()[0]) * 1_024
