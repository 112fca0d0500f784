"""A site with one outlet whose device outlives the agent, and a buyer that is played by hand."""

import asyncio
import random
from typing import Self

import msgspec

from charger_agent import DriverRefusedError, DriverSilentError, OutletSettings
from charger_agent.drivers import ChargerStatus, ConnectionState, DriverSetup, MeterValue
from charger_agent.errors import DriverImplausibleError
from charger_agent.policy import Pricing
from charger_agent.sale.charging_seller import ChargingSeller
from tangleway.negotiation import DialogueEnd, DialogueState, Needs, Reading, Service, State, Terms
from tangleway.runtime import DevicePorts, MemoryJournal, end_tasks
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import call_of, in_state, memory_of
from tests.support.town.shops import charger, tariff
from tests.support.town.town import key_of

POWER_W = 36_000
"""So that a second brings 10 Wh."""


class Device:
    """The hardware: it counts each car's energy, and follows only the switch."""

    def __init__(self, clock: ManualClock, *, counts_energy_per_car: bool) -> None:
        self._clock, self._at_s = clock, 0.0
        self.tells_cars = counts_energy_per_car
        self.has_car = self.is_on = self.is_silent = self.is_full = False
        self.refuses_limits = self.has_jumped = False
        self.fault = ""
        self.total_wh = self.car_wh = 0.0

    def count(self) -> None:
        now_s = self._clock.story_s()
        if self.is_on and self.has_car and not self.fault and not self.is_full:
            self.total_wh += POWER_W * (now_s - self._at_s) / 3_600
            self.car_wh += POWER_W * (now_s - self._at_s) / 3_600
        self._at_s = now_s

    def plug_in(self) -> None:
        self.has_car, self.car_wh = True, 0.0


class Driver:
    capabilities = frozenset()
    device: Device

    def __init__(self, setup: DriverSetup) -> None:
        self._clock = setup.clock
        self._zero_wh = self.device.total_wh
        self.tells_cars = self.device.tells_cars

    def _reach(self) -> Device:
        if self.device.is_silent:
            raise DriverSilentError("nothing answers at 192.0.2.1")
        return self.device

    async def open(self) -> None:
        await self.enable(False)

    async def close(self) -> None:
        """Do nothing, like a program that is killed."""

    async def enable(self, on: bool) -> None:
        self._reach().is_on = on

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        if self._reach().refuses_limits:
            raise DriverRefusedError("it accepts no limit now")

    async def status(self) -> ChargerStatus:
        device = self._reach()
        state = ConnectionState.CONNECTED if device.has_car else ConnectionState.AVAILABLE
        return ChargerStatus(
            connection=ConnectionState.FAULTED if device.fault else state,
            enabled=device.is_on,
            limit_w=POWER_W,
            fault=device.fault,
        )

    async def meter(self) -> MeterValue:
        device = self._reach()
        if device.has_jumped:  # Like the included drivers, it counts on from the new value.
            device.has_jumped = False
            raise DriverImplausibleError("the meter jumped")
        return MeterValue(
            at_s=self._clock.story_s(),
            energy_wh=int(device.total_wh - self._zero_wh),
            power_w=0,
            device_wh=device.car_wh if device.tells_cars else None,
        )


class Bench:
    """A watt-hour costs 1, and so does a second of blocking, if it has a price."""

    def __init__(
        self,
        *,
        counts_energy_per_car: bool = True,
        has_blocking_fee: bool = False,
        start_fee: int = 0,
        **site: object,
    ) -> None:
        self.clock, self._journal = ManualClock(), MemoryJournal()
        self.device = Driver.device = Device(
            self.clock, counts_energy_per_car=counts_energy_per_car
        )
        fees = {"parking_time": 3_600} if has_blocking_fee else {}
        fees |= {"flat": start_fee} if start_fee else {}
        self._settings = charger(
            outlets=(OutletSettings(name="1", driver=f"{__name__}:Driver", power_w_max=POWER_W),),
            site_power_w=POWER_W,
            pricing=Pricing(tariff=tariff(energy=1_000, **fees), load_percent=0),
            **site,
        )
        self._dialogues = 0
        self.debt = 0
        self.debtors: set[bytes] = set()

    async def __aenter__(self) -> Self:
        ports = DevicePorts(clock=self.clock, random=random.Random(1), journal=self._journal)
        self.backend = ChargingSeller(self._settings, ports, account=bytes(32))
        self.backend.report_debts_to(self._add_debt)
        await self.backend.open()
        self._watching = asyncio.create_task(self.backend.watch())
        return self

    async def __aexit__(self, *_: object) -> None:
        await end_tasks(self._watching)
        await self.backend.close()

    async def _add_debt(self, buyer: bytes, amount: int) -> None:
        self.debt += amount
        self.debtors.add(buyer)

    async def restart(self, *, off_s: int) -> None:
        await self.__aexit__()
        await self.wait(off_s)
        await self.__aenter__()

    async def wait(self, time_s: int, reading: DialogueState | None = None) -> None:
        """Let time pass, and read a sale's meter each second if one is given."""
        for _ in range(time_s):
            await self.clock.advance(0.5)
            self.device.count()
            await self.clock.advance(0.5)
            self.device.count()
            if reading is not None:
                reading.latest = await self.backend.read(reading.terms)

    def ask(
        self, who: str, *, energy_wh: int = 10_000, goes_on: bool = True, **call: object
    ) -> DialogueState | str:
        """Return a buyer's agreement, or why it gets none."""
        self._dialogues += 1
        memory = memory_of(Service.CHARGE, Needs(energy_wh=energy_wh, place="1"), self._dialogues)
        memory.partner = key_of(who).public_key
        memory.call = msgspec.structs.replace(call_of(memory), goes_on=goes_on, **call)
        terms = self.backend.offer_or_refuse(memory, memory.call, None)
        if not isinstance(terms, Terms):
            return terms
        memory.terms = terms
        return self.backend.reserve_or_refuse(terms) or memory

    async def start(self, who: str = "anna", **order: object) -> DialogueState:
        sale = self.ask(who, **order)
        assert isinstance(sale, DialogueState), sale
        await self.backend.arrived(sale)
        await self.backend.deliver(sale.terms, POWER_W)
        sale.first = sale.latest = await self.backend.read(sale.terms)
        sale.demand_w = POWER_W
        in_state(sale, State.DELIVERING)
        return sale

    async def stop(self, sale: DialogueState) -> Reading:
        try:
            sale.latest = await self.backend.end(sale.terms)
        finally:
            await self.backend.free(sale.terms, DialogueEnd.SETTLED)
        return sale.latest


def billed_wh(sale: DialogueState) -> int:
    return sale.latest.since(sale.first).energy_wh
