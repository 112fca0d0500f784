"""Keeps an outlet for the buyer that has accepted an offer, until its car arrives."""

import asyncio
import contextlib
from collections.abc import Mapping

from charger_agent.drivers import (
    reservation_of,
)
from charger_agent.sale.delivery import OutletDelivery, SiteParts
from charger_agent.sale.device_commands import (
    cancel_at_device,
    reserve_at_device,
)
from charger_agent.settings import ChargerSettings
from charger_agent.site import Outlet
from charger_agent.visit import (
    ChargingVisit,
    stay_s,
)
from ledger_core.units import US_PER_S
from tangleway.negotiation import (
    Cause,
    Cfp,
    ElementKind,
    Refusal,
    Terms,
)
from tangleway.runtime import (
    PRESENT_KEPT_S,
    PlaceState,
    PlaceTakenError,
    kept_until_s,
)

TAKE_OVER_S = 15.0
"""How long a buyer waits for the end of a sale that gives way to it: shorter than the 20 s that a
call to the site's devices may take. [real s]"""

FREE_CHECK_INTERVAL_S = 0.1
"""Interval at which it checks that: shorter than any other buyer needs for an agreement. [s]"""

ASKS_AGAIN_S = 5.0
"""How long a slow charge has to buy its rest after its agreed time is over. [real s]"""


class OutletReservations:
    """Keeps outlets for buyers from their agreement to their start.

    Args:
        deliveries: The running sales, by dialogue.
    """

    def __init__(
        self,
        settings: ChargerSettings,
        parts: SiteParts,
        deliveries: Mapping[bytes, OutletDelivery],
    ) -> None:
        self._has_fee = bool(settings.pricing.tariff.price(ElementKind.RESERVATION))
        self._parts = parts
        self._clock = parts.clock
        self._places = parts.places
        self._deliveries = deliveries
        self._tasks: set[asyncio.Task[None]] = set()
        self.since_s: dict[bytes, float] = {}
        """When each dialogue's outlet was reserved. [simulated s]"""
        self.plug_ins: dict[bytes, int] = {}
        """The plug-in for which each dialogue was agreed; 0 if there was none."""

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Reserve the agreed outlet until the latest arrival, or return a refusal."""
        outlet = self._parts.site.outlets.get(terms.place)
        if outlet is None:
            return Refusal(f"outlet {terms.place!r} no longer exists", Cause.NO_SUCH_PLACE)
        self.plug_ins.setdefault(terms.dialogue, self._parts.plug_ins[outlet.name].binding_number())
        if self._places.yields(outlet) or self.sale_giving_way(outlet, terms.buyer):
            return None  # Others have kept the power from its car: the first to start gets it.
        outlet.release(terms.buyer)  # See `keep_for_staying_car`.
        try:
            outlet.reserve(terms.dialogue, until_s=kept_until_s(self._clock, terms))
        except PlaceTakenError as error:
            del self.plug_ins[terms.dialogue]
            return Refusal.of(error)

        self.shorten(outlet)
        self.since_s.setdefault(terms.dialogue, self._clock.story_s())
        if keeper := reservation_of(self._parts.drivers[outlet.name]):
            for_s = outlet.until_s - self._clock.story_s()
            task = asyncio.create_task(
                reserve_at_device(keeper, terms.dialogue, for_s=for_s, ports=self._parts.ports)
            )
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        return None

    def keep_for_staying_car(self, visit: ChargingVisit, call: Cfp | None) -> None:
        """After a sale, reserve a simulated outlet under the buyer's key if its car stays.

        A real outlet sees that a cable is still in. A simulated one knows only the request.
        """
        clock = self._clock
        now_s = self._clock.story_s()
        left_s = stay_s(call, clock, plugged_in_s=now_s - visit.agreed.began_at_s)
        if visit.charging_s > visit.terms.limits.time_s_max and not visit.has_all:
            left_s = max(left_s, ASKS_AGAIN_S * clock.speed)
        if left_s and visit.meter.has_delivered and visit.outlet.state is PlaceState.FREE:
            visit.outlet.reserve(visit.terms.buyer, until_s=now_s + left_s)

    def shorten(self, outlet: Outlet) -> None:
        """Shorten the reservation of an outlet with a connected cable, if reservations are free."""
        if not self._has_fee:
            self._places.keep_briefly(outlet)

    async def cancel(self, terms: Terms) -> None:
        """Free the outlet of a buyer that has not started."""
        if (outlet := self._parts.site.outlet_of(terms.dialogue)) is not None:
            self._places.note_missed(outlet.name)
            outlet.release(terms.dialogue)
            await cancel_at_device(self._parts.drivers[outlet.name], self._parts.log)

    async def close(self) -> None:
        """Stop telling devices of reservations."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def sale_giving_way(self, outlet: Outlet, buyer: bytes) -> OutletDelivery | None:
        """Return the sale at an outlet if a buyer may take over from it."""
        delivery = self._deliveries.get(outlet.dialogue)
        return delivery if delivery is not None and delivery.gives_way_to(buyer) else None

    async def take_for_present_car(self, terms: Terms) -> None:
        """Reserve a connected car's outlet when its buyer starts, if it is free or gives way."""
        latest_us = self._clock.now_us() + (PRESENT_KEPT_S + 1) * US_PER_S
        if not self._places.has_car(terms.place) or terms.start_by_us > latest_us:
            return  # An agreement for a connected car leaves little time to start.

        outlet = self._parts.site.outlets[terms.place]
        if (delivery := self.sale_giving_way(outlet, terms.buyer)) is not None:
            delivery.give_way()
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(TAKE_OVER_S):
                    while delivery.visit.has_outlet:
                        await self._clock.sleep(FREE_CHECK_INTERVAL_S)
        if outlet.state is PlaceState.FREE:
            outlet.reserve(terms.dialogue, until_s=kept_until_s(self._clock, terms))
