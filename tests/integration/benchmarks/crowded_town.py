"""A town of sellers and cars at real speed, and what discovery costs the broker and each car.

`python -m tests.integration.benchmarks.crowded_town` runs 300 sellers and 1,000 cars with mosquitto
for some minutes, and prints processor time. Sellers and cars publish and search as real agents do,
but do not trade; many share a process. With `--all`, cars read the adverts of the whole town, as
those of earlier versions do.
"""

import argparse
import asyncio
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

import structlog

from ledger_core import KeyPair
from tangleway.runtime import (
    Address,
    BrokerLink,
    BrokerSettings,
    Discovery,
    Presence,
    SystemClock,
    Telemetry,
)
from tangleway.runtime.links.broker_choice import FOLDERS, SETTINGS
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.servers import free_port

TOWN_M = 20_000.0
"""Length of each side of the town. [m]"""

SELLERS = {"charger": "charge", "car_park": "park", "toll": "toll"}
"""The roles of the sellers in turn, and what they sell."""

SEARCH_EVERY_S = 600.0
"""Mean time between a car's searches: six times as often as a car with a trip an hour. [s]"""

PROCESSES = 10
"""The cars share so many processes."""


def place(chance: Random) -> tuple[float, float]:
    """Return a position in the town."""
    return chance.uniform(0, TOWN_M), chance.uniform(0, TOWN_M)


async def member(stack: AsyncExitStack, url: str, role: str, number: int) -> Discovery:
    """Return an agent that is online and publishes telemetry once a second, if it is a car."""
    clock, log, chance = SystemClock(), structlog.get_logger(), Random(number)
    link = BrokerLink(BrokerSettings(url=url), clock=clock, chance=chance, log=None)
    presence = Presence(
        link,
        address=Address("town", role, f"{role}{number}"),
        boot=1,
        key_pair=KeyPair.from_seed(number.to_bytes(32, "big")),
        clock=clock,
        log=log,
    )
    await stack.enter_async_context(link)
    await until(lambda: link.is_up)
    discovery = await stack.enter_async_context(Discovery(link, presence=presence, clock=clock))
    if role == "vehicle":
        telemetry = Telemetry(link, presence=presence, clock=clock, log=log)
        stack.callback(asyncio.create_task(_publish(telemetry, chance)).cancel)
    return discovery


async def _publish(telemetry: Telemetry, chance: Random) -> None:
    while True:
        telemetry.publish("vehicle", position_m=place(chance), charge_percent=50, doing="driving")
        await SystemClock().sleep(1.0)


async def sell(url: str, numbers: range) -> None:
    """Run sellers."""
    async with AsyncExitStack() as stack:
        for number in numbers:
            role = list(SELLERS)[number % len(SELLERS)]
            discovery = await member(stack, url, role, number)
            await discovery.advertise(
                endpoint=f"tcp://127.0.0.1:{10_000 + number}",
                services=(SELLERS[role],),
                position_m=place(Random(number)),
                details={"outlets": 4, "power_w_max": 22_000, "prices": {"energy": "0.40"}},
            )
        await asyncio.Event().wait()


async def drive(url: str, numbers: range, *, reads_all: bool) -> None:
    """Run cars."""
    async with AsyncExitStack() as stack, asyncio.TaskGroup() as group:
        for number in numbers:
            discovery = await member(stack, url, "vehicle", number)
            if reads_all:
                for role in SELLERS:
                    assert await discovery.find(role, PATIENCE_S)
            else:
                group.create_task(search(discovery, Random(number)))
        await asyncio.Event().wait()


async def search(discovery: Discovery, chance: Random) -> None:
    """Search for a charger, a car park and a toll gate again and again."""
    while True:
        await SystemClock().sleep(chance.expovariate(1 / SEARCH_EVERY_S))
        for role in ("charger", "car_park"):
            assert await discovery.find_near(role, PATIENCE_S, centre_m=place(chance), count=16)
        assert await discovery.find("toll", PATIENCE_S, agent="toll2")


def run(job: Callable[..., Awaitable[None]], url: str, numbers: range, **options: bool) -> None:
    """Run a job in a process of its own."""
    asyncio.run(job(url, numbers, **options))  # type: ignore[arg-type]


def core_s(pid: int | None) -> float:
    """Return the processor time of a process. [s]"""
    fields = Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


async def connected(broker: int, clients: int) -> None:
    """Wait until a broker has so many clients."""
    while len(list(Path(f"/proc/{broker}/fd").iterdir())) < clients:
        await SystemClock().sleep(1.0)


async def measure(options: argparse.Namespace, url: str, broker: int) -> None:
    """Run the town, measure, and print the results."""
    spawn, share = multiprocessing.get_context("spawn"), options.cars // PROCESSES
    sellers = spawn.Process(target=run, args=(sell, url, range(options.sellers)), daemon=True)
    cars = [
        spawn.Process(
            target=run,
            args=(drive, url, range(10_000 + share * each, 10_000 + share * (each + 1))),
            kwargs={"reads_all": options.all},
            daemon=True,
        )
        for each in range(PROCESSES)
    ]
    sellers.start()
    await connected(broker, options.sellers)
    for process in cars:
        process.start()
    await connected(broker, options.sellers + options.cars)
    pids: dict[str, list[int | None]] = {
        "the broker": [broker],
        "all cars": [each.pid for each in cars],
    }
    before = {name: sum(map(core_s, several)) for name, several in pids.items()}
    begin_s = time.monotonic()
    await SystemClock().sleep(options.seconds)
    taken_s = time.monotonic() - begin_s
    assert all(process.is_alive() for process in cars), "the cars have failed"
    for name, several in pids.items():
        share_of_core = (sum(map(core_s, several)) - before[name]) / taken_s
        sys.stdout.write(f"{name}: {share_of_core:.1%} of a core\n")
    sys.stdout.write(f"processes that want a core: {os.getloadavg()[0]:.1f}\n")


def main() -> None:
    """Run the town with a broker of its own."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sellers", type=int, default=300)
    parser.add_argument("--cars", type=int, default=1_000)
    parser.add_argument("--seconds", type=int, default=200)
    parser.add_argument("--all", action="store_true")
    options, port = parser.parse_args(), free_port()
    program = shutil.which("mosquitto", path=f"{os.environ['PATH']}:{FOLDERS}")
    assert program is not None, "install mosquitto"
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # ends the other processes, too
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder) / "mosquitto.conf"
        config.write_text(SETTINGS.format(port=port, host="127.0.0.1", size_max=1 << 20), "utf-8")
        with subprocess.Popen([program, "-c", str(config)]) as broker:
            try:
                asyncio.run(measure(options, f"mqtt://127.0.0.1:{port}", broker.pid))
            finally:
                broker.terminate()


if __name__ == "__main__":
    main()
