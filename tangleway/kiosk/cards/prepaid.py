"""The prepaid cards of a kiosk: each is a code on paper, with a balance.

The journal contains only a keyed hash of each code, so nobody who reads it can spend the money. An
argument `card` or `payer` is that hash, and `by` is the member of staff who acts. `book`
explains what is stored. Each method saves its changes and their bookings in one transaction.

A sale first *reserves* money, which leaves the card's balance. At its end, it *captures* its cost
or *releases* the reservation, and the rest goes back: to the card, or to the one that it was
*joined* to since.
"""

import asyncio
import hmac
import secrets
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

import msgspec
from msgspec.structs import replace

from ledger_core import InputError, format_money
from tangleway.kiosk.cards.book import (
    BALANCE_NOTE,
    BOOK_NOTES,
    BOOKING_NOTE,
    CARD_NOTE,
    NUMBER_LENGTH,
    RESERVATION_NOTE,
    BookingKind,
    BookSummary,
    Card,
    CardBook,
    CardBooking,
    CardState,
    CardTotals,
    ChangeKind,
    Fate,
    Reservation,
    StaffChange,
    Transfer,
    number_of,
)
from tangleway.kiosk.cards.booking_sums import SERIAL_DIGITS, booking_sums
from tangleway.kiosk.errors import NoBalanceError, ReservationDeclinedError
from tangleway.kiosk.reasons import Reason
from tangleway.runtime import Clock, Journal, JournalNotes, SystemClock
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName

LETTERS = "23456789ABCDEFGHJKMNPQRSTVWXYZ"
"""The characters of card codes; those that look alike are left out."""

CODE_LENGTH = 12
"""The length of a code, 59 bits: with a thousand guesses per second, it takes about ten thousand
years to find one of a thousand cards. [characters]"""

CODE_GROUP = 4
"""The number of characters between two hyphens."""

HASH_LENGTH = 32
"""The length of a keyed hash, 128 bits. [hexadecimal digits]"""

TRANSFERS_MAX = 90
"""How many transfers, and changes by staff, a card's page can list: one for each of its days."""

BOOKING_COUNT_NOTE = NoteKind("kiosk booking count", int)
"""The journal entry with the number of bookings."""


class _Change:
    """The journal entries and bookings that are saved together."""

    def __init__(self, now_us: int) -> None:
        self.now_us = now_us
        self.notes: dict[NoteName, bytes | None] = {}
        self.bookings: list[CardBooking] = []

    def set(self, name: NoteName, value: Card | Reservation | int) -> None:
        self.notes[name] = msgspec.json.encode(value)

    def listed(self, card: Card, kind: ChangeKind, *, amount: int = 0, other: str = "") -> Card:
        """Return a card whose page also lists this change."""
        new = StaffChange(kind=kind, at_us=self.now_us, amount=amount, other=other)
        return replace(card, changes=(*card.changes, new)[-TRANSFERS_MAX:])

    def book(self, kind: BookingKind, card: str, amount: int = 0, **texts: str) -> None:
        self.bookings.append(
            CardBooking(kind=kind, at_us=self.now_us, card=card, amount=amount, **texts)
        )


class PrepaidCards:
    """All prepaid cards of a kiosk.

    Args:
        journal: The journal with the cards.
        secret: The key for hashing the cards' codes. If it changes, the existing cards become
            invalid.
        clock: Dates the bookings; None for this machine's clock.
    """

    def __init__(self, journal: Journal, *, secret: bytes, clock: Clock | None = None) -> None:
        self._journal = journal
        self._secret = secret
        self._clock = clock or SystemClock()
        self._balances = JournalNotes(journal, BALANCE_NOTE)
        self._cards = JournalNotes(journal, CARD_NOTE)
        self._reservations = JournalNotes(journal, RESERVATION_NOTE)
        self._lock = asyncio.Lock()

    # What visitors do.

    async def find(self, code: str) -> str | None:
        """Return the card for a typed code, or None if there is none."""
        # One letter more than a code has, so that a code with extra letters stays wrong.
        card = self._hash(_letters_of(code).upper()[: CODE_LENGTH + 1])
        return card if await self._balances.get(card) is not None else None

    async def balance(self, card: str) -> int | None:
        """Return what a card can spend, or None if there is no such card. [base units]

        A blocked or closed card can spend nothing.
        """
        balance = await self._balances.get(card)
        if balance and not await self._is_active(card):
            return 0
        return balance

    async def details(self, card: str) -> tuple[Card, int]:
        """Return what is stored about a card, and its money even if it cannot spend that."""
        return await self._card(card), await self._balances.get(card) or 0

    async def joined_to(self, card: str) -> set[str]:
        """Return the cards whose money staff has moved to a card, directly or through others."""
        joined = [key for key, each in (await self._cards.all()).items() if each.joined_to]
        return {each for each in joined if await self.receiver_of(each) == card}

    async def receiver_of(self, card: str) -> str:
        """Return the card that gets money which is returned to a card."""
        while joined_to := (await self._card(card)).joined_to:
            card = joined_to
        return card

    async def group_of(self, payer: str) -> str:
        """See `GroupedPayments`."""
        return (await self._card(payer)).group

    async def top_up(self, card: str, *, source: str, balance: int, at_most: int) -> None:
        """Move as much from another card as a card lacks of a balance. A repetition moves nothing.

        Args:
            at_most: The most that the owner has agreed to move. [base units]

        Raises:
            ReservationDeclinedError: One of the cards is unknown, blocked or closed.
        """
        async with self._changing() as change:
            available = await self._balance_or_refuse(source)
            before = await self._balance_or_refuse(card)
            moved = min(available, at_most, balance - before)
            if moved <= 0 or source == card:
                return
            change.set(BALANCE_NOTE + source, available - moved)
            change.set(BALANCE_NOTE + card, before + moved)
            change.book(BookingKind.JOINED, source, moved, into=card, reason="shared payment")
            for each, amount in ((source, -moved), (card, moved)):
                stored = await self._card(each)
                transfers = (*stored.transfers, Transfer(at_us=change.now_us, amount=amount))
                change.set(CARD_NOTE + each, replace(stored, transfers=transfers[-TRANSFERS_MAX:]))

    # What sales do.

    async def reserve(self, sale: str, payer: str, amount: int) -> int:
        """See `Payments`."""
        async with self._changing() as change:
            if (before := await self._reservations.get(sale)) is not None:
                if before.fate is not Fate.OPEN:
                    raise ReservationDeclinedError(Reason.SALE_IS_OVER)
                return before.amount

            if not (balance := await self._balance_or_refuse(payer)):
                raise NoBalanceError(Reason.EMPTY_CARD)
            reserved = min(balance, amount)
            change.set(RESERVATION_NOTE + sale, Reservation(card=payer, amount=reserved))
            change.set(BALANCE_NOTE + payer, balance - reserved)
            return reserved

    async def reduce(self, sale: str, amount: int) -> None:
        """See `ReducingPayments`."""
        async with self._changing() as change:
            before = await self._reservations.get(sale)
            if before is not None and before.fate is Fate.OPEN and amount < before.amount:
                change.set(RESERVATION_NOTE + sale, replace(before, amount=amount))
                await self._give_back(change, before.card, before.amount - amount)

    async def raise_to(self, sale: str, amount: int) -> int:
        """See `RaisingPayments`."""
        async with self._changing() as change:
            before = await self._reservations.get(sale)
            if before is None or before.fate is not Fate.OPEN:
                return 0
            added = min(await self.balance(before.card) or 0, max(0, amount - before.amount))
            balance = await self._balances.get(before.card) or 0
            change.set(RESERVATION_NOTE + sale, replace(before, amount=before.amount + added))
            change.set(BALANCE_NOTE + before.card, balance - added)
            return before.amount + added

    async def move(self, earlier: str, sale: str, *, keep: int, amount: int) -> int:
        """See `MovingPayments`."""
        async with self._changing() as change:
            if (repeated := await self._reservations.get(sale)) is not None:
                return repeated.amount
            before = await self._reservations.get(earlier)
            assert before is not None, "the earlier sale has reserved money"

            moved = max(0, before.amount - keep) if before.fate is Fate.OPEN else 0
            added = min(await self.balance(before.card) or 0, max(0, amount - moved))
            balance = await self._balances.get(before.card) or 0
            change.set(RESERVATION_NOTE + earlier, replace(before, amount=before.amount - moved))
            change.set(RESERVATION_NOTE + sale, Reservation(card=before.card, amount=moved + added))
            change.set(BALANCE_NOTE + before.card, balance - added)
            return moved + added

    async def capture(self, sale: str, amount: int) -> None:
        """See `Payments`."""
        await self._end_reservation(sale, amount, Fate.CAPTURED)

    async def release(self, sale: str) -> None:
        """See `Payments`."""
        await self._end_reservation(sale, 0, Fate.RELEASED)

    async def refund(self, sale: str, amount: int) -> None:
        """See `RefundingPayments`. The amount is the total of the sale's refunds so far."""
        async with self._changing() as change:
            before = await self._reservations.get(sale)
            if before is None or (before.fate is not Fate.CAPTURED and before.refunded is None):
                return  # Nothing was captured, or an unknown sum was refunded.
            assert 0 <= amount <= before.amount, "no more is returned than was captured"

            if (more := amount - (before.refunded or 0)) > 0:
                refunded = replace(before, fate=Fate.REFUNDED, refunded=amount)
                change.set(RESERVATION_NOTE + sale, refunded)
                receiver = await self._give_back(change, before.card, more)
                change.book(BookingKind.REFUNDED, receiver, more)

    async def forget(self, sale: str) -> None:
        """See `ForgettingPayments`. The sale's bookings stay."""
        async with self._changing() as change:
            before = await self._reservations.get(sale)
            if before is not None and before.fate is not Fate.OPEN:
                change.notes[RESERVATION_NOTE + sale] = None

    # What staff does. Each method raises `InputError` if it is refused, and then changes nothing.

    async def issue(self, amount: int, *, group: str = "", by: str = "") -> str:
        """Create a card with a balance, and return its code. The code itself is never stored.

        Args:
            amount: The balance. [base units]
            group: The price group of the card's owner; empty for the public price.
        """
        if amount <= 0:
            raise InputError("a card needs more than 0: give an amount like 10")
        async with self._changing() as change:
            code = await self._code_with_unused_number()
            card = self._hash(code)
            change.set(BALANCE_NOTE + card, amount)
            made = change.listed(Card(group=group), ChangeKind.MADE, amount=amount)
            change.set(CARD_NOTE + card, made)
            change.book(BookingKind.MADE, card, amount, by=by)
        return "-".join(
            code[start : start + CODE_GROUP] for start in range(0, CODE_LENGTH, CODE_GROUP)
        )

    async def named(self, name: str) -> str:
        """Return the card that staff names by its number or its code."""
        number = _letters_of(name).lower()
        if len(number) != NUMBER_LENGTH:
            if (card := await self.find(name)) is None:
                raise InputError("no card has this code: check it, or name the card's number")
            return card

        found = await self._journal.notes(BALANCE_NOTE + number)
        if not found:
            raise InputError(f"no card has the number {number}: see tangleway kiosk cards")
        if len(found) > 1:  # Cards that were carried over may share a number.
            raise InputError(f"several cards have the number {number}: name the card's code")
        return next(iter(found)).removeprefix(BALANCE_NOTE)

    async def book(self) -> CardBook:
        """Return all cards and bookings."""
        async with self._lock:
            return CardBook.of(await self._journal.notes(*BOOK_NOTES))

    async def summary(self, open_sales: Iterable[str]) -> BookSummary:
        """Return the sums of `book`. Unless they differ, this reads nothing of the ended sales."""
        async with self._lock:
            count = await JournalNotes(self._journal, BOOKING_COUNT_NOTE).get() or 0
            sums = await booking_sums(self._journal, count=count)
            found = {sale: await self._reservations.get(sale) for sale in open_sales}
            held = {sale: it for sale, it in found.items() if it and it.fate is Fate.OPEN}
            on_cards = sum((await self._balances.all()).values())

        totals = CardTotals.of(sums, on_cards=on_cards, held=held)
        if totals.difference:
            return (await self.book()).summary
        return BookSummary(totals, held, BookingKind.CARRIED_OVER in sums)

    async def set_blocked(self, card: str, *, is_blocked: bool, by: str, reason: str = "") -> None:
        """Block or unblock a card. Sales that hold its money already are still paid."""
        async with self._changing() as change:
            before = await self._unclosed_card(card)
            state = CardState.BLOCKED if is_blocked else CardState.ACTIVE
            if before.state is not state:
                change.set(CARD_NOTE + card, replace(before, state=state))
                kind = BookingKind.BLOCKED if is_blocked else BookingKind.UNBLOCKED
                change.book(kind, card, by=by, reason=reason)

    async def pay_out(self, card: str, amount: int | None, *, by: str, reason: str = "") -> int:
        """Take an amount off a card, or all its balance; return what staff pays. [base units]"""
        async with self._changing() as change:
            balance = await self._balances.get(card) or 0
            amount = balance if amount is None else amount
            if not 0 < amount <= balance:
                raise InputError(
                    f"card {number_of(card)} holds {format_money(balance)}: "
                    + ("name more than 0, and at most that" if balance else "pay nothing out")
                )
            change.set(BALANCE_NOTE + card, balance - amount)
            stored = change.listed(await self._card(card), ChangeKind.PAID_OUT, amount=-amount)
            change.set(CARD_NOTE + card, stored)
            change.book(BookingKind.PAID_OUT, card, amount, by=by, reason=reason)
            return amount

    async def close(self, card: str, *, by: str, reason: str = "") -> int:
        """Pay out a card's balance and end the card; return what staff pays. [base units]"""
        async with self._changing() as change:
            before = await self._unclosed_card(card)
            for each in (await self._reservations.all()).values():
                if each.fate is Fate.OPEN and card in {
                    each.card,
                    await self.receiver_of(each.card),
                }:
                    raise InputError(
                        f"card {number_of(card)} pays for a running purchase: close it when that"
                        " has ended, or block it now"
                    )

            if balance := await self._balances.get(card) or 0:
                change.set(BALANCE_NOTE + card, 0)
                change.book(BookingKind.PAID_OUT, card, balance, by=by, reason=reason)
                before = change.listed(before, ChangeKind.PAID_OUT, amount=-balance)
            closed = replace(before, state=CardState.CLOSED)
            change.set(CARD_NOTE + card, change.listed(closed, ChangeKind.CLOSED))
            change.book(BookingKind.CLOSED, card, by=by, reason=reason)
            return balance

    async def join(self, card: str, *, into: str, by: str, reason: str = "") -> int:
        """Move a card's balance onto another card, and return the new total. [base units]

        The first card may be blocked or closed, for example a lost one. Money that is returned to
        it later also reaches the other one. A repeated call has no effect.
        """
        async with self._changing() as change:
            if card == into:
                raise InputError("both are the same card: name two different ones")
            if not await self._is_active(into):
                raise InputError(f"card {number_of(into)} cannot pay: join to another one")
            return await self._join(change, card, into, by=by, reason=reason)

    async def correct(self, *, by: str, reason: str) -> int:
        """Book the difference in the book's sum as spent, and return it. [base units]"""
        async with self._changing() as change:
            book = CardBook.of(await self._journal.notes(*BOOK_NOTES))
            if not (difference := book.totals.difference):
                raise InputError("the sum of the cards holds: there is nothing to correct")
            change.book(BookingKind.CORRECTED, "", difference, by=by, reason=reason)
            return difference

    # Steps.

    @asynccontextmanager
    async def _changing(self) -> AsyncIterator[_Change]:
        """Collect changes during a block, and save all at its end, or none after an error."""
        async with self._lock:
            change = _Change(self._clock.now_us())
            yield change
            await self._save(change)

    async def _save(self, change: _Change) -> None:
        if change.bookings:
            count = await JournalNotes(self._journal, BOOKING_COUNT_NOTE).get() or 0
            for serial, booking in enumerate(change.bookings, count + 1):
                change.notes[BOOKING_NOTE + f"{serial:0{SERIAL_DIGITS}}"] = BOOKING_NOTE.pack(
                    booking
                )
            change.set(BOOKING_COUNT_NOTE.name, count + len(change.bookings))
        if change.notes:
            await self._journal.note_all(change.notes)

    async def _join(self, change: _Change, card: str, into: str, **texts: str) -> int:
        moved = await self._balances.get(card) or 0
        balance = await self._balances.get(into) or 0
        source = await self._card(card)
        target = await self._card(into)
        if moved or source.joined_to != into:
            source = change.listed(source, ChangeKind.JOINED, amount=-moved, other=into)
            target = change.listed(target, ChangeKind.JOINED, amount=moved, other=card)
            change.set(BALANCE_NOTE + card, 0)
            change.set(BALANCE_NOTE + into, balance + moved)
            change.set(CARD_NOTE + card, replace(source, joined_to=into))
            # Otherwise two cards could point to each other.
            change.set(CARD_NOTE + into, replace(target, joined_to=""))
            change.book(BookingKind.JOINED, card, moved, into=into, **texts)
        return balance + moved

    async def _end_reservation(self, sale: str, cost: int, fate: Fate) -> None:
        async with self._changing() as change:
            # A sale that never reserved is recorded, too: its request may still arrive.
            before = await self._reservations.get(sale) or Reservation(card="", amount=0)
            if before.fate is not Fate.OPEN:
                return
            assert 0 <= cost <= before.amount, "a sale costs no more than was reserved"

            change.set(RESERVATION_NOTE + sale, replace(before, fate=fate))
            if cost < before.amount:
                await self._give_back(change, before.card, before.amount - cost)
            if cost:
                change.book(BookingKind.SPENT, before.card, cost)

    async def _give_back(self, change: _Change, card: str, amount: int) -> str:
        """Return money that came from a card, and return the card that gets it."""
        receiver = await self.receiver_of(card)
        change.set(BALANCE_NOTE + receiver, (await self._balances.get(receiver) or 0) + amount)
        return receiver

    async def _balance_or_refuse(self, card: str) -> int:
        """Return the balance of a card that can pay; refuse any other card. [base units]"""
        if (balance := await self._balances.get(card)) is None:
            raise ReservationDeclinedError(Reason.UNKNOWN_CARD)
        if not await self._is_active(card):
            raise ReservationDeclinedError(Reason.BLOCKED_CARD)
        return balance

    async def _card(self, card: str) -> Card:
        return await self._cards.get(card) or Card()

    async def _is_active(self, card: str) -> bool:
        return (await self._card(card)).state is CardState.ACTIVE

    async def _unclosed_card(self, card: str) -> Card:
        if (found := await self._card(card)).state is CardState.CLOSED:
            raise InputError(f"card {number_of(card)} is closed: make a new one")
        return found

    async def _code_with_unused_number(self) -> str:
        while True:
            code = "".join(secrets.choice(LETTERS) for _ in range(CODE_LENGTH))
            if not await self._journal.notes(BALANCE_NOTE + number_of(self._hash(code))):
                return code

    def _hash(self, code: str) -> str:
        return hmac.digest(self._secret, b"card " + code.encode(), "sha256").hex()[:HASH_LENGTH]


def _letters_of(typed: str) -> str:
    """Return a typed code or number without hyphens and spaces."""
    return "".join(letter for letter in typed if letter.isalnum())
