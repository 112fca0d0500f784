"""A town goes on selling and paying while nobody reads the output of any of its programs."""

import asyncio
import os
import signal
import time
import tomllib
from contextlib import AsyncExitStack, ExitStack, contextmanager, suppress
from pathlib import Path

import aiomqtt
import pytest

from tangleway.runtime import BrokerSettings, SystemClock, embedded_broker
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import Owner
from tests.support.patience import PATIENCE_S, beside, until
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND
from tests.support.processes.servers import free_port

JOIN = "--join street/invitation.toml"

SIGNALS = {"latitude": 48.137, "longitude": 11.575, "speed": 0}

GROWTH_MAX_MB = 20
"""What a program may gain between its first sale and its last."""


@contextmanager
def with_full_pipe(command):
    """Run a command whose output takes not even its first line."""
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    with suppress(BlockingIOError):
        while True:
            os.write(writing, b"\n" * 4_096)
    os.set_blocking(writing, True)
    process = forked_process.start([COMMAND, *command.split()], stdout=writing, stderr=writing)
    os.close(writing)
    try:
        yield process
    finally:
        os.close(reading)
        process.terminate()
        process.wait(PATIENCE_S)


def resident_mb(process):
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(status.partition("VmRSS:")[2].split()[0]) / 1_000


def descendants(pid):
    files = Path(f"/proc/{pid}/task").glob("*/children")
    children = [int(each) for file in files for each in file.read_text().split()]
    return [found for child in children for found in (child, *descendants(child))]


def kiosks(site):
    with suppress(OSError):  # One of the processes has just ended.
        pids = descendants(site.pid)
        return [each for each in pids if b"kiosk" in Path(f"/proc/{each}/cmdline").read_bytes()]
    return []


async def report_signals(broker, signals):
    place = BrokerSettings(url=broker)
    async with aiomqtt.Client(place.host, place.port) as client:
        while True:
            for name, value in list(signals.items()):
                await client.publish(f"car/{name}", str(value).lower())
            await SystemClock().sleep(0.5)


def prepare(town):
    """Make a town with a site and a card, and leave nothing running; return the site's owner."""
    town.found("city")
    town.type("ledger card street 90 -o anna.toml")
    options = f"--price 9 --location 48.137,11.575 --address http://127.0.0.1:{free_port()}"
    town.type(f"site new mill --emulated --yes {options} {JOIN}")
    town.stop()
    mill = Owner(Path("mill").absolute(), None)
    mill.edit(r'ws://127.0.0.1:\d+/ocpp"', f'ws://127.0.0.1:{free_port()}/ocpp"\nsample_s = 1')
    return mill


def charge(mill, signals):
    """Plug the car in, and return once its agent has paid."""
    count = len(mill.sales())
    mill.until_outlet("1", "free")
    mill.do("site plug 1")
    signals["plugged"] = True
    mill.until_charged("1")
    mill.do("site unplug 1")
    signals["plugged"] = False
    mill.until_sales(count + 1)


async def until_it_works(town, command):
    async def works():
        done = await asyncio.to_thread(town.attempt, *command.split())
        return done.returncode == 0 or await SystemClock().sleep(0.5)

    await until(works, command)


@pytest.mark.parametrize(
    "stopped_s", [0, pytest.param(600, marks=[pytest.mark.slow, pytest.mark.timeout(1_500)])]
)
async def test_site_node_validator_and_car_work_while_their_output_is_stopped(
    tmp_path, monkeypatch, record_property, stopped_s
):
    async with AsyncExitStack() as stack:
        town = stack.enter_context(owners_in(tmp_path, monkeypatch))
        mill = await asyncio.to_thread(prepare, town)
        invitation = tomllib.loads(Path("street/invitation.toml").read_text())
        broker = BrokerSettings(url=invitation["operators"][0]["broker"])
        await stack.enter_async_context(embedded_broker(broker.port, password=broker.password))
        cars_broker = await stack.enter_async_context(embedded_broker())

        running = ExitStack()
        stack.push_async_callback(asyncio.to_thread, running.close)
        programs = {
            "node": running.enter_context(with_full_pipe("node street/node/node.toml")),
            "validator": running.enter_context(with_full_pipe(f"validator --name city {JOIN}")),
            "site": running.enter_context(with_full_pipe("site run mill")),
        }
        await until_it_works(
            town, "vehicle car.toml --from-card anna.toml --seller mill --source mqtt"
        )
        car = Path("car.toml")
        car.write_text(car.read_text().replace("mqtt://127.0.0.1:1883", cars_broker))
        programs["car"] = running.enter_context(with_full_pipe("vehicle car.toml"))
        signals = SIGNALS | {"plugged": False}
        await stack.enter_async_context(beside(report_signals(cars_broker, signals)))
        await until_it_works(town, "status car.toml")

        await asyncio.to_thread(charge, mill, signals)
        before_mb = {name: resident_mb(each) for name, each in programs.items()}
        end_s = time.monotonic() + stopped_s
        while time.monotonic() < end_s:
            await SystemClock().sleep(30)
            await asyncio.to_thread(charge, mill, signals)

        # A receipt is saved only when the validator has signed its payment.
        await until(lambda: any(Path("mill/data/receipts").glob("*.json*")), "a receipt")
        await until(lambda: kiosks(programs["site"]), "the kiosk")
        (kiosk,) = kiosks(programs["site"])
        os.kill(kiosk, signal.SIGKILL)
        await until(lambda: set(kiosks(programs["site"])) - {kiosk}, "the kiosk's restart")

        assert [each.poll() for each in programs.values()] == [None] * len(programs)
        growth_mb = {name: resident_mb(each) - before_mb[name] for name, each in programs.items()}
        record_property("growth_mb", growth_mb)
        record_property("sales", len(await asyncio.to_thread(mill.sales)))
        assert max(growth_mb.values()) < GROWTH_MAX_MB
