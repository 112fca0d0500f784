"""Days of a car park with queues and slow drivers. On half of them, a barrier jams for a while.

Its relay still answers. A driver at a shut barrier asks once or twice more, and then waits.
"""

import asyncio
import random

from tangleway.alerts.alert import fault_alerts
from tangleway.negotiation import Needs
from tests.ordinary.silence.judge import SILENT_S, STUCK, Outcome, Run, Seen
from tests.parking.real_cars import DRIVE_S, EXITS, Car, RealPark

PLATES = ("KA-NN 100", "HH-XY 4711", "M-CR 963", "B-DE 27", "F-TU 5858", "S-WP 39")
JAM_SHARE = 0.5
LOOK_S = 10


def run(seed):
    chance = random.Random(f"{seed}/silence")
    jammed = chance.choice(("entry", "exit")) if chance.random() < JAM_SHARE else ""
    return watched(chance, chance.choice(list(EXITS)), jammed)


def watched(chance, exit_kind, jammed=""):
    return asyncio.run(Day(chance, exit_kind, jammed).play())


class Day:
    def __init__(self, chance, exit_kind, jammed):
        self._chance, self._jammed, self.park = chance, jammed, RealPark(exit_kind)
        self._has_sensor = {"entry": True, "exit": exit_kind != "no sensor"}
        self._cars = [Car(name=each) for each in PLATES[: chance.randint(2, len(PLATES))]]
        self._unlucky = chance.choice(self._cars)
        self._run = Run([f"jammed {jammed}"] if jammed else [])

    async def play(self):
        await self.park.start()
        try:
            await self._pass("entry", self._enter)
            await self._wait(self._chance.choice((30, 200)))
            await self._pass("exit", self.park.pay_to_leave)
            await self._wait(150)
        finally:
            await self.park.stop()
        return self._run

    async def _enter(self, car):
        if car.stay:
            await self.park.ask(car, Needs(time_s=60, is_at_entry=True))
        else:
            assert await self.park.buy_stay(car)

    async def _pass(self, name, pay):
        """Let all cars go through a barrier, singly or in a queue."""
        lane, chance = getattr(self.park, name), self._chance
        is_queue = chance.random() < 0.5
        lane.queue += self._cars * is_queue
        for car in self._cars:
            lane.queue += [car] * (not is_queue)
            await self._wait(DRIVE_S + chance.choice((2, 10, 40, 150)))
            if (name, car) == (self._jammed, self._unlucky):
                await self._jam(name, car, pay)
            else:
                await pay(car)
            await self._wait(3 * DRIVE_S)
            assert car not in lane.queue, f"{car.name} is still at the {name}"

    async def _jam(self, name, car, pay):
        lane, park = getattr(self.park, name), self.park
        lane.open = lambda _: None
        await pay(car)
        from_s = park.now_s
        for _ in range(self._chance.randint(0, 2)):
            await self._wait(30)
            await pay(car)
        await self._wait(self._chance.choice((200, SILENT_S, SILENT_S)))
        del lane.open
        self._run.outcomes.append(Outcome(STUCK, name, from_s, park.now_s, self._has_sensor[name]))
        await park.backend.open_by_hand(name)

    async def _wait(self, seconds):
        for left_s in range(seconds, 0, -LOOK_S):
            await self.park.wait(min(left_s, LOOK_S))
            alerts = (it for it in fault_alerts(self.park.backend.faults) if not it.is_warning)
            self._run.alerts += [
                Seen(self.park.now_s, it.about, it.kind, it.problem) for it in alerts
            ]
