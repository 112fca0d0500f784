"""A street for trials with real cars: its sellers are processes, and their devices are emulated.

`examples/drive` has the settings of its sellers. The caller says where its cars are, and the
street lets loops and cameras see them.
"""

import asyncio
import math
import os
import random
import re
import sys
import tempfile
import tomllib
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Self
from unittest.mock import patch

import aiomqtt
import msgspec

from ledger_core import TOKEN, KeyPair, UnavailableError
from ledger_core.units import M_PER_DEGREE, US_PER_S
from tangleway.basics.locations import Location, distance_m
from tangleway.basics.quiet_log import log_quietly
from tangleway.buying import KEY_DIGITS, CardBuyer, read_card, write_card
from tangleway.lab.fakes import FakeSetup, find_fake
from tangleway.runtime import SystemClock, end_tasks
from tangleway.settings import dump, read_key, read_table, write_key
from tangleway.supervision.child import child_environment, last_line
from tangleway.supervision.forking import PARENT_DEATH
from tangleway.supervision.ports import choose_ports

PORTS = {"node": 5600, "events": 5601, "broker": 1883, "stations": 9016}
"""The ports in the sellers' files. Each run replaces them with free ones."""

BARRIERS = {"gate": "bridge", "entry": "square", "exit": "square"}
"""The table of each barrier, and its seller."""

GANTRY = "ring"
"""The seller of the gantry."""

START = (48.0, 11.0)
"""Where the street begins; it runs to the east."""

LOOP_M = 3.0
"""How far from a barrier its loop detects a car. [m]"""

CARD_AMOUNT = 100 * TOKEN

START_TIMEOUT_S = 180


def location_at(east_m: float) -> Location:
    """Return a place on the street."""
    return START[0], START[1] + east_m / M_PER_DEGREE / math.cos(math.radians(START[0]))


class EmulatedStreet:
    """The toll gate `bridge`, the car park `square` and the charging site `mill`; see `open`."""

    def __init__(self, folder: Path, stack: AsyncExitStack) -> None:
        self.folder = folder
        """The keys, journals, logs and cards of this run."""
        self.sellers: list[str] = []
        """Each as `name@key`."""
        self.barriers: dict[str, Location] = {}
        self._stack = stack
        self._ports = dict(zip(PORTS, choose_ports(0, 0, 0, 0), strict=True))
        self._devices: dict[str, Any] = {}
        self._on_loop: dict[str, str] = {}
        self._gantry: Location | None = None
        self._before_gantry: set[str] = set()

    @classmethod
    @asynccontextmanager
    async def open(
        cls,
        settings: Path,
        *,
        runs: Path,
        changes: Mapping[str, dict[str, Any]] | None = None,
        has_gantry: bool = False,
    ) -> AsyncIterator[Self]:
        """Run the street during a block. Cars keep their journals in its folder meanwhile.

        Args:
            settings: The folder with the sellers' files.
            runs: Gets a new folder for this run.
            changes: Keys that replace those in a seller's file, by seller.
            has_gantry: Whether to run the gantry `ring` too.

        Raises:
            UnavailableError: A seller does not start.
        """
        log_quietly()
        async with AsyncExitStack() as stack:
            street = cls(Path(tempfile.mkdtemp(prefix="run-", dir=runs)), stack)
            stack.enter_context(patch.dict(os.environ, XDG_STATE_HOME=str(street.folder)))
            try:
                async with asyncio.timeout(START_TIMEOUT_S):
                    await street._start(settings, changes or {})
                    if has_gantry:
                        await street._start_gantry(settings, (changes or {}).get(GANTRY, {}))
            except TimeoutError as error:
                raise UnavailableError(
                    f"the sellers did not start within {START_TIMEOUT_S} s: read their logs in"
                    f" {street.folder}, or try again when the machine is less busy"
                ) from error
            yield street

    async def new_card(self, name: str) -> Path:
        """Return the file of a new card with 100 €."""
        key = KeyPair.generate()
        file = self.folder / f"{name}.card"
        bank = self._bank.runtime
        write_card(file, msgspec.structs.replace(self._bank_card, key=key.seed.hex()))
        until_us = bank.clock.now_us() + START_TIMEOUT_S * US_PER_S
        await bank.wallet.pay(key.public_key, CARD_AMOUNT, digest=bytes(32), deadline_us=until_us)
        return file

    def barrier_at(self, location: Location) -> str | None:
        """Return the barrier on whose loop a car is."""
        near = (key for key, each in self.barriers.items() if distance_m(each, location) <= LOOP_M)
        return next(near, None)

    async def see(self, cars: Mapping[str, Location]) -> None:
        """Let loops and cameras see where all cars really are, by plate."""
        plates = {self.barrier_at(location): plate for plate, location in cars.items()}
        for barrier in self.barriers:
            if (plate := plates.get(barrier, "")) != self._on_loop.get(barrier):
                self._on_loop[barrier] = plate
                if plate:
                    await self._mqtt.publish(f"plate/{barrier}", plate)
                await self._mqtt.publish(f"loop/{barrier}", "1" if plate else "0")

        if self._gantry is not None:
            before = {plate for plate, (_, east) in cars.items() if east < self._gantry[1]}
            for plate in sorted((cars.keys() - before) & self._before_gantry):
                await self._mqtt.publish(f"plate/{GANTRY}", plate)
            self._before_gantry = before

    def is_switched_on(self, barrier: str) -> bool:
        """Return whether a barrier's relay lets it open."""
        return bool(self._devices[barrier].gate.is_on)

    def is_open(self, barrier: str) -> bool:
        """Return whether a car can drive through a barrier."""
        return bool(self._devices[barrier].gate.openness >= 1)

    def plug_in(self, outlet: int) -> None:
        """Plug in a car that takes 11 kW."""
        self._devices["CP1"].plug_in(outlet, 11_000)

    def unplug(self, outlet: int) -> None:
        """Pull a cable."""
        self._devices["CP1"].unplug(outlet)

    def is_charging(self, outlet: int) -> bool:
        """Return whether power flows at an outlet."""
        return bool(self._devices["CP1"].connectors[outlet].outlet.power_w)

    def charged_wh(self, outlet: int) -> float:
        """Return the energy that the latest car at an outlet has got."""
        return float(self._devices["CP1"].connectors[outlet].outlet.session_wh)

    # The start.

    async def _start(self, settings: Path, changes: Mapping[str, dict[str, Any]]) -> None:
        tables = {
            name: self._read(settings / f"{name}.toml") | changes.get(name, {})
            for name in ("mill", "bridge", "square")
        }
        await self._start_seller("charger", tables["mill"], "--with-ledger", "--data", ".")
        broker = f"mqtt://127.0.0.1:{self._ports['broker']}"
        stations = f"ws://127.0.0.1:{self._ports['stations']}/ocpp"
        self._emulate("ocpp16", "CP1", stations, connectors=str(len(tables["mill"]["outlets"])))
        for barrier, seller in BARRIERS.items():
            self.barriers[barrier] = tuple(tables[seller][barrier]["location"])
            self._emulate("tasmota", barrier, broker)

        for name in ("bridge", "square"):
            self._join_ledger(tables[name])
        await asyncio.gather(
            self._start_seller("toll", tables["bridge"]),
            self._start_seller("parking", tables["square"]),
            self._run("card", "ledger", "card", ".", "100000", "-o", "bank.card", until="holds"),
        )

        enter = self._stack.enter_async_context
        self._bank_card = read_card(self.folder / "bank.card")
        self._bank = await enter(CardBuyer.open(self._bank_card, folder=self.folder / "bank"))
        self._mqtt = await enter(aiomqtt.Client("127.0.0.1", self._ports["broker"]))
        for seller in self.sellers:
            await self._bank.find(seller)
        await self.see({})

    async def _start_gantry(self, settings: Path, changes: dict[str, Any]) -> None:
        table = self._read(settings / f"{GANTRY}.toml") | changes
        self._join_ledger(table)
        await self._start_seller("toll", table)
        await self._bank.find(self.sellers[-1])
        self._gantry = tuple(table["gate"]["location"])

    def _join_ledger(self, table: dict[str, Any]) -> None:
        write_key(self.folder / table["key_file"], KeyPair.generate())
        table["ledger"] = read_table(self.folder / "agents.toml")["ledger"]

    def _read(self, file: Path) -> dict[str, Any]:
        text = file.read_text("utf-8")
        for name, port in PORTS.items():
            text = re.sub(rf":{port}\b", f":{self._ports[name]}", text)
        return tomllib.loads(text)

    async def _start_seller(self, verb: str, table: dict[str, Any], *options: str) -> None:
        name = table["name"]
        (self.folder / f"{name}.toml").write_text(dump(table), "utf-8")
        await self._run(name, verb, f"{name}.toml", *options, until='"ready"')
        key = read_key(self.folder / table["key_file"]).public_key
        self.sellers.append(f"{name}@{key.hex()[:KEY_DIGITS]}")

    async def _run(self, name: str, *words: str, until: str) -> None:
        """Start a command that ends with the street, and wait until it prints a word."""
        log = self.folder / f"{name}.log"
        tied = [sys.executable, "-I", "-S", str(PARENT_DEATH), str(os.getpid())]
        with log.open("wb") as errors:
            process = await asyncio.create_subprocess_exec(
                *(*tied, sys.executable, "-P", "-m", "tangleway", *words),
                cwd=self.folder,
                env=child_environment(os.environ),
                stdout=asyncio.subprocess.PIPE,
                stderr=errors,
            )
        self._stack.push_async_callback(_end, process)
        assert process.stdout is not None, "it is a pipe"
        async for line in process.stdout:
            if until.encode() in line:
                return
        raise UnavailableError(f"{name} did not start: {last_line(log)}")

    def _emulate(self, kind: str, name: str, url: str, **options: str) -> None:
        chance = random.Random(0)  # noqa: S311 (a fake guards no secret)
        setup = FakeSetup(
            name=name,
            url=url,
            clock=SystemClock(),
            chance=chance,
            tell=lambda _: None,
            options=options,
        )
        device = find_fake(kind).load()(setup)
        self._devices[name] = device
        self._stack.push_async_callback(end_tasks, asyncio.create_task(device.run()))


async def _end(process: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        process.terminate()
    await process.communicate()
