"""Gives waiting cars their outlets and bays in the order in which they first asked.

A car that `queues` is on the seller's `WaitingList` from its first request until it has a place or
sends `reject`. When a place is free for it, it has its *turn*: the seller *calls* it by repeating
its refusal, and the car asks again. Cars behind it are refused meanwhile.

The list orders only these cars. It never refuses another buyer, or an outlet with a cable in it. It
is not saved: after a restart, cars join again with their next request.
"""

import asyncio
import contextlib
import itertools
import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Self

from tangleway.basics.limits import WAITING_CARS
from tangleway.negotiation import OFFER_S, Cause, Cfp, DialogueState, Refusal, Terms
from tangleway.negotiation.messages import ReasonDetail
from tangleway.runtime.clock import Clock, monotonic_s
from tangleway.runtime.links import Listener
from tangleway.runtime.places.places import PlaceState, ServicePlace
from tangleway.runtime.sessions.seller.interface import BaseSeller

FULL = frozenset({Cause.IN_USE, Cause.FULL, Cause.OUT_OF_ORDER})
"""The causes of refusals after which a car stays on the list: no place is free and works."""

OTHERS_FIRST = Refusal(
    "other cars have waited longer", Cause.IN_USE, detail=ReasonDetail.OTHERS_FIRST
)

CALL_S = 2.0
"""How long a car that is called has to ask again. [real s]"""

SILENT_S = 600.0
"""A car that has not asked for so long has left; waiting ones ask twice as often. [real s]"""

CALL_PAUSE_S = 0.01
"""Shortest time between two passes through the list. [real s]"""


@dataclass(slots=True, kw_only=True)
class _Waiter:
    memory: DialogueState
    """The dialogue of the car's latest request."""
    call: Cfp
    peer: bytes
    has_turn: bool
    until_s: float
    """When the car is removed, unless it asks again. [real s]"""


class WaitingList:
    """The cars that wait for a place of one seller."""

    def __init__(self, seller: BaseSeller, listener: Listener, clock: Clock) -> None:
        self._backend = seller
        self._listener = listener
        self._clock = clock
        self._waiters: dict[bytes, _Waiter] = {}  # By account, the first car first.
        self._changed = asyncio.Event()
        self._places = tuple(seller.queued_places)

    def __len__(self) -> int:
        return len(self._waiters)

    def __contains__(self, buyer: bytes) -> bool:
        return buyer in self._waiters

    @property
    def queue_length(self) -> int:
        """The number of cars that wait for their turn; one that compares offers has it already."""
        return sum(not each.has_turn for each in self._waiters.values())

    def calls_before(self, buyer: bytes) -> list[Cfp]:
        """Return the requests of the cars that have waited longer than a buyer."""
        ahead = itertools.takewhile(lambda each: each != buyer, self._waiters)
        return [self._waiters[each].call for each in ahead]

    def is_kept_for_others(self, call: Cfp, terms: Terms) -> bool:
        """Return whether all free places are for cars that have waited longer than a buyer."""
        if not self._may_wait(call, terms.buyer) or self._has_car(terms):
            return False
        ahead = list(
            itertools.takewhile(
                lambda each: each.memory.partner != terms.buyer, self._waiters.values()
            )
        )
        free = self._count_free() if ahead else 0
        return 0 < free <= len(ahead) and len(list(self._next_cars(ahead, free))) == free

    def record_answer(self, memory: DialogueState, *, peer: bytes) -> None:
        """Add the car of a request that was just answered, or renew its place on the list."""
        if memory.call is None or not self._may_wait(memory.call, memory.partner):
            return
        if memory.ended and memory.cause not in FULL:
            self._waiters.pop(memory.partner, None)
        else:
            until_s = monotonic_s(self._clock) + (SILENT_S if memory.ended else OFFER_S)
            earlier = self._waiters.get(memory.partner)
            if earlier and not earlier.memory.ended and not memory.ended:
                until_s = earlier.until_s  # A further offer does not lengthen a turn.
            self._waiters[memory.partner] = _Waiter(
                memory=memory,
                call=memory.call,
                peer=peer,
                has_turn=not memory.ended,
                until_s=until_s,
            )
        self._changed.set()

    def remove(self, buyer: bytes, dialogue: bytes) -> None:
        """Remove a car, unless it has asked again since this dialogue."""
        if (waiter := self._waiters.get(buyer)) and waiter.memory.dialogue == dialogue:
            del self._waiters[buyer]
            self._changed.set()

    async def dismiss_all(self) -> None:
        """Empty the list, and call its cars, so that they ask again and learn the reason."""
        waiters, self._waiters = self._waiters, {}
        self._changed.set()
        for waiter in waiters.values():
            if not waiter.has_turn:
                await self._listener.send(waiter.peer, waiter.memory.last_frame)

    async def run(self) -> None:
        """Call each car whose turn has come, until cancelled."""
        await self._changed.wait()  # Many sellers never have a car that queues.
        for place in self._places:
            place.on_change = self._follow_place
        while True:
            await self._wait_for_change()
            await self._clock.sleep(CALL_PAUSE_S)
            self._changed.clear()
            now_s = monotonic_s(self._clock)
            self._waiters = {key: car for key, car in self._waiters.items() if now_s < car.until_s}
            for waiter in list(self._next_cars(self._waiters.values(), self._count_free())):
                if not waiter.has_turn:
                    waiter.has_turn = True
                    waiter.until_s = now_s + CALL_S
                    await self._listener.send(waiter.peer, waiter.memory.last_frame)

    async def _wait_for_change(self) -> None:
        """Wait for news of a car or a place, or until a turn or a reservation ends."""
        if not self._waiters:
            await self._changed.wait()
            return
        clock = self._clock
        now_s = self._clock.story_s()
        kept_s = [place.until_s - now_s for place in self._places if place.until_s > now_s]
        turn_s = min(waiter.until_s for waiter in self._waiters.values()) - monotonic_s(clock)
        with contextlib.suppress(TimeoutError):
            async with clock.timeout(min(turn_s, min(kept_s, default=math.inf) / clock.speed)):
                await self._changed.wait()

    def _follow_place(self, place: ServicePlace) -> None:
        for buyer in list(self._waiters):
            self.remove(buyer, place.dialogue)
            self._changed.set()

    def _may_wait(self, call: Cfp, buyer: bytes) -> bool:
        has_room = buyer in self._waiters or len(self._waiters) < WAITING_CARS.most
        queues = call.car is not None and call.car.queues and call.stay is None
        return queues and has_room and bool(self._places)

    def _count_free(self) -> int:
        now_s = self._clock.story_s()
        return sum(each.state is PlaceState.FREE or each.until_s <= now_s for each in self._places)

    def _next_cars(self, waiters: Iterable[_Waiter], count: int) -> Iterator[_Waiter]:
        """Return the first cars that a free place suits; it may be another account's own."""
        suited = (each for each in waiters if each.has_turn or self._has_offer_for(each))
        return itertools.islice(suited, count)

    def _has_offer_for(self, waiter: _Waiter) -> bool:
        with contextlib.suppress(ValueError, OverflowError):
            terms = self._backend.offer_or_refuse(waiter.memory, waiter.call, None)
            return isinstance(terms, Terms) and not self._has_car(terms)
        return False

    def _has_car(self, terms: Terms) -> bool:
        return self._backend.seen_car(terms).plugged_in_s is not None


class QueuePlaces:
    """One car's places on the waiting lists of sellers, during an `async with` block."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._called = asyncio.Event()
        self._called_in_round = asyncio.Event()  # Separate, so that a call also ends a later wait.
        self._released: dict[bytes, asyncio.Event] = {}  # By seller, for its latest refusal.
        self._has_left = False
        self._pause_s = 0.0

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._has_left = True
        for released in self._released.values():
            released.set()

    async def keep(self, seller: bytes) -> bool:
        """Wait for a seller's next refusal, or until the car leaves; return whether it has left."""
        if not self._has_left:
            if earlier := self._released.get(seller):
                earlier.set()
            released = asyncio.Event()
            self._released[seller] = released
            await released.wait()
        return self._has_left

    def record_call(self) -> None:
        """Record that a seller has called the car."""
        self._called.set()
        self._called_in_round.set()

    async def wait_within_round(self, at_most_s: float) -> None:
        """Wait briefly for a call, while the car has offers of other sellers. [real s]"""
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(at_most_s):
                await self._called_in_round.wait()
        self._called_in_round.clear()

    async def wait_for_turn(self, at_most_s: float) -> None:
        """Wait until a seller calls the car, for a limited time. [real s]"""
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(at_most_s):
                await self._called.wait()
                # Calls in vain are answered ever later, or a seller could fill the car's journal.
                await self._clock.sleep(self._pause_s)
                self._pause_s = 2 * self._pause_s + CALL_PAUSE_S
        self._called.clear()
