"""Asks a car park's seller for prices and bills, without agents, kiosk or ledger."""

import random
import tempfile
from pathlib import Path

import msgspec

from ledger_core import TOKEN
from parking_agent import DevicePorts, ParkingPricing
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import Cfp, DialogueEnd, Needs, Service, Tariff, Terms, Usage
from tangleway.runtime.clock import ManualClock
from tangleway.settings import load
from tests.ordinary.tariffs.signs import HOUR
from tests.support.dialogues.memories import agreed, memory_of
from tests.support.town.shops import car_park


def pricing_of(text, kind=ParkingPricing):
    """Return the prices that an owner has typed into the table `pricing`."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "prices.toml")
        file.write_text(f"[pricing]\n{text}", "utf-8")
        return load(file, msgspec.defstruct("File", [("pricing", kind)]), environment={}).pricing


def cents(amount):
    return round(amount * 100 / TOKEN)


class Counter:
    """One car park and one car. Nothing runs in the background, so a year passes at once."""

    def __init__(self, pricing, arrival, **settings):
        self.clock = ManualClock(now_us=round(arrival.timestamp()) * 10**6)
        ports = DevicePorts(clock=self.clock, random=random.Random(1))
        settings = car_park("square", pricing=pricing, **settings)
        self.seller = ParkingSeller(settings, ports, account=bytes(32))
        self.memory = None
        self._dialogues = 0

    def offer(self, time_s=0, **call):
        """Return the terms for a request, as a buyer decodes them; None if nothing is due."""
        self._dialogues += 1
        self.memory = memory_of(Service.PARK, Needs(time_s=time_s), self._dialogues)
        self.memory.call = Cfp(service=Service.PARK, needs=Needs(time_s=time_s), **call)
        terms = self.seller.offer_or_refuse(self.memory, self.memory.call, None)
        if not isinstance(terms, Terms):
            assert not time_s, terms
            return None
        msgspec.msgpack.decode(msgspec.msgpack.encode(terms.tariff), type=Tariff)
        return agreed(self.memory, terms)

    async def park(self, terms, time_s):
        """Let an agreement run for some time, and return its bill. [base units]"""
        self.seller._site.sales.open(terms.dialogue).memory = self.memory
        await self.seller.deliver(terms, 0)
        await self.seller.read(terms)
        await self.clock.advance(time_s)
        self.memory.leaves = False
        meter = await self.seller.read(terms)
        self.memory.paid = terms.tariff.cost(Usage(time_s=meter.time_s, idle_s=meter.idle_s))
        await self.seller.free(terms, DialogueEnd.SETTLED)
        return self.memory.paid

    def fee(self, **call):
        """Return what a car must pay to leave now. [base units]"""
        terms = self.offer(**call)
        return 0 if terms is None else terms.tariff.cost(Usage())

    async def visit(self, terms, stay_s):
        """Return what a visitor pays: the first hour, and the rest at the exit. [cents]"""
        paid = await self.park(terms, min(stay_s, HOUR))
        if stay_s > HOUR:
            await self.clock.advance(stay_s - HOUR)
            paid += self.fee(stay=terms.dialogue)
        return cents(paid)

    async def book(self, stay_s, *, part_s):
        """Return what a car pays that books its stay in parts. [cents]"""
        paid = 0
        stay = None
        while stay_s > 0:
            terms = self.offer(max(60, min(stay_s, part_s)), stay=stay)
            stay = stay or terms.dialogue
            time_s = min(stay_s, terms.limits.time_s_max)
            paid += await self.park(terms, time_s)
            stay_s -= time_s
        return cents(paid)
