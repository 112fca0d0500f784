"""Sessions: the messages between a buyer and a seller, from the first offer to the last voucher.

Both sides publish their dialogue. A message that one side has sent and the other has received
appears once; if only the sender has published it, the message or its telemetry was lost.
"""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import msgspec

from tangleway.dashboard.model.choices import ComparedOffer
from tangleway.dashboard.model.numbers import whole
from tangleway.dashboard.plain_text import LINE_LENGTH_MAX, NAME_LENGTH_MAX, plain
from tangleway.negotiation import ElementKind, describe

SESSIONS_KEPT = 2_000
"""Maximum number of sessions kept; the oldest finished ones are deleted first."""

MOVES_KEPT = 200
"""Maximum number of messages kept per session: enough for the whole negotiation and a hundred
partial payments."""

DETAILED_SALES_KEPT = 50
"""Number of ended sales that keep their meter values and vouchers, about 100 kB for each."""

STAGES = {
    "new": "asks",
    "called": "asks",
    "offered": "bargains",
    "countered": "bargains",
    "accepted": "agrees",
    "confirmed": "agreed",
    "holding": "agreed",
    "held": "agreed",
    "started": "active",
    "delivering": "active",
    "stopping": "pays",
    "closing": "pays",
    "settled": "paid",
    "refused": "not agreed",
    "rejected": "not agreed",
    "expired": "not agreed",
    "cancelled": "cancelled",
    "no_show": "no show",
    "failed": "failed",
    "released": "no bill",
    "reclaimed": "taken back",
    "unpaid": "unpaid",
    "unknown": "not seen",
}
"""The text that tables show for each state of a session. The states must stay in chronological
order: late reports are recognized by it."""

WITHOUT_AGREEMENT = frozenset(
    {"new", "called", "offered", "countered", "refused", "rejected", "expired"}
)
"""The states of a negotiation that is open, or has ended without an agreement."""

UNKNOWN = "unknown"
"""The state of a session whose end the viewer has missed. A later message replaces it."""

NO_POWER = "no power"
"""The stage of a running charge whose car is waiting or idle."""

SELLING = "selling"
"""The stage of a running charge whose car gives energy to the site."""

BARGAINING = frozenset({"offered", "countered"})
"""States of a session while buyer and seller negotiate. The session may change between them several
times."""

BROKEN = frozenset({"failed", "unpaid", "reclaimed"})
"""States in which one side did not get what was agreed."""

WANTED = {"Wh": "energy_wh", "s": "time_s"}
"""Field of a call for proposals that contains the wanted quantity, by the quantity's unit."""


class Move(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A message of a session."""

    by: str
    """`buyer` or `seller`."""
    number: int
    """The message's serial number, counted for each side."""
    name: str
    """The type of the message, such as `cfp`, `propose` or `counter`."""
    at_us: int
    """When the message was sent (by the sender's clock) or received (by the receiver's clock).
    [µs]"""
    body: dict[str, Any] = {}
    """The message's content, shortened."""
    is_sent: bool = False
    """Whether the sender has reported the message in its telemetry."""
    is_heard: bool = False
    """Whether the receiver has reported the message in its telemetry."""

    @property
    def reason(self) -> str:
        """The reason that the message gives, if any."""
        return plain(self.body.get("reason"), LINE_LENGTH_MAX)

    @property
    def is_first_reading(self) -> bool:
        """Whether it has the meter's registers at the start, from which quantities count."""
        return self.name == "meter" and self.body.get("index") == 0 and "energy_wh" in self.body

    def price(self, service: str) -> int | None:
        """Return the price that this message contains for a service, or None. [base units]"""
        prices = self.body.get("prices")
        price = prices.get(describe(service).priced_by) if isinstance(prices, dict) else None
        return whole(price) if isinstance(price, int) else None

    @property
    def extras(self) -> "PriceExtras":
        """The starting fee and the minimum price in an offer."""
        prices = self.body.get("prices")
        named = prices if isinstance(prices, dict) else {}
        return PriceExtras(whole(named.get(ElementKind.FLAT)), whole(self.body.get("minimum")))


class PriceExtras(NamedTuple):
    """The parts of a price that do not depend on the delivered quantity."""

    fee: int = 0
    """The fee that is paid once, at the start. [base units]"""
    minimum: int = 0
    """The lowest possible total price. It is due even if almost nothing is delivered. [base
    units]"""


class ShownSession(msgspec.Struct, kw_only=True):
    """One purchase, merged from the telemetry of its buyer and its seller.

    `state` only moves forward through `STAGES`, except between the two in `BARGAINING`, and is
    fixed once `ended` is set. Money is first `billed`, then `vouched` for, and at the end `paid`.
    """

    dialogue: str
    """Id of the dialogue between buyer and seller."""
    receipt: str = ""
    """The number of its receipt; empty in old recordings."""
    service: str = ""
    """The service, one of `Service`."""
    buyer: str = ""
    """The buyer's name, or the start of its key if unknown."""
    seller: str = ""
    """The seller's name, or the start of its key if unknown."""
    state: str = "new"
    ended: bool = False
    """Whether the buyer or the seller has reported the end of the session."""
    reason: str = ""
    """The reason for the end of the session."""
    place: str = ""
    """The outlet, bay or gate."""
    unit: str = ""
    """Unit of the delivery."""
    quantity: int = 0
    """The quantity on the bill."""
    metered: int = 0
    """The quantity at the latest meter reading, which may not be billed yet."""
    running_cost: int | None = None
    """The cost at that reading, if the site's socket has reported it. [base units]"""
    outlet_state: str = ""
    """The state of a running charge's outlet, if the site's socket has reported it."""
    has_power: bool = True
    """False while the seller's telemetry shows no power at the outlet."""
    selling_w: int = 0
    """The power that the site takes from the car, according to its telemetry. [W]"""
    sold_wh: int = 0
    """The energy that the car has sold to the site. [Wh]"""
    lost_wh: int = 0
    """The energy that the car buys in addition, to replace that. [Wh]"""
    earned: int = 0
    """What the site has paid the car. It is not deducted from the bill. [base units]"""
    billed: int = 0
    """The bill so far. [base units]"""
    vouched: int = 0
    """Amount covered by vouchers. [base units]"""
    paid: int = 0
    """Amount paid on the ledger. [base units]"""
    unearned: int = 0
    """The unused part of an advance, which the seller refunds. [base units]"""
    slice_amount: int = 0
    """Largest amount that the seller delivers before it needs another voucher. [base units]"""
    is_final: bool = False
    """Whether a quorum has signed the payment."""
    counters: int = 0
    """Number of counter-offers."""
    hold: str = ""
    """Id of the HOLD record, which reserves the buyer's money on the ledger."""
    transactions: tuple[str, ...] = ()
    """Ids of the session's transactions."""
    moves: list[Move] = []
    """The session's messages, oldest first."""
    compared: tuple[ComparedOffer, ...] = ()
    """The offers among which the buyer has chosen this one, which comes first."""
    forgotten: int = 0
    """Number of deleted messages."""
    opened_us: int = 0
    """When the session began, by the viewer's clock. If its telemetry lacks that,
    when the viewer first received telemetry about it. [µs]"""
    since_us: int = 0
    """When the viewer received the session's current state. [µs]"""
    is_booked: bool = False
    """Whether its state and its figures are those of the seller's journal."""
    last_known_state: str = ""
    """The state before it became `UNKNOWN`."""
    is_doubted: bool = False
    """Whether the log says that it is stuck or unpaid."""
    heard_us: int = 0
    """When the viewer last received anything about the session. [µs]"""

    @property
    def number(self) -> str:
        """The name under which the session is shown: the number of its receipt, if known."""
        return self.receipt or self.dialogue[:NUMBER_DIGITS]

    @property
    def delivered(self) -> int:
        """The quantity that screens show: the latest reading, and in the end the bill's."""
        return self.quantity if self.ended else max(self.quantity, self.metered)

    @property
    def cost(self) -> int:
        """The amount that screens show. [base units]"""
        if self.ended or self.running_cost is None:
            return self.paid - self.unearned if self.paid else self.billed
        return self.running_cost

    @property
    def is_quote(self) -> bool:
        """Whether the buyer has not accepted an offer, as far as the viewer has heard."""
        state = self.last_known_state if self.state == UNKNOWN else self.state
        return state in WITHOUT_AGREEMENT and all(move.name != "accept" for move in self.moves)

    @property
    def open_amount(self) -> int:
        """Part of the bill that no voucher covers yet. [base units]"""
        return max(0, self.billed - self.vouched)

    @property
    def price(self) -> int | None:
        """The latest offered price. [base units]"""
        named = (move.price(self.service) for move in reversed(self.moves))
        return next((price for price in named if price is not None), None)

    @property
    def extras(self) -> PriceExtras:
        """The starting fee and the minimum price in the seller's latest offer.

        Both are 0 for services that are paid at once, such as tolls.
        """
        if describe(self.service).paid_at_once:
            return PriceExtras()
        offers = (move.extras for move in reversed(self.moves) if move.name == "propose")
        return next(offers, PriceExtras())

    @property
    def asked(self) -> int | None:
        """The seller's first price. [base units]"""
        named = (move.price(self.service) for move in self.moves if move.by == "seller")
        return next((price for price in named if price is not None), None)

    @property
    def wanted(self) -> int:
        """Quantity that the buyer asked for, in the unit of the delivery; 0 if unknown."""
        # The order of a car that sells also has room to replace all that it offers.
        ordered = self._call.get(WANTED.get(describe(self.service).unit, ""))
        return whole(self._call.get("wanted_wh", ordered))

    @property
    def offered_wh(self) -> int:
        """The most energy that the car would sell. [Wh]"""
        return whole(self._call.get("offered_wh"))

    @property
    def _call(self) -> Mapping[str, Any]:
        return next((move.body for move in self.moves if move.name == "cfp"), {})

    @property
    def vouchers(self) -> list[Move]:
        """The stored vouchers, oldest first."""
        return [move for move in self.moves if move.name == "voucher"]

    def update(self, fields: Mapping[str, Any], at_us: int) -> bool:
        """Update the session with one side's telemetry; return whether its state has changed.

        Buyer and seller both report, and one may be late. So a quantity smaller than the known one
        is ignored, and so is a state that comes after the end.

        Args:
            fields: The telemetry.
            at_us: When it was received. [µs]
        """
        self.heard_us = at_us
        if age_us := whole(fields.get("age_us")):
            self.opened_us = min(self.opened_us, max(1, at_us - age_us))
        self.service = plain(fields.get("service"), NAME_LENGTH_MAX) or self.service
        self.place = plain(fields.get("place"), NAME_LENGTH_MAX) or self.place
        self.receipt = plain(fields.get("receipt"), NAME_LENGTH_MAX) or self.receipt
        self.unit = plain(fields.get("unit"), NAME_LENGTH_MAX) or self.unit

        for name in ADDED_TO_JOURNAL if self.is_booked else TOTALS:
            setattr(self, name, max(getattr(self, name), whole(fields.get(name))))
        self.slice_amount = max(self.slice_amount, whole(fields.get("slice")))
        self.is_final = self.is_final or fields.get("final") is True
        self.hold = plain(fields.get("hold"), ID_LENGTH_MAX) or self.hold
        self.transactions = tuple(dict.fromkeys((*self.transactions, *_transaction_ids(fields))))

        state = plain(fields.get("state"), NAME_LENGTH_MAX)
        if state and self.state == UNKNOWN:
            self.state = "new"
            self.ended = False
            self.reason = ""
        if not state or state == self.state or self.ended or self._is_earlier(state):
            return False
        self.state = state
        self.since_us = at_us
        self.ended = fields.get("ended") is True
        self.reason = plain(fields.get("reason"), LINE_LENGTH_MAX) or self.reason
        return True

    def book(self, fields: Mapping[str, Any]) -> None:
        """End the session with the fields of a `RunSale`."""
        if not self.ended or self.state == UNKNOWN:
            self.since_us = fields["ended_us"]
        for name in ("receipt", "service", "buyer", "seller", "place", "state", "unit"):
            setattr(self, name, plain(fields[name], NAME_LENGTH_MAX))
        for name in set(TOTALS) - ADDED_TO_JOURNAL:
            setattr(self, name, whole(fields[name]))
        self.reason = plain(fields["reason"], LINE_LENGTH_MAX)
        self.ended = True
        self.is_booked = True

    def give_up(self) -> None:
        """Stop waiting for the session's end, whose message was lost."""
        self.last_known_state, self.state, self.ended = self.state, UNKNOWN, True
        self.reason = "this dashboard has missed its end"

    def add_message(self, fields: Mapping[str, Any], at_us: int) -> Move | None:
        """Add a message that one side has sent or received; return it if it is new.

        Args:
            fields: The telemetry about it.
            at_us: When that was received. [µs]
        """
        self.heard_us = at_us
        is_sent = fields.get("way") == "sent"
        role = fields.get("role")
        # The reporting side has sent the message, or has heard it from its partner.
        by = "buyer" if (role == "buyer") is is_sent else "seller"
        number = whole(fields.get("number"))
        name = plain(fields.get("performative"), 32)

        # Both sides report the message.
        for move in reversed(self.moves):
            if (move.by, move.number) == (by, number):
                move.is_sent = move.is_sent or is_sent
                move.is_heard = move.is_heard or not is_sent
                return None

        body = fields.get("body")
        sent_us = whole(fields.get("at_us"))
        move = Move(
            by=by,
            number=number,
            name=name,
            at_us=sent_us or at_us,
            body=body if isinstance(body, dict) else {},
            is_sent=is_sent,
            is_heard=not is_sent,
        )
        self.moves.append(move)
        self._drop_oldest_message()
        return move

    def forget_slices(self) -> None:
        """Delete the meter values and vouchers; the negotiation and the sums stay."""
        kept = [move for move in self.moves if move.name not in SLICES]
        self.moves, self.forgotten = kept, self.forgotten + len(self.moves) - len(kept)

    def _is_earlier(self, state: str) -> bool:
        """Return whether the session has already left this state; late reports still name it."""
        if {state, self.state} == BARGAINING or not STAGES.keys() >= {state, self.state}:
            return False
        order = list(STAGES)
        return order.index(state) < order.index(self.state)

    def _drop_oldest_message(self) -> None:
        """Delete the delivery's oldest message if there are too many; keep the negotiation."""
        if len(self.moves) > MOVES_KEPT:
            indexes = (
                index
                for index, move in enumerate(self.moves)
                if move.name in SLICES and not move.is_first_reading
            )
            del self.moves[next(indexes, 0)]
            self.forgotten += 1


SLICES = frozenset({"meter", "voucher"})
"""Types of messages that are sent once for each slice of a delivery."""

TOTALS = (
    *("quantity", "metered", "billed", "vouched", "paid", "unearned", "counters"),
    *("sold_wh", "lost_wh", "earned"),
)
"""The fields of a session's telemetry that only grow."""

ADDED_TO_JOURNAL = frozenset({"metered", "vouched", "counters", "lost_wh"})
"""Those of them that a `RunSale` lacks."""

NUMBER_DIGITS = 12
"""The length of a receipt's number. [characters]"""

ID_LENGTH_MAX = 64
"""Maximum length of an id. [characters]"""

TRANSACTIONS_MAX = 16
"""Maximum number of transactions of one session: a HOLD, the record that closes it, a credit note,
and failed attempts."""


def new_session(fields: Mapping[str, Any], at_us: int) -> ShownSession | None:
    """Return a new session for a telemetry message, or None if it has no dialogue id.

    Args:
        fields: The telemetry.
        at_us: When it was received. [µs]
    """
    dialogue = plain(fields.get("dialogue"), ID_LENGTH_MAX)
    if not dialogue:
        return None
    return ShownSession(dialogue=dialogue, opened_us=at_us, since_us=at_us, heard_us=at_us)


def stage(session: ShownSession) -> str:
    """Return the name of a session's state in tables."""
    if session.state == "delivering":
        if session.selling_w:
            return SELLING
        usual = describe(session.service).under_way if session.has_power else NO_POWER
        return session.outlet_state or usual
    return STAGES.get(session.state, session.state)


def _transaction_ids(fields: Mapping[str, Any]) -> Iterator[str]:
    """Yield the ids of transactions in a telemetry message."""
    names = fields.get("transactions")
    if isinstance(names, list | tuple):
        yield from filter(None, (plain(name, ID_LENGTH_MAX) for name in names[:TRANSACTIONS_MAX]))
