"""The lines of a receipt in a visitor's words: what each sum is for, and why it was reduced.

A stay or a charge can have several bills, whose lines depend on where one ended and the next began.
The page joins them, so that it shows the visit as a whole.
"""

from collections.abc import Sequence
from typing import NamedTuple, assert_never

from markupsafe import Markup
from msgspec.structs import replace

from tangleway.kiosk.sales.saved_sales import ChargeSale, VisitorSale
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import rate_text
from tangleway.negotiation import START_QUANTITY, ElementKind, Service, Tariff, Usage
from tangleway.records import ReceiptLine, SalesReceipt
from tangleway.records.sales_receipts import LOST_TICKET

ENERGY_ROWS_MAX = 2
"""More prices of energy than this are summed up, and listed below the total."""


class ReceiptRow(NamedTuple):
    name: str
    detail: str
    amount: int
    """[base units]"""


class ReceiptRows(NamedTuple):
    """The values of `receipt.html`."""

    sums: list[ReceiptRow]
    """The rows that add up to the total."""
    energies: list[ReceiptRow]
    """The energy at each price, if `sums` has only its sum."""
    duration_s: int
    """The length of a stay; 0 for other receipts. [s]"""


def receipt_rows(
    receipt: SalesReceipt, visit: Sequence[VisitorSale], words: Wording
) -> ReceiptRows:
    """Return the rows of a receipt or a credit note.

    Args:
        visit: The sales that it is for, the oldest first.
    """
    is_credit = all(each.kind == "refund" for each in receipt.lines)
    if receipt.service is Service.PARK and receipt.place != LOST_TICKET and not is_credit:
        duration_s = round(receipt.ended.timestamp() - receipt.started.timestamp())
        return ReceiptRows(_stay_rows(receipt, visit, words, duration_s=duration_s), [], duration_s)

    energies = [_row(each, receipt, words) for each in _energy_by_price(receipt)]
    rows = energies
    if len(energies) > ENERGY_ROWS_MAX:
        rows = [ReceiptRow(energies[0].name, "", sum(each.amount for each in energies))]
    joined = {ElementKind.ENERGY, ElementKind.FLAT, "reduction"}
    others = [_row(each, receipt, words) for each in receipt.lines if each.kind not in joined]
    sums = [*rows, *others, *_fee_rows(receipt, visit, words)]
    return ReceiptRows(sums, [] if rows is energies else energies, 0)


def _energy_by_price(receipt: SalesReceipt) -> list[ReceiptLine]:
    lines: dict[int, ReceiptLine] = {}
    for line in _of_kind(receipt, ElementKind.ENERGY):
        before = lines.get(line.price, ReceiptLine(kind=line.kind, amount=0))
        quantity = before.quantity + line.quantity
        lines[line.price] = replace(line, quantity=quantity, amount=before.amount + line.amount)
    return list(lines.values())


def _fee_rows(
    receipt: SalesReceipt, visit: Sequence[VisitorSale], words: Wording
) -> list[ReceiptRow]:
    """Return the fees as one row, and the reduction. A fee's unearned part is no reduction."""
    fees = _sum_of(receipt, ElementKind.FLAT)
    reduction = _sum_of(receipt, "reduction")
    causes = _causes_of_reduction(receipt, visit, words) if reduction else []
    detail = ""
    if reduction and receipt.service is Service.CHARGE and fees:
        first_wh = START_QUANTITY[Service.CHARGE]
        if receipt.usage.energy_wh < first_wh:
            detail = words.gettext(
                "Below %(energy)s, you pay only a part of the fee.",
                energy=words.energy(first_wh, "0"),
            )
        if not causes and fees + reduction >= 0:
            fees += reduction
            reduction = 0

    rows = [ReceiptRow(_name(ElementKind.FLAT, receipt, words), detail, fees)]
    rows.append(_reduction_row(reduction, causes, words))
    return [each for each in rows if each.amount or (each is rows[0] and detail)]


def _stay_rows(
    receipt: SalesReceipt, visit: Sequence[VisitorSale], words: Wording, *, duration_s: int
) -> list[ReceiptRow]:
    """Return the rows of a stay. The bill at the exit has the time since the last one as a fee."""
    entry = visit[0].quote
    tariff = None if entry.stay else entry.tariff
    band = _band_text(tariff, receipt, words, duration_s=duration_s) if tariff else ""
    reduction = _sum_of(receipt, "reduction")
    causes = _causes_of_reduction(receipt, visit, words) if reduction else []
    is_joined = any(each.quote.stay and each.paid for each in visit)
    has_bands = tariff is not None and bool(_band_edges_s(tariff))
    parking = words.gettext("Parking")
    if is_joined and reduction and not causes:  # A later bill has what an earlier one left out.
        return [ReceiptRow(parking, band or words.duration(duration_s), receipt.total)]

    measured = [each for each in receipt.lines if each.kind not in {ElementKind.FLAT, "reduction"}]
    rows = [_row(each, receipt, words) for each in measured]
    fees = _sum_of(receipt, ElementKind.FLAT)
    if fees and (is_joined or has_bands):
        rest_s = duration_s - sum(each.quantity for each in measured)
        length = words.duration(rest_s) if rest_s > 0 else ""
        rows.append(ReceiptRow(parking, band or length, fees))
    elif fees:
        rows.append(ReceiptRow(words.gettext("Fee"), "", fees))
    return [*rows, _reduction_row(reduction, causes, words)] if reduction else rows


def _band_edges_s(tariff: Tariff) -> set[int]:
    """Return the lengths of stay at which a tariff's fees change. [s]"""
    fees = [each for each in tariff.elements if each.kind is ElementKind.FLAT]
    return {edge_s for each in fees for edge_s in (each.from_s, each.until_s) if edge_s}


def _band_text(tariff: Tariff, receipt: SalesReceipt, words: Wording, *, duration_s: int) -> str:
    """Return the band of a stay; empty unless the entry's tariff gives exactly its price."""
    edges_s = _band_edges_s(tariff)
    price = receipt.currency.round(tariff.cost(Usage(time_s=duration_s)))
    if not edges_s or price != receipt.total:
        return ""
    begins_s = max((each for each in edges_s if each < duration_s), default=0)
    ends_s = min((each for each in edges_s if each >= duration_s), default=0)
    begins = words.duration(begins_s)
    ends = words.duration(ends_s)
    if not ends_s:
        return words.gettext("Price for a stay of over %(time)s", time=begins)
    if not begins_s:
        return words.gettext("Price for a stay of up to %(time)s", time=ends)
    return words.gettext("Price for a stay of %(begins)s to %(ends)s", begins=begins, ends=ends)


def _causes_of_reduction(
    receipt: SalesReceipt, visit: Sequence[VisitorSale], words: Wording
) -> list[str]:
    causes: list[str] = []
    sale = visit[-1]
    if isinstance(sale, ChargeSale) and (gap := sale.gap) is not None and gap.waived:
        start = words.time_of_day(gap.from_us, sale.quote.zone)
        end = words.time_of_day(gap.until_us, sale.quote.zone)
        causes.append(
            words.gettext(
                "The site could not see your cable from %(start)s to %(end)s.", start=start, end=end
            )
        )
    if isinstance(sale, ChargeSale) and sale.shortfall:
        causes.append(
            words.gettext("You pay nothing after your Stop, and no more than was reserved.")
        )
    if any(each.unpaid for each in visit):
        causes.append(words.gettext("Your bank has not paid this part."))
    maximum = visit[0].quote.tariff.maximum
    if maximum is not None and receipt.total >= receipt.currency.round_down(maximum):
        amount = words.money(maximum)
        causes.append(words.gettext("The price is limited to %(amount)s.", amount=amount))
    return causes


def _reduction_row(amount: int, causes: Sequence[str], words: Wording) -> ReceiptRow:
    """Without another cause, the bill has exceeded the money that was on hold for it."""
    causes = causes or [words.gettext("You pay no more than was reserved.")]
    return ReceiptRow(words.gettext("Reduction"), Markup(" ").join(causes), amount)


def _of_kind(receipt: SalesReceipt, kind: str) -> list[ReceiptLine]:
    return [each for each in receipt.lines if each.kind == kind]


def _sum_of(receipt: SalesReceipt, kind: str) -> int:
    return sum(each.amount for each in _of_kind(receipt, kind))


def _row(line: ReceiptLine, receipt: SalesReceipt, words: Wording) -> ReceiptRow:
    return ReceiptRow(_name(line.kind, receipt, words), _quantity(line, words), line.amount)


def _name(kind: str, receipt: SalesReceipt, words: Wording) -> str:
    """Return what a line of a receipt charges for."""
    is_parking = receipt.service is Service.PARK
    names: dict[str, str] = {
        ElementKind.ENERGY: words.gettext("Energy"),
        ElementKind.TIME: words.gettext("Parking") if is_parking else words.gettext("Time"),
        ElementKind.PARKING_TIME: words.gettext("Extra time"),
        ElementKind.RESERVATION: words.gettext("Reservation"),
        "minimum": words.gettext("Difference to the minimum price"),
        "refund": words.gettext("Refund"),
    }
    if receipt.service is Service.TOLL:
        names[ElementKind.FLAT] = words.gettext("Toll")
    elif receipt.place == LOST_TICKET:
        names[ElementKind.FLAT] = words.gettext("Lost ticket")
    return names.get(kind) or words.gettext("Fee")


def _quantity(line: ReceiptLine, words: Wording) -> str:
    """Return the quantity and unit price of a line; empty if it has none."""
    if not line.quantity or not isinstance(line.kind, ElementKind):
        return ""
    match line.kind:
        case ElementKind.ENERGY:
            quantity = words.energy(line.quantity, "#,##0.000")
        case (
            ElementKind.TIME
            | ElementKind.PARKING_TIME
            | ElementKind.RESERVATION
            | ElementKind.FLAT  # It has no quantity, and the kiosk sells neither of the next two.
            | ElementKind.MESSAGES
            | ElementKind.CAPACITY
        ):
            quantity = words.duration(line.quantity, is_exact=True)
        case _:
            assert_never(line.kind)
    price = rate_text(line.kind, line.price, words)
    return words.gettext("%(quantity)s at %(price)s", quantity=quantity, price=price)
