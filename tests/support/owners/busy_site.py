"""A real `site run` whose customers are in the middle of their sales.

    async with busy_site(tmp_path) as site:
        await site.do("tangleway site reset CP2 --reason hangs")
        assert await harms_so_far(site) == []   # Cheap; the customers stay for the next step.
        assert await harms(site) == []          # They leave, and their bills are checked.

Both checks are in `judge.py`. Commands and edits are in `terminal.py`.

| place | device | who is there |
|---|---|---|
| outlet 1 | `CP1`, connector 1 | `site.visitor` charges with a prepaid card |
| outlet 2 | `CP1`, connector 2 | the member Flat 7 charges on account |
| outlet 3 | `CP2`, connector 1 | nobody; `site.later` buys there at the end |
| outlet 4 | `CP2`, connector 2 | staff have closed it, and a car is plugged in |
| car park | `entry`, `exit` | `site.parker` is inside |
| toll gate | `gate` | `site.later` has paid one toll, and pays another at the end |

Stations and barriers are the product's emulators, but run in the test's process. Like real ones,
they outlive a restart and know nothing of `site.toml`. Their meters are the truth for each bill.
"""

import asyncio
import random
import re
import ssl
import time
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field

import aiohttp
import msgspec

from parking_agent import BarrierSettings
from tangleway.lab.fakes import FakeSetup, find_fake, obey
from tangleway.operations.sites.emulated_lanes import EmulatedLane
from tangleway.runtime import SystemClock, end_tasks, local_broker
from tests.support.owners.phone import Phone
from tests.support.owners.terminal import COMMAND_POLL_S, Terminal
from tests.support.patience import PATIENCE_S
from tests.support.processes.servers import free_port

# The prices of a kWh, a second of parking and a toll, and the money on each card. [euros]
KWH = 9.0
PARKED_SECOND = 0.01
TOLL = 2.5
CARD = 500

BADGE = "04A1B2C3"
MEMBER = "Flat 7"
CONNECTORS = {"visitor": 1, "member": 2}


@dataclass
class Expected:
    """What a procedure changes on purpose. The judge takes everything else for harm."""

    alerts: set[str] = field(default_factory=lambda: {"site-closed"})
    """The kinds of alerts that may be open. The closed outlet has one from the beginning."""
    ended: set[str] = field(default_factory=set)
    """The customers whose sale ends: `visitor`, `member`, `parker`."""
    are_ended_free: bool = False
    """Whether their charges cost nothing. Otherwise, they pay up to the last reading."""
    is_restored: bool = False
    """Whether the running sales come from a backup, so that they cost less than they have used."""
    reason: str = ""
    parking_reason: str = ""
    """What the visitor's and the parked driver's page then say; regular expressions."""
    unavailable: set[str] = field(default_factory=set)
    """The stickers that sell nothing: `3`, `entry`, `toll`."""
    kwh: float = KWH
    toll: float = TOLL
    """The prices for later customers. [euros]"""
    parking_bill: float | None = None
    """The parked car's bill, if it does not depend on the time. [euros]"""
    refunded: float = 0
    """What `site.later` has got back. [euros]"""
    paid_by_others: float = 0
    """What further customers have paid. [euros]"""
    past_sales_change: bool = False


class BusySite(Terminal):
    def __init__(self, root, stack):
        super().__init__(root)
        self.stack = stack
        self.expected = Expected()
        self.page = f"http://127.0.0.1:{free_port()}"
        self.ocpp = f"ws://127.0.0.1:{free_port()}/ocpp"
        self.stickers = {name: f"{self.page}/at/mill/{name}" for name in "1234"} | {
            "entry": f"{self.page}/at/mill-parking",
            "exit": f"{self.page}/exit/mill-parking",
            "toll": f"{self.page}/at/mill-toll",
        }
        self.stations = {}
        self.station_tasks = {}
        self.lanes = {}
        self.trusts = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        """What phones use to check the page's certificate."""
        self.closed_outlet = "4"
        self.paid_exit_s = None
        """When the parked driver has paid, if that was before driving to the exit."""
        self._passed = []

    # The devices.

    def spawn(self, work):
        task = asyncio.create_task(work)
        self.stack.push_async_callback(end_tasks, task)
        return task

    @property
    def _password(self):
        return (self.folder / "stations.password").read_text().strip()

    def connect(self, name, driver="ocpp16", **options):
        """Switch on a station with two connectors."""
        setup = FakeSetup(
            name=name,
            url=self.ocpp,
            clock=SystemClock(),
            chance=random.Random(0),
            tell=lambda _: None,
            power_w=11_000,
            options={"connectors": "2", "password": self._password, "unit": "A,W", **options},
        )
        station = self.stations[name] = find_fake(driver).load()(setup)
        for number, each in station.connectors.items():  # No two meters are alike.
            each.outlet.reset_register(10_000 * len(self.stations) + 3_000 * number)
        self.station_tasks[name] = self.spawn(station.run())

    def configure(self, station, *, name="", trusts=""):
        """Enter the site's address and password in a station, which keeps its transactions."""
        link = self.stations[station].link
        other = type(link)(
            self.ocpp,
            name or station,
            "ocpp1.6",
            clock=SystemClock(),
            answer=None,
            on_connect=None,
            on_refusal=None,
            password=self._password,
            trusts=trusts,
        )
        link._url, link._headers, link._ssl = other._url, other._headers, other._ssl

    async def at(self, station, line):
        """Do something at a station, as in the terminal of `tangleway fake`."""
        await obey(line, self.stations[station].controls)

    def meter_wh(self, station, connector):
        return self.stations[station].connectors[connector].energy_wh()

    async def draws(self, station, connector, wh=6):
        """Return whether a car gets some more energy."""
        before_wh = self.meter_wh(station, connector)
        return await self.until(lambda: self.meter_wh(station, connector) >= before_wh + wh)

    def passes(self, lane):
        return self._passed.count(f"a car has passed {lane}")

    # The customers.

    async def phone(self):
        """Return another visitor, with a new prepaid card."""
        session = aiohttp.ClientSession(
            cookie_jar=aiohttp.CookieJar(unsafe=True),
            timeout=aiohttp.ClientTimeout(total=PATIENCE_S),
            connector=aiohttp.TCPConnector(ssl=self.trusts, force_close=True),
        )
        await self.stack.enter_async_context(session)
        return Phone(session, await self.ask(f"kiosk card {CARD}"))

    async def shows(self, phone, pattern, sticker=""):
        """Return whether a phone's page, or that of a sticker, comes to show a text."""

        async def look():
            return re.search(pattern, await phone.load(self.stickers.get(sticker, "")))

        return await self.until(look)

    async def buy(self, phone, sticker, button="Charge for up to"):
        if is_offered := await self.shows(phone, button, sticker):
            await phone.tap()
        return is_offered

    async def drive(self, phone, lane):
        """Return whether a car that pays gets through `entry` or `gate`."""
        before = self.passes(lane)
        self.lanes[lane].drive_up("")
        form = ("entry", "Park for up to") if lane == "entry" else ("toll", "Pay the toll of")
        is_through = await self.buy(phone, *form) and await self.until(
            lambda: self.passes(lane) > before
        )
        self.lanes[lane].turn_back()
        return is_through

    # The beginning.

    async def create(self):
        await self.do(
            f"site new mill --emulated --yes --station CP1:2 --station CP2:2 --price {KWH}"
            f" --supply '3 x 63 A, 400 V' --bays 5 --parking-price {PARKED_SECOND * 3600}"
            f" --toll {TOLL} --up-to 100 --time-zone Europe/Berlin --address {self.page}",
            cwd=self.root,
        )
        self.devices = await self.stack.enter_async_context(local_broker(free_port()))
        self.edit("^emulated = true.*\n", "")
        self.edit('broker = "emulated"', f'broker = "{self.devices}"')
        self.edit(r'ws://127.0.0.1:\d+/ocpp".*', f'{self.ocpp}"\nsample_s = 1')
        self.edit("^# password_file", "password_file")
        members = f"name,badge,group,monthly limit\n{MEMBER},{BADGE},,\n"
        (self.folder / "members.csv").write_text(members)
        (self.folder / "stations.password").write_text("0123456789abcdef0123456789abcdef\n")
        (self.folder / "stations.password").chmod(0o600)

    def switch_devices_on(self):
        for name in ("entry", "exit", "gate"):
            table = {
                "driver": "tasmota",
                "options": {"broker": self.devices, "topic": name},
                "opens_on_fault": name == "exit",
            }
            self.lanes[name] = EmulatedLane(
                name,
                msgspec.convert(table, BarrierSettings),
                broker=self.devices,
                is_gantry=False,
                clock=SystemClock(),
                report=self._passed.append,
            )
            for work in self.lanes[name].work():
                self.spawn(work)
        self.connect("CP1")
        self.connect("CP2")

    async def begin_sales(self):
        self.visitor, self.parker, self.later = [await self.phone() for _ in range(3)]
        self.first_wh = {who: self.meter_wh("CP1", each) for who, each in CONNECTORS.items()}
        self.closed_wh = self.meter_wh("CP2", 2)
        self.entered_s = None
        self.tolls = 0
        await asyncio.gather(
            self._begin_charges(), self._park(), self._pay_toll(), self._close_outlet()
        )

        async def is_booked():
            self.past_sales = [each for each in await self.export() if each["number"]]
            return len(self.past_sales) == self.tolls

        assert await self.until(is_booked, every_s=COMMAND_POLL_S)

    async def _begin_charges(self):
        await self.at("CP1", "plug 1")
        await self.at("CP1", "plug 2 6000")
        assert await self.buy(self.visitor, "1"), self.visitor
        assert await self.draws("CP1", 1), self.visitor
        await self.at("CP1", f"tap 2 {BADGE}")
        assert await self.draws("CP1", 2), "the member's car does not charge"

    async def _park(self):
        if "[car_park" in (self.folder / "site.toml").read_text():
            before_s = time.monotonic()
            assert await self.drive(self.parker, "entry"), self.parker
            self.entered_s = before_s, time.monotonic()

    async def _pay_toll(self):
        if "[toll_gate" in (self.folder / "site.toml").read_text():
            assert await self.drive(self.later, "gate"), self.later
            self.tolls = 1

    async def _close_outlet(self):
        await self.do("site close 4 --reason 'damaged cable'")
        await self.at("CP2", "plug 2")


@asynccontextmanager
async def busy_site(root, prepare=None):
    """Yield a site with its customers.

    Args:
        root: An empty folder.
        prepare: An async function that gets the site before its first start, to edit its file.
    """
    async with AsyncExitStack() as stack:
        site = BusySite(root, stack)
        try:
            await site.create()
            if prepare:
                await prepare(site)
            site.switch_devices_on()
            await site.start()
            await site.begin_sales()
            yield site
        except AssertionError as error:
            await site.stop()
            error.add_note("\n".join(site.transcript))
            raise
        finally:
            await site.stop()
