"""Sells messages: buyers that pay get the keys, segment by segment.

The keys are encrypted for the buyers' account keys, so a sold channel needs no list of subscribers.
A buyer is billed for all messages of the segments whose keys it got. It gets no further key while a
voucher is missing, so neither side risks more than agreed.

If an account has several agreements, what it owes in all of them counts. No key is given before the
amount due at the start is paid.

*Slice* has two meanings here. In names with messages or keys, it is a segment of the channel. The
`slice_amount` of an agreement is what a buyer may owe, as in every sale.
"""

import asyncio
import math
from collections import Counter as Sums
from dataclasses import dataclass, field

from tangleway.extras.channels.publisher import Publisher
from tangleway.extras.channels.readers import Reader
from tangleway.negotiation import (
    Cfp,
    Counter,
    DialogueEnd,
    DialogueState,
    Element,
    ElementKind,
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
from tangleway.runtime import BaseSeller, Clock, DeliveryState, PlaceOffers, ServiceTime

MESSAGES_PER_SLICE = 20
"""Number of messages in a segment of a sold channel. Each key is for one segment, so this limits
what a buyer can read without paying."""

SLICES_OPEN = 4
"""Maximum number of segments (groups of messages) that a buyer has not paid for: one is in
progress, and vouchers for the earlier ones are on their way."""

MESSAGES_UNBILLED_MAX = SLICES_OPEN * MESSAGES_PER_SLICE // 2
"""Number of unbilled messages after which the buyer gets a bill at once. So its voucher arrives
before the buyer needs the next key."""

MESSAGES_USUAL = 1_000
"""Default number of messages in a sale."""

LASTS_S = 86_400
"""Maximum duration of a sale, unless the settings say otherwise. It is a day, because messages may
be rare. [s]"""

KEPT_S = 60.0
"""How long a buyer may take to reserve the money after the seller has accepted. [s]"""


@dataclass(slots=True)
class _Subscription:
    """The state of one buyer."""

    buyer: Reader
    terms: Terms
    time: ServiceTime = field(default_factory=ServiceTime)
    messages: int = 0
    """Number of messages that the buyer can decrypt with the keys that it has got."""
    is_on: bool = False
    """Whether the buyer gets further keys, if it has paid enough."""
    is_opened: bool = False
    """Whether the buyer's messages were counted for the first time. The bill starts with this
    count."""
    memory: DialogueState | None = None
    """The state of the buyer's dialogue, with its vouchers."""
    billed: int = 0
    """Number of messages that have been billed."""
    bill_due: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when there are many messages that have not been billed yet."""

    @property
    def vouched(self) -> int:
        """The amount of the buyer's vouchers. [base units]"""
        return 0 if self.memory is None else self.memory.vouched_amount

    @property
    def unpaid(self) -> int:
        """The cost of delivered messages that no voucher pays for yet. [base units]"""
        return max(0, self.terms.tariff.cost(Usage(messages=self.messages)) - self.vouched)

    @property
    def unconfirmed(self) -> int:
        """The number of delivered messages whose arrival no voucher has confirmed."""
        if self.memory is None:
            return self.messages
        signed = self.memory.agreed_bill.usage.messages
        return self.messages - signed + min(signed, self.memory.messages_missing)

    @property
    def may_miss_too_many(self) -> bool:
        """Whether the buyer could lose more than a slice if it got another segment."""
        return self.unconfirmed > (SLICES_OPEN - 1) * MESSAGES_PER_SLICE

    @property
    def has_all(self) -> bool:
        """Whether the buyer has the keys of all agreed messages."""
        return self.messages >= (self.terms.limits.messages_max or math.inf)


class DataSeller(BaseSeller):
    """The sales of a channel.

    It has two callers. The publishing side calls `publish` for each message, and `readers` at the
    start of each segment. The seller's sales call `offer_or_refuse`, `reserve_or_refuse`, `arrived`
    and `deliver`; then `read` for each bill, and `pause` while a voucher is missing; at last
    `end` and `free`.

    Args:
        price: Price of a thousand messages. [base units]
        clock: Real time and simulated time.
        account: The publisher's account key.
        outage_s: How long the node or the publisher may be offline before the publisher loses
            money. [real s]
    """

    has_bursts = True

    def __init__(self, *, price: int, clock: Clock, account: bytes, outage_s: int = 0) -> None:
        element = Element(kind=ElementKind.MESSAGES, price=price)
        self._tariff = Tariff(elements=(element,))
        self._clock = clock
        self._offers = PlaceOffers(
            "channel", clock, seller=account, kept_s=KEPT_S, idle_s=0, outage_s=outage_s
        )
        self._subscriptions: dict[bytes, _Subscription] = {}
        self._served: tuple[_Subscription, ...] = ()
        """The buyers that have the key of the current segment."""
        self._left_unpaid = Sums[str]()
        """What each account owes from purchases that have ended. [base units]"""
        self._needs_new_key = False
        self._published = 0
        self.channel = ""
        """The channel's name, as offers contain it."""

    def readers(self, _now_us: int) -> tuple[Reader, ...]:
        """Return the buyers that get the key of the channel's next messages: those that pay."""
        self._served = self._paying_subscriptions()
        buyers = (subscription.buyer for subscription in self._served)
        return tuple({buyer.key: buyer for buyer in buyers}.values())

    def _paying_subscriptions(self) -> tuple[_Subscription, ...]:
        """Return the buyers that have paid enough to get another segment."""
        unpaid = self._left_unpaid.copy()
        for subscription in self._subscriptions.values():
            unpaid[subscription.buyer.key] += subscription.unpaid
        return tuple(
            subscription
            for subscription in self._subscriptions.values()
            if subscription.is_on and not subscription.has_all
            if self._has_paid_enough(subscription, unpaid[subscription.buyer.key])
        )

    def _has_paid_enough(self, subscription: _Subscription, unpaid: int) -> bool:
        """Return whether a buyer has paid enough to get the next segment.

        The dialogue also pauses buyers that do not pay, but it only checks at intervals. A
        publisher that was delayed may send many messages between two checks.

        Args:
            subscription: The buyer's state.
            unpaid: What the buyer's account owes in all agreements. [base units]
        """
        if subscription.vouched < subscription.terms.tariff.cost(Usage()):
            return False
        slice_cost = self._tariff.cost(Usage(messages=MESSAGES_PER_SLICE))
        # A buyer that is offline would otherwise lose its advance, and owe a further slice.
        if slice_cost and subscription.may_miss_too_many:
            return False
        return not unpaid or unpaid + slice_cost <= subscription.terms.slice_amount

    def record_absence(self, publisher: Publisher) -> None:
        """Notify the present buyers that the source was interrupted; later ones miss nothing."""
        if self._subscriptions:
            publisher.record_absence()

    def publish(self, publisher: Publisher, content: bytes, topic: str = "") -> None:
        """Publish a message, and add it to the bills of all buyers that have its key.

        Raises:
            MessageTooLargeError: The message cannot be sent, and costs nothing.
        """
        # With the key of this segment, a former buyer could continue to read for free.
        if self._needs_new_key:
            self._needs_new_key = False
            publisher.end_slice()

        publisher.publish(content, topic)
        self._published += 1
        for subscription in self._served:
            subscription.messages += 1
            # The next message is no longer included.
            self._needs_new_key = self._needs_new_key or subscription.has_all
            if subscription.messages - subscription.billed >= MESSAGES_UNBILLED_MAX:
                subscription.bill_due.set()

    @property
    def status(self) -> dict[str, object]:
        """Telemetry as JSON values."""
        buyers = len(self._subscriptions)
        return {
            "published": self._published,
            "readers": len(self._paying_subscriptions()),
            "buyers": buyers,
        }

    async def open(self) -> None:
        """Do nothing: the channel is open while its publisher runs."""

    async def close(self) -> None:
        """Give no further keys."""
        self._subscriptions.clear()

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for the requested number of messages, at the channel's price."""
        if call.service is not Service.DATA:
            return Refusal(f"this channel does not sell {call.service}")
        return self._offers.offer_or_refuse(
            memory,
            call.needs,
            counter,
            place=self.channel,
            tariff=self._tariff,
            limits_of=_limits,
            slice_of=_slice_amount,
        )

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Accept a buyer; the number of buyers is unlimited."""
        if terms.dialogue not in self._subscriptions:
            name = f"{terms.buyer.hex()[:8]}…"
            buyer = Reader(name=name, key=terms.buyer.hex(), purpose="bought")
            self._subscriptions[terms.dialogue] = _Subscription(buyer, terms)
        return None

    def restore(self, memory: DialogueState) -> None:
        """Continue to serve a buyer whose dialogue was interrupted by a restart."""
        if memory.terms is not None:
            self.reserve_or_refuse(memory.terms)
            subscription = self._subscriptions[memory.dialogue]
            subscription.memory = memory
            subscription.is_opened = memory.first is not None
            if memory.latest is not None:
                subscription.messages = memory.latest.messages or 0

    async def arrived(self, memory: DialogueState) -> None:
        """Link a buyer's dialogue to its subscription.

        The vouchers in it show whether the buyer pays.
        """
        self._subscriptions[memory.dialogue].memory = memory

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Start to give keys to a buyer, from the next segment on."""
        subscription = self._subscriptions[terms.dialogue]
        if not subscription.is_on:
            subscription.is_on = True
            subscription.time.go_on(self._clock.story_s())

    async def pause(self, terms: Terms) -> None:
        """Give the buyer no new key until a voucher arrives.

        The buyer can still read the current segment to its end.
        """
        subscription = self._subscriptions[terms.dialogue]
        subscription.is_on = False
        subscription.time.pause(self._clock.story_s())

    async def read(self, terms: Terms) -> Reading:
        """Return the number of messages for which the buyer has received keys."""
        subscription = self._subscriptions[terms.dialogue]
        now_us = self._clock.now_us()
        time_s = math.floor(subscription.time.at_s(self._clock.story_s()))
        if not subscription.is_opened:  # some messages may have been sent already: they count
            subscription.is_opened = True
            return Reading(at_us=now_us, time_s=time_s)
        subscription.billed = subscription.messages
        subscription.bill_due.clear()
        return Reading(at_us=now_us, time_s=time_s, messages=subscription.messages)

    def delivery_state(self, terms: Terms) -> DeliveryState:
        """Return whether a buyer gets no key until it confirms the earlier messages."""
        subscription = self._subscriptions.get(terms.dialogue)
        return DeliveryState(holds_back=subscription is not None and subscription.may_miss_too_many)

    async def much_came(self, terms: Terms) -> None:
        """Wait until the buyer should be billed early, because many messages were sent."""
        await self._subscriptions[terms.dialogue].bill_due.wait()

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """Stop sending keys to the buyer, and return the final number of messages."""
        await self.pause(terms)
        self._needs_new_key = True
        return await self.read(terms)

    async def free(self, terms: Terms, end: DialogueEnd | None) -> None:
        """Delete the state of a buyer's subscription.

        The buyer's debt still counts as long as it has other subscriptions.
        """
        subscription = self._subscriptions.pop(terms.dialogue, None)
        if subscription is None:
            return
        key = subscription.buyer.key
        if any(other.buyer.key == key for other in self._subscriptions.values()):
            self._left_unpaid[key] += subscription.unpaid
        else:
            del self._left_unpaid[key]


def _limits(
    needs: Needs, tariff: Tariff, *, amount_cap: int | None = None, **_others: int
) -> Limits | None:
    """Return the limits of a sale (messages, time and amount).

    Return None if the buyer has too little money for the start.
    """
    messages = needs.messages or MESSAGES_USUAL
    usage = Usage(messages=messages + SLICES_OPEN * MESSAGES_PER_SLICE)
    amount = amount_to_hold(tariff, usage, cap=amount_cap)
    limits = Limits(messages_max=messages, time_s_max=needs.time_s or LASTS_S, amount_max=amount)
    return limits if amount >= _slice_amount(tariff, limits) else None


def _slice_amount(tariff: Tariff, limits: Limits) -> int:
    """Return the amount that the buyer may owe before its next voucher. [base units]"""
    return min(
        limits.amount_max, max(1, tariff.cost(Usage(messages=SLICES_OPEN * MESSAGES_PER_SLICE)))
    )
