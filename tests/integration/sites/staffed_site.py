"""A site with its own ledger, a kiosk and emulated OCPP stations, each a process."""

import asyncio
import signal
import subprocess
from contextlib import contextmanager

from tangleway.kiosk import KioskSettings
from tangleway.runtime import SystemClock
from tangleway.settings import load
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.patience import PATIENCE_S, until
from tests.support.processes import forked_process
from tests.support.processes.owners_business import START_KIOSK, START_SITE, Shop
from tests.support.processes.running_command import COMMAND
from tests.support.processes.servers import free_port

SITE = """
name = "mill"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
site_power_w = "100 kW"
ledger = {{ endpoint = "tcp://127.0.0.1:{node}", currency = "EUR" }}
broker = {{ url = "mqtt://127.0.0.1:{broker}" }}
notify = "{notify}"
notify_after_s = 4
outlets = [
    {{ name = "1", driver = "ocpp16", options = {{ station = "CP1", connector = 1 }} }},
    {{ name = "2", driver = "ocpp16", options = {{ station = "CP1", connector = 2 }} }},
    {{ name = "3", driver = "ocpp201", options = {{ station = "CP2", connector = 1 }} }},
    {{ name = "4" }},
]

[drivers.ocpp16]
listen = "ws://127.0.0.1:{ocpp16}/ocpp"
kiosk = "kiosk-data/kiosk.sock"
sample_s = 1

[drivers.ocpp201]
listen = "ws://127.0.0.1:{ocpp201}/ocpp"
kiosk = "kiosk-data/kiosk.sock"
sample_s = 1

[pricing]
published = true
tariff.elements = [{{ kind = "energy", price = "9 EUR" }}]
groups = [{{ name = "staff", discount_percent = 20 }}]
"""

STATIONS = {"CP1": ("ocpp16", 2), "CP2": ("ocpp201", 1)}
"""The device and the number of connectors of each station."""

LOOK_S = 0.3
"""Pause between two looks at the site, each of which runs a command. [s]"""


class StaffedSite(Shop):
    """The terminal of a site's staff, and the stations at which drivers act."""

    def __init__(self, folder, *, notify=""):
        super().__init__(folder)
        self.ports |= {"ocpp16": free_port(), "ocpp201": free_port()}
        (folder / "site.toml").write_text(SITE.format(**self.ports, notify=notify))
        self._stations = {}

    def open(self):
        self.start(START_SITE)
        for name in STATIONS:
            self.connect(name)
        self.do("tangleway ledger card data 1000 -o kiosk-money.toml --kiosk")
        seller = f"mill@{self.key('data/charger.key').hex()[:12]}"
        (self.folder / "kiosk.toml").write_text(
            f'card = "kiosk-money.toml"\nsellers = ["{seller}"]\n'
            f'address = "http://127.0.0.1:{self.ports["page"]}"\n'
            f'listen = "127.0.0.1:{self.ports["page"]}"\n'
        )
        self.start(START_KIOSK)
        self.until_all_work()

    def until_all_work(self):
        self.until(lambda: not self.ask("tangleway site show")["alerts"], "a site without alerts")

    def connect(self, name):
        device, connectors = STATIONS[name]
        url = f"ws://127.0.0.1:{self.ports[device]}/ocpp"
        self._stations[name] = forked_process.start(
            [
                COMMAND,
                "fake",
                device,
                "--url",
                url,
                "--name",
                name,
                f"--set=connectors={connectors}",
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            text=True,
        )

    def disconnect(self, *names):
        for name in names or list(self._stations):
            process = self._stations.pop(name)
            process.kill()
            process.communicate()

    def kill(self, verb):
        process = self.running.pop(verb)
        process.send_signal(signal.SIGKILL)
        process.communicate(timeout=PATIENCE_S)

    def at(self, station, line):
        """Do something at a station, such as `plug 1`."""
        print(line, file=self._stations[station].stdin, flush=True)

    def pay(self, outlet, code):
        """Pay for an outlet on the kiosk's page, with a prepaid card."""

        async def on_phone():
            async with phone_of(load(self.folder / "kiosk.toml", KioskSettings)) as phone:
                await phone.load(f"/at/mill/{outlet}")
                await phone.until('name="code"')
                await phone.tap(code=code)

        asyncio.run(on_phone())

    def outlet(self, name):
        return self.ask(f"tangleway site show {name}")["outlets"][0]

    def until_outlet(self, name, **wanted):
        """Wait until `site show` has these values for an outlet, and return all of them."""
        self.until(lambda: wanted.items() <= self.outlet(name).items(), f"{wanted} at {name}")
        return self.outlet(name)

    def until(self, holds, what):
        async def look():
            return await asyncio.to_thread(holds) or await SystemClock().sleep(LOOK_S)

        try:
            asyncio.run(until(look, what))
        except AssertionError as error:
            error.add_note(self.attempt("tangleway site show").stdout)
            raise


@contextmanager
def staffed_site(folder, *, notify=""):
    """Yield a site whose outlets are all free, and stop its programs afterwards."""
    site = StaffedSite(folder, notify=notify)
    try:
        site.open()
        yield site
    finally:
        site.stop()
        site.disconnect()
