"""The benchmark of a charging site: what it uses for a charging hour, beside a bare central system.

Each site runs as its operator starts it, with its node, broker and kiosk. Its OCPP 1.6 stations are
emulated, and send a meter value every 10 s. A visitor at each pays on the kiosk's page, plugs in a
car of 11 kW, and puts the phone away. As many stations send to `bare_csms`. All sites run at the
same time, so that other work on the machine affects them alike.
"""

import asyncio
import random
import socket
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from typing import NamedTuple

import msgspec

from ledger_core import CheckFailedError
from ledger_core.units import S_PER_HOUR
from tangleway.basics.connections import allow_many_files
from tangleway.kiosk import DeskAnswer, NewCard
from tangleway.kiosk.scenario.phone import Phone
from tangleway.lab.benchmarks import bare_csms
from tangleway.lab.benchmarks.metered_programs import MeteredPrograms, ProgramCost
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.site_process import READY_S
from tangleway.lab.fakes import FakeSetup
from tangleway.lab.fakes.ocpp16 import FakeOcpp16
from tangleway.runtime import SystemClock, ask_agent, end_tasks


class SiteLoad(NamedTuple):
    """The size of a measurement."""

    cars: tuple[int, int, int]
    """The cars of a small site, of the site that is compared, and of a large one."""
    sample_s: int
    """The interval of the stations' meter values."""
    arrivals_s: float
    """The shortest time over which the cars arrive."""
    run_s: float


USUAL = SiteLoad(cars=(25, 100, 250), sample_s=10, arrivals_s=70, run_s=70)
"""A run lasts as long as a car needs for half a slice, so it has one voucher of each."""

QUICK = SiteLoad(cars=(1, 3, 6), sample_s=2, arrivals_s=1, run_s=4)

OUTLET_W = 22_000
CAR_W = 11_000

# The money on each visitor's card, and the base units in a token.
CARD_TOKENS = 20
TOKEN = 1_000_000

ENTRANCES = 12
"""How many visitors of a site start at the same time, so that a slow machine only takes longer."""

RETRY_S = 1.0
"""The pause before a visitor tries again, or looks whether the car charges."""

MEGABYTE = 1_000_000

BARE = "bare central system, same runs"

TANGLEWAY = (sys.executable, "-m", "tangleway")

SITE_SETTINGS = """\
name = "mill"
network = "benchmark"
key_file = "charger.key"
position_m = [0.0, 0.0]
site_power_w = {power_w}
ledger = {{ endpoint = "tcp://{node}", publish = "tcp://{events}", node_key = "{key}" }}
broker = {{ url = "mqtt://{broker}" }}
pricing = {{ published = true, tariff.elements = [{{ kind = "energy", price = "0.40" }}] }}
drivers.ocpp16 = {{ listen = "ws://{stations}/ocpp", sample_s = {sample_s} }}
"""

OUTLET_SETTINGS = """
[[outlets]]
name = "{number}"
power_w_max = {power_w}
driver = "ocpp16"
options = {{ station = "CP{number}" }}
"""

KIOSK_SETTINGS = 'card = "money.toml"\nsellers = ["mill"]\naddress = "http://{0}"\nlisten = "{0}"\n'

ANY_NODE_KEY = "dd86f42626262774ee485208b21a6ad4ecd38e199a756e133d91e633ac850337"
"""Settings must have one, although `--with-ledger` uses its own."""


@dataclass(slots=True)
class _LoadedSystem:
    """A site or the bare system, with its stations."""

    pids: list[int]
    """The program that serves the stations, then its kiosk, if any."""
    stations: list[FakeOcpp16]
    phone_address: str = ""
    codes: list[str] = field(default_factory=list)
    """The visitors' prepaid cards."""
    runs: list[list[ProgramCost]] = field(default_factory=list)
    """For each run, what each program has used."""

    @property
    def delivered_wh(self) -> list[float]:
        return [station.connectors[1].energy_wh() for station in self.stations]


def run(options: Options) -> list[Result]:
    """Measure what sites of three sizes use while all their cars charge.

    Returns:
        For one car and hour: ``site.processor_s`` and ``site.syncs`` of the agent, and
        ``site.with_kiosk_s`` and ``site.written_mb``, which include the kiosk. ``site.large_s``
        compares the large site with the small one. A figure is left out if this machine does not
        count it.

    Raises:
        NotReadyError: A program has not started.
        CheckFailedError: Not all cars have charged.
    """
    load = QUICK if options.is_quick else USUAL
    allow_many_files()
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        bare, small, usual, large = asyncio.run(_measure(Path(name).resolve(), load, options))

    def hourly(system: _LoadedSystem, what: str, *, programs: int = 1, per: int = 1) -> list[float]:
        hours = len(system.stations) * load.run_s / S_PER_HOUR
        totals = (sum(getattr(cost, what) for cost in costs[:programs]) for costs in system.runs)
        return [total / per / hours for total in totals]

    def compared(name: str, unit: str, what: str, **how: int) -> Iterator[Result]:
        if min(reference := hourly(bare, what, **how)) > 0:
            figures = hourly(usual, what, **how)
            yield summarize(name, figures, unit=unit, peer_name=BARE, peer_figures=reference)

    return [
        *compared("site.processor_s", "s", "processor_s"),
        *compared("site.with_kiosk_s", "s", "processor_s", programs=2),
        *compared("site.syncs", "syncs", "syncs"),
        *compared("site.written_mb", "MB", "written_bytes", programs=2, per=MEGABYTE),
        summarize(
            "site.large_s",
            hourly(large, "processor_s"),
            unit="s",
            peer_name=f"{len(small.stations)} cars, same runs",
            peer_figures=hourly(small, "processor_s"),
        ),
    ]


async def _measure(folder: Path, load: SiteLoad, options: Options) -> list[_LoadedSystem]:
    """Return the bare system and the sites, each with its runs."""
    programs = MeteredPrograms(folder)
    async with AsyncExitStack() as stack:
        starter = _SystemStarter(programs, stack, load)
        options.progress(0, options.runs, "starting the sites")
        systems = [await starter.bare_system(folder)]
        systems += [await starter.site(folder / f"{cars}-cars", cars) for cars in load.cars]

        options.progress(0, options.runs, "the cars arrive")
        await _fill(systems, load)
        await asyncio.sleep(2 * load.sample_s)  # until the starts are over
        for done in range(options.runs):
            options.progress(done, options.runs, "all cars charge")
            await _run_once(systems, programs, load)
    options.progress(options.runs, options.runs, "done")
    return systems


async def _run_once(
    systems: list[_LoadedSystem], programs: MeteredPrograms, load: SiteLoad
) -> None:
    before = [([programs.cost(pid) for pid in each.pids], each.delivered_wh) for each in systems]
    await asyncio.sleep(load.run_s)
    for system, (costs, before_wh) in zip(systems, before, strict=True):
        pairs = zip(system.pids, costs, strict=True)
        system.runs.append([programs.cost(pid).since(cost) for pid, cost in pairs])
        gains_wh = [now - then for now, then in zip(system.delivered_wh, before_wh, strict=True)]
        if min(gains_wh) * 2 <= median(gains_wh):
            raise CheckFailedError(
                "a car has stopped charging: measure on a machine with less load"
            )


async def _fill(systems: list[_LoadedSystem], load: SiteLoad) -> None:
    """Let a car arrive at each station, and wait until all of them charge."""
    # A phone waits for its page in a thread.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(ENTRANCES * len(systems)))

    async def let_in(system: _LoadedSystem, entrance: int) -> None:
        began_s = time.monotonic()
        cars = len(system.stations)
        for index in range(entrance, cars, ENTRANCES):
            await asyncio.sleep(began_s + index * load.arrivals_s / cars - time.monotonic())
            await asyncio.wait_for(_visit(system, index), READY_S)

    try:
        await asyncio.gather(*(let_in(each, n) for each in systems for n in range(ENTRANCES)))
    except TimeoutError as error:
        raise CheckFailedError("a car gets no power: measure with less other load") from error


async def _visit(system: _LoadedSystem, index: int) -> None:
    station = system.stations[index]
    phone = Phone(system.phone_address)
    while system.codes:
        page = await phone.open(f"/at/mill/{index + 1}")
        if form := page.form(name="seal"):
            page = await phone.send(page, form, code=system.codes[index])
        if "/sale/" in page.address:
            break
        await asyncio.sleep(RETRY_S)

    station.plug_in(1, CAR_W)
    if not system.codes:
        station.tap(1, f"CARD{index}")
    while not station.connectors[1].energy_wh():  # noqa: ASYNC110 (a meter has no event)
        await asyncio.sleep(RETRY_S)


class _SystemStarter:
    """Starts programs and stations, which run until `stack` is closed."""

    def __init__(self, programs: MeteredPrograms, stack: AsyncExitStack, load: SiteLoad) -> None:
        self._programs = programs
        self._stack = stack
        self._load = load

    async def bare_system(self, folder: Path) -> _LoadedSystem:
        (address,) = _free_addresses(1)
        command = (sys.executable, "-P", bare_csms.__file__, address.partition(":")[2], "bare.db")
        pid = await self._start(folder / "bare system.log", *command)
        return _LoadedSystem([pid], self._stations(address, self._load.cars[1]))

    async def site(self, folder: Path, cars: int) -> _LoadedSystem:
        stations, pages = _write_settings(folder, cars, sample_s=self._load.sample_s)
        charger = ("charger", "site.toml", "--with-ledger", "--data", "data")
        site = await self._start(folder / "site.log", *TANGLEWAY, *charger)

        tokens = str(2 * CARD_TOKENS * cars)
        card = ("ledger", "card", "data", tokens, "-o", "money.toml", "--kiosk")
        with (folder / "card.log").open("wb") as log:
            making = await asyncio.create_subprocess_exec(
                *TANGLEWAY, *card, cwd=folder, stdout=log, stderr=log
            )
        await making.wait()  # If it fails, the kiosk says so.
        kiosk = await self._start(folder / "kiosk.log", *TANGLEWAY, "kiosk", "run", "kiosk.toml")

        codes = [await asyncio.to_thread(new_card, folder / "kiosk-data") for _ in range(cars)]
        return _LoadedSystem(
            [site, kiosk], self._stations(stations, cars), f"http://{pages}", codes
        )

    async def _start(self, log: Path, *command: str) -> int:
        return await self._stack.enter_async_context(self._programs.running(log, *command))

    def _stations(self, address: str, count: int) -> list[FakeOcpp16]:
        stations = [
            FakeOcpp16(
                FakeSetup(
                    name=f"CP{number}",
                    url=f"ws://{address}/ocpp",
                    clock=SystemClock(),
                    chance=random.Random(number),  # noqa: S311 (no secret)
                    tell=lambda _: None,
                    power_w=OUTLET_W,
                    options={"connectors": "1", "sample_s": str(self._load.sample_s)},
                )
            )
            for number in range(1, count + 1)
        ]
        tasks = [asyncio.create_task(station.run()) for station in stations]
        self._stack.push_async_callback(end_tasks, *tasks)
        return stations


def _write_settings(folder: Path, cars: int, *, sample_s: int) -> tuple[str, str]:
    """Write the files of a site and its kiosk; return the addresses for stations and phones."""
    node, events, broker, stations, pages = _free_addresses(5)
    site = SITE_SETTINGS.format(
        power_w=cars * OUTLET_W,
        node=node,
        events=events,
        key=ANY_NODE_KEY,
        broker=broker,
        stations=stations,
        sample_s=sample_s,
    )
    outlets = (OUTLET_SETTINGS.format(number=n + 1, power_w=OUTLET_W) for n in range(cars))
    folder.mkdir()
    (folder / "site.toml").write_text(site + "".join(outlets), "utf-8")
    (folder / "kiosk.toml").write_text(KIOSK_SETTINGS.format(pages), "utf-8")
    return stations, pages


def new_card(kiosk_data: Path) -> str:
    """Let a running kiosk make a prepaid card, and return its code."""
    request = msgspec.json.encode(NewCard(amount=CARD_TOKENS * TOKEN))
    answer = ask_agent(kiosk_data / "kiosk.sock", request, within_s=READY_S)
    return msgspec.json.decode(answer, type=DeskAnswer).code


def _free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        servers = [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)
        ]
        return [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]
