"""What a seller knows of its buyers: their payments and debts, and who is blocked."""

from collections.abc import Callable, Iterable

import msgspec

from ledger_core import TOKEN, format_money
from tangleway.negotiation import (
    SLICES_TO_KNOW,
    STARTS_SMALL,
    AnyReason,
    Cause,
    DialogueState,
    Explanation,
    Service,
    Terms,
    debt_due,
    left_unpaid,
    unearned,
    with_first_slice,
)
from tangleway.runtime.journal.journal import (
    Journal,
)
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName
from tangleway.runtime.journal.notes import JournalNotes

CUSTOMERS_MAX = 100_000
"""Maximum number of buyers that are remembered, with about 100 bytes of memory each. Each of them
has paid something; all others pay their first slice in advance each time."""

REGULAR_PAID = TOKEN
"""How much an account must have paid in all until its reservations no longer count among those of
strangers. A thousand such accounts cost real money. [base units]"""


class CustomerNote(msgspec.Struct, frozen=True, kw_only=True):
    """The journal entry for one buyer."""

    paid: int = 0
    """The total amount paid. [base units]"""
    owed: int = 0
    """The unpaid amount. [base units]"""


CUSTOMER_NOTE = NoteKind("customer/", CustomerNote)
"""Prefix of the journal key for a buyer. The buyer's public key follows it, in hexadecimal."""


class CustomerAccounts:
    """Decides which buyers may receive a slice of a delivery before paying for it.

    All other buyers pay in advance. Keys cost nothing, so trust must be earned with money: a buyer
    may take unpaid slices worth up to a tenth of the total that it has paid. This limit applies to
    all its sessions together.

    Args:
        journal: The agent's journal.
        open_sales: Returns the seller's open dialogues.
        is_own_kiosk: Returns whether an account is one of the seller's kiosks, which are trusted
            from the start.
    """

    def __init__(
        self,
        journal: Journal,
        open_sales: Callable[[], Iterable[DialogueState]],
        *,
        is_own_kiosk: Callable[[bytes], bool] = lambda _: False,
    ) -> None:
        self._is_own_kiosk = is_own_kiosk
        self._notes = JournalNotes(journal, CUSTOMER_NOTE)
        self._open_sales = open_sales
        self._known: dict[str, CustomerNote] = {}

    async def load(self) -> None:
        """Load the entries from the journal.

        Raises:
            JournalDamagedError: An entry is damaged.
        """
        self._known.update(await self._notes.all())

    def terms(self, sale: DialogueState, terms: Terms) -> Terms:
        """Adapt an offer to a buyer: add its debt, and set how much it may receive before it pays.

        Args:
            sale: The dialogue's state; the buyer's debt is stored there.
            terms: The offer for a known buyer without debts.

        Returns:
            The offer for this buyer.
        """
        if terms.service not in STARTS_SMALL or sale.call is None:
            return terms

        debt = self.debt_to_collect(sale)
        sale.owed = debt_due(terms, sale.call.needs, debt) if debt else 0
        sale.usual_minimum = terms.tariff.minimum
        is_known = self.gives_credit(sale, terms)
        return with_first_slice(terms, sale.call.needs, is_known=is_known, owed=sale.owed)

    def debt_to_collect(self, sale: DialogueState) -> int:
        """Return the debt of a sale's buyer, unless another sale collects it. [base units]"""
        is_paying = any(other.owed for other in self._other_sales(sale))
        return 0 if is_paying else self._note_of(sale.partner).owed

    def gives_credit(self, sale: DialogueState, terms: Terms) -> bool:
        """Return whether a buyer may take a slice of these terms before it pays."""
        note = self._note_of(sale.partner)
        at_stake = sum(other.terms.slice_amount for other in self._other_sales(sale) if other.terms)
        has_paid_enough = note.paid >= SLICES_TO_KNOW * (at_stake + terms.slice_amount)
        return (has_paid_enough and not note.owed) or self._is_own_kiosk(sale.partner)

    def is_regular(self, buyer: bytes) -> bool:
        """Return whether an account is a kiosk of the seller, or has paid `REGULAR_PAID`."""
        return self._note_of(buyer).paid >= REGULAR_PAID or self._is_own_kiosk(buyer)

    def _note_of(self, buyer: bytes) -> CustomerNote:
        return self._known.get(buyer.hex(), CustomerNote())

    def _other_sales(self, sale: DialogueState) -> list[DialogueState]:
        """Return the other open dialogues of a sale's buyer."""
        return [
            other
            for other in self._open_sales()
            if other.partner == sale.partner and other.dialogue != sale.dialogue
        ]

    async def add_debt(self, buyer: bytes, amount: int) -> None:
        """Save a fee that has arisen after a sale; the buyer's next offer has it. [base units]"""
        key = buyer.hex()
        if key in self._known or len(self._known) < CUSTOMERS_MAX:
            note = self._known.get(key, CustomerNote())
            note = msgspec.structs.replace(note, owed=note.owed + amount)
            self._known[key] = note
            await self._notes.set(key, note)

    def close(self, sale: DialogueState) -> dict[NoteName, bytes]:
        """Add an ended sale to what its buyer has paid so far, and to what the buyer still owes.

        Returns:
            The journal entry, to be saved with the sale's end: a crash must not cancel a debt.
        """
        keeps_debts = sale.service in STARTS_SMALL  # A car park has its own book of them.
        if not (keeps_debts or sale.service is Service.PARK) or not sale.bill.chunks:
            return {}
        key = sale.partner.hex()
        before = self._known.get(key, CustomerNote())
        kept = sale.paid - unearned(sale)
        owed = max(0, before.owed - min(sale.owed, kept)) + left_unpaid(sale)
        after = CustomerNote(paid=before.paid + kept, owed=owed if keeps_debts else 0)
        is_full = key not in self._known and len(self._known) >= CUSTOMERS_MAX
        if after == before or is_full:
            return {}
        self._known[key] = after
        return {CUSTOMER_NOTE + key: msgspec.json.encode(after)}


# Buyers that have cheated.


BLOCKED_MAX = 100_000
"""Maximum number of blocked buyers, with about 100 bytes of memory each. When it is reached, no
more buyers are blocked. Only a buyer that has opened a hold can be blocked, and that needs an
account with money, so nobody can fill the list cheaply."""


class BlockedNote(msgspec.Struct, frozen=True, kw_only=True):
    """The journal entry for a blocked buyer."""

    dialogue: str
    """The dialogue in which the buyer cheated, hexadecimal."""
    amount: int
    """The amount covered by vouchers, but not paid. [base units]"""


BLOCKED_NOTE = NoteKind("barred/", BlockedNote)
"""Prefix of the journal key for a blocked buyer. The buyer's public key follows it, in
hexadecimal."""


class Blocklist:
    """Buyers that are blocked because they paid less than their vouchers.

    Such a buyer has closed its hold itself. It is saved in the journal, and stays blocked until
    staff removes it: it owes money, and people must ask for that.

    Args:
        journal: The agent's journal.
        is_exempt: Whether an account is served anyway, as a kiosk is: all visitors share it.
    """

    def __init__(
        self, journal: Journal, is_exempt: Callable[[bytes], bool] = lambda _: False
    ) -> None:
        self._is_exempt = is_exempt
        self._notes = JournalNotes(journal, BLOCKED_NOTE)
        self._owed: dict[str, int] = {}  # By the buyer's account key, hexadecimal. [base units]

    async def load(self) -> None:
        """Load the entries from the journal.

        Raises:
            JournalDamagedError: An entry is damaged.
        """
        self._owed.update((key, note.amount) for key, note in (await self._notes.all()).items())

    def why(self, buyer: bytes) -> AnyReason:
        """Return why a buyer is blocked, as a sentence, or an empty text.

        Args:
            buyer: The buyer's account key.
        """
        owed = self._owed.get(buyer.hex())
        if owed is None or self._is_exempt(buyer):
            return ""
        return Explanation(
            f"you owe {format_money(owed)}, because you closed a hold for less than your"
            " voucher: pay them first",
            Cause.NO_MONEY,
        )

    async def add(self, buyer: bytes, *, dialogue: bytes, amount: int) -> None:
        """Block a buyer that has paid less than it owes. The entry is saved before this returns.

        Args:
            buyer: The buyer's account key.
            dialogue: The dialogue in which the buyer paid too little.
            amount: The buyer's debt. [base units]
        """
        key = buyer.hex()
        if key in self._owed or len(self._owed) >= BLOCKED_MAX:
            return
        await self._notes.set(key, BlockedNote(dialogue=dialogue.hex(), amount=amount))
        self._owed[key] = amount

    async def remove(self, buyer: bytes) -> bool:
        """Serve a buyer again; return False if it was not blocked."""
        if buyer.hex() not in self._owed:
            return False
        await self._notes.set(buyer.hex(), None)
        del self._owed[buyer.hex()]
        return True
