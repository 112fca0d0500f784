"""A treasurer's statement as text, as tables for a workbook, and as JSON."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from ledger_core import currency_in_use
from tangleway.accounting.month_books import BookColumn, MonthBooks, TreasuryPayment
from tangleway.accounting.sales_accounts import exact_cell
from tangleway.accounting.sold_sessions import Days
from tangleway.basics.text_table import table_lines
from tangleway.basics.visible_text import visible
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.operations.networks.account_names import AccountKind, NamedAccount
from tangleway.operations.networks.cash_out_book import CashOut
from tangleway.wallet import encode_address

HEADINGS = tuple(each.replace("_", "-") for each in BookColumn)

PAID_HEAD = ("paid on", "note")

ADDRESS_END = 8
"""How many of its last characters stand for an address in a terminal."""


class _Row(NamedTuple):
    name: str
    kind: str
    address: str
    sums: Counter[BookColumn]

    @property
    def label(self) -> str:
        return self.name or f"…{self.address[-ADDRESS_END:]}"


_Payments = list[tuple[TreasuryPayment, _Row]]


class Statement:
    """A month's books with the names of their accounts: sellers first, then holders.

    Args:
        cash_outs: The treasurer's record of the cash-outs of all months.
        unconfirmed: The result of `CashOutBook.unconfirmed`.
    """

    def __init__(
        self,
        books: MonthBooks,
        names: Mapping[bytes, NamedAccount],
        *,
        network: str,
        days: Days,
        cash_outs: Sequence[CashOut] = (),
        unconfirmed: Mapping[str, int] = MappingProxyType({}),
    ) -> None:
        self._network = network
        self._days = days
        # A new key has the name of the one that it replaces, until it has its own.
        owners = {books.current_key(key): each for key, each in names.items()} | dict(names)
        holders = books.holders | {each.account for each in books.cash_outs}
        kinds = dict.fromkeys(map(books.current_key, holders), str(AccountKind.HOLDER))
        kinds |= {key: each.kind for key, each in owners.items()}
        known = set(kinds)
        kinds |= dict.fromkeys(map(books.current_key, books.sellers), str(AccountKind.SELLER))

        rows: dict[bytes, _Row] = {}
        others = _Row("other accounts", "other", "", Counter())  # of single trips and stays
        self._total = _Row("total", "", "", Counter())
        for key, sums in books.accounts().items():
            self._total.sums.update(sums)
            # A till's payment into a trip's account looks like a sale, but a seller buys nothing.
            is_trip = key not in known and (key not in kinds or sums[BookColumn.SPENDING] > 0)
            if is_trip and not (sums[BookColumn.OPENING] or sums[BookColumn.CLOSING]):
                others.sums.update(sums)
            elif key in owners or any(sums.values()):
                name = owners[key].name if key in owners else ""
                address = encode_address(key, network=network)
                rows[key] = _Row(name, kinds.get(key, str(AccountKind.HOLDER)), address, sums)

        self._rows = sorted(rows.values(), key=_rank)
        self._rows += [others] if any(others.sums.values()) else []
        self._cash_outs = [
            (each, rows[books.current_key(each.account)]) for each in books.cash_outs
        ]
        self._top_ups = [(each, rows[books.current_key(each.account)]) for each in books.top_ups]

        self._paid = {each.reference: each for each in cash_outs if each.paid_on}
        self._due: _Payments = []
        self._unconfirmed: _Payments = []
        self._lost_since_us = min(unconfirmed.values(), default=0)
        for each in cash_outs:
            if not each.paid_on:
                key = books.current_key(each.account)
                name = owners[key].name if key in owners else ""
                row = _Row(name, "", encode_address(key, network=network), Counter())
                listed = self._unconfirmed if each.reference in unconfirmed else self._due
                listed.append((each.payment, row))

    def lines(self, *, with_top_ups: bool = False) -> Iterator[str]:
        """Yield the statement for a terminal, rounded to cents."""
        money = currency_in_use()
        yield f"{self._network}, {self._days.first:%Y-%m}, in {money.code or 'tokens'}"
        yield ""
        rows = [
            (row.label, row.kind, *(_rounded(row.sums[each]) for each in BookColumn))
            for row in (*self._rows, self._total)
        ]
        yield from table_lines([("name", "kind", *HEADINGS), *rows], numbers=HEADINGS)

        paid = [each for each in self._cash_outs if each[0].reference in self._paid]
        yield from self._payment_lines("cash-out of", paid, with_paid=True)
        yield from self._payment_lines("still due to", self._due)
        if self._due:
            yield ""
            yield "Record each bank transfer with `ledger paid`; its --until records many."
        yield from self._payment_lines("do not pay yet", self._unconfirmed)
        if self._unconfirmed:
            yield ""
            yield self.confirmation_advice()
        if with_top_ups:
            yield from self._payment_lines("top-up for", self._top_ups) or ("", "no top-ups")
        if not all(row.name for row in self._rows):
            yield ""
            yield "To name an account, take its address from --format csv, and run `ledger name`."

    def confirmation_advice(self) -> str:
        """Return what the treasurer does about unconfirmed cash-outs."""
        return (
            "After a restore, some cash-outs may have been paid already, so they are not due yet:"
            " compare them with your bank transfers since"
            f" {self._days.local(self._lost_since_us):%Y-%m-%d %H:%M}. Record those that you have"
            " paid with `ledger paid`, and make the others due with `ledger paid --confirm`."
        )

    def _payment_lines(
        self, title: str, payments: _Payments, *, with_paid: bool = False
    ) -> list[str]:
        rows = [
            (
                row.label,
                f"{self._days.local(each.at_us):%Y-%m-%d %H:%M}",
                _rounded(each.amount),
                each.reference,
                *(map(visible, map(str, self._paid_cells(each))) if with_paid else ()),
            )
            for each, row in payments
        ]
        head = (title, "time", "amount", "reference", *(PAID_HEAD if with_paid else ()))
        return ["", *table_lines([head, *rows], numbers={"amount"})] if rows else []

    def accounts_table(self) -> SalesTable:
        """Return a row for each account and the total, with exact amounts, so that all add up."""
        unit = currency_in_use().code or "tokens"
        rows: list[tuple[Cell, ...]] = [
            (
                row.name,
                row.kind,
                *(exact_cell(row.sums[each]) for each in BookColumn),
                unit,
                row.address,
            )
            for row in (*self._rows, self._total)
        ]
        head = ("name", "kind", *HEADINGS, "currency", "address")
        return SalesTable(f"{self._days.first:%Y-%m}", head, rows, has_cents=True)

    def cash_outs_table(self) -> SalesTable:
        table = self._payments_table("cash-outs", self._cash_outs)
        cells = (self._paid_cells(each) for each, _ in self._cash_outs)
        rows = [(*row, *paid) for row, paid in zip(table.rows, cells, strict=True)]
        return table._replace(head=(*table.head, *PAID_HEAD), rows=rows)

    def due_table(self) -> SalesTable:
        """Return the cash-outs of any month that are not recorded as paid."""
        return self._payments_table("still due", self._due)

    def unconfirmed_table(self) -> SalesTable:
        return self._payments_table("do not pay yet", self._unconfirmed)

    def _paid_cells(self, payment: TreasuryPayment) -> tuple[Cell, str]:
        paid = self._paid.get(payment.reference)
        return (paid.paid_on or "", paid.note) if paid else ("", "")

    def top_ups_table(self) -> SalesTable:
        return self._payments_table("top-ups", self._top_ups)

    def _payments_table(self, title: str, payments: _Payments) -> SalesTable:
        rows = []
        for each, row in payments:
            time = self._days.cell(each.at_us)
            rows.append((row.name, time, exact_cell(each.amount), each.reference, row.address))
        head = ("name", "time", "amount", "reference", "address")
        return SalesTable(title, head, rows, has_cents=True)

    def facts(self) -> dict[str, object]:
        """Return the statement for JSON, with amounts in base units."""
        return {
            "network": self._network,
            "month": f"{self._days.first:%Y-%m}",
            "currency": currency_in_use().code,
            "accounts": [
                {"name": row.name, "kind": row.kind, "address": row.address, **_sums(row)}
                for row in self._rows
            ],
            "total": _sums(self._total),
            "cash_outs": [
                _payment_facts(each, row) | {"paid_on": str(self._paid_cells(each)[0]) or None}
                for each, row in self._cash_outs
            ],
            "due": [_payment_facts(*each) for each in self._due],
            "unconfirmed": [_payment_facts(*each) for each in self._unconfirmed],
            "top_ups": [_payment_facts(*each) for each in self._top_ups],
        }


def _payment_facts(payment: TreasuryPayment, row: _Row) -> dict[str, object]:
    return {
        "name": row.name,
        "address": row.address,
        "at_us": payment.at_us,
        "amount": payment.amount,
        "reference": payment.reference,
    }


def _rank(row: _Row) -> tuple[bool, bool, str, str]:
    return row.kind != AccountKind.SELLER, not row.name, row.name.casefold(), row.address


def _sums(row: _Row) -> dict[str, int]:
    return {str(each): row.sums[each] for each in BookColumn}


def _rounded(amount: int) -> str:
    money = currency_in_use()
    sign = "-" if amount < 0 and money.round(-amount) else ""
    return sign + money.sum_digits(abs(amount))
