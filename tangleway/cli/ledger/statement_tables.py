"""A treasurer's statement as text, as tables for a workbook, and as JSON."""

from collections import Counter
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import NamedTuple

from ledger_core import TOKEN, currency_in_use
from tangleway.accounting.month_books import BookColumn, MonthBooks, TreasuryPayment
from tangleway.accounting.sold_sessions import Days
from tangleway.basics.text_table import table_lines
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.operations.networks.account_names import AccountKind, NamedAccount
from tangleway.wallet import encode_address

HEADINGS = tuple(each.replace("_", "-") for each in BookColumn)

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
    """A month's books with the names of their accounts: sellers first, then holders."""

    def __init__(
        self, books: MonthBooks, names: Mapping[bytes, NamedAccount], *, network: str, days: Days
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

        yield from self._payment_lines("cash-out of", self._cash_outs)
        if with_top_ups:
            yield from self._payment_lines("top-up for", self._top_ups) or ("", "no top-ups")
        if not all(row.name for row in self._rows):
            yield ""
            yield "To name an account, take its address from --format csv, and run `ledger name`."

    def _payment_lines(self, title: str, payments: _Payments) -> list[str]:
        rows = [
            (
                row.label,
                f"{self._days.local(each.at_us):%Y-%m-%d %H:%M}",
                _rounded(each.amount),
                each.reference,
            )
            for each, row in payments
        ]
        head = (title, "time", "amount", "reference")
        return ["", *table_lines([head, *rows], numbers={"amount"})] if rows else []

    def accounts_table(self) -> SalesTable:
        """Return a row for each account and the total, with exact amounts, so that all add up."""
        unit = currency_in_use().code or "tokens"
        rows: list[tuple[Cell, ...]] = [
            (
                row.name,
                row.kind,
                *(_exact(row.sums[each]) for each in BookColumn),
                unit,
                row.address,
            )
            for row in (*self._rows, self._total)
        ]
        head = ("name", "kind", *HEADINGS, "currency", "address")
        return SalesTable(f"{self._days.first:%Y-%m}", head, rows, has_cents=True)

    def cash_outs_table(self) -> SalesTable:
        return self._payments_table("cash-outs", self._cash_outs)

    def top_ups_table(self) -> SalesTable:
        return self._payments_table("top-ups", self._top_ups)

    def _payments_table(self, title: str, payments: _Payments) -> SalesTable:
        rows = []
        for each, row in payments:
            time = self._days.local(each.at_us).replace(microsecond=0, tzinfo=None)
            rows.append((row.name, time, _exact(each.amount), each.reference, row.address))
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
            "cash_outs": [_payment_facts(*each) for each in self._cash_outs],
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


def _exact(amount: int) -> Decimal:
    """Return an amount with two decimals, or with all that it needs."""
    return Decimal(amount) / TOKEN + Decimal("0.00")
