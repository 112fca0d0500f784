"""A town with a site, a car park and a toll gate, which is backed up, lost and restored.

Two real cars buy all day. The judge compares their payments on the ledger with what they have got.
"""

import asyncio
import copy
import random
from contextlib import suppress
from dataclasses import dataclass, replace
from unittest.mock import patch

from ledger_core import TOKEN, Kind, RefusedError, UnavailableError
from tangleway.runtime import RestoreMark, end_tasks
from tests.cars.road import AT_M, HOUR_PRICE, KWH_PRICE, TOLL
from tests.support.town.private_view import PrivateView
from tests.support.town.town import key_of
from tests.visits.virtual_time import HOUR, MINUTE, now, wait, wait_until

SELLERS = ("mill", "square", "bridge")
CARS = ("anna", "ben")

ROUNDING = 0.01
"""[tokens]"""

ENTRY_US = 15 * 10**6
"""How long a car takes to reach the entry."""

CALM_S = 10 * MINUTE
"""After this time, nothing may be left of the restore."""


class NodeConnection(PrivateView):
    """Counts its connections, as the real client does."""

    @property
    def connections(self):
        return self._ledger.starts


@dataclass
class Backup:
    at_us: int
    journals: dict
    ledger_size: int = 0


class RestorableTown:
    """Lets the agents and the ledger of a `Road` be lost and restored. Create it first."""

    def __init__(self, road):
        self.road, self.town, self.cars = road, road.town, {}
        self.town.ledger.starts = 1
        self._sellers, self._tasks, self._marks = {}, {}, {}
        plain_runtime = self.town.runtime

        def runtime(settings, role):
            return _Marked(plain_runtime(settings, role), self._marks.get(settings.name))

        self.town.runtime, road._open = runtime, self._open
        road.stack.enter_context(patch("tests.support.town.town.PrivateView", NodeConnection))

    async def _open(self, settings, agent, role):
        async def run():
            async with self.town.runtime(settings, role) as runtime:
                await agent(settings, runtime).run()

        self._sellers[settings.name] = settings, agent, role
        self._tasks[settings.name] = self.road.beside(run())
        await wait(2)

    async def car(self, name):
        self.cars[name] = await self.road.car(name, purse={"daily_spend_max": "100"})
        return self.cars[name]

    async def back_up(self, names, *, ledger_after_s=0):
        """Copy some agents' journals, and then the ledger, as `tangleway backup` does."""
        journals = {name: copy.deepcopy(self.town.journals[name]) for name in names}
        backup = Backup(self.road.clock.now_us(), journals)
        await wait(ledger_after_s)
        backup.ledger_size = len(self.town.ledger.records)
        return backup

    async def restore(self, backup, *, loses_ledger=False, after_s=5, resends_holds=False):
        """Lose the agents of a backup, and start them again from it.

        Args:
            resends_holds: Whether the cars submit their lost holds again, as any buyer may.
        """
        ledger = self.town.ledger
        for name in backup.journals:
            if name in self.cars:
                self.cars[name].agent = None
            await end_tasks(self._tasks.get(name) or self.cars[name]._running)
        ledger.offline = float("inf") if loses_ledger else 0
        await wait(after_s)

        if loses_ledger:
            lost = [each.record for each in ledger.records.values()][backup.ledger_size :]
            ledger.lose(backup.ledger_size)
            ledger.offline, ledger.starts = 0, ledger.starts + 1
            for record in lost if resends_holds else ():
                if record["kind"] == Kind.HOLD:
                    await ledger.submit(record.reshape(1))
        for name, journal in backup.journals.items():
            for _ in range(100):  # The town seeds ids with the boot number; real ids never repeat.
                await journal.boot_number()
            self.town.journals[name] = journal
            self._marks[name] = RestoreMark(
                backup_at_us=backup.at_us,
                restored_at_us=self.road.clock.now_us(),
                dialogues=frozenset(each.dialogue for each in await journal.open_dialogues()),
            )
            await (
                self.cars[name].start() if name in self.cars else self._open(*self._sellers[name])
            )

    def open_holds(self):
        return [each.hold for each in self.town.ledger.holds.values() if each.open]

    def payments(self, car, seller):
        """Return when each payment on the ledger was first signed for, and its amount. [tokens]

        A refund counts as a negative payment.
        """
        records = self.town.ledger.records
        found = []
        for record in (each.record for each in records.values()):
            if int(record["kind"]) in {Kind.SETTLE, Kind.TRANSFER}:
                first = self._first_of(record)
                parties = first["issuer"].tobytes(), first["target"].tobytes()
                if parties == (key_of(car).public_key, key_of(seller).public_key):
                    found.append((int(first["issued_at"]), int(record["amount"]) / TOKEN))
                elif parties == (key_of(seller).public_key, key_of(car).public_key):
                    paid = records.get(record["digest"].tobytes())
                    first = self._first_of(paid.record) if paid else record
                    found.append((int(first["issued_at"]), -int(record["amount"]) / TOKEN))
        return found

    def _first_of(self, payment):
        """Return the hold of a settlement, or a transfer itself."""
        if payment["kind"] != Kind.SETTLE:
            return payment
        return self.town.ledger.records[payment["target"].tobytes()].record


class _Marked:
    """Adds a restore's mark to the runtime of a context manager."""

    def __init__(self, opening, mark):
        self._opening, self._mark = opening, mark

    async def __aenter__(self):
        return replace(await self._opening.__aenter__(), restored=self._mark)

    async def __aexit__(self, *reason):
        return await self._opening.__aexit__(*reason)


@dataclass(frozen=True, kw_only=True)
class TownPlan:
    backup_s: float
    lost_s: float
    """The time from the backup to the loss."""
    outage_s: float
    restored: tuple[str, ...]
    loses_ledger: bool
    ledger_after_s: float
    resends_holds: bool

    @classmethod
    def draw(cls, seed):
        chance = random.Random(seed)
        loses_ledger = chance.random() < 0.7
        restored = [each for each in SELLERS if chance.random() < 0.65]
        if chance.random() < 0.35 or not (restored or loses_ledger):
            restored.append("anna")
        return cls(
            backup_s=chance.uniform(0, 8 * MINUTE),
            lost_s=chance.uniform(10, 10 * MINUTE),
            outage_s=chance.choice([5, 30, 3 * MINUTE]),
            restored=tuple(restored),
            loses_ledger=loses_ledger,
            ledger_after_s=chance.choice([0, 1, 2 * MINUTE]),
            resends_holds=chance.random() < 0.4,
        )


@dataclass
class Purchase:
    """What a car has got from a seller."""

    car: str
    seller: str
    began_us: int
    ended_us: int = 0
    price: float = 0
    is_served: bool = False


def overpaid(purchases, payments, *, lost_us):
    """Return the purchases of one car at one seller for which it has paid too much.

    A payment belongs to the last purchase that began before it. It may include what is still due
    for earlier ones, unless those lie in the time that the ledger has lost.
    """
    wrong, due = [], 0
    ends_us = [*(each.began_us for each in purchases[1:]), float("inf")]
    for each, end_us in zip(purchases, ends_us, strict=False):
        paid = sum(
            amount for at_us, amount in payments if each.began_us - 10**6 <= at_us < end_us - 10**6
        )
        if paid > each.price + due + ROUNDING:
            wrong.append(f"{each} has cost {paid}")
        is_lost = each.began_us in lost_us and each.ended_us in lost_us
        due = max(0, due + (0 if is_lost else each.price) - paid)
    return wrong


class TownDay:
    def __init__(self, road, seed):
        self.road, self.seed, self.plan = road, seed, TownPlan.draw(seed)
        self.town = RestorableTown(road)
        self.purchases = []
        self._is_restored = False
        self._lost_us = range(0)
        self._in_call = asyncio.Lock()
        """Keeps a car's program from being stopped in the middle of its own call."""

    async def play(self):
        await self.road.site(outlets=1)
        await self.road.car_park()
        await self.road.toll_gate(has_camera=False, has_sensor=False)
        self._outlet = asyncio.Lock()
        cars = [await self.town.car(name) for name in CARS]
        await asyncio.gather(self._lose_and_restore(), *map(self._drive, cars))
        await wait(CALM_S)
        self.open_holds = self.town.open_holds()
        self.last = [await self._charge(cars[0], 2 * MINUTE)]
        await wait(MINUTE)

    def faults(self):
        found = [f"{each} is still open" for each in (*self.open_holds, *self.town.open_holds())]
        found += [
            f"{each} has failed after the restore" for each in self.last if not each.is_served
        ]
        found += [
            f"{each} has not got out"
            for each in self.purchases
            if each.seller == "square" and each.price and not each.is_served
            if not self._needs_phone(each)
        ]
        for car in CARS:
            for seller in SELLERS:
                own = [it for it in self.purchases if (it.car, it.seller) == (car, seller)]
                found += overpaid(own, self.town.payments(car, seller), lost_us=self._lost_us)
        return found

    def _needs_phone(self, stay):
        """Return whether neither the car nor the car park knows a stay, which is a known limit."""
        are_both_restored = {stay.car, "square"} <= set(self.plan.restored)
        return are_both_restored and self._backup_us - ENTRY_US <= stay.began_us < self._loss_us

    async def _lose_and_restore(self):
        plan = self.plan
        await wait(plan.backup_s)
        backup = await self.town.back_up(plan.restored, ledger_after_s=plan.ledger_after_s)
        copied_us = self.road.clock.now_us()
        await wait(plan.lost_s)
        async with self._in_call:
            self._backup_us, self._loss_us = backup.at_us, self.road.clock.now_us()
            if plan.loses_ledger:
                self._lost_us = range(copied_us, self.road.clock.now_us())
            await self.town.restore(
                backup,
                loses_ledger=plan.loses_ledger,
                after_s=plan.outage_s,
                resends_holds=plan.resends_holds,
            )
        self._is_restored = True

    async def _drive(self, car):
        chance = random.Random(f"{car.name}/{self.seed}")
        is_last = False
        while not is_last:
            is_last = self._is_restored
            buy = chance.choice([self._charge, self._charge, self._park, self._park, self._cross])
            await buy(car, chance.uniform(1, 5) * MINUTE)
            await wait(chance.uniform(20, 60))

    def _begin(self, car, seller):
        self.purchases.append(Purchase(car.name, seller, self.road.clock.now_us()))
        return self.purchases[-1]

    async def _charge(self, car, time_s):
        async with self._outlet:
            await self._jump(car, AT_M["mill"])
            purchase = self._begin(car, "mill")
            before_wh = self.road.outlet(1).energy_wh
            car.plug(1)
            await wait(time_s)
            car.unplug()
            purchase.ended_us = self.road.clock.now_us()
            purchase.price = (self.road.outlet(1).energy_wh - before_wh) / 1000 * KWH_PRICE
            purchase.is_served = purchase.price > 0
            await wait(40)
        await self._jump(car, 3_000)
        return purchase

    async def _park(self, car, time_s):
        await self._jump(car, AT_M["entry"] - 100)
        purchase = self._begin(car, "square")
        began_s = now()
        if await self._pass(car, "entry", within_s=MINUTE):
            await wait(time_s)
            purchase.is_served = await self._pass(car, "exit", within_s=CALM_S)
            purchase.price = (now() - began_s) / HOUR * HOUR_PRICE
        purchase.ended_us = self.road.clock.now_us()
        await self._jump(car, 3_000)

    async def _pass(self, car, name, *, within_s):
        try:
            await car.pass_barrier(name, within_s=within_s, behind_m=20)
        except AssertionError:  # The barrier has stayed shut, so the car turns back.
            self.road.lanes[name].show(None)
            self.road.lanes[name].queue.remove(car)
            return False
        return True

    async def _cross(self, car, _):
        await self._jump(car, 3_000)
        lane = self.road.lanes["bridge"]
        async with self._in_call:
            purchase = self._begin(car, "bridge")
            before = lane.openings
            with suppress(RefusedError, UnavailableError):
                await car.agent.toll("bridge")
            purchase.is_served = await wait_until(lambda: lane.openings > before, within_s=5)
            purchase.price = TOLL if purchase.is_served else 0
            purchase.ended_us = self.road.clock.now_us()

    async def _jump(self, car, east_m):
        car.at_m = east_m
        await wait(10)
