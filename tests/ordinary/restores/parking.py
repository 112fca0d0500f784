"""Plays a story at a car park whose drivers pay with prepaid cards."""

import asyncio
from dataclasses import replace
from unittest.mock import patch

from aiohttp import ClientSession, DummyCookieJar, TCPConnector
from msgspec.structs import replace as changed

from ledger_core import TOKEN
from parking_agent.agent import ParkingAgent
from parking_agent.car_parks.stays import Passback
from parking_agent.settings import ParkingSettings
from tangleway.buying import CardBuyer
from tangleway.settings import load
from tangleway.wallet import encode_address
from tests.harm_search.shortcuts import shortcuts
from tests.ordinary.restores.machine import Machine, Visit
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.stage import EUROS, ROUTINE, until
from tests.support.parking.queued_gate import QUEUED_GATE, Lane, QueuedGate
from tests.support.town.town import key_of
from tests.visits.parker import Parker
from tests.visits.stage import EURO
from tests.visits.virtual_time import HOUR, wait

PRICE = 6
"""That of the example's car park. [€/h]"""

EXIT_BUTTONS = ("I am at the exit", "open the exit", "Show my parking session", "Open it again")


class ParkingStage:
    def __init__(self, site, story, record, say):
        self.site, self.story, self.record, self.say = site, story, record, say
        self._barriers = {"entry": asyncio.Lock(), "exit": asyncio.Lock()}

    async def play(self):
        await self._open()
        drivers = {
            car: Parker(self.site, await self._machine.new_card(), EUROS) for car in self.story.cars
        }
        visits = (self._visit(*each) for each in drivers.items())
        await asyncio.gather(self._machine.lose_and_restore(), *visits)
        await wait(200)
        for car, driver in drivers.items():
            if car.leaves_s < self.story.loss_s:
                await self._clear_old_session(driver)
        await wait(60)
        for car, driver in drivers.items():
            self.record.visits[car].paid = await self._machine.spent(driver.code)
        self._machine.take_stock(self.record)

    async def _visit(self, car, driver):
        story = self.story
        visit = self.record.visits[car] = Visit()
        await until(car.comes_s)
        async with self._barriers["entry"]:
            await self._machine.is_up.wait()
            came_s = story_s()
            driver.drive_up("entry")
            await driver.scan()
            await driver.pay(takes_s=2)
            await driver.get_through()
        await until(car.leaves_s)
        async with self._barriers["exit"]:
            await self._machine.is_up.wait()
            visit.is_served = await self._leave(driver)
        visit.page = driver.phone.text[:300]
        self.say(car, "has left" if visit.is_served else "is shut in", visit.page)

        waited_s = max(0, min(story.restore_s, story_s()) - max(story.loss_s, came_s))
        visit.used = (story_s() - came_s - waited_s) * PRICE / HOUR

    async def _leave(self, driver):
        """Follow the pages at the exit; a driver whose session is unknown has no ticket."""
        driver.drive_up("exit")
        await driver.scan("/exit/square")
        for _ in range(4):
            self.say(driver.code[:4], driver.phone.text[:200])
            if label := next(filter(driver.phone.button, EXIT_BUTTONS), None):
                await driver.press(label, code=driver.code)
            if (link := driver.phone.link("no ticket")) and not driver.phone.button("the exit"):
                await driver.phone.open(link)
            await asyncio.wait([driver.passing], timeout=8)
            if driver.passing.done():
                return True
            await driver.phone.open()  # In a browser, the page updates itself.
        driver.passing.cancel()
        driver.lane._queue.remove(driver.code)
        return False

    async def _clear_old_session(self, driver):
        """Let a driver who left before the loss come again, and end what the card still shows."""
        await driver.scan()
        for label in ("already left", "Pay"):
            if driver.phone.button(label) and not driver.phone.button("park for up to"):
                self.say(driver.code[:4], "again:", driver.phone.text[:300])
                await driver.press(label, code=driver.code)
                await wait(5)

    async def _open(self):
        site, story, enter = self.site, self.story, self.site.stack.enter_context
        enter(shortcuts())
        for name, value in ROUTINE.items():
            enter(patch(name, value))
        example = load("examples/gates/parking.toml", ParkingSettings)
        QueuedGate.lanes = {each: Lane(site.clock) for each in self._barriers}
        gate = {"driver": QUEUED_GATE, "options": {"sensor": True}}
        kiosk = encode_address(key_of("kiosk").public_key, network=example.network)
        ticket = story.lost_ticket_price * TOKEN or None
        self._settings = changed(
            example,
            listen="tcp://127.0.0.1:40000",  # It is in memory.
            journal=str(site.folder / "staff.db"),
            pricing=changed(example.pricing, kiosks=(kiosk,), lost_ticket_price=ticket),
            passback=Passback.HARD if story.has_hard_passback else Passback.SOFT,
            **{each: changed(getattr(example, each), **gate) for each in self._barriers},
        )
        await site._prepare_kiosk(example.name)
        await site.town.grant("kiosk", 5000 * TOKEN)
        http = ClientSession(cookie_jar=DummyCookieJar(), connector=TCPConnector(force_close=True))
        site.http = await site.stack.enter_async_context(http)

        machine = Machine(site, story, settings=self._settings, seller=self._run_seller)
        self._machine = machine
        enter(patch.object(CardBuyer, "open", lambda *_, **__: machine.kiosks_buyer(CardBuyer)))
        machine.start()
        await wait(10)

    async def _run_seller(self, journal, mark):
        async with self.site.town.runtime(self._settings, "car_park", journal=journal) as runtime:
            await ParkingAgent(self._settings, replace(runtime, currency=EURO, restored=mark)).run()
