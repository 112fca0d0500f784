"""One process with many connections slows an honest purchase by less than two seconds.

Node, site, kiosk and flood are processes of their own, on loopback. All use one address, so no
address sets the honest buyer apart. `pytest -m slow -s tests/integration/test_floods.py` tries each
habit, and all habits of a port mixed, with 1,000 connections for `FLOOD_S` seconds (60), and prints
the times. `-k "node-mixed or site-agreements or kiosk-pages"` selects the worst flood of each.
"""

import asyncio
import json
import os
import signal
import sys
import time
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from subprocess import PIPE, Popen

import pytest
from websockets.asyncio.client import connect

from charger_agent import ChargerSettings, OutletSettings, Pricing
from ledger_core import TOKEN
from scenarios.run.funding import Grant
from tangleway.buying import CardBuyer, PurchaseOrder, write_card
from tangleway.kiosk import KioskSettings
from tangleway.limits import STAKE
from tangleway.runtime import BrokerSettings, LedgerSettings
from tangleway.settings import dump, write_key
from tests.forked_process import template
from tests.integration.charging_street import ENERGY_TARIFF, Bank, _site_key
from tests.integration.flood import ACCOUNTS, CUSTOMERS, OTHER_PLACES
from tests.integration.kiosk_street import new_card
from tests.integration.mill import card_of
from tests.integration.servers import NETWORK, free_port, live_node, mosquitto
from tests.patience import PATIENCE_S
from tests.visitor_phone import phone_of

SLOWED_MAX_S = 2.0

REHEARSALS = 10
"""Purchases before a flood, of which the fastest is the measure. A kiosk's first seven take twice
as long as later ones, and would hide a delay."""

HABITS = {
    "node": (
        "silent",
        "idle",
        "questions",
        "padded_questions",
        "histories",
        "records",
        "accounts_records",
        "accounts_payments",
        "accounts_singles",
    ),
    "site": (
        "silent",
        "idle",
        "junk",
        "released_calls",
        "calls",
        "agreements",
        "accounts_agreements",
    ),
    "ocpp": ("silent", "unknown_stations"),
    "kiosk": ("silent", "unfinished_forms", "pages", "single_pages"),
}
"""What the connections of a flood do at each port; see `flood.py`."""

SITE_KEY = _site_key(0)
SITE = f"mill@{SITE_KEY.public_key.hex()[:16]}"
POWER_W = 150_000
"""Enough for the first watt-hours at the first meter reading."""

AS_NEW_LEDGERS = "settle_by_payee = true"
"""The setting that `tangleway ledger new` writes."""

LOG_SIZE_MAX = 1_000_000
"""More than honest purchases write in a minute, and far less than a line for each request."""


@dataclass
class Street:
    """A node, a site with a simulated outlet and a station's, and a kiosk."""

    folder: Path
    bank: Bank
    broker: str
    ports: dict[str, int]
    processes: ExitStack
    kiosk: KioskSettings | None = None
    code: str = ""
    """The card of all visits: the kiosk makes no more cards than its account covers."""
    visitor_address: str = ""
    """The address that a web server in front of the kiosk names; empty for that of the flood."""

    def __post_init__(self):
        self._card = card_of(self.bank, self.broker, self.folder)

    async def start(self, name, module, *arguments):
        """Start a process until the test ends, and wait for its first line."""
        with (self.folder / f"{name}.log").open("w") as errors:
            if module == "tangleway":  # The command needs standard streams of its own.
                command = [sys.executable, "-m", module, *arguments]
                process = await asyncio.to_thread(
                    Popen, command, stdout=PIPE, stderr=errors, text=True
                )
            else:
                process = template().fork(module, *map(str, arguments), errors=errors)
        self.processes.callback(process.communicate, timeout=PATIENCE_S)
        self.processes.callback(process.send_signal, signal.SIGKILL)
        line = await asyncio.to_thread(process.stdout.readline)
        assert line, (self.folder / f"{name}.log").read_text()
        return process

    async def start_site(self, other_places):
        node, station = self.bank.node, {"station": "CP1", "listen": self.station_url}
        write_key(self.folder / "site.key", SITE_KEY)
        settings = ChargerSettings(
            name="mill",
            network=NETWORK,
            key_file="site.key",
            listen=f"tcp://127.0.0.1:{self.ports['site']}",
            ledger=LedgerSettings(endpoint=node.endpoint, node_key=node.node_key.hex()),
            broker=BrokerSettings(url=self.broker),
            position_m=(0.0, 0.0),
            outlets=(
                OutletSettings(name="1", power_w_max=POWER_W),
                OutletSettings(name="2", driver="ocpp16", options=station),
                *(OutletSettings(name=str(each)) for each in other_places),
            ),
            slice_wh=20,
            site_power_w=2 * POWER_W,
            pricing=Pricing(tariff=ENERGY_TARIFF, load_percent=0),
        )
        (self.folder / "site.toml").write_text(dump(settings))
        await self.start("site", "charger_agent", "--config", self.folder / "site.toml")

    async def start_kiosk(self):
        write_card(self.folder / "money.toml", card_of(self.bank, self.broker, self.folder))
        self.kiosk = KioskSettings(
            card=str(self.folder / "money.toml"),
            sellers=(SITE,),
            address=f"http://127.0.0.1:{self.ports['kiosk']}",
            listen=f"127.0.0.1:{self.ports['kiosk']}",
            data=str(self.folder / "kiosk"),
        )
        (self.folder / "kiosk.toml").write_text(dump(self.kiosk))
        await self.start("kiosk", "tangleway", "kiosk", "run", self.folder / "kiosk.toml")
        self.code = await new_card(self.kiosk)

    @property
    def station_url(self):
        return f"ws://127.0.0.1:{self.ports['ocpp']}/ocpp"

    async def car_buys(self):
        """Connect to node and site, and buy some energy; return how long that took. [s]"""
        began_s = time.monotonic()
        async with CardBuyer.open(self._card, folder=self.folder / "car") as buyer:
            offer = await buyer.ask(PurchaseOrder(seller=SITE, place="1", energy_wh=5))
            result = await (await buyer.buy(offer)).result()
            assert result.energy_wh >= 5, result
            return time.monotonic() - began_s

    async def station_boots_and_car_buys(self):
        began_s = time.monotonic()
        async with connect(f"{self.station_url}/CP1", subprotocols=["ocpp1.6"]) as station:
            boot = {"chargePointVendor": "Mill", "chargePointModel": "One"}
            await station.send(json.dumps([2, "boot", "BootNotification", boot]))
            while json.loads(await station.recv())[1] != "boot":
                pass
        return time.monotonic() - began_s + await self.car_buys()

    async def visitor_buys(self):
        """Open the outlet's page, pay, stop, and see the receipt; return the time. [s]"""
        began_s = time.monotonic()
        async with phone_of(self.kiosk) as phone:
            if self.visitor_address:
                phone.session.headers["X-Forwarded-For"] = self.visitor_address
            await phone.load("/at/mill/1")
            await phone.tap(code=self.code)
            await phone.until("<dt>Energy")
            await phone.tap(do="stop")
            await phone.until("Receipt")
        return time.monotonic() - began_s

    async def slowed_s(self, door, habits, *, connections, seconds, rehearsals=REHEARSALS):
        """Buy again and again during a flood; return by how much the slowest was slowed. [s]"""
        purchases = {"ocpp": self.station_boots_and_car_buys, "kiosk": self.visitor_buys}
        buy = purchases.get(door, self.car_buys)
        quiet_s = min([await buy() for _ in range(rehearsals)])

        key = self.bank.node.node_key if door == "node" else SITE_KEY.public_key
        arguments = (self.ports[door], key.hex(), connections, seconds, *habits)
        flood = await self.start("flood", "tests.integration.flood", *arguments)
        times_s = []
        while flood.poll() is None:
            times_s.append(await buy())

        assert flood.returncode == 0, (self.folder / "flood.log").read_text()
        print(  # noqa: T201  (the figures of the manual)
            f"\n{door}, {' '.join(dict.fromkeys(habits))}:"
            f" {flood.stdout.readline().strip()} requests;"
            f" {len(times_s)} purchases, quiet {quiet_s:.2f} s,"
            f" median {median(times_s):.2f} s, slowest {max(times_s):.2f} s"
        )
        assert all(log.stat().st_size < LOG_SIZE_MAX for log in self.folder.glob("*.log"))
        return max(times_s) - quiet_s, quiet_s


@asynccontextmanager
async def open_street(folder, server_program, *, has_kiosk, other_places=()):
    async with mosquitto(server_program("mosquitto"), folder, free_port()) as broker:
        with live_node(folder / "node", settings=AS_NEW_LEDGERS) as node, ExitStack() as processes:
            ports = {door: free_port() for door in ("site", "ocpp", "kiosk")}
            ports["node"] = int(node.endpoint.rpartition(":")[2])
            grants = [Grant(each.public_key, STAKE.most) for each in ACCOUNTS]
            grants += [Grant(each.public_key, TOKEN) for each in CUSTOMERS]
            bank = await Bank.open(node, others=grants)
            street = Street(folder, bank, broker, ports, processes)
            await street.start_site(other_places)
            if has_kiosk:
                await street.start_kiosk()
            yield street


@pytest.mark.heavy
async def test_purchases_go_on_during_a_short_flood_at_each_port(tmp_path, server_program):
    """The machine may be busy with other tests, so the limit grows with its slowness."""
    async with open_street(tmp_path, server_program, has_kiosk=True) as street:
        for door, habits in HABITS.items():
            slowed_s, quiet_s = await street.slowed_s(
                door, habits, connections=300, seconds=1, rehearsals=2
            )
            assert slowed_s < SLOWED_MAX_S + 5 * quiet_s, door


@pytest.mark.slow
@pytest.mark.parametrize(
    ("door", "habit"),
    [(door, habit) for door, habits in HABITS.items() for habit in (*habits, "mixed")],
)
async def test_a_thousand_connections_slow_a_purchase_by_less_than_two_seconds(
    tmp_path, server_program, door, habit
):
    seconds = float(os.environ.get("FLOOD_S", "60"))
    habits = HABITS[door] if habit == "mixed" else [habit]
    async with open_street(tmp_path, server_program, has_kiosk=door == "kiosk") as street:
        slowed_s, _ = await street.slowed_s(door, habits, connections=1_000, seconds=seconds)
    assert slowed_s < SLOWED_MAX_S


@pytest.mark.slow
@pytest.mark.parametrize("beside", [(), ("accounts_singles",)], ids=["alone", "with_records"])
@pytest.mark.parametrize("habit", ["varied_questions", "questions_about_others"])
async def test_questions_like_a_purchases_slow_it_by_less_than_two_seconds(
    tmp_path, server_program, habit, beside
):
    seconds, habits = float(os.environ.get("FLOOD_S", "60")), [habit, *beside]
    async with open_street(tmp_path, server_program, has_kiosk=False) as street:
        slowed_s, _ = await street.slowed_s("node", habits, connections=1_000, seconds=seconds)
    assert slowed_s < SLOWED_MAX_S


@pytest.mark.slow
@pytest.mark.parametrize("address", ["", "198.51.100.1"], ids=["shared", "own"])
@pytest.mark.parametrize(
    "habit",
    [
        "real_places",
        "invented_places",
        "single_visitors_place",
        "single_real_places",
        "single_invented_places",
        "abandoned_pages",
    ],
)
async def test_questions_about_places_slow_a_purchase_by_less_than_two_seconds(
    tmp_path, server_program, habit, address
):
    """The site is so large that its advert names only ranges of outlets."""
    seconds = float(os.environ.get("FLOOD_S", "60"))
    async with open_street(
        tmp_path, server_program, has_kiosk=True, other_places=OTHER_PLACES
    ) as street:
        street.visitor_address = address
        slowed_s, _ = await street.slowed_s("kiosk", [habit], connections=1_000, seconds=seconds)
    assert slowed_s < SLOWED_MAX_S


@pytest.mark.slow
@pytest.mark.parametrize(("other", "in_ten"), [("other_pages", 1), ("single_queries", 8)])
async def test_a_floods_other_pages_take_no_turns_from_a_visitor(
    tmp_path, server_program, other, in_ten
):
    """Some connections ask like the visitor. The others open many lanes, or need slower pages."""
    seconds = float(os.environ.get("FLOOD_S", "60"))
    habits = ["single_real_places"] * (10 - in_ten) + [other] * in_ten
    async with open_street(
        tmp_path, server_program, has_kiosk=True, other_places=OTHER_PLACES
    ) as street:
        slowed_s, _ = await street.slowed_s("kiosk", habits, connections=1_000, seconds=seconds)
    assert slowed_s < SLOWED_MAX_S
