"""What a seller's agent gives to its sessions: its decisions and its devices."""

# ruff: noqa: B027  (most defaults do nothing)

import asyncio
import math
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import NamedTuple

from tangleway.negotiation import (
    AnyReason,
    Cfp,
    Counter,
    Deferral,
    DialogueEnd,
    DialogueState,
    Needs,
    Opening,
    Reading,
    Refusal,
    SignedValue,
    StopReason,
    Terms,
)
from tangleway.runtime.journal.note_kinds import NoteName
from tangleway.runtime.places.places import ServicePlace
from tangleway.runtime.sessions.seller.meter_polling import MeterPace
from tangleway.runtime.sessions.seller.sale_history import SaleHistory


class ExpectedCar(NamedTuple):
    """A car that is at a place, or may come. Its times count from now. [simulated s]"""

    needs: Needs
    starts_s: float = 0.0
    leaves_s: float = math.inf
    may_stay_s: float = math.inf
    """For the car that asks: its departure, which must not cut off its forecast."""


class SeenCar(NamedTuple):
    """What a seller knows of the car at an offered place; None for what it does not know."""

    plugged_in_s: int | None = None
    """How long the car has been at the outlet or in the bay. [real s]"""
    may_have_left_s: int | None = None
    """How long ago a car left that may have been this one. [real s]"""
    served_in: bytes | None = None
    """The buyer's latest sale for this car; see `Propose.served_in`."""
    must_wait: bool = False
    """Whether a car would get no power here for now; see `Propose.must_wait`."""
    runs_alone_s: int | None = None
    """How long a car may charge on here during an outage; see `Propose.runs_alone_s`. [real s]"""


class DeliveryState(NamedTuple):
    """What a seller knows of a delivery, beyond its meter reading."""

    obstacle: AnyReason = ""
    """What keeps the power from flowing, in one sentence for the buyer."""
    holds_back: bool = False
    """Whether the car has to wait for the site's power, although it asks for some."""
    is_empty: bool = False
    """Whether the device works, and has seen no car yet."""
    bills_idle: bool = False
    """Whether the sale goes on for an idle fee, although its car has the agreed energy."""
    is_stalled_by_buyer: bool = False
    """Whether the buyer keeps the power from its car, and so the idle fee from its bill."""
    waits_for_turn: bool = False
    """Whether the car gets nothing because the site has too little power for all."""
    waits_until_us: int = 0
    """The planned start of a car that waits for a lower price, or 0. [µs since the Unix epoch]"""
    starts_early: bool = False
    """Whether the car starts, or has started, earlier than planned, so that it is ready in time."""
    has_unread_outage: bool = False
    """Whether the device has counted on during a restart of the seller, and is not read yet."""
    power_w: int = 0
    """The power that the device measures, for the buyer to show; 0 if it is unknown. [W]"""
    fed_wh: int = 0
    """The energy that a site has taken from the car, and has paid or owes. [Wh]"""
    is_power_estimated: bool = False
    """Whether `power_w` is calculated from the energy, because the device measures none."""
    plug_in: int = 0
    """The plug-in that a charge is bound to, or 0; see `Propose.plug_in`."""
    gap_us: tuple[int, int] | None = None
    """The start and the end of a charge's latest gap; see `CableGap`. [µs since 1970]"""
    is_gap_doubtful: bool = False
    """Whether that gap is doubtful unless the buyer proves its car."""
    tried_us: int = 0
    """When the seller itself has last seen another driver try the outlet. [µs since 1970]"""


class BaseSeller(ABC):
    """A seller's decisions and devices. Only `offer_or_refuse`, `deliver` and `read` are needed.

    The methods of a usual sale come first, in the order of their calls. The calls of one dialogue
    are made one after the other. A call on a device may fail with any error, and is limited to
    `DEVICE_S`: then the sale ends in an orderly way, and the seller continues.
    """

    has_places = False
    """Whether a reservation keeps other buyers out; only then is it rationed, and `claim` used."""
    starts_after_payment = False
    """Whether a device starts only after the first voucher; then a bill begins with `opening`."""
    has_display = False
    """Whether to call `show` after each voucher."""
    has_signed_values = False
    """Whether to call `signed` after each delivery."""
    has_bursts = False
    """Whether the meter can jump; then `much_came` shortens the wait for its next reading."""
    defers_payment = False
    """Whether to call `grant_deferral` for a customer that leaves while the node is offline."""
    _history: SaleHistory | None = None
    """Follows the sales, if the owner's own functions can ask for them."""

    # A usual sale.

    @abstractmethod
    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return the terms of an offer for a buyer's request, or a refusal.

        Reserve and keep nothing: anybody may ask, and no call follows unless the buyer accepts. For
        a counter-offer, `memory.terms` has the prices of the dialogue's first offer, so that the
        discounts of several counter-offers do not add up.

        Raises:
            ValueError: The request contains values that terms cannot have.
        """

    def seen_car(self, terms: Terms) -> SeenCar:
        """Return what an offer tells of the car at its place, so that a buyer knows its own."""
        return SeenCar()

    def plug_in_at(self, place: str, call: Cfp) -> int:
        """Return `Propose.plug_in` for a request at a place; 0 to omit it."""
        return 0

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Reserve the place that the terms name, or return a refusal."""
        return None

    async def arrived(self, memory: DialogueState) -> None:
        """Record that the car wants to start; raise an error if it cannot be served."""

    async def opening(self, terms: Terms) -> Reading:
        """Return the first meter reading of the bill, before the buyer signs its first voucher."""
        return await self.read(terms)

    @abstractmethod
    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Start or continue to deliver at most `demand_w` [W]; for a gate: open it."""

    @abstractmethod
    async def read(self, terms: Terms) -> Reading:
        """Return the current meter reading; raise a `DeliveryOverError` if the car is unplugged."""

    def delivery_state(self, terms: Terms) -> DeliveryState:
        """Return how a delivery stands. This is asked after each reading, so it must be quick."""
        return DeliveryState()

    async def show(self, memory: DialogueState) -> None:
        """Show the part of the bill that vouchers cover; it is final once the dialogue ends."""

    async def pause(self, terms: Terms) -> None:
        """Stop the delivery until a voucher arrives.

        If a device cannot stop, at least the waiting time must not be billed.
        """

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """End the delivery and return the last meter reading. Calling this again is harmless.

        Args:
            why: The reason, for devices that show or save it; None if unknown.
        """
        return await self.read(terms)

    async def signed(self, terms: Terms) -> tuple[SignedValue, ...]:
        """Return the signed meter values of a delivery that has just ended."""
        return ()

    async def free(self, terms: Terms, end: DialogueEnd | None) -> None:
        """Free the place and let the car leave, because an accepted dialogue has ended."""

    # The agent's start and end.

    async def open(self) -> None:
        """Connect to the devices."""

    def restore(self, memory: DialogueState) -> None:
        """Reserve a dialogue's place again after a restart, if the site still has that place."""

    def _is_displaced(self, dialogue: bytes) -> bool:
        """Return whether an edit of the settings has removed a restored sale's place."""
        return False

    async def watch(self) -> None:
        """Keep faulty devices out of service, also between sales, until cancelled."""
        await asyncio.Event().wait()

    @property
    def status(self) -> dict[str, object]:
        """The telemetry, ready for JSON. Its `faults` are sentences by part, or a `Faults`."""
        return {}

    async def close(self) -> None:
        """Switch the devices off and disconnect."""

    # Meters that report by themselves, or fall silent.

    def news(self, terms: Terms) -> asyncio.Event | None:
        """Return an event that is set when the next reading is needed; None to poll the device.

        Without that event, the next reading follows when it is due, within `NEWS_WAIT_S`.
        """
        return None

    def pace(self, terms: Terms) -> MeterPace:
        """Return how a delivery goes on until there is `news`."""
        return MeterPace()

    async def much_came(self, terms: Terms) -> None:
        """Wait until so much was delivered that it is worthwhile to read the meter early."""
        await asyncio.Event().wait()

    def waivable_wh(self, memory: DialogueState) -> int:
        """Return the most energy that a charge may give away after a doubtful gap."""
        return 0

    def waivable_trial_wh(self, memory: DialogueState) -> int:
        """Return the most energy that is given away at a cable that its buyer has disowned."""
        return 0

    def register_notes(self, terms: Terms) -> dict[NoteName, bytes]:
        """Return journal entries about a meter that counts on while the agent is off."""
        return {}

    def awaits_device(self, terms: Terms) -> bool:
        """Pause a sale whose device has just failed, if possible; return whether it is paused.

        Then `read` is called until it succeeds, and after that `deliver` or `pause`.
        """
        return False

    # Customers that are trusted more, or less.

    def is_own_kiosk(self, account: bytes) -> bool:
        """Return whether an account belongs to a kiosk of the seller, which is always trusted."""
        return False

    def is_parked(self, dialogue: bytes) -> bool:
        """Return whether more payments may follow for a dialogue's stay: its receipt then waits."""
        return False

    def left_at_us(self, dialogue: bytes) -> int:
        """Return when a dialogue's car has left a car park; 0 if unknown. [µs since 1970]"""
        return 0

    def claim(self, terms: Terms, *, for_s: float) -> None:
        """Offer a place to others only as a last choice, until its buyer can pay. [simulated s]"""

    @property
    def queued_places(self) -> Iterable[ServicePlace]:
        """The places for which cars wait on a list; a free one suits those that get an offer."""
        return ()

    # Forecasts, which only sellers in a scenario send.

    def terms_when_free(self, memory: DialogueState, call: Cfp, place: str) -> Terms | None:
        """Return what a buyer would be offered at a place that is taken now, if anything."""
        return None

    def charging_ends_s(self, cars: Mapping[str, ExpectedCar]) -> Mapping[str, float]:
        """Return the time until each car has its energy or leaves, by place. [simulated s]"""
        return {}

    def power_for_w(self, place: str, needs: Needs) -> float:
        """Return the highest power that a car would take at a place. [W]"""
        return math.inf

    # Blocking fees.

    async def add_stall(self, terms: Terms, time_s: int) -> int:
        """Count time in which a sale was stalled; return the sum for its car. [real s]"""
        return 0

    async def add_blocking(self, terms: Terms, time_s: int) -> None:
        """Count time that is on no bill as idle time of a sale's car. [simulated s]"""

    def report_debts_to(self, add_debt: Callable[[bytes, int], Awaitable[None]]) -> None:
        """Set where to record fees that arise after a sale, by account and amount."""

    # Barriers. Both calls come before the first `offer_or_refuse` of a dialogue.

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        """Return a refusal if the devices contradict `call.car`."""
        return None

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Open a barrier for a car that asks for it and need not pay; None to make an offer."""
        return None

    # Toll gates of scenarios, which may have a queue.

    def queue_wait_s(self, buyer: bytes, call: Cfp) -> float | None:
        """Return `Propose.wait_ms` for a request, but in seconds; None to omit it."""
        return None

    def undecided_wait_s(self, buyer: bytes, call: Cfp) -> float:
        """Return `Forecast.undecided_ms` for a request, but in seconds."""
        return 0.0

    async def save_queue(self) -> None:
        """Save the queue before a buyer learns its wait."""

    async def answer_queue_question(self, frame: bytes) -> bytes | None:
        """Return the answer to a frame that asks about the queue; None for any other frame."""
        return None

    # Car parks, whose customers cannot leave by themselves.

    def stay_of_request(self, memory: DialogueState) -> bytes | None:
        """Return the id of the recorded stay that a request is about, once it is answered.

        Return empty bytes for a car inside that has no record, and None for any other car. The
        answer to a car inside may change the car park's state. So only its latest offer can be
        accepted, and its repeated request is not passed to `offer_or_refuse` again.
        """
        return None

    def forget_offer(self, dialogue: bytes) -> None:
        """Forget what was noted for a car inside, because nobody has accepted its offer."""

    def grant_deferral(self, terms: Terms) -> Deferral | None:
        """Let a customer leave now and pay later; return None if it must pay first."""
        return None

    async def let_go(self, memory: DialogueState) -> None:
        """Let a customer with a signed payment leave, although the ledger has not answered yet.

        `free` is called after the ledger's answer, whatever it is.
        """

    # Toll gates that may open while the node is offline.

    @property
    def patience_s(self) -> float | None:
        """How long the node may take before `trust_or_refuse`; None for ever. [real s]"""
        return None

    def trust_or_refuse(self, memory: DialogueState) -> Refusal | None:
        """Trust a toll's payment, or return a refusal for the log."""
        return Refusal("this gate trusts nobody")

    def closed(self, memory: DialogueState) -> None:
        """Record how a toll's dialogue has ended."""
