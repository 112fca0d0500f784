"""An owner's business in one folder: a site with its own ledger and a kiosk, each a process."""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, chdir, contextmanager
from pathlib import Path
from typing import Any

from tangleway.kiosk import KioskSettings
from tangleway.settings import load, read_key
from tests.support.kiosk.visitor_phone import Phone, phone_of
from tests.support.patience import until
from tests.support.processes.forked_process import COMMAND, ForkedProcess, start
from tests.support.processes.running_command import END_S, run_here
from tests.support.processes.servers import free_port

SITE = """
name = "mill"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
site_power_w = "22 kW"
slice_wh = 10
ledger = {{ endpoint = "tcp://127.0.0.1:{node}", node_key = "{no_key}" }}
broker = {{ url = "mqtt://127.0.0.1:{broker}" }}
outlets = [{{ name = "1" }}]
pricing = {{ published = true, tariff.elements = [{{ kind = "energy", price = "4" }}] }}
"""

KIOSK = """
card = "kiosk-money.toml"
sellers = {sellers}
address = "http://127.0.0.1:{page}"
listen = "127.0.0.1:{page}"
"""


START_SITE = "tangleway charger site.toml --with-ledger --data data"
START_KIOSK = "tangleway kiosk run kiosk.toml"

Process = ForkedProcess | subprocess.Popen


class Shop:
    """The owner's terminal. Programs are known by their verb, such as `charger`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._logs = folder.parent
        self.sources: Path | None = None
        """The sources of an earlier version, to be used from now on; None for today's."""
        self.ports = {name: free_port() for name in ("node", "broker", "page")}
        self.running: dict[str, Process] = {}

        folder.mkdir(parents=True)
        (folder / "site.toml").write_text(SITE.format(**self.ports, no_key="0" * 64))

    def add_kiosk(self, *others: str) -> None:
        """Set up a kiosk. It names the site's key, and so need not wait for namesakes."""
        self.do("tangleway ledger card data 100 -o kiosk-money.toml")
        sellers = json.dumps([f"mill@{self.key('data/charger.key').hex()[:12]}", *others])
        (self.folder / "kiosk.toml").write_text(KIOSK.format(sellers=sellers, **self.ports))

    def key(self, file: str) -> bytes:
        return read_key(self.folder / file).public_key

    def attempt(self, command: str) -> subprocess.CompletedProcess[str]:
        """Run a command that ends by itself."""
        words = shlex.split(command)[1:]
        with chdir(self.folder):
            if self.sources is None:
                return run_here(*words)
            earlier = self._earlier_version(words, errors=subprocess.PIPE)
        output, errors = earlier.communicate(timeout=END_S)
        return subprocess.CompletedProcess(words, earlier.returncode, output, errors)

    def _earlier_version(self, words: list[str], *, errors: Any) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [sys.executable, "-m", "tangleway", *words],
            env=os.environ | {"PYTHONPATH": str(self.sources)},
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
        )

    def do(self, command: str) -> str:
        """Run a command that must succeed, and return its output."""
        done = self.attempt(command)
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def ask(self, command: str) -> Any:
        return json.loads(self.do(f"{command} --json"))

    def launch(self, command: str) -> Process:
        """Start a program; its log is beside the shop's first folder."""
        words = shlex.split(command)[1:]
        with self._log_file(words[0]).open("w") as log, chdir(self.folder):
            if self.sources is None:
                self.running[words[0]] = start(
                    [COMMAND, *words], stdout=subprocess.PIPE, stderr=log, text=True
                )
            else:
                self.running[words[0]] = self._earlier_version(words, errors=log)
        return self.running[words[0]]

    def start(self, command: str) -> None:
        """Start a program, and wait until it is ready."""
        output = self.launch(command).stdout
        assert output is not None
        assert any('"ready"' in line for line in output), self.log(command.split()[1])

    def refusal(self, command: str) -> str:
        """Return the log of a program that refuses to start."""
        verb = command.split()[1]
        output, _ = self.launch(command).communicate(timeout=END_S)
        assert (self.running.pop(verb).returncode, '"ready"' in output) == (2, False)
        return self.log(verb)

    def stop(self, *verbs: str) -> None:
        """Stop some programs; all if none is named, the site last."""
        for verb in verbs or sorted(self.running, key=lambda each: each == "charger"):
            process = self.running.pop(verb)
            process.send_signal(signal.SIGTERM)
            process.communicate(timeout=END_S)

    def log(self, verb: str) -> str:
        return self._log_file(verb).read_text()

    def _log_file(self, verb: str) -> Path:
        return self._logs / f"{verb}.log"

    def new_card(self, amount: int) -> str:
        return self.ask(f"tangleway kiosk card kiosk.toml {amount}")["code"]

    @asynccontextmanager
    async def charging(self, code: str) -> AsyncIterator[None]:
        """Charge with a phone during a block, which begins with the first energy; then pay."""
        async with self._phone() as phone:
            await phone.load("/at/mill/1")
            await phone.until('name="code"')
            await phone.tap(code=code)

            async def has_energy() -> bool:
                return bool(re.search(r"0\.0*[1-9]\d* kWh", await phone.load()))

            await until(has_energy, "a charge")
            yield
            if 'value="stop"' in await phone.load():
                await phone.tap(do="stop")
            await phone.until("Receipt")

    async def charge(self, code: str) -> None:
        async with self.charging(code):
            pass

    async def park(self, code: str) -> None:
        """Enter the car park `square` with a phone, and leave it."""
        async with self._phone() as phone:
            await phone.load("/at/square")
            await phone.until('name="code"')
            await phone.tap(code=code)
            await phone.until("I am at the exit")
            await phone.tap(do="stop")
            await phone.until("Receipt")

    def _phone(self) -> AbstractAsyncContextManager[Phone]:
        return phone_of(load(self.folder / "kiosk.toml", KioskSettings))


@contextmanager
def new_shop(folder: Path) -> Iterator[Shop]:
    """Yield a shop, and stop its programs afterwards."""
    shop = Shop(folder)
    try:
        yield shop
    finally:
        shop.stop()
