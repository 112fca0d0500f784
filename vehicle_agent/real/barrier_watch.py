"""Opens the barriers before which a car stands, by its position alone.

An *approach* begins when the car stands before a barrier, and ends when it is far from it. During
an approach, the car asks until the barrier opens, and again if it still stands there afterwards.
"""

import asyncio
import math
from contextlib import suppress
from dataclasses import dataclass

from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.basics.locations import BarrierKind, BarrierLocation, angle_between, heading_to
from tangleway.buying import SOLD_BY
from tangleway.negotiation import Service
from tangleway.runtime import Advert, Runtime
from vehicle_agent.drivers import CarSignals, CarValue
from vehicle_agent.real.listed_sellers import ListedSellers, list_entry
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.parking import CarParkVisit
from vehicle_agent.real.places import BarrierPlaces, StartTask
from vehicle_agent.real.queueing import OPEN_AGAIN_S, BarrierTurn
from vehicle_agent.real.tolls import COUNTS_AS_PAID_US

BARRIER_M = 25.0
"""How near a barrier a car asks: three cars of a queue, and a receiver's error. [m]"""

FACING_DEGREES = 60.0
"""How much a car's heading may differ from a barrier's."""

BEYOND_M = 10.0
"""A car that has paid, and is so far behind the barrier, has got through. [m]"""

AWAY_M = 60.0
"""The distance at which an approach ends. [m]"""

OUTSIDE_M = 500.0
"""A car that drives so far from all barriers of a car park is not inside. [m]"""

TOLLS_MAX = 2
"""How often a standing car pays a gate that cannot recognise it. One that moves up pays once more,
because its tolls have let others through."""

RETRY_S = 10.0
"""The pause after a failure, and between two looks for new adverts. [real s]"""

SOLD_AT: dict[BarrierKind, Service] = {
    "gate": Service.TOLL,
    "entry": Service.PARK,
    "exit": Service.PARK,
}


@dataclass(kw_only=True, eq=False)
class _Approach:
    advert: Advert
    kind: BarrierKind
    turn: BarrierTurn
    further_tolls: int = 0
    was_recognised: bool = False
    """Whether the barrier has opened for the car's checksum."""

    @property
    def seller(self) -> str:
        return list_entry(self.advert)

    @property
    def barriers(self) -> list[BarrierLocation]:
        return [each for each in self.advert.barriers if each.kind == self.kind]


class BarrierWatch:
    """Turns a car's positions into requests at barriers."""

    def __init__(
        self,
        runtime: Runtime,
        signals: CarSignals,
        *,
        places: BarrierPlaces,
        sellers: ListedSellers,
        lines: OwnerLines,
        start: StartTask,
    ) -> None:
        self._discovery, self._clock = runtime.discovery, runtime.clock
        self._signals, self._places, self._sellers = signals, places, sellers
        self._lines, self._start = lines, start
        self._tasks: dict[tuple[bytes, str], asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Watch the car's position until cancelled."""
        signals = self._signals
        while True:
            self._tasks = {key: each for key, each in self._tasks.items() if not each.done()}
            if signals.is_fresh and signals.is_standing:
                for advert in self._discovery.last_heard():
                    self._begin_approaches(advert)
            elif signals.is_driving and self._places.car_parks:
                for advert in self._discovery.last_heard():
                    self._note_if_outside(advert)
            await signals.changed(within_s=RETRY_S if signals.is_fresh else None)

    def _begin_approaches(self, advert: Advert) -> None:
        for barrier in advert.barriers:
            key = (advert.public_key, barrier.kind)
            is_sold = SOLD_BY.get(advert.role) is SOLD_AT[barrier.kind]
            if is_sold and key not in self._tasks and self._faces(barrier):
                checksum, is_exit = self._places.checksum, barrier.kind == "exit"
                turn = BarrierTurn(checksum, self._signals, self._clock, has_stay=is_exit)
                approach = _Approach(advert=advert, kind=barrier.kind, turn=turn)
                self._tasks[key] = self._start(self._approach(approach))

    async def _approach(self, approach: _Approach) -> None:
        gate = self._places.gate(approach.seller) if approach.kind == "gate" else None
        if gate and self._clock.now_us() > gate.opened_us + COUNTS_AS_PAID_US:
            gate.opened_us = 0

        asks_us, faces_since_us = 0, self._clock.now_us()
        while not self._is_through(approach) and self._is_near(approach):
            now_us = self._clock.now_us()
            if not any(map(self._faces, approach.barriers)):
                faces_since_us = now_us
            elif now_us >= asks_us and self._needs_opening(approach, since_us=faces_since_us):
                pause_s = await self._ask(approach)
                asks_us = self._clock.now_us() + int(pause_s * US_PER_S)
                continue
            await self._signals.changed(within_s=max(asks_us - now_us, 0) / US_PER_S or RETRY_S)

        self._lines.allow_repeats()
        if approach.kind == "exit" and self._is_through(approach):
            self._places.car_park(approach.seller).is_seen_out = True
        if gate and gate.opened_us:
            gate.opened_us = 0
            await gate.close_visit()

    def _needs_opening(self, approach: _Approach, *, since_us: int) -> bool:
        """Return whether a car that has faced a barrier since some time should ask it now."""
        signals = self._signals
        is_parked = signals.last(CarValue.PLUGGED) and signals.plugged_us >= signals.moved_us
        if not (signals.is_fresh and signals.is_standing):
            return False
        # A camera lets no other car use the request. That of an exit needs no request at all.
        is_known = approach.advert.details.get("reads_plates") and self._places.checksum is not None
        asks_on = is_known and approach.kind != "exit" and not self._opened_us(approach)
        if approach.turn.is_elsewhere and not asks_on:
            return False
        if approach.kind != "gate":
            park = self._places.car_park(approach.seller)
            is_entry = approach.kind == "entry"
            # Without headings, a car at one barrier of a car park may also face the other one.
            other_us = park.exit_opened_us if is_entry else park.entry_opened_us
            if (is_parked and park.is_inside) or other_us >= since_us:
                return False
            if not is_entry and not park.visit.has_begun:
                return False

        if not (opened_us := self._opened_us(approach)):
            return True
        seen_us = signals.located_us if signals.repeats_position else self._clock.now_us()
        is_through = all(map(self._is_beyond, filter(self._faces, approach.barriers)))
        return seen_us >= opened_us + OPEN_AGAIN_S * US_PER_S and not is_through

    def _opened_us(self, approach: _Approach) -> int:
        if approach.kind == "gate":
            return self._places.gate(approach.seller).opened_us
        park = self._places.car_park(approach.seller)
        if approach.kind == "exit":
            return park.exit_opened_us
        return park.entry_opened_us if park.is_inside else 0

    async def _ask(self, approach: _Approach) -> float:
        """Ask a barrier once; return the pause before the next request. [s]"""
        # A car must get out, even if the owner has removed the car park meanwhile.
        if approach.kind != "exit" and not await self._sellers.admits(approach.advert):
            return RETRY_S
        try:
            await self._places.complete(self._open(approach))
        except (InputError, RefusedError, UnavailableError) as error:
            pause_s = approach.turn.pause_after(error)
            if pause_s is None or approach.turn.is_long:
                self._lines.not_bought(approach.seller, error)
            return pause_s or RETRY_S
        return 1.0

    async def _open(self, approach: _Approach) -> None:
        opened_us = self._opened_us(approach)
        has_moved_up = self._signals.moved_us > opened_us
        # An exit forgets the plate at its second opening, so a car that is held up there insists.
        is_held_up = approach.kind == "exit" and not has_moved_up
        car = approach.turn.details(may_be_misread=is_held_up or not approach.was_recognised)

        if approach.kind == "entry":
            await self._places.car_park(approach.seller).enter(car)
        elif approach.kind == "exit":
            await self._places.car_park(approach.seller).leave(car)
        elif not opened_us:
            await self._places.gate(approach.seller).pay(car)
        else:
            may_pay = 1 + approach.further_tolls < TOLLS_MAX + has_moved_up
            gate = self._places.gate(approach.seller)
            approach.further_tolls += await gate.open_again(car, may_pay=may_pay)
        approach.was_recognised |= car.plate_checksum is not None

    def _note_if_outside(self, advert: Advert) -> None:
        park, key = self._places.car_parks.get(list_entry(advert)), (advert.public_key, "outside")
        distances_m = (self._signals.distance_m(each.location) for each in advert.barriers)
        is_far = min(distances_m, default=0) > OUTSIDE_M
        if park is not None and park.visit.has_begun and is_far and key not in self._tasks:
            self._tasks[key] = self._start(self._end_stay(park))

    async def _end_stay(self, park: CarParkVisit) -> None:
        with suppress(RefusedError, UnavailableError):
            await park.note_outside()
        await self._clock.sleep(RETRY_S)

    # Geometry.

    def _faces(self, barrier: BarrierLocation) -> bool:
        heading = self._signals.heading
        if self._signals.distance_m(barrier.location) > BARRIER_M:
            return False
        if barrier.heading is None:
            return True
        return heading is not None and angle_between(heading, barrier.heading) <= FACING_DEGREES

    def _is_beyond(self, barrier: BarrierLocation) -> bool:
        location = self._signals.location
        heading = self._signals.heading if barrier.heading is None else barrier.heading
        if location is None or heading is None:
            return False
        angle = math.radians(heading_to(barrier.location, location) - heading)
        return self._signals.distance_m(barrier.location) * math.cos(angle) > BEYOND_M

    def _is_through(self, approach: _Approach) -> bool:
        """Return whether the car drives away behind a barrier that has opened for it."""
        signals = self._signals
        nearest = min(approach.barriers, key=lambda each: signals.distance_m(each.location))
        is_away = not signals.is_standing and signals.distance_m(nearest.location) > BARRIER_M
        return is_away and self._is_beyond(nearest) and self._opened_us(approach) > 0

    def _is_near(self, approach: _Approach) -> bool:
        distance_m = min(self._signals.distance_m(each.location) for each in approach.barriers)
        return distance_m <= AWAY_M and self._signals.age_s * US_PER_S < COUNTS_AS_PAID_US
