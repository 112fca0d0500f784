"""The book of a kiosk's prepaid cards: what it stores, and what follows from that.

A card has a secret *code*, a keyed *hash* of it under which it is stored, and a public *number*,
with which staff names it. A card's money is either its balance, or *held* for a running sale.

Each change that brings money in or takes it out, and each action of the staff, is a *booking*.
Bookings are never changed or deleted. They are saved together with the balances, so that

    on cards + held = made + refunded - spent - paid out

The left side comes from the cards and the right side from the bookings, so the sum is a real check.
`PrepaidCards` writes the book; this module only reads it.
"""

from collections import Counter
from collections.abc import Mapping
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple, Self, TypeVar

import msgspec

from tangleway.runtime import JournalDamagedError, JournalReader
from tangleway.runtime.journal.note_kinds import NoteKind

ValueT = TypeVar("ValueT")

BALANCE_NOTE = NoteKind("kiosk card/", int)
"""The prefix of a card's balance; its hash follows."""


NUMBER_LENGTH = 8
"""A card's number is this many digits of its hash. Unlike a serial number, it is not used again
after a restore, and a typing error names no other card. [hexadecimal digits]"""


class CardState(StrEnum):
    """Whether a card can pay."""

    ACTIVE = "active"
    BLOCKED = "blocked"
    """It pays nothing and keeps its money, until staff unblocks it."""
    CLOSED = "closed"
    """It never pays again. A late refund can still reach it, and is then paid out."""


class Transfer(msgspec.Struct, frozen=True, kw_only=True):
    """Money that a visitor has moved between two cards, so that both pay for one purchase."""

    at_us: int
    """[µs since the Unix epoch]"""
    amount: int
    """Negative on the card that has given it. [base units]"""


class ChangeKind(StrEnum):
    """What staff have done with a card."""

    MADE = "made"
    PAID_OUT = "paid out"
    JOINED = "joined"
    CLOSED = "closed"


class StaffChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A booking of the staff, as a card's page lists it."""

    kind: ChangeKind
    at_us: int
    """[µs since the Unix epoch]"""
    amount: int = 0
    """What it has added to the balance; negative for what it has taken. [base units]"""
    other: str = ""
    """For joined cards: the hash of the other one."""


class Card(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What is stored about a card, apart from its balance."""

    state: CardState = CardState.ACTIVE
    group: str = ""
    """The price group of its owner; empty for the public price."""
    joined_to: str = ""
    """The hash of the card that got its money, and gets all money that is returned later."""
    transfers: tuple[Transfer, ...] = ()
    """Its latest transfers, the oldest first. Its page lists them without reading the book."""
    changes: tuple[StaffChange, ...] = ()
    """The same for what staff have done with it."""


CARD_NOTE = NoteKind("kiosk card details/", Card)
"""The prefix of a `Card`; its hash follows."""


class Fate(StrEnum):
    """The state of a reservation."""

    OPEN = "open"
    CAPTURED = "captured"
    REFUNDED = "refunded"
    RELEASED = "released"


class Reservation(msgspec.Struct, frozen=True, kw_only=True):
    """The book's line for a sale: the money of a card that is or was held for it."""

    card: str
    amount: int
    """[base units]"""
    fate: Fate = Fate.OPEN
    refunded: int | None = None
    """The total of its refunds; None before the first, or if it is unknown. [base units]"""


RESERVATION_NOTE = NoteKind("kiosk reservation/", Reservation)
"""The prefix of a `Reservation`; the sale's number follows."""


class BookingKind(StrEnum):
    """What a booking records."""

    MADE = "made"
    CARRIED_OVER = "carried over"
    """A card of a release without this book, with the money that it had left."""
    SPENT = "spent"
    REFUNDED = "refunded"
    PAID_OUT = "paid out"
    CORRECTED = "corrected"
    """Money that cards have spent while a release without this book ran; negative for refunds."""
    JOINED = "joined"
    """Money has moved to another card: all of it, or the share of one payment."""
    BLOCKED = "blocked"
    UNBLOCKED = "unblocked"
    CLOSED = "closed"


OWED_SIGNS = {
    BookingKind.MADE: 1,
    BookingKind.CARRIED_OVER: 1,
    BookingKind.REFUNDED: 1,
    BookingKind.SPENT: -1,
    BookingKind.CORRECTED: -1,
    BookingKind.PAID_OUT: -1,
}
"""Whether a booking's amount raises or lowers what is owed; other kinds leave it as it is."""


class CardBooking(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One line of the book."""

    kind: BookingKind
    at_us: int
    """[µs since the Unix epoch]"""
    card: str = ""
    """The card's hash; empty for a correction."""
    amount: int = 0
    """[base units]"""
    into: str = ""
    """For joined cards: the hash of the card that got the money."""
    by: str = ""
    """The member of staff; empty for what a visitor or the kiosk itself has done."""
    reason: str = ""

    @property
    def owed_change(self) -> int:
        """How much more the kiosk owes to the owners of cards afterwards. [base units]"""
        return OWED_SIGNS.get(self.kind, 0) * self.amount

    @property
    def numbers(self) -> tuple[str, str]:
        """The public numbers of `card` and `into`."""
        return number_of(self.card), number_of(self.into)


BOOKING_NOTE = NoteKind("kiosk booking/", CardBooking)
"""The prefix of a `CardBooking`; its serial number follows."""

BOOK_NOTES = (BALANCE_NOTE, CARD_NOTE, RESERVATION_NOTE, BOOKING_NOTE)


class CardTotals(msgspec.Struct, frozen=True, kw_only=True):
    """Both sides of the book's sum. [base units]"""

    on_cards: int
    held: int
    made: int
    refunded: int
    spent: int
    paid_out: int

    @classmethod
    def of(
        cls, sums: Counter[BookingKind], *, on_cards: int, held: Mapping[str, Reservation]
    ) -> Self:
        """Return the totals for the sums of all bookings, and the open reservations."""
        return cls(
            on_cards=on_cards,
            held=sum(each.amount for each in held.values()),
            made=sums[BookingKind.MADE] + sums[BookingKind.CARRIED_OVER],
            refunded=sums[BookingKind.REFUNDED],
            spent=sums[BookingKind.SPENT] + sums[BookingKind.CORRECTED],
            paid_out=sums[BookingKind.PAID_OUT],
        )

    @property
    def owed(self) -> int:
        """What the kiosk owes to the owners of all cards."""
        return self.on_cards + self.held

    @property
    def difference(self) -> int:
        """How much less the cards have than the bookings say; 0 if the sum holds."""
        return self.made + self.refunded - self.spent - self.paid_out - self.owed


class ListedCard(msgspec.Struct, frozen=True, kw_only=True):
    """A card as staff sees it."""

    number: str
    state: CardState
    group: str
    balance: int
    """[base units]"""
    held: int
    """[base units]"""
    first: CardBooking
    """The booking with which it was made or carried over."""


class BookSummary(NamedTuple):
    """The sums of a `CardBook`."""

    totals: CardTotals
    held: dict[str, Reservation]
    """The open reservations, by the number of their sale."""
    has_carried_over: bool
    """Whether some cards are older than the book."""


class CardBook(NamedTuple):
    """All cards and bookings at one moment."""

    cards: list[ListedCard]
    """The cards, oldest first."""
    bookings: list[CardBooking]
    """The bookings, oldest first."""
    held: dict[str, Reservation]
    """The open reservations, by the number of their sale."""

    @classmethod
    def of(cls, notes: Mapping[str, bytes]) -> Self:
        """Return the book from the journal entries with the prefixes `BOOK_NOTES`.

        Raises:
            JournalDamagedError: An entry cannot be read.
        """
        stored = decoded(notes, CARD_NOTE, Card)
        held = _open_reservations(notes)
        held_by_card = _sums_by_card(held)
        bookings = list(decoded(notes, BOOKING_NOTE, CardBooking).values())

        beginnings = {BookingKind.MADE, BookingKind.CARRIED_OVER}
        first = {each.card: each for each in bookings if each.kind in beginnings}
        unbooked = CardBooking(kind=BookingKind.MADE, at_us=0)  # The sum then shows the damage.
        cards = [
            ListedCard(
                number=number_of(card),
                state=stored.get(card, Card()).state,
                group=stored.get(card, Card()).group,
                balance=balance,
                held=held_by_card[card],
                first=first.get(card, unbooked),
            )
            for card, balance in decoded(notes, BALANCE_NOTE, int).items()
        ]
        return cls(sorted(cards, key=lambda each: each.first.at_us), bookings, held)

    @property
    def summary(self) -> BookSummary:
        has_carried_over = any(each.kind is BookingKind.CARRIED_OVER for each in self.bookings)
        return BookSummary(self.totals, self.held, has_carried_over)

    @property
    def totals(self) -> CardTotals:
        sums = Counter[BookingKind]()
        for booking in self.bookings:
            sums[booking.kind] += booking.amount
        on_cards = sum(each.balance for each in self.cards)
        return CardTotals.of(sums, on_cards=on_cards, held=self.held)


def number_of(card: str) -> str:
    """Return the public number for a card's hash."""
    return card[:NUMBER_LENGTH]


def stored_card_book(folder: Path) -> CardBook:
    """Return the book in a kiosk's folder `data`. The kiosk may be running.

    Raises:
        JournalUnavailableError: The journal cannot be read.
        JournalDamagedError: It is damaged.
    """
    with JournalReader(folder / "journal.db") as journal:
        return CardBook.of(journal.named_notes(*BOOK_NOTES))


def decoded(notes: Mapping[str, bytes], prefix: str, kind: type[ValueT]) -> dict[str, ValueT]:
    """Return the entries with a prefix, by the rest of their names and in that order.

    Raises:
        JournalDamagedError: An entry cannot be read.
    """
    names = sorted(name for name in notes if name.startswith(prefix))
    decoder = msgspec.json.Decoder(kind)
    try:
        return {name.removeprefix(prefix): decoder.decode(notes[name]) for name in names}
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise JournalDamagedError(
            "the book of prepaid cards cannot be read: restore the kiosk's journal"
        ) from error


def _open_reservations(notes: Mapping[str, bytes]) -> dict[str, Reservation]:
    reservations = decoded(notes, RESERVATION_NOTE, Reservation)
    return {sale: each for sale, each in reservations.items() if each.fate is Fate.OPEN}


def _sums_by_card(reservations: Mapping[str, Reservation]) -> Counter[str]:
    sums = Counter[str]()
    for each in reservations.values():
        sums[each.card] += each.amount
    return sums
