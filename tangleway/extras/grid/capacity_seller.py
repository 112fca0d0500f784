"""Sells capacity: a site that pays may use more power than its guaranteed minimum.

The seller is a *feeder*: the part of the grid that its customers' sites share with homes and firms.
A customer pays for the reserved power and its time, used or not. Agreed capacity that cannot be
provided costs nothing. If it was guaranteed, its value is also credited: the site's next capacity
is free until the credit is used up.

**Granted power is a lease that expires by itself.** The buyer counts the duration of a lease from a
moment before its start (see `CapacityBuyer`), so both sides need no common clock. The same
capacity is never granted twice, because the feeder first waits until all leases on it have expired.

The seller's sales call `offer_or_refuse`, `reserve_or_refuse`, `deliver`, then `read` repeatedly,
and at last `end` and `free`. Each `read` counts the capacity under the previous lease, and grants
the next one.
"""

import math
from dataclasses import dataclass, field

import msgspec

from ledger_core.units import S_PER_HOUR, US_PER_S, WH_PER_KWH
from tangleway.capacity import QUARTER_S, ImportCapacity, QuarterClock
from tangleway.extras.grid.feeder import Feeder
from tangleway.extras.grid.policy import booking_tariff
from tangleway.extras.grid.settings import FeederSettings
from tangleway.negotiation import (
    Booking,
    Cfp,
    Counter,
    DialogueEnd,
    DialogueState,
    ElementKind,
    GrantedPower,
    Limits,
    Needs,
    Reading,
    Refusal,
    Service,
    StopReason,
    Tariff,
    Terms,
    Usage,
    amount_to_hold,
)
from tangleway.runtime import UTC, BaseSeller, Clock, DeliveryOverError, PlaceOffers

KEPT_S = 60.0
"""How long agreed capacity is kept for a buyer before the buyer must have reserved the money for
it. [simulated s]"""

LEASE_SLICE_SHARE = 0.8
"""Duration of a lease (power that is granted for a limited time), as a share of a slice's duration.
A delivery is paid slice by slice, and leases are renewed when a quarter of their time is left, so a
buyer that stops paying gets one slice at most."""

STEP_W = 100
"""Leases are rounded down to this power, so that small changes need no new lease. [W]"""

NOTHING = GrantedPower(power_w=0, lasts_s=0)

PERCENT = 100


@dataclass(slots=True)
class _Customer:
    """The state of a dialogue."""

    booking: Booking
    site: str = ""
    """The name of the customer's site."""
    is_on: bool = False
    """Whether capacity is provided now; false while a voucher is missing."""
    began_s: float = 0.0
    """Start of the customer's time register. [simulated s]"""
    counted_s: float = 0.0
    """Time up to which the capacity was counted. [simulated s]"""
    counted_wh: float = 0.0
    """Capacity billed so far, in power times time; `credited_wh` is not included. [Wh]"""
    price: int = 0
    """Price of a kW for an hour. [base units]"""
    lacks_w: int = 0
    """Guaranteed power that the customer does not get now. [W]"""
    credited_wh: float = 0.0
    """Capacity not billed because the site had a credit. [Wh]"""
    granted: tuple[int, float] = (0, 0.0)
    """Power and end of the customer's latest lease. [W, simulated s]"""
    leases: list[tuple[int, float]] = field(default_factory=list)
    """All leases that the buyer may still consider valid."""

    def add_lease(self, power_w: int, until_s: float) -> None:
        """Add a lease, and forget those that exceed it in neither power nor time."""
        self.granted = (power_w, until_s)
        self.leases = [
            (other_w, end_s)
            for other_w, end_s in self.leases
            if other_w > power_w or end_s > until_s
        ]
        self.leases.append(self.granted)

    def leased_w_max(self, now_s: float) -> int:
        """Return the highest power of all valid leases. [W]"""
        self.leases = [(power_w, end_s) for power_w, end_s in self.leases if end_s > now_s]
        return max((power_w for power_w, _ in self.leases), default=0)


class CapacitySeller(BaseSeller):
    """The capacity seller of a feeder.

    Args:
        clock: Real time and simulated time.
        account: The feeder's account key.
        has_lived: Whether the feeder has run before. Leases from that time may still be valid, so
            it first waits until they have expired.
    """

    def __init__(
        self, settings: FeederSettings, clock: Clock, *, account: bytes, has_lived: bool = False
    ) -> None:
        self._settings = settings
        self._clock = clock
        self.quarters = QuarterClock(clock, settings.clock, zone=settings.pricing.time_zone or UTC)
        """Counts quarter hours."""
        self.feeder: Feeder = settings.new_feeder(self.quarters)
        """The feeder and its bookings."""
        self.capacity = ImportCapacity(settings.limit_w, clock=clock)
        """The feeder's power limit, which is the lowest of the limits from several sources."""

        self.others_w: int | None = None
        """Measured power of homes and firms, if known. [W]"""
        self.unknown_inputs: set[str] = set()
        """The values that decide what is free, but are missing. Nothing is leased meanwhile."""
        self.load_w: int | None = None
        """Measured total load, if known. [W]"""

        self._withheld_wh = 0.0
        """Total capacity that was booked but not granted; only for telemetry. [Wh]"""
        self.credits: dict[str, float] = {}
        """Money that the feeder owes to each site, by name, because it could not deliver booked
        capacity. The caller saves this. [base units]"""
        # Limits under which leases may still be valid, each with its end. [W, simulated s]
        self._recent_limits: list[tuple[int, float]] = []
        self._sites = {bytes.fromhex(each.key): name for name, each in settings.sites.items()}

        self.lease_s = settings.slice_s * LEASE_SLICE_SHARE
        """Duration of a lease. [simulated s]"""
        self._no_leases_until_s = clock.story_s() + self.lease_s if has_lived else -math.inf

        self._customers: dict[bytes, _Customer] = {}
        self._former_customers: list[_Customer] = []
        self._offers = PlaceOffers(
            "feeder",
            clock,
            seller=account,
            kept_s=KEPT_S,
            idle_s=0,
            outage_s=settings.ledger.outage_s,
        )

    @property
    def status(self) -> dict[str, object]:
        """Telemetry as JSON values."""
        now_s = self._clock.story_s()
        quarter = self.quarters.now()
        self._apply_limit()
        feeder = self.feeder
        return {
            "limit_w": self.limit_w,
            "load_w": self.load_w,
            "others_w": feeder.others_w(quarter) if self.others_w is None else self.others_w,
            "minimum_w": feeder.minimum_w,
            "booked_w": feeder.booked_w(quarter),
            "granted_w": self._leased_w(now_s),
            "room_w": feeder.room_w(quarter, now=quarter),
            "withheld_wh": round(self._withheld_wh),
        }

    @property
    def limit_w(self) -> int:
        """The current limit of the feeder's power. [W]

        After the limit was lowered, the old one still counts until all leases from that time have
        expired.
        """
        self._apply_limit()
        return max(power_w for power_w, _ in self._recent_limits)

    def _apply_limit(self) -> None:
        """Apply the current limit to all new grants."""
        now_s = self._clock.story_s()
        power_w = self.capacity.power_w()
        self.feeder.limit_w = power_w
        higher = [
            (old_w, until_s)
            for old_w, until_s in self._recent_limits
            if old_w > power_w and until_s > now_s
        ]
        self._recent_limits = [*higher, (power_w, now_s + self.lease_s)]

    async def open(self) -> None:
        """Do nothing: a feeder is always open."""

    async def close(self) -> None:
        """Grant no more leases; existing ones expire."""

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for the available part of a request."""
        if call.service is not Service.CAPACITY:
            return Refusal(f"this feeder does not sell {call.service}")
        if memory.partner not in self._sites:
            return Refusal("this feeder only sells capacity to sites connected to it")
        site = self._sites[memory.partner]
        wanted = call.needs.capacity
        if not isinstance(wanted, Booking):
            return Refusal("name the capacity that you need, by quarter hours")
        guaranteed_w = self._settings.sites[site].minimum_w
        expected_w = call.needs.guaranteed_w or 0
        if expected_w > guaranteed_w:
            return Refusal(
                f"you expect {expected_w} W without a booking, but only {guaranteed_w} W are"
                " reserved for you: set the same minimum_w in both settings files"
            )

        self._apply_limit()
        possible = self.feeder.possible(wanted, now=self.quarters.now(), site=site)
        if possible is None:
            return Refusal("no capacity is left in these quarter hours")

        tariff = booking_tariff(self._settings.pricing, possible, begins=self.quarters.begins)

        def limits(
            _needs: Needs, tariff: Tariff, *, amount_cap: int | None = None, **_others: int
        ) -> Limits | None:
            return self._sale_limits(possible, tariff, amount_cap=amount_cap)

        return self._offers.offer_or_refuse(
            memory,
            call.needs,
            counter,
            place=self._settings.name,
            tariff=tariff,
            limits_of=limits,
            slice_of=self._slice_amount,
        )

    def _sale_limits(
        self, booking: Booking, tariff: Tariff, *, amount_cap: int | None
    ) -> Limits | None:
        """Return a sale's limits for capacity, time and amount.

        Return None if the capacity costs more than `amount_cap`.
        """
        amount = amount_to_hold(tariff, Usage(capacity_wh=booking.wh))
        if amount_cap is not None and amount > amount_cap:
            return None
        ends_s = (booking.first_quarter + len(booking.powers_w)) * QUARTER_S
        lasts_s = math.ceil(ends_s - self.quarters.now_s() + self._settings.slice_s)
        return Limits(capacity=booking, time_s_max=lasts_s, amount_max=amount)

    def _slice_amount(self, tariff: Tariff, limits: Limits) -> int:
        """Return the amount that may be provided before the next voucher. [base units]"""
        assert limits.capacity, "capacity is sold"
        slice_wh = math.ceil(max(limits.capacity.powers_w) * self._settings.slice_s / S_PER_HOUR)
        worth = tariff.price(ElementKind.CAPACITY) * slice_wh // WH_PER_KWH
        return min(limits.amount_max, max(1, worth))

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Book the agreed capacity, or return a refusal."""
        booking = terms.limits.capacity
        assert booking, "capacity is sold"
        site = self._sites.get(terms.buyer, "")
        if not self.feeder.book(terms.dialogue, booking, now=self.quarters.now(), site=site):
            return Refusal("another site has just booked this capacity")
        now_s = self._clock.story_s()
        self._customers.setdefault(
            terms.dialogue,
            _Customer(
                booking,
                site=site,
                price=terms.tariff.price(ElementKind.CAPACITY),
                began_s=now_s,
                counted_s=now_s,
            ),
        )
        return None

    def restore(self, memory: DialogueState) -> None:
        """Continue a booking after a restart, if its capacity is still available."""
        if memory.terms is None or self.reserve_or_refuse(memory.terms) or memory.latest is None:
            return
        customer = self._customers[memory.dialogue]
        latest = memory.latest
        customer.counted_wh = latest.capacity_wh or 0
        customer.credited_wh = (latest.grant and latest.grant.credited_wh) or 0
        # The buyer finds the end of each lease from this register, so it includes the outage.
        offline_s = max(0, self._clock.now_us() - latest.at_us) / US_PER_S * self._clock.speed
        customer.began_s = self._clock.story_s() - latest.time_s - offline_s

    async def arrived(self, memory: DialogueState) -> None:
        """Do nothing: capacity needs no arrival."""

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Start to provide the capacity.

        The buyer gets its first lease with the next meter reading.
        """
        customer = self._customer(terms)
        if not customer.is_on:
            customer.is_on = True
            customer.counted_s = self._clock.story_s()

    async def pause(self, terms: Terms) -> None:
        """Grant no new leases until a voucher arrives. Existing leases expire."""
        customer = self._customer(terms)
        self._count_capacity(customer)
        customer.is_on = False

    async def read(self, terms: Terms) -> Reading:
        """Return the meter reading. It contains the buyer's new lease.

        Raises:
            DeliveryOverError: All booked quarter hours are over.
        """
        customer = self._customer(terms)
        self._count_capacity(customer)
        booking = customer.booking
        if self.quarters.now() >= booking.first_quarter + len(booking.powers_w):
            raise DeliveryOverError("the booked time is over", why=StopReason.TIME)
        return self._reading(customer, self._renew_lease(terms.dialogue, customer))

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """Grant no more leases, and return the final meter reading."""
        await self.pause(terms)
        return self._reading(self._customers[terms.dialogue], NOTHING)

    async def free(self, terms: Terms, end: DialogueEnd | None) -> None:
        """Delete a booking, but reserve its power until its leases have expired."""
        self.feeder.release(terms.dialogue)
        if customer := self._customers.pop(terms.dialogue, None):
            self._former_customers.append(customer)

    def _customer(self, terms: Terms) -> _Customer:
        """Return the state of a booking.

        Raises:
            DeliveryOverError: Its capacity was no longer available after a restart.
        """
        if (customer := self._customers.get(terms.dialogue)) is None:
            raise DeliveryOverError("the seller has restarted", why=StopReason.RESTART)
        return customer

    def _reading(self, customer: _Customer, grant: GrantedPower) -> Reading:
        return Reading(
            at_us=self._clock.now_us(),
            time_s=math.floor(self._clock.story_s() - customer.began_s),
            capacity_wh=math.floor(customer.counted_wh),
            grant=msgspec.structs.replace(
                grant, credited_wh=math.floor(customer.credited_wh) or msgspec.UNSET
            ),
        )

    def _count_capacity(self, customer: _Customer) -> None:
        """Count the capacity that was leased since the last call."""
        now_s = self._clock.story_s()
        since_s = customer.counted_s
        customer.counted_s = now_s
        if not customer.is_on or now_s <= since_s:
            return
        power_w, until_s = customer.granted
        given_wh = power_w * max(0.0, min(now_s, until_s) - since_s) / S_PER_HOUR

        lacking_wh = customer.lacks_w * (now_s - since_s) / S_PER_HOUR
        free_wh = self._spend_and_earn_credit(customer, given_wh=given_wh, lacking_wh=lacking_wh)
        customer.credited_wh += free_wh
        customer.counted_wh += given_wh - free_wh

        booked_w = customer.booking.power_w(self.quarters.now())
        self._withheld_wh += max(0.0, booked_w * (now_s - since_s) / S_PER_HOUR - given_wh)

    def _spend_and_earn_credit(
        self, customer: _Customer, *, given_wh: float, lacking_wh: float
    ) -> float:
        """Update a site's credit; return the part of the given capacity that it has paid. [Wh]

        Args:
            given_wh: The leased capacity, for which the credit pays first. [Wh]
            lacking_wh: Guaranteed capacity that was not leased, which adds to the credit. [Wh]
        """
        credit = self.credits.get(customer.site, 0.0)
        price_per_wh = customer.price / WH_PER_KWH
        free_wh = min(given_wh, credit / price_per_wh) if price_per_wh else 0.0
        new_credit = lacking_wh * price_per_wh * self._settings.pricing.credit_percent / PERCENT
        if free_wh or new_credit:
            self.credits[customer.site] = max(0.0, credit - free_wh * price_per_wh) + new_credit
        return free_wh

    def _renew_lease(self, dialogue: bytes, customer: _Customer) -> GrantedPower:
        """Return and save a buyer's new lease."""
        now_s = self._clock.story_s()
        quarter = self.quarters.now()
        self._apply_limit()

        guaranteed_w = 0 if customer.booking.interruptible else customer.booking.power_w(quarter)
        # Until there is a lease, the site lacks everything that is guaranteed to it.
        customer.lacks_w = guaranteed_w if customer.is_on else 0
        if not customer.is_on or now_s < self._no_leases_until_s:
            return NOTHING

        share_w = self.feeder.shares_w(quarter, others_w=self._used_and_spare_w(quarter))[dialogue]
        other_leases_w = self._leased_w(now_s) - customer.leased_w_max(now_s)
        power_w = max(0, min(share_w, self.free_w(quarter) - other_leases_w)) // STEP_W * STEP_W
        customer.lacks_w = max(0, guaranteed_w - power_w)

        lasts_s = self.lease_s
        if customer.booking.power_w(quarter + 1) < power_w:  # It must not outlast what is booked.
            lasts_s = min(lasts_s, self.quarters.left_s())
        grant = GrantedPower(power_w=power_w, lasts_s=math.floor(lasts_s))
        customer.add_lease(power_w, now_s + grant.lasts_s)
        return grant

    def free_w(self, quarter: int) -> int:
        """Return the total power that can be leased now. [W]

        Args:
            quarter: The number of the current quarter hour.
        """
        return self.feeder.limit_w - self._used_and_spare_w(quarter) - self.feeder.minimum_w

    def _used_and_spare_w(self, quarter: int) -> int:
        """Return the current use by homes and firms, measured or expected, plus the reserve. [W]"""
        if self.unknown_inputs:
            return self.feeder.limit_w
        used_w = self.feeder.others_w(quarter) if self.others_w is None else self.others_w
        return used_w + self._settings.spare_w

    def _leased_w(self, now_s: float) -> int:
        """Return the highest total power of all valid leases. [W]"""
        self._former_customers = [
            customer for customer in self._former_customers if customer.leased_w_max(now_s)
        ]
        return sum(
            [
                customer.leased_w_max(now_s)
                for customer in (*self._customers.values(), *self._former_customers)
            ]
        )
