"""Seeded days of tolls with outages, on which one agent is restored from an older backup.

The judge compares balances with the crossings that were driven and the barrier's openings.
"""

import asyncio
import random
import re
from contextlib import suppress

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN, RefusedError, UnavailableError
from tangleway.negotiation import DialogueState
from tests.cars.road import AT_M, TOLL, entry_of, place, trip
from tests.cars.toll_road import OFFLINE, TollSeller, backup_of, outage, restore
from tests.support.shares import slow_after
from tests.visits.virtual_time import MINUTE, wait

pytestmark = pytest.mark.heavy

GANTRY_M, ROUNDS, DAY_S = 2_000, 10, 20 * MINUTE
"""The day leaves out the hours in which the car is parked."""


class RestoreDay:
    def __init__(self, road, seed):
        self.road, self.seed = road, seed
        self.at_gate = asyncio.Lock()
        """Keeps the car's program from being stopped in the middle of its own call."""
        self.crossings = 0
        self.outage_ends = [asyncio.Event() for _ in range(4)]

    def chance(self, purpose):
        return random.Random(f"{purpose}/{self.seed}")

    async def open(self):
        road, offline = self.road, replace(OFFLINE, within_s=self.chance("gate").choice([5, 600]))
        barrier = road._barrier("bridge", False, has_sensor=False)  # The car does not drive up.
        self.gate = await TollSeller(
            road, "bridge", offline=offline, listen="tcp://bridge:7410", gate=barrier
        ).start()
        self.gantry = await TollSeller.gantry(road, at_m=GANTRY_M, has_camera=False)
        sellers, limits = [entry_of("ring"), entry_of("bridge")], {"daily_spend_max": "100"}
        self.car = await road.car(plate="", sellers=sellers, purse=limits)
        self.car.report_nothing()
        await self.car.agent.toll("bridge")
        await wait(15)

    async def drive(self):
        car = self.car
        for _ in range(ROUNDS):
            for offset_m in (-300, -200, -100, 100, 200, 300, 100, -100, -400):
                latitude, longitude = place(GANTRY_M + offset_m)
                if car.agent:
                    car.agent.report(latitude=latitude, longitude=longitude)
                await wait(4)
            self.crossings += 1
            async with self.at_gate:
                with suppress(RefusedError, UnavailableError):
                    await car.agent.toll("bridge")
            await wait(DAY_S / ROUNDS - 36)

    async def fail(self):
        chance = self.chance("outages")
        for ended in self.outage_ends:
            await wait(chance.uniform(20, 200))
            link, time_s = chance.choice([self.gate, self.gantry]).link, chance.uniform(60, 300)
            link.notices, link.loses_only_answers = chance.choices([True, False], k=2)
            if chance.random() < 0.7:
                async with outage(self.road.town, of_broker=False):
                    await wait(time_s)
            else:
                link.is_cut = True
                await wait(time_s)
                link.is_cut = False
            ended.set()

    async def restore_one(self, name):
        chance = self.chance("restore")
        if chance.random() < 0.7:  # Then the backup has the most unpaid tolls.
            await chance.choice(self.outage_ends[:3]).wait()
        else:
            await wait(chance.uniform(0, DAY_S))
        backup = backup_of(self.road, name)
        await wait(chance.uniform(0, DAY_S / 2))
        if name == "anna":
            async with self.at_gate:
                await restore(self.car, backup)
        else:
            await restore(self.gate if name == "bridge" else self.gantry, backup)


@trip
@pytest.mark.seeds(*slow_after(1, range(9)))
async def test_no_crossing_is_paid_twice_after_a_restore(road, seed):
    day, restored = RestoreDay(road, seed), ("anna", "bridge", "ring")[seed % 3]
    await day.open()
    await asyncio.gather(day.drive(), day.fail(), day.restore_one(restored))
    await wait(3 * MINUTE)

    assert 0 < road.earned("bridge") <= road.lanes["bridge"].openings * TOLL
    if restored == "anna":  # The backup lacks crossings, which could hide a second payment.
        sales = await road.town.journals["ring"].sales(0)
        times_us = {DialogueState.decode(each.snapshot).call.needs.arrival_us for each in sales}
        assert 0 < road.earned("ring") == len(times_us) * TOLL <= day.crossings * TOLL
    else:
        assert road.earned("ring") == day.crossings * TOLL


@trip
@pytest.mark.parametrize("is_inside", [True, False], ids=["restored inside", "restored outside"])
async def test_car_restored_to_an_earlier_stay_prints_the_sum_of_its_new_receipt(road, is_inside):
    async def enter():
        anna.at_m = AT_M["entry"] - 100
        await wait(5)
        await anna.pass_barrier("entry", within_s=120)

    await road.car_park()
    anna = await road.car()
    await enter()
    await wait(8 * MINUTE)
    backup = backup_of(road, "anna")
    await anna.pass_barrier("exit")
    await wait(20 * MINUTE)
    earned = road.earned("square")

    if is_inside:
        await enter()
    await restore(anna, backup)
    if not is_inside:
        await enter()
    await wait(3 * MINUTE)
    await anna.pass_barrier("exit", within_s=120)
    await wait(MINUTE)

    sales = await road.town.journals["square"].sales(0)
    paid, minutes = re.match(r"Paid (\S+) tokens for (\d*)", anna.lines[-1]).groups()
    assert float(paid) == pytest.approx(sales[-1].paid / TOKEN, abs=0.005), anna.lines
    assert float(paid) <= road.earned("square") - earned + 0.005
    assert int(minutes or 0) < 8, anna.lines
