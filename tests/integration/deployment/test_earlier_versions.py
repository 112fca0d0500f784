"""Cars and sites of earlier versions trade with today's, each as the process that it was.

Their sources come from the project's history. A copy without it, such as an unpacked archive, has
none: there the tests are skipped.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.agent import ChargerAgent
from charger_agent.policy import Pricing
from ledger_core import TOKEN
from tangleway.buying import CardBuyer, PurchaseOrder, find_sellers
from tangleway.runtime import ClockSettings, embedded_broker
from tangleway.settings import write_key
from tests.integration.support.charging_street import (
    ENERGY_PRICE,
    ENERGY_TARIFF,
    SLICE_WH,
    Bank,
    Site,
    _car_key,
    _site_key,
    street_with,
)
from tests.integration.support.mill import card_of
from tests.integration.support.whole_site import released_sources
from tests.support.processes.servers import NETWORK, PATIENCE_S
from tests.support.shares import slow_after

PROJECT = Path(__file__).parents[3]

VERSIONS = (
    "440eed2",
    "86395d08",
    "d4799dc2",
    "a1c7b6cc",
    "105a37eb",
    "53238072",
    "24a4a97c",
    "a54fc366",
    "00e2073c",
)
"""Commits that count as released."""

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


@pytest.fixture(scope="module", params=slow_after(1, VERSIONS))
def sources(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with the sources of an earlier version, which Python compiles only once."""
    return released_sources(request.param, tmp_path_factory.mktemp("sources"))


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
    """Write the settings of an agent as users of earlier versions have them."""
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


async def test_car_of_an_earlier_version_buys_at_a_current_site(
    bank: Bank, tmp_path: Path, sources: Path
) -> None:
    """It names no outlet, and gets its energy at one of two."""
    outlets = tuple(OutletSettings(name=name, power_w_max=11_000) for name in ("1", "2"))
    site = Site(
        "charger",
        ChargerAgent,
        partial(
            ChargerSettings,
            position_m=(0.0, 0.0),
            outlets=outlets,
            site_power_w=22_000,
            pricing=Pricing(tariff=ENERGY_TARIFF, load_percent=0),
            slice_wh=SLICE_WH,
        ),
    )
    async with (
        embedded_broker() as broker,
        street_with(
            bank, broker, tmp_path, site=site, itinerary=(), name="mill", speed=SPEED
        ) as it,
    ):
        write_key(tmp_path / "old.key", _car_key(next(bank.numbers)))
        config = written(tmp_path, bank, broker, name="old", more=CAR)
        async with agent_process("vehicle_agent", sources, config) as car:
            async with asyncio.timeout(PATIENCE_S):
                assert await car.wait() == 0, config.with_suffix(".log").read_text("utf-8")
        (sale,) = await it.sold()
        assert sale.quantity == pytest.approx(ENERGY_WH, abs=SLICE_WH)
        earned = (await it.site.ledger.account(it.site.key_pair.public_key)).balance - TOKEN
        full_price = sale.quantity * ENERGY_PRICE // 1_000
        assert full_price * 3 // 4 < earned == sale.paid <= full_price, "cars bargain a little"


async def test_current_buyer_charges_at_a_site_of_an_earlier_version(
    bank: Bank, tmp_path: Path, sources: Path
) -> None:
    """The site ignores the outlet that is named, so it is asked until it offers the right one."""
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


async def test_current_car_charges_at_a_site_of_an_earlier_version(
    bank: Bank, tmp_path: Path, sources: Path
) -> None:
    """The site's state has no position, so the car reads its advert."""
    write_key(tmp_path / "mill.key", _site_key(next(bank.numbers)))
    write_key(tmp_path / "new.key", _car_key(next(bank.numbers)))
    async with embedded_broker() as broker, asyncio.timeout(PATIENCE_S):
        mill = written(tmp_path, bank, broker, name="mill", more=SITE)
        new = written(tmp_path, bank, broker, name="new", more=CAR)
        async with (
            agent_process("charger_agent", sources, mill),
            agent_process("vehicle_agent", PROJECT, new) as car,
        ):
            assert await car.wait() == 0, new.with_suffix(".log").read_text("utf-8")
