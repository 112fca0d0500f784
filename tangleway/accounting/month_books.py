"""Adds up what each account of a ledger has got and paid in a month.

A balance includes the account's money on hold, so only transfers and settlements change it. A
record counts for the time at which the ledger accepted it.
"""

from collections import Counter, defaultdict
from collections.abc import Collection
from enum import StrEnum
from typing import NamedTuple

from ledger_core import ZERO, Kind, Records, RefusedError, Snapshot, record_ids
from tangleway.node.client import successor_channel

REFERENCE_DIGITS = 12
"""Digits of a cash-out's or top-up's id that are its reference for the bank transfer."""

PRUNED = (
    "the node has pruned transactions of this month: ask for a later month, or use a node that was"
    " restored from a backup"
)


class BookColumn(StrEnum):
    OPENING = "opening"
    CREDIT = "credit"
    """From the treasury."""
    EARNINGS = "earnings"
    """From sales, less their refunds."""
    SPENDING = "spending"
    """For purchases, less their refunds."""
    TRANSFERS = "transfers"
    """Received from other accounts without a sale, less what was sent so."""
    CASH_OUTS = "cash_outs"
    """To the treasury."""
    CLOSING = "closing"


DEBITS = frozenset({BookColumn.SPENDING, BookColumn.CASH_OUTS})
"""The columns whose amounts lower a balance."""


class TreasuryPayment(NamedTuple):
    """A top-up or a cash-out, which has a counterpart in the treasurer's bank account."""

    at_us: int
    account: bytes
    amount: int
    """[base units]"""
    reference: str


class _Payment(NamedTuple):
    id: bytes
    payer: bytes
    payee: bytes
    amount: int
    position: int
    at_us: int


class MonthBooks:
    """The sums of one month. Pass the ledger's records to `add`, oldest first.

    Args:
        month_us: The month's times. [µs since 1970]
        treasuries: All keys that the treasury has had.
        snapshot: For a pruned ledger: its balances at some position. Those of the month are
            calculated from there, forwards or backwards.
        sellers: Accounts that are known to sell, to recognise the refunds of pruned payments.
    """

    def __init__(
        self,
        month_us: range,
        *,
        treasuries: Collection[bytes],
        snapshot: Snapshot | None = None,
        sellers: Collection[bytes] = (),
    ) -> None:
        self._month_us = month_us
        self._treasuries = set(treasuries)
        self._snapshot_size = snapshot.size if snapshot else 0
        self._sums: defaultdict[bytes, Counter[BookColumn]] = defaultdict(Counter)
        self._payees: dict[bytes, bytes] = {}  # of open holds, by their ids
        self._sales: set[bytes] = set()  # The ids of payments, which credit notes name.
        self._successors: dict[bytes, bytes] = {}
        self.sellers = set(sellers)
        self.holders: set[bytes] = set()
        """The accounts that have ever got credit."""
        self.cash_outs: list[TreasuryPayment] = []
        self.all_cash_outs: list[TreasuryPayment] = []
        """Those of any month."""
        self.top_ups: list[TreasuryPayment] = []

        for row in snapshot.accounts if snapshot else ():
            if (key := row["key"].tobytes()) not in self._treasuries:
                self._sums[key][BookColumn.OPENING] += int(row["balance"])
        for hold in snapshot.open_holds() if snapshot else ():
            self._sums[hold.payer][BookColumn.OPENING] += hold.amount
            self._payees[hold.id] = hold.payee

    def add(self, records: Records, *, first: int, at_us: int) -> None:
        """Add a batch of records that begins at the position `first`.

        Raises:
            RefusedError: A settlement matters, but its hold was pruned.
        """
        for index, (record, row) in enumerate(zip(records, record_ids(records), strict=True)):
            issuer, target, digest = (
                record[each].tobytes() for each in ("issuer", "target", "digest")
            )
            amount = int(record["amount"])
            position = first + index
            payment = _Payment(row.tobytes(), issuer, target, amount, position, at_us)
            match int(record["kind"]):
                case Kind.TRANSFER:
                    self._add_transfer(payment, digest)
                case Kind.HOLD:
                    self._payees[payment.id] = target
                case Kind.SETTLE if target in self._payees:
                    self._add_sale(payment._replace(payee=self._payees.pop(target)))
                case Kind.SETTLE if at_us >= self._month_us.start:
                    raise RefusedError(PRUNED)
                case Kind.RELEASE | Kind.RECLAIM:
                    self._payees.pop(target, None)
                case Kind.DATA if target == successor_channel(issuer):
                    self.add_successor(issuer, digest)

    def accounts(self) -> dict[bytes, Counter[BookColumn]]:
        """Return each account's sums. A replaced key counts with its successor. [base units]"""
        joined: defaultdict[bytes, Counter[BookColumn]] = defaultdict(Counter)
        for key, sums in self._sums.items():
            joined[self.current_key(key)].update(sums)
        for sums in joined.values():
            sums[BookColumn.CLOSING] = sum(
                -each if name in DEBITS else each for name, each in sums.items()
            )
        return dict(joined)

    def current_key(self, key: bytes) -> bytes:
        while key in self._successors:
            key = self._successors[key]
        return key

    def add_successor(self, key: bytes, successor: bytes) -> None:
        if key in self._treasuries:
            self._treasuries.remove(key)  # As in `ledger supply`, it is an ordinary account now.
        elif successor not in self._treasuries and self.current_key(successor) != key:
            self._successors.setdefault(key, successor)

    def _add_transfer(self, payment: _Payment, digest: bytes) -> None:
        """Add a transfer. A toll's digest names its terms, and a credit note's a payment."""
        may_refund_pruned = self._snapshot_size and payment.payer in self.sellers
        if digest == ZERO:
            self._book(payment, BookColumn.TRANSFERS, BookColumn.TRANSFERS)
        elif digest in self._sales or may_refund_pruned:
            self._book(payment, BookColumn.EARNINGS, BookColumn.SPENDING)
        else:
            self._add_sale(payment)

    def _add_sale(self, payment: _Payment) -> None:
        self._sales.add(payment.id)
        if payment.payer not in self._treasuries:
            self.sellers.add(payment.payee)
        self._book(payment, BookColumn.SPENDING, BookColumn.EARNINGS)

    def _book(self, payment: _Payment, payers: BookColumn, payees: BookColumn) -> None:
        """Enter a payment in a column of its payer and one of its payee."""
        if payment.payer in self._treasuries:
            payees = BookColumn.CREDIT
            self.holders.add(payment.payee)
            if payment.payee not in self._treasuries:
                self.top_ups += self._if_in_month(payment, payment.payee)
        elif payment.payee in self._treasuries:
            payers = BookColumn.CASH_OUTS
            self.cash_outs += self._if_in_month(payment, payment.payer)
            self.all_cash_outs.append(_treasury_payment(payment, payment.payer))

        is_earlier = payment.at_us < self._month_us.start
        is_in_snapshot = payment.position < self._snapshot_size
        sides = (payment.payer, payers, -payment.amount), (payment.payee, payees, payment.amount)
        for key, column, change in sides:
            if key in self._treasuries:
                continue
            if is_earlier != is_in_snapshot:  # The snapshot lacks it, or has it too early.
                self._sums[key][BookColumn.OPENING] += change if is_earlier else -change
            if payment.at_us in self._month_us:
                self._sums[key][column] += -change if column in DEBITS else change

    def _if_in_month(self, payment: _Payment, account: bytes) -> list[TreasuryPayment]:
        return [_treasury_payment(payment, account)] if payment.at_us in self._month_us else []


def _treasury_payment(payment: _Payment, account: bytes) -> TreasuryPayment:
    reference = payment.id.hex()[:REFERENCE_DIGITS]
    return TreasuryPayment(payment.at_us, account, payment.amount, reference)
