"""A node, a site, a kiosk and a flood as processes of their own, on loopback."""

import asyncio
import json
import signal
import sys
import time
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from subprocess import PIPE, Popen

from websockets.asyncio.client import connect

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.policy import Pricing
from ledger_core import TOKEN
from tangleway.basics.limits import STAKE
from tangleway.buying import CardBuyer, PurchaseOrder, write_card
from tangleway.kiosk import KioskSettings
from tangleway.node import LedgerClient
from tangleway.runtime import BrokerSettings, LedgerSettings
from tangleway.settings import dump, write_key
from tangleway.wallet.funding import Grant
from tests.integration.support.charging_street import (
    CARS,
    ENERGY_TARIFF,
    FUNDS,
    Bank,
    _car_key,
    _site_key,
)
from tests.integration.support.flood import ACCOUNTS
from tests.integration.support.mill import card_of
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.forked_process import template
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.processes.servers import NETWORK, free_port, live_node, mosquitto

SITE_KEY = _site_key(0)
SITE = f"mill@{SITE_KEY.public_key.hex()[:16]}"
POWER_W = 150_000
"""Enough for the first watt-hours at the first meter reading."""

AS_NEW_LEDGERS = "settle_by_payee = true"
"""The setting that `tangleway ledger new` writes."""

LOG_SIZE_MAX = 1_000_000
"""More than honest purchases write in a minute, and far less than a line for each request."""


TARGETS = {"site": "site", "ocpp": "site", "kiosk": "kiosk"}
"""The process behind each port but the node's."""

PAYMENT_FORM = '<form method="post"'

GROWTH_MAX_MB = 300
"""How much memory a flood may take from one process, with the buffers of its connections."""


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

    def __post_init__(self):
        self._card = card_of(self.bank, self.broker, self.folder)
        self._started = {}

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
        self._started[name] = process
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

    async def start_kiosk(self, address=""):
        write_card(self.folder / "money.toml", card_of(self.bank, self.broker, self.folder))
        self.kiosk = KioskSettings(
            card=str(self.folder / "money.toml"),
            sellers=(SITE,),
            address=address or f"http://127.0.0.1:{self.ports['kiosk']}",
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

    async def station_boots(self, url, **options):
        async with connect(f"{url}/CP1", subprotocols=["ocpp1.6"], **options) as station:
            boot = {"chargePointVendor": "Mill", "chargePointModel": "One"}
            await station.send(json.dumps([2, "boot", "BootNotification", boot]))
            while json.loads(await station.recv())[1] != "boot":
                pass

    async def station_boots_and_car_buys(self):
        began_s = time.monotonic()
        await self.station_boots(self.station_url)
        return time.monotonic() - began_s + await self.car_buys()

    async def visitor_buys(self):
        """Open the outlet's page, pay, stop, and see the receipt; return the time. [s]"""
        began_s = time.monotonic()
        async with phone_of(self.kiosk) as phone:
            # The kiosk may have asked during the last purchase, and keeps "in use" for 5 s.
            if PAYMENT_FORM not in await phone.load("/at/mill/1"):
                await phone.until(PAYMENT_FORM)
            await phone.tap(code=self.code)
            await phone.until("<dt>Energy")
            await phone.tap(do="stop")
            await phone.until("Receipt")
        return time.monotonic() - began_s

    async def buy_during_flood(self, endpoint, habits, *, connections, seconds):
        """Buy again and again; then check memory, logs and money."""
        purchases = {"ocpp": self.station_boots_and_car_buys, "kiosk": self.visitor_buys}
        buy = purchases.get(endpoint, self.car_buys)
        quiet_s = await buy()
        target = self.bank.node.pid if endpoint == "node" else self._started[TARGETS[endpoint]].pid
        before_mb = peak_memory_mb(target)

        key = self.bank.node.node_key if endpoint == "node" else SITE_KEY.public_key
        arguments = (self.ports[endpoint], key.hex(), connections, seconds, *habits)
        flood = await self.start("flood", "tests.integration.support.flood", *arguments)
        times_s, memory_mb = [], []
        while flood.poll() is None:
            times_s.append(await buy())
            memory_mb.append(peak_memory_mb(target))

        assert flood.returncode == 0, (self.folder / "flood.log").read_text()
        print(  # noqa: T201  (the figures of the manual)
            f"\n{endpoint}: {flood.stdout.readline().strip()} requests;"
            f" {len(times_s)} purchases, quiet {quiet_s:.2f} s,"
            f" median {median(times_s):.2f} s, slowest {max(times_s):.2f} s; memory {before_mb} MB,"
            f" halfway {memory_mb[len(memory_mb) // 2]} MB, at the end {memory_mb[-1]} MB"
        )
        assert memory_mb[-1] - before_mb < GROWTH_MAX_MB
        assert all(log.stat().st_size < LOG_SIZE_MAX for log in self.folder.glob("*.log"))
        await until(self._has_all_money_arrived, "the end of all holds")

    async def _has_all_money_arrived(self):
        """Return whether the site has all that the buyers have spent."""
        node, keys = self.bank.node, [SITE_KEY, *map(_car_key, range(CARS))]
        async with LedgerClient(
            node.endpoint, node_key=node.node_key, key_pair=node.treasury
        ) as client:
            site, *cars = [(await client.account(each.public_key)).balance for each in keys]
        return 0 < site - TOKEN == CARS * FUNDS - sum(cars)


def peak_memory_mb(pid):
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) // 1_024


@asynccontextmanager
async def open_street(folder, server_program, *, has_kiosk, other_places=()):
    async with mosquitto(server_program("mosquitto"), folder, free_port()) as broker:
        with live_node(folder / "node", settings=AS_NEW_LEDGERS) as node, ExitStack() as processes:
            ports = {endpoint: free_port() for endpoint in ("site", "ocpp", "kiosk")}
            ports["node"] = int(node.endpoint.rpartition(":")[2])
            grants = [Grant(each.public_key, STAKE.most) for each in ACCOUNTS]
            bank = await Bank.open(node, others=grants)
            street = Street(folder, bank, broker, ports, processes)
            await street.start_site(other_places)
            if has_kiosk:
                await street.start_kiosk()
            yield street
