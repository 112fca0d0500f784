"""The journal's record of a payment by bank card."""

from pathlib import Path

import msgspec

from tangleway.kiosk.bank.provider import PageOrder, PaymentPage
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.runtime import JournalDamagedError, JournalReader
from tangleway.runtime.journal.note_kinds import NoteKind


class BankPayment(msgspec.Struct, frozen=True, kw_only=True):
    """One payment by bank card. All times are µs since the Unix epoch, all sums base units."""

    number: str
    """The number of the sale that it pays."""
    payer: str
    quote: ShownPrice
    """What the visitor has agreed to."""
    order: PageOrder
    opened_us: int
    """When the visitor has asked for the payment page."""
    page: PaymentPage | None = None
    """None until the provider has answered."""
    is_test: bool = False
    """Whether the accounts count it as a test. See also `has_test_money`."""
    may_list_rest: bool = True
    """Whether the provider may list the released rest of the authorisation as a refund, as it does
    for payments that 0.10.0 or earlier has captured."""

    payment_id: str = ""
    """The provider's id; empty until the money is authorised."""
    card: str = ""
    authorised_us: int = 0
    expires_us: int = 0
    """When the authorisation ends."""
    captured: int = 0
    """What the provider has captured, before any refund. It can be more than the cost, if that was
    not known in time, or is below the provider's minimum."""
    owed: int | None = None
    """What a stay that has ended must pay. It is saved before the provider is asked."""

    closed_us: int = 0
    """When the cost was taken, or all money released; 0 before that."""
    refusal: str = ""
    """Why no sale has begun, although the money was authorised."""
    cost: int = 0
    """What the seller has received for the sale."""
    due: int = 0
    """What the visitor has to pay: the cost, rounded to whole cents."""
    taken: int = 0
    """What the visitor has paid when the sale ended: `captured`, less a refunded excess. It is less
    than `due` if the bank has not paid."""
    refunded: int = 0
    """What the books show as given back since. The book of receipts is the original."""
    refunds: tuple[tuple[int, int], ...] = ()
    """The time and the sum of each part of `refunded`; negative if money has come back."""
    seller_refunded: int = 0
    """The total of the seller's refunds on the ledger that has been ordered at the provider."""
    dialogues: tuple[str, ...] = ()
    """The dialogues with the seller that the payment was for."""

    earlier: tuple["BankPayment", ...] = ()
    """The payments of stuck sales that this one has taken over. The sums of this record include
    them, except for `captured` and `order.amount`."""
    passed_to: str = ""
    """The later sale that has taken over this payment, which is then closed without a cost."""

    @property
    def parts(self) -> tuple["BankPayment", ...]:
        """The authorisations that pay the sale, in the order in which they are captured."""
        own_taken = self.taken - sum(each.taken for each in self.earlier)
        return (msgspec.structs.replace(self, earlier=(), taken=own_taken), *self.earlier)

    @property
    def own_excess(self) -> int:
        """For one of the `parts` of a closed payment: what was captured, but was not due."""
        return max(0, self.captured - self.taken)

    @property
    def excess(self) -> int:
        """The same for all its parts."""
        return sum(each.own_excess for each in self.parts)

    @property
    def has_test_money(self) -> bool:
        """Whether it was made with a test key.

        For a payment of 0.10.0 or earlier, only its page may show that. Setting `is_test` for it
        would change the accounts of months that are closed.
        """
        return self.is_test or (self.page is not None and self.page.id.startswith("cs_test_"))

    @property
    def lost(self) -> int:
        """The real money that the bank has not paid for a closed payment."""
        return 0 if self.has_test_money else max(0, self.due - self.taken)

    @property
    def is_open(self) -> bool:
        """Whether its money is authorised, and neither taken nor released yet."""
        return bool(self.payment_id) and not self.closed_us

    @property
    def payment_ids(self) -> str:
        """The provider's ids of all `parts`, separated by spaces."""
        return " ".join(each.payment_id for each in self.parts)


PAYMENT_NOTE = NoteKind("kiosk bank payment/", BankPayment)
"""The prefix of a payment's journal entry; the number of its sale follows."""

ARCHIVE_NOTE = NoteKind("kiosk bank archive/", BankPayment)
"""The same for a payment whose sale was deleted. It is kept for the operator's accounts."""


def stored_bank_payments(folder: Path) -> list[BankPayment]:
    """Return the ended bank payments that had a cost, oldest first. The kiosk may be running.

    Args:
        folder: The kiosk's folder `data`.

    Raises:
        JournalUnavailableError: The journal cannot be read.
        JournalDamagedError: It is damaged.
    """
    with JournalReader(folder / "journal.db") as journal:
        notes = journal.notes(PAYMENT_NOTE) + journal.notes(ARCHIVE_NOTE)
    try:
        payments = [msgspec.json.decode(each, type=BankPayment) for each in notes]
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise JournalDamagedError(
            "a bank payment in the journal cannot be read: restore the journal"
        ) from error

    # A payment may have moved to the archive between the two queries.
    ended = {each.number: each for each in payments if each.cost or each.taken}
    return sorted(ended.values(), key=lambda each: each.closed_us)
