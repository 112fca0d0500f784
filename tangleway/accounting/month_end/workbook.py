"""The sheets of a month's workbook.

On the first sheet, each way to pay begins with its revenue. Adding the adjustments and differences
below that gives the sum of its other book.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from tangleway.accounting.month_end.comparison import Adjustment, Deviation
from tangleway.accounting.month_end.parts import Line, Part
from tangleway.accounting.month_end.receipts import MonthReceipts
from tangleway.accounting.month_end.unsold_energy import UnsoldMonth, kwh_cell
from tangleway.accounting.movements import DEBT, DIFFERENCE, LOST, Movement
from tangleway.accounting.sales_accounts import AccountTables, exact_cell
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.negotiation import Service
from tangleway.records.listed_sales import PaymentWay

EXPLANATIONS: dict[str, str] = {
    Adjustment.ROUNDING: "Receipts have whole cents, and the ledger keeps fractions of them.",
    Adjustment.OTHER_MONTH: 'Paid and issued in different months: see the sheet "adjustments".',
    Adjustment.SHARED: "Parking sessions that both kinds of card have paid count for bank cards.",
    Adjustment.PARKED: "This becomes revenue with the receipt, when the car has left.",
    DEBT: "A debt from an earlier sale was paid. It is on no receipt, and has no VAT.",
    LOST: "The ledger has lost the payment of a receipt.",
    DIFFERENCE: "The seller's journal has more or less than a receipt: see the rows of this kind.",
    Adjustment.OPEN_DISPUTE: "The bank holds this money. A lost dispute gets a credit note.",
    Adjustment.BY_KIOSK: "The kiosk pays for members and cards. That is no further revenue.",
    Adjustment.OTHER_LEDGER: "These accounts are not on the ledger that the site uses now.",
}

PAYERS = {
    PaymentWay.TOWN: "Paid from accounts on the ledger, as cars do.",
    PaymentWay.MEMBER: "Charged on account, and billed by you.",
    PaymentWay.PREPAID_CARD: "Paid from the balances of cards that you have sold.",
    PaymentWay.BANK_CARD: "Paid through Stripe.",
}

SOLD = {Service.CHARGE: "charging", Service.PARK: "parking", Service.TOLL: "tolls"}


class _Row(NamedTuple):
    item: str
    money: Cell = ""
    explanation: str = ""
    taxes: Sequence[Cell] = ()
    kwh: Cell = ""


class MonthWorkbook:
    """A month's revenue, and the result of comparing it.

    Args:
        missing: The number of sales that neither journal nor receipt has any longer.
    """

    def __init__(
        self,
        tables: AccountTables,
        receipts: MonthReceipts,
        parts: Sequence[Part],
        *,
        unsold: UnsoldMonth,
        missing: int = 0,
    ) -> None:
        self._tables = tables
        self._receipts = receipts
        self._parts = parts
        self._unsold = unsold
        self._money = receipts.currency
        self.differences = [
            (part.way, each) for part in parts for each in (*self._differences(part), *part.faults)
        ]
        self.unchecked = [(str(each.way), each.unchecked) for each in parts if each.unchecked]
        """Each part that could not be checked, with the reason."""
        if missing:
            self.unchecked.append(("revenue", f"{missing} deleted sales may be of this month"))
        if any(each.origin.currency != self._money for each in tables.movements):
            other = 'it lacks the sales in another currency: see the sheet "payment"'
            self.unchecked.append(("revenue", other))

    @property
    def result(self) -> str:
        if count := len(self.differences):
            return f"{count} difference{'s' if count > 1 else ''}"
        return "not everything was checked" if self.unchecked else "everything agrees"

    def sheets(self, *, title: str) -> list[SalesTable]:
        """Return the summary, and then the rows behind each of its sums."""
        return [
            self._summary(title),
            self._tables.sales_table(),
            self._tables.totals_table("payment"),
            *(sheet for part in self._parts for sheet in part.sheets),
            self._adjustments(),
            self._unsold.sheet,
        ]

    def _summary(self, title: str) -> SalesTable:
        month = f"{self._receipts.days.first:%Y-%m}"
        result = [_Row(title), _Row(self.result)]
        result += [_Row(f"not checked: {name}", "", why) for name, why in self.unchecked]
        sections = [(month, result), ("revenue", list(self._revenue_rows()))]
        sections += [(str(each.way), list(self._part_rows(each))) for each in self._parts]
        sections.append(("energy", list(self._energy_rows())))

        tax_head = self._tables.tax_head
        head = ("part", "item", self._money.code or "tokens", *tax_head, "kWh", "explanation")
        rows: list[tuple[Cell, ...]] = []
        for name, section in sections:
            rows += [("",) * len(head)] if rows else []
            for each in section:
                taxes = each.taxes or [""] * len(tax_head)
                rows.append((name, each.item, each.money, *taxes, each.kwh, each.explanation))
        return SalesTable("summary", head, rows, has_cents=True)

    def _revenue_rows(self) -> Iterator[_Row]:
        for way, explanation in PAYERS.items():
            yield self._revenue_row(way, self._receipts.revenue(way), explanation)
        whole = [each for each in self._receipts.movements if not each.other]
        total = 'Receipts less credit notes, taxes included: see the sheet "sales".'
        yield self._revenue_row("total", whole, total)
        sales = [each for each in whole if each.is_sale]
        yield self._revenue_row("of which sales", sales, f"Number of sales: {len(sales)}.")
        refunds = [each for each in whole if not each.is_sale]
        yield self._revenue_row("of which refunds", refunds, "Including lost disputes.")

        yield from self._split_rows(
            whole, lambda it: f"for {SOLD.get(it.sale.service, it.sale.service)}", "Less refunds."
        )
        if self._tables.has_taxes:
            rate = "A sale keeps the rate of its day, and so does its refund."
            yield from self._split_rows(
                whole, lambda it: f"with {self._tables.tax_names(it) or 'no tax'}", rate
            )

        others = Counter[str]()
        for each in self._receipts.movements:
            others[each.other] += each.amount
        for kind, amount in others.items():
            if kind:
                explanation = EXPLANATIONS[kind]
                yield _Row(f"not in the total: {kind}", exact_cell(amount), explanation)

    def _split_rows(
        self, whole: list[Movement], name_of: Callable[[Movement], str], explanation: str
    ) -> Iterator[_Row]:
        """Yield the revenue of each group, unless there is only one."""
        groups: defaultdict[str, list[Movement]] = defaultdict(list)
        for each in whole:
            groups[name_of(each)].append(each)
        for name in sorted(groups) if len(groups) > 1 else ():
            yield self._revenue_row(f"of which {name}", groups[name], explanation)

    def _revenue_row(self, item: str, group: list[Movement], explanation: str) -> _Row:
        amount = exact_cell(sum(each.amount for each in group))
        kwh = kwh_cell(sum(each.quantity("Wh") for each in group))
        return _Row(str(item), amount, explanation, self._tables.tax_cells(group, self._money), kwh)

    def _part_rows(self, part: Part) -> Iterator[_Row]:
        revenue = sum(each.amount for each in self._receipts.revenue(part.way))
        lines = [Line("revenue", revenue)]
        adjustments = Counter[str]()
        for each in part.deviations:
            adjustments[each.reason] += each.amount
        lines += [Line(why, it, EXPLANATIONS[why]) for why, it in adjustments.items() if why]
        lines += map(_as_difference, self._differences(part))
        if part.total:
            lines.append(part.total)
        lines += [*part.lines, *map(_as_difference, part.faults)]
        for line in lines:
            yield _Row(line.item, exact_cell(line.amount), line.explanation)
        if part.unchecked:
            yield _Row("not checked", "", part.unchecked)

    def _energy_rows(self) -> Iterator[_Row]:
        sold_wh = sum(each.quantity("Wh") for each in self._tables.movements)
        yield _Row("sold", kwh=kwh_cell(sold_wh))
        item = "unsold" if self._unsold.is_whole else "unsold, at least"
        explanation = (
            'Delivered, but paid by nobody, so it is no revenue: see the sheet "unsold energy".'
        )
        yield _Row(item, "", explanation, kwh=kwh_cell(self._unsold.energy_wh))

    def _differences(self, part: Part) -> list[Line]:
        return [
            Line(each.name, each.amount, self._sentence(each, part.book))
            for each in part.deviations
            if not each.reason
        ]

    def _sentence(self, deviation: Deviation, book: str) -> str:
        ours, theirs = (exact_cell(each) for each in (deviation.on_receipts, deviation.in_book))
        where = (
            f" ({deviation.reference})" if deviation.reference not in {"", deviation.name} else ""
        )
        unit = self._money.unit
        return f"The month's receipts have {ours} {unit}, but {book} has {theirs} {unit}{where}."

    def _adjustments(self) -> SalesTable:
        rows: list[tuple[Cell, ...]] = [
            (
                *(str(part.way), each.reason or "difference", each.name),
                *map(exact_cell, (each.amount, each.on_receipts, each.in_book)),
                each.reference,
            )
            for part in self._parts
            for each in part.deviations
        ]
        head = ("payment", "reason", "sale", "amount", "on receipts", "in the other book", "there")
        return SalesTable("adjustments", head, rows, has_cents=True)


def _as_difference(line: Line) -> Line:
    return line._replace(item=f"difference: {line.item}")
