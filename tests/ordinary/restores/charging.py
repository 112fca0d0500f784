"""Plays a story at a charging site with two outlets, on the stage of `tests.ordinary.sites`."""

import asyncio
import contextlib
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from aiohttp import ClientError
from msgspec.structs import replace as changed

import tangleway as tw
from charger_agent.agent import ChargerDeviceHost
from ledger_core import TOKEN
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sales_list import SalesList
from tangleway.negotiation import DialogueState
from tangleway.runtime import EarlyPorts, end_tasks, read_sessions
from tangleway.runtime.settings import BookSettings
from tests.ordinary.nights.agents import GARAGE_AT, CarBuyer
from tests.ordinary.nights.garage import Garage
from tests.ordinary.restores.machine import Machine, Visit
from tests.ordinary.sites import record as sites
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.plan import PRICE, Device, Plan, Stay
from tests.ordinary.sites.stage import EUROS, Stage, until
from tests.support.town.town import key_of
from tests.visits.person import Person
from tests.visits.stage import EURO
from tests.visits.virtual_time import rarer, wait

LOOKS_AFTER_S = 240
"""When a driver whose purchase is not in the backup looks at the phone, and pays again."""

SERVED_WH = 100


class ChargingStage(Stage):
    def __init__(self, site, story, record, say):
        plan = Plan(story.device, 16, 32, {1: Device(), 2: Device()}, sample_s=30)
        super().__init__(site, plan, sites.Record(), say)
        self.story, self.result = story, record

    def buyer(self, kind, name):
        if name == "kiosk":
            return self._machine.kiosks_buyer(kind)
        return Garage.buyer(self, kind, name)

    def _start(self, *, with_kiosk):
        folder = self.site.folder
        book = BookSettings(kiosk=str(folder))
        self._settings = changed(
            self._settings, receipt_book=book, receipts=str(folder / "receipts"), location=GARAGE_AT
        )
        self._machine = Machine(
            self.site,
            self.story,
            settings=self._settings,
            seller=self._run_seller,
            after_stop=self._close_ports,
        )
        self._machine.start()

    async def _run_seller(self, journal, mark):
        host = ChargerDeviceHost(self._settings)
        async with self.site.town.runtime(self._settings, "charger", journal=journal) as runtime:
            shared = {name: getattr(runtime, name) for name in ("clock", "random", "log")}
            early = EarlyPorts(runtime.key_pair, journal=journal, restored=mark, **shared)
            async with host.open(early):
                await host.agent(replace(runtime, currency=EURO, restored=mark)).run()

    async def play(self):
        story = self.story
        self.site.stack.enter_context(rarer(KIOSK_READ_S=600))
        await self._open()
        self._patch_agents()
        self._codes = {}
        for number, car in enumerate(story.cars):
            if car.has_agent:
                await self.site.town.grant(f"car{number}", EUROS * TOKEN)
            else:
                self._codes[car] = await self._machine.new_card()

        await asyncio.gather(self._machine.lose_and_restore(), *map(self._visit, story.cars))
        await wait(200)
        for number, car in enumerate(story.cars):
            if car.has_agent:
                paid = EUROS - self.site.town.balance(f"car{number}") / TOKEN
            else:
                paid = await self._machine.spent(self._codes[car])
            self.result.visits[car].paid = paid
        sales = [DialogueState.decode(it.snapshot) for it in read_sessions(self._file) if it.paid]
        for number, bay in self.bays.items():
            events = (await self._show(str(number))).events
            unsold_wh = sum(each.energy_wh for each in events if each.kind == "unsold")
            paid = sum(it.paid - it.credited for it in sales if it.terms.place == str(number))
            sold_wh = paid / PRICE / 1_000
            self.say(number, "listed:", *(f"{it.kind} {it.energy_wh}" for it in events))
            self.result.unlisted_wh[number] = bay.cable.energy_wh - unsold_wh - sold_wh
        files = SalesFiles(journal=self._file, receipts=self.site.folder / "receipts")
        self.result.exported, _ = SalesList([files], books=[]).read(None, None)
        self._machine.take_stock(self.result)

    async def _visit(self, car):
        story, bay = self.story, self.bays[car.outlet]
        await until(car.comes_s)
        self.say(car, "comes")
        bay.plug_in(Stay(car.outlet, car.comes_s))
        visit = self.result.visits[car] = Visit()
        paying = self.site.beside(
            self._keep_agent(car) if car.has_agent else self._pay_by_card(car)
        )
        await until(car.leaves_s)
        self.say(car, "leaves")
        bay.unplug()
        if not car.has_agent:
            await end_tasks(paying)

        def energy_wh(from_s, until_s):
            from_s, until_s = max(from_s, car.comes_s), min(until_s, car.leaves_s)
            return bay.cable.trace.between_wh(from_s, until_s) if from_s < until_s else 0

        copied_s = story.backup_s + max(0, story.kiosk_later_s)
        first_s = story.backup_s + min(0, story.kiosk_later_s)
        visit.used = energy_wh(0, car.leaves_s) * PRICE / 1_000
        visit.used_until_backup = energy_wh(0, copied_s) * PRICE / 1_000
        visit.was_served_at_backup = energy_wh(first_s - 20, first_s - 10) > 0
        visit.is_served = (
            energy_wh(max(story.restore_s, car.leaves_s - 100), car.leaves_s) > SERVED_WH
        )

    async def _pay_by_card(self, car):
        story, person = self.story, Person(self.site, self._codes[car], EUROS)

        async def pay():
            await person.scan(f"/at/{self.site.name}/{car.outlet}")
            if person.phone.button("charge for up to"):
                await person.pay(takes_s=5)
            self.say(car, person.phone.text[:150])
            self.result.visits[car].page = person.phone.text[:300]

        await self._machine.is_up.wait()
        with contextlib.suppress(ClientError):
            await pay()
        if story.backup_s - 90 < car.comes_s < story.restore_s + 20:
            await until(story.restore_s + LOOKS_AFTER_S)
            if not self.bays[car.outlet].cable.power_w:
                self.result.visits[car].has_paid_again = True
                await pay()

    def _patch_agents(self):
        for name, value in {
            "read_card": lambda file: Path(file).name,
            "folder_of": lambda _: None,
            "log_quietly": lambda: None,
        }.items():
            self.site.stack.enter_context(patch(f"tangleway.scripting.vehicle.{name}", value))
        opening = patch.object(CarBuyer, "open", lambda name, **_: self.buyer(CarBuyer, name))
        self.site.stack.enter_context(opening)

    async def _keep_agent(self, car):
        """Run a car's agent. Its timers would not notice skipped days, so it is off during them."""
        story = self.story
        running = self.site.beside(self._run_agent(car))
        if story.skipped_s and story_s() < story.restore_s:
            await until(story.restore_s - 1)
            await end_tasks(running)
            await until(story.restore_s + 1)
            self.site.beside(self._run_agent(car))

    async def _run_agent(self, car):
        seller, cable = self.site.name, self.bays[car.outlet].cable
        settings = {
            "card": f"car{self.story.cars.index(car)}",
            "sellers": [f"{seller}@{key_of(seller).public_key.hex()[:12]}"],
            "outlets": {seller: str(car.outlet)},
            "capacity_wh": 60_000,
            "to_percent": 100,
        }
        position = {"latitude": GARAGE_AT[0], "longitude": GARAGE_AT[1], "speed_kmh": 0}
        async with tw.Vehicle.open(tell=lambda line: self.say(car, line), **settings) as agent:
            while True:
                is_here = story_s() < car.leaves_s
                is_charging = is_here and cable.power_w > 0
                agent.report(plugged=is_here, charging=is_charging, charge_percent=30, **position)
                await wait(10)
