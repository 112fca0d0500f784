"""Tells a scenario's cars how long they would wait for a place, and how long a charge would take.

A forecast reveals when other customers leave, so only a seller in a scenario sends one.
"""

import heapq
import math
from collections.abc import Callable
from typing import NamedTuple

from ledger_core.units import MS_PER_S, S_PER_DAY, S_PER_HOUR, US_PER_S
from tangleway.negotiation import Cfp, DialogueState, Forecast, Refusal, Service, Terms
from tangleway.runtime.clock import Clock, monotonic_s
from tangleway.runtime.places.places import PlaceState, ServicePlace
from tangleway.runtime.sessions.seller.interface import BaseSeller, ExpectedCar
from tangleway.runtime.sessions.waiting_list import FULL, WaitingList

DECIDES_S = 1.0
"""How long a car with an offer counts as undecided; its agent answers at once. [real s]"""

FORECAST_MAX_S = 365 * S_PER_DAY
"""Stands for a time that never ends. [simulated s]"""


class _OpenOffer(NamedTuple):
    dialogue: bytes
    call: Cfp
    at_s: float


class Forecasts:
    """The forecasts of one charging site or car park.

    Args:
        sale_of: Returns the state of an open sale by its dialogue, or None.
    """

    def __init__(
        self,
        seller: BaseSeller,
        clock: Clock,
        *,
        waiting_list: WaitingList,
        sale_of: Callable[[bytes], DialogueState | None],
    ) -> None:
        self._seller = seller
        self._clock = clock
        self._waiting_list = waiting_list
        self._sale_of = sale_of
        self._open_offers: dict[str, _OpenOffer] = {}  # By place.

    def for_answer(
        self, memory: DialogueState, call: Cfp, answer: Terms | Refusal
    ) -> Forecast | None:
        """Return the forecast for a first answer; None if there is nothing to tell."""
        if isinstance(answer, Refusal):
            return self._for_refusal(memory, call) if answer.cause in FULL else None
        if call.service is not Service.CHARGE:
            return None

        self._open_offers[answer.place] = _OpenOffer(
            memory.dialogue, call, monotonic_s(self._clock)
        )
        asking = ExpectedCar(call.needs, may_stay_s=self._leaves_in_s(call))
        cars = self._cars() | {answer.place: asking}
        charge_s = self._seller.charging_ends_s(cars).get(answer.place, 0.0)
        longest_s = charge_s
        if undecided := self._undecided_cars(but=answer.place):
            longest_s = self._seller.charging_ends_s(undecided | cars).get(answer.place, 0.0)
        return Forecast(charge_ms=_ms(charge_s), undecided_ms=_ms(longest_s) - _ms(charge_s))

    def forget_offer(self, dialogue: bytes) -> None:
        """Stop counting a car that has rejected its offer."""
        offers = self._open_offers.items()
        self._open_offers = {place: each for place, each in offers if each.dialogue != dialogue}

    def _for_refusal(self, memory: DialogueState, call: Cfp) -> Forecast | None:
        """Give the places to the waiting cars in order, and return what is left for a buyer."""
        cars = self._cars()
        all_leave_on_time = all(math.isfinite(car.leaves_s) for car in cars.values())
        ends_s = {} if all_leave_on_time else self._seller.charging_ends_s(cars)
        places = (it for it in self._seller.queued_places if it.state is not PlaceState.FAULTED)
        free = sorted((self._free_in_s(it, ends_s.get(it.name, 0.0)), it.name) for it in places)
        if not free:
            return None

        for earlier in self._waiting_list.calls_before(memory.partner):
            start_s, name = free[0]
            end_s = self._expected_end_s(earlier, name, start_s=start_s)
            heapq.heapreplace(free, (end_s, name))
        wait_s, name = free[0]
        terms = self._seller.terms_when_free(memory, call, name)
        if terms is None:
            return None

        asking = ExpectedCar(call.needs, wait_s, may_stay_s=self._leaves_in_s(call))
        ends_s = self._seller.charging_ends_s(cars | {name: asking})
        charge_s = ends_s.get(name, wait_s) - wait_s
        return Forecast(wait_ms=_ms(wait_s), charge_ms=_ms(charge_s), terms=terms)

    def _cars(self) -> dict[str, ExpectedCar]:
        """Return the cars that have an agreement, by place."""
        cars = {}
        for place in self._seller.queued_places:
            sale = self._sale_of(place.dialogue)
            if sale is not None and sale.call is not None:
                cars[place.name] = self._expected_car(sale.call)
        return cars

    def _undecided_cars(self, *, but: str) -> dict[str, ExpectedCar]:
        since_s = monotonic_s(self._clock) - DECIDES_S
        return {
            place.name: self._expected_car(offer.call)
            for place in self._seller.queued_places
            if place.name != but and place.state is PlaceState.FREE
            if (offer := self._open_offers.get(place.name)) and offer.at_s > since_s
        }

    def _expected_car(self, call: Cfp) -> ExpectedCar:
        return ExpectedCar(call.needs, leaves_s=self._leaves_in_s(call))

    def _free_in_s(self, place: ServicePlace, charged_in_s: float) -> float:
        clock = self._clock
        sale = self._sale_of(place.dialogue)
        if sale is None or sale.call is None:  # A charged car that stays keeps a reservation.
            is_reserved = place.state is PlaceState.RESERVED
            return max(0.0, place.until_s - clock.story_s()) if is_reserved else 0.0

        call = sale.call
        if call.service is not Service.PARK and math.isfinite(leaves_s := self._leaves_in_s(call)):
            return max(0.0, leaves_s)
        there_us = 0 if sale.first is None else clock.now_us() - sale.first.at_us
        there_s = there_us / US_PER_S * clock.speed
        if call.service is Service.PARK:  # The longer a car overstays, the longer it may go on.
            return abs(call.needs.time_s - there_s)
        return max(charged_in_s, (call.car.stays_s if call.car else 0) - there_s)

    def _expected_end_s(self, call: Cfp, place: str, *, start_s: float) -> float:
        """Return when a waiting car frees the place that it gets at `start_s`."""
        if call.service is Service.PARK:
            return start_s + call.needs.time_s
        if math.isfinite(leaves_s := self._leaves_in_s(call)):
            return max(start_s, leaves_s)
        charge_s = call.needs.energy_wh * S_PER_HOUR / self._seller.power_for_w(place, call.needs)
        return start_s + max(charge_s, call.car.stays_s if call.car else 0)

    def _leaves_in_s(self, call: Cfp) -> float:
        if call.car is None or not call.car.leaves_us:
            return math.inf
        return (call.car.leaves_us - self._clock.now_us()) / US_PER_S * self._clock.speed


def _ms(time_s: float) -> int:
    return round(MS_PER_S * min(max(0.0, time_s), FORECAST_MAX_S))
