"""Cars and sites of the last release trade with today's, each as the process that it was.

A town may mix no older release with today's code. The sources come from the project's history. A
copy without it, such as an unpacked archive, has none: there the tests are skipped.
"""

import asyncio
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from decimal import Decimal
from functools import partial
from pathlib import Path

import msgspec
import pytest

from ledger_core import TOKEN, KeyPair
from tangleway.buying import CardBuyer, PurchaseOrder, find_sellers
from tangleway.node import LedgerClient
from tangleway.runtime import ClockSettings, embedded_broker
from tangleway.settings import write_key
from tests.integration.support.charging_street import (
    ENERGY_PRICE,
    FUNDS,
    SLICE_WH,
    Bank,
    _car_key,
    _site_key,
)
from tests.integration.support.mill import card_of
from tests.integration.support.whole_site import owner_in, released_sources
from tests.released.releases import LAST_RELEASE
from tests.support.patience import until
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import NETWORK, PATIENCE_S, live_node
from tests.support.shares import slow_after
from vehicle_agent.simulated.progress import NOTE, Progress

PROJECT = Path(__file__).parents[3]

SPEED = 10.0
"""Simulated seconds in a real second."""

ENERGY_WH = 240
"""What each buyer wants. [Wh]"""

COMMON = """
name = "{name}"
network = "{network}"
key_file = "{name}.key"
journal = "{name}.db"
receipts = "{name}-receipts"
clock = {{ speed = {speed}, epoch_us = {epoch_us} }}
ledger = {{ endpoint = "{endpoint}", node_key = "{node_key}" }}
broker = {{ url = "{broker}" }}
"""

CAR = """
place = "mill"
charge_percent = 43
itinerary = [{ step = "charge", energy_wh = 240, budget = 6000000 }]
road = { places = [{ name = "mill", position_m = [0, 0] }], roads = [] }
"""

SITE = """
position_m = [0, 0]
site_power_w = 22000
slice_wh = 120
pricing = { load_percent = 0, tariff = { elements = [{ kind = "energy", price = 400000 }] } }
outlets = [{ name = "1", power_w_max = 11000 }, { name = "2", power_w_max = 11000 }]
"""

TOLL = 600_000
PARKED_SECOND = 1_000
"""The prices of a crossing and of a simulated second of parking. [base units]"""

PARKED_S = 60
SERVICE_S = 60
"""How long a car parks, and how long it takes to pass a gate with a queue. [simulated s]"""

PARKER = f"""
place = "mill"
itinerary = [{{ step = "park", near = "mill", duration_s = {PARKED_S}, budget = 4000000 }}]
road = {{ places = [{{ name = "mill", position_m = [0, 0] }}], roads = [] }}
"""

CAR_PARK = f"""
position_m = [0, 0]
bays = 2
pricing.tariff.elements = [{{ kind = "time", price = {3_600 * PARKED_SECOND}, whole_stay = true }}]
"""

COMMUTER = """
place = "west"
itinerary = [{{ step = "drive", to = "east" }}]

[road]
places = [
    {{ name = "west", position_m = [0, 0] }},
    {{ name = "east", position_m = [600, 0] }},
    {{ name = "ring", position_m = [300, 20000] }},
]
roads = [
    {{ ends = ["west", "east"] }},
    {{ ends = ["west", "ring"] }},
    {{ ends = ["ring", "east"] }},
]

[[road.gates]]
name = "bridge"
ends = ["west", "east"]
at_m = 300
{gate}
"""
"""The long way round is free, so the car compares routes by the gate's toll and wait."""

GATE = f"""
position_m = [300, 0]
pricing.classes.car = {TOLL}
"""

DRIVE = """
import os, runpy, sys
os.environ["PYTHONPATH"] = sys.argv[1]
runpy.run_path("drive.py")
"""
"""Runs the example's car with this Python's sources, and its sellers and ledger with others."""


@pytest.fixture
async def bank(tmp_path: Path) -> AsyncIterator[Bank]:
    with live_node(tmp_path / "node") as node:
        yield await Bank.open(node)


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with the last release's sources, which Python compiles only once."""
    return released_sources(LAST_RELEASE, tmp_path_factory.mktemp("sources"))


@asynccontextmanager
async def agent_process(
    package: str, sources: Path, config: Path, *others: Path
) -> AsyncIterator[asyncio.subprocess.Process]:
    """Run agents of one kind from some version's sources for the length of a block."""
    options = [word for each in (config, *others) for word in ("--config", each)]
    with config.with_suffix(".log").open("wb") as log:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", package, *options),
            cwd=sources,
            env=os.environ | {"PYTHONPATH": str(sources)},
            stdout=log,
            stderr=log,
        )
        try:
            yield process
        finally:
            if process.returncode is None:
                process.terminate()
            await process.wait()


def written(
    folder: Path, bank: Bank, broker: str, *, name: str, more: str, epoch_us: int = 0
) -> Path:
    """Write the settings of an agent as users of the last release have them."""
    config = folder / f"{name}.toml"
    common = COMMON.format(
        name=name,
        network=NETWORK,
        speed=SPEED,
        epoch_us=epoch_us,
        endpoint=bank.node.endpoint,
        node_key=bank.node.node_key.hex(),
        broker=broker,
    )
    config.write_text(common + more, "utf-8")
    return config


def written_keys(folder: Path, bank: Bank, *cars: str, seller: str) -> list[KeyPair]:
    """Write the key files of some cars and a seller, and return their keys in that order."""
    keys = {name: _car_key(next(bank.numbers)) for name in cars}
    keys[seller] = _site_key(next(bank.numbers))
    for name, key in keys.items():
        write_key(folder / f"{name}.key", key)
    return list(keys.values())


async def until_ready(config: Path) -> None:
    log = config.with_suffix(".log")
    await until(lambda: '"ready"' in log.read_text("utf-8"), f"the start of {config.stem}")


def last_progress(journal: Path) -> Progress:
    """Return where and when a car has ended its itinerary."""
    with closing(sqlite3.connect(journal)) as file:
        (note,) = file.execute("SELECT value FROM note WHERE name = ?", [NOTE]).fetchone()
    return msgspec.json.decode(note, type=Progress)


async def balances(bank: Bank, *keys: KeyPair) -> list[int]:
    """Return each account's balance, which a private ledger shows to its owner."""
    node = bank.node
    found = []
    for key in keys:
        async with LedgerClient(
            node.endpoint, node_key=node.node_key, key_pair=key, timeout_s=PATIENCE_S
        ) as client:
            found.append((await client.account(key.public_key)).balance)
    return found


@pytest.mark.parametrize("released", ["car", "site"])
async def test_car_charges_and_pays_if_it_or_the_site_is_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path, released: str
) -> None:
    versions = {"car": PROJECT, "site": PROJECT} | {released: sources}
    keys = written_keys(tmp_path, bank, "anna", seller="mill")
    async with embedded_broker() as broker, asyncio.timeout(PATIENCE_S):
        mill = written(tmp_path, bank, broker, name="mill", more=SITE)
        anna = written(tmp_path, bank, broker, name="anna", more=CAR)
        async with (
            agent_process("charger_agent", versions["site"], mill),
            agent_process("vehicle_agent", versions["car"], anna) as car,
        ):
            assert await car.wait() == 0, anna.with_suffix(".log").read_text("utf-8")

    left, has = await balances(bank, *keys)
    full_price = ENERGY_WH * ENERGY_PRICE // 1_000
    assert full_price * 3 // 4 < has - TOKEN == FUNDS - left <= full_price, "cars bargain a little"


@pytest.mark.parametrize("released", slow_after(1, ["car", "car park"]))
async def test_car_parks_and_pays_if_it_or_the_car_park_is_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path, released: str
) -> None:
    versions = {"car": PROJECT, "car park": PROJECT} | {released: sources}
    keys = written_keys(tmp_path, bank, "anna", seller="square")
    async with embedded_broker() as broker, asyncio.timeout(PATIENCE_S):
        square = written(tmp_path, bank, broker, name="square", more=CAR_PARK)
        anna = written(tmp_path, bank, broker, name="anna", more=PARKER)
        async with agent_process("parking_agent", versions["car park"], square):
            await until_ready(square)
            began_s = time.monotonic()
            async with agent_process("vehicle_agent", versions["car"], anna) as car:
                assert await car.wait() == 0, anna.with_suffix(".log").read_text("utf-8")
            longest_s = (time.monotonic() - began_s) * SPEED

    left, has = await balances(bank, *keys)
    assert has - TOKEN == FUNDS - left
    assert PARKED_S * 3 // 4 < (FUNDS - left) / PARKED_SECOND <= longest_s, "cars bargain a little"


@pytest.mark.parametrize("released", ["car", "gate"])
@pytest.mark.parametrize("kind", slow_after(1, ["queue", "plain", "gantry with a queue"]))
async def test_cars_pay_tolls_and_take_turns_if_they_or_the_gate_are_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path, released: str, kind: str
) -> None:
    versions = {"car": PROJECT, "gate": PROJECT} | {released: sources}
    has_queue = "queue" in kind
    gate = f"service_s = {SERVICE_S}\n" if has_queue else ""
    gate += "gantry = true\n" if "gantry" in kind else ""
    program = "scenarios.schema.queued_gate" if has_queue else "parking_agent.toll"
    keys = written_keys(tmp_path, bank, "anna", "ben", seller="bridge")

    async with embedded_broker() as broker, asyncio.timeout(PATIENCE_S):
        write = partial(written, tmp_path, bank, broker, epoch_us=time.time_ns() // 1_000)
        bridge = write(name="bridge", more=GATE + gate)
        cars = [write(name=name, more=COMMUTER.format(gate=gate)) for name in ("anna", "ben")]
        async with agent_process(program, versions["gate"], bridge):
            await until_ready(bridge)
            async with agent_process("vehicle_agent", versions["car"], *cars) as process:
                assert await process.wait() == 0, cars[0].with_suffix(".log").read_text("utf-8")

    assert await balances(bank, *keys) == [FUNDS - TOLL, FUNDS - TOLL, TOKEN + 2 * TOLL]
    anna, ben = (last_progress(each.with_suffix(".db")) for each in cars)
    assert (anna.place, ben.place) == ("east", "east")
    if has_queue:
        assert abs(anna.noted_s - ben.noted_s) == pytest.approx(SERVICE_S, rel=0.5)


@pytest.mark.slow
@pytest.mark.timeout(400)
@pytest.mark.parametrize("released", ["car", "street"])
def test_real_car_pays_gate_car_park_site_and_gantry_if_one_side_is_of_the_last_release(
    tmp_path: Path, sources: Path, released: str
) -> None:
    versions = {"car": PROJECT, "street": PROJECT} | {released: sources}
    folder = shutil.copytree(versions["car"] / "examples/drive", tmp_path / "drive")

    done = subprocess.run(
        [sys.executable, "-c", DRIVE, versions["street"]],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(versions["car"])},
        capture_output=True,
        text=True,
    )

    assert done.returncode == 0, done.stdout + done.stderr
    (policy,) = folder.glob("run-*/policy.toml")
    receipts = re.findall("^Receipt: (.*)", done.stdout, re.MULTILINE)
    assert len(receipts) == 4
    for receipt in receipts:
        assert run_here("receipt", "verify", "--policy", policy, folder / receipt).returncode == 0


async def test_card_buys_at_the_named_outlet_of_a_site_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path
) -> None:
    (key,) = written_keys(tmp_path, bank, seller="mill")
    async with embedded_broker() as broker:
        config = written(tmp_path, bank, broker, name="mill", more=SITE)
        card = card_of(bank, broker, tmp_path)
        seller = f"mill@{key.public_key.hex()[:16]}"
        order = PurchaseOrder(seller=seller, place="2", energy_wh=ENERGY_WH)
        async with (
            asyncio.timeout(PATIENCE_S),
            agent_process("charger_agent", sources, config),
            CardBuyer.open(
                card, folder=tmp_path / "anna", clock=ClockSettings(speed=SPEED)
            ) as anna,
        ):
            while not await find_sellers(card, within_s=1.0):
                pass
            result = await (await anna.buy(await anna.ask(order))).result()
    assert (result.state, result.place) == ("settled", "2")
    assert result.energy_wh == pytest.approx(ENERGY_WH, abs=SLICE_WH)
    assert result.paid == pytest.approx(result.energy_wh * ENERGY_PRICE // 1_000, abs=2)


@pytest.mark.slow
def test_todays_command_buys_at_a_site_whose_ledger_is_also_of_the_last_release(
    tmp_path: Path, sources: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with owner_in(tmp_path) as owner:
        owner.sources = sources
        owner.create()
        owner.start()
        owner.do("ledger card data 50 -o ../anna.toml")
        owner.do("site plug 1")

        order = ("--outlet", "1", "--energy", "10 Wh", "--yes", "--card", tmp_path / "anna.toml")
        done = run_here("buy", "mill", *order)

        assert done.returncode == 0, done.stderr
        (sale,) = owner.until_sales(1)
    assert 0 < Decimal(sale["kWh"]) <= Decimal("0.010")
    assert float(sale["EUR"]) == pytest.approx(9 * float(sale["kWh"]), abs=0.0051)
    assert f"Paid {sale['EUR']} €" in done.stdout
