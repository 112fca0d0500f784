"""Cars and sites of the last release trade with today's, each as the process that it was.

A town may mix no older release with today's code. The sources come from the project's history. A
copy without it, such as an unpacked archive, has none: there the tests are skipped.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from decimal import Decimal
from pathlib import Path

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
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import NETWORK, PATIENCE_S, live_node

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
clock = {{ speed = {speed} }}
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


@pytest.fixture
async def bank(tmp_path: Path) -> AsyncIterator[Bank]:
    """Yield the bank of a public ledger: a private one refuses the last release."""
    with live_node(tmp_path / "node", settings="public = true\n") as node:
        yield await Bank.open(node)


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with the last release's sources, which Python compiles only once."""
    return released_sources(LAST_RELEASE, tmp_path_factory.mktemp("sources"))


@asynccontextmanager
async def agent_process(
    package: str, sources: Path, config: Path
) -> AsyncIterator[asyncio.subprocess.Process]:
    """Run an agent from some version's sources for the length of a block."""
    with config.with_suffix(".log").open("wb") as log:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", package, "--config", config),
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


def written(folder: Path, bank: Bank, broker: str, *, name: str, more: str) -> Path:
    """Write the settings of an agent as users of the last release have them."""
    config = folder / f"{name}.toml"
    common = COMMON.format(
        name=name,
        network=NETWORK,
        speed=SPEED,
        endpoint=bank.node.endpoint,
        node_key=bank.node.node_key.hex(),
        broker=broker,
    )
    config.write_text(common + more, "utf-8")
    return config


async def balances(bank: Bank, *keys: KeyPair) -> list[int]:
    node = bank.node
    async with LedgerClient(node.endpoint, node_key=node.node_key, timeout_s=PATIENCE_S) as client:
        return [(await client.account(key.public_key)).balance for key in keys]


@pytest.mark.parametrize("released", ["car", "site"])
async def test_car_charges_and_pays_if_it_or_the_site_is_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path, released: str
) -> None:
    versions = {"car": PROJECT, "site": PROJECT} | {released: sources}
    keys = _car_key(next(bank.numbers)), _site_key(next(bank.numbers))
    write_key(tmp_path / "anna.key", keys[0])
    write_key(tmp_path / "mill.key", keys[1])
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


async def test_card_buys_at_the_named_outlet_of_a_site_of_the_last_release(
    bank: Bank, tmp_path: Path, sources: Path
) -> None:
    key = _site_key(next(bank.numbers))
    write_key(tmp_path / "mill.key", key)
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
