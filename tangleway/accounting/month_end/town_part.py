"""Compares the receipts of accounts with the ledger, and follows the seller's balance there.

The figures are those of the seller's row in the treasurer's statement, but come from the seller's
own transactions, because it may not read the others.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from ledger_core import ZERO, Kind, RefusedError
from tangleway.accounting.month_books import PRUNED, REFERENCE_DIGITS, BookColumn
from tangleway.accounting.month_end.comparison import Adjustment, Posting, compare, in_month
from tangleway.accounting.month_end.parts import Line, Part
from tangleway.accounting.month_end.receipts import MonthReceipts
from tangleway.accounting.movements import DIFFERENCE
from tangleway.accounting.sales_accounts import exact_cell
from tangleway.basics.workbooks import SalesTable
from tangleway.node import LedgerClient, PrunedError, Transaction
from tangleway.records.listed_sales import PaymentWay

BOOK = "the ledger"


PAGE_SIZE = 256
"""The most transactions that a node sends at once."""

_LINES = {
    BookColumn.CREDIT: ("credit", "What the treasury has paid to the account."),
    BookColumn.EARNINGS: ("earnings", "Less refunds and unused prepayments."),
    BookColumn.SPENDING: ("spending", "The site's own purchases."),
    BookColumn.TRANSFERS: ("transfers", "Without a sale."),
    BookColumn.CASH_OUTS: ("cash-outs", "No revenue: the town's treasurer pays this by bank."),
}


class AccountChange(NamedTuple):
    """A final transaction that has changed a seller's balance."""

    id: str
    at_us: int
    column: BookColumn
    amount: int
    """Negative if money has left. [base units]"""


class SellerStatement(NamedTuple):
    """The recent transactions of a site's accounts, oldest first."""

    network_number: int
    changes: list[AccountChange]
    balance: int
    """After all of them, including money on hold. [base units]"""


async def read_statement(
    client: LedgerClient,
    keys: Collection[bytes],
    *,
    treasuries: Collection[bytes],
    sales: Collection[str],
    receipts: MonthReceipts,
) -> SellerStatement:
    """Ask the node for the transactions of some accounts, from well before the month until now.

    Args:
        sales: The ids of the transactions that the seller's journals have for their sales.

    Raises:
        RefusedError: The node has pruned a part of the month.
        UnavailableError: It does not answer.
    """
    info = await client.info()
    changes = []
    balance = 0
    for key in keys:
        history, own = await _history_and_balance(client, key, receipts)
        finality = await client.checkpoint()
        account = _Account(key, treasuries, sales)
        for each in history:
            if (change := account.add(each)) is None:
                continue
            if finality.quorum and each.position >= finality.final_size:
                own -= change.amount  # The statement counts only final payments.
            else:
                changes.append(change)
        balance += own + sum(account.holds.values())
    changes.sort(key=lambda each: each.at_us)
    return SellerStatement(info.network_number, changes, balance)


async def _history_and_balance(
    client: LedgerClient, key: bytes, receipts: MonthReceipts
) -> tuple[list[Transaction], int]:
    history: list[Transaction] = []
    after = -1
    while not history or history[0].at_us >= receipts.around_us.start:
        before = history[0].position if history else None
        try:
            page = await client.last_history(key, before=before, after=after, limit=PAGE_SIZE)
        except PrunedError as error:
            if after >= error.first - 1:
                break
            after = error.first - 1
            continue
        if not page:
            break
        history[:0] = page
    if after >= 0 and not (history and history[0].at_us < receipts.month_us.start):
        raise RefusedError(PRUNED)

    while True:  # The seller may be running.
        balance = (await client.account(key)).balance
        latest = history[-1].position if history else after
        if not (page := await client.history(key, after=latest, limit=PAGE_SIZE)):
            return history, balance
        history += page


class _Account:
    """Sorts the transactions of one account into the columns of a statement."""

    def __init__(self, key: bytes, treasuries: Collection[bytes], sales: Collection[str]) -> None:
        self._key = key
        self._treasuries = treasuries
        self._sales = sales
        self._columns: dict[bytes, BookColumn] = {}  # by id, which a refund names
        self.holds: dict[bytes, int] = {}
        """The account's own open holds."""

    def add(self, transaction: Transaction) -> AccountChange | None:
        record = transaction.record
        issuer, target, digest = (record[it].tobytes() for it in ("issuer", "target", "digest"))
        kind = int(record["kind"])
        amount = int(record["amount"])
        is_payer = issuer == self._key
        if kind == Kind.HOLD and is_payer:
            self.holds[transaction.id] = amount
        elif kind in {Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM}:
            self.holds.pop(target, None)
        if kind not in {Kind.TRANSFER, Kind.SETTLE} or issuer == target or not amount:
            return None

        column = BookColumn.SPENDING if is_payer else BookColumn.EARNINGS
        if transaction.id.hex() in self._sales:
            column = BookColumn.EARNINGS
        elif (target if is_payer else issuer) in self._treasuries:
            column = BookColumn.CASH_OUTS if is_payer else BookColumn.CREDIT
        elif kind == Kind.TRANSFER:
            column = BookColumn.TRANSFERS if digest == ZERO else self._columns.get(digest, column)
        self._columns[transaction.id] = column
        change = -amount if is_payer else amount
        return AccountChange(transaction.id.hex(), transaction.at_us, column, change)


def town_part(
    statement: SellerStatement, receipts: MonthReceipts, dialogues: Mapping[str, str]
) -> Part:
    """Return the part for the sales that accounts have paid.

    Args:
        dialogues: The dialogue of each transaction that the seller's journals know.
    """
    month_us = receipts.month_us
    keys = {
        each.id: receipts.key_of([dialogues[each.id]])
        for each in statement.changes
        if each.id in dialogues
    }
    book = [
        Posting(
            keys.get(each.id, each.id),
            each.amount,
            each.at_us in month_us,
            f"transaction {each.id[:REFERENCE_DIGITS]}",
            Adjustment.BY_KIOSK if keys.get(each.id) in receipts.kiosks_keys else "",
        )
        for each in statement.changes
        if each.column is BookColumn.EARNINGS and each.at_us in receipts.around_us
    ]

    # A row of the kind `difference` is money on the ledger that nothing explains.
    movements = [
        it for it in receipts.movements if it.payment is PaymentWay.TOWN and it.other != DIFFERENCE
    ]
    documents = receipts.documents(PaymentWay.TOWN)
    ours = receipts.postings(
        movements, (it for it in documents if it.dated_us in receipts.around_us)
    )
    ours += [
        posting._replace(amount=-posting.amount, reason=Adjustment.OTHER_LEDGER)
        for each, posting in zip(movements, ours, strict=False)
        if each.sale.terms and each.sale.terms.network != statement.network_number
    ]

    changes = [each for each in statement.changes if each.at_us in month_us]
    later = sum(each.amount for each in statement.changes if each.at_us >= month_us.stop)
    earnings = (
        'As in the treasurer\'s statement, for all sellers of the site. See the sheet "ledger".'
    )
    rows = [
        (
            receipts.days.cell(each.at_us),
            *(_kind_of(each), exact_cell(each.amount), each.id[:REFERENCE_DIGITS]),
            receipts.name_of(keys[each.id]) if each.id in keys else "",
        )
        for each in changes
    ]
    head = ("time", "kind", "amount", "reference", "sale")
    return Part(
        PaymentWay.TOWN,
        BOOK,
        compare(ours, book, rounded_to=receipts.currency),
        Line("earnings on the ledger", in_month(book), earnings),
        _balance_lines(changes, closing=statement.balance - later),
        sheets=[SalesTable("ledger", head, rows, has_cents=True)],
    )


def _kind_of(change: AccountChange) -> str:
    is_returned = change.column is BookColumn.EARNINGS and change.amount < 0
    return "refund or unused prepayment" if is_returned else _LINES[change.column][0]


def _balance_lines(changes: Sequence[AccountChange], *, closing: int) -> list[Line]:
    sums = Counter[BookColumn]()
    for each in changes:
        sums[each.column] += each.amount
    usual = {BookColumn.EARNINGS, BookColumn.CASH_OUTS}
    return [
        Line("opening balance", closing - sums.total(), "On the ledger at the month's start."),
        *(
            Line(item, sums[column], explanation)
            for column, (item, explanation) in _LINES.items()
            if sums[column] or column in usual
        ),
        Line("closing balance", closing, "On the ledger at its end, and not cashed out yet."),
    ]
