"""What a visitor needs beside a receipt's sums to check them against the sign.

The notes follow from the prices that the page has shown when the purchase began. A car park's bill
has no line for free minutes, a cap or an outage: they only make its lines shorter.
"""

import math
from collections.abc import Iterator, Sequence

from ledger_core.units import S_PER_DAY, S_PER_MINUTE
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import price_texts
from tangleway.negotiation import Element, ElementKind, Service, Tariff, Usage
from tangleway.negotiation.long_tariffs import complete_until_s
from tangleway.negotiation.rates import PRICED_BY_LENGTH
from tangleway.records import SalesReceipt

SLACK_S = S_PER_MINUTE
"""How much longer than its billed time a stay may seem, because paying takes a moment. [s]"""


def receipt_notes(receipt: SalesReceipt, visit: Sequence[VisitorSale], words: Wording) -> list[str]:
    """Return the notes below the sums of a receipt.

    Args:
        visit: The sales that it is for, the oldest first.
    """
    shown = visit[0].quote
    if shown.service is Service.CHARGE:
        return _conditional_prices(receipt, shown, words)
    if shown.service is not Service.PARK or shown.stay:
        return []

    duration_s = round(receipt.ended.timestamp() - receipt.started.timestamp())
    notes = list(_free_time_and_cap(receipt, shown, words, duration_s=duration_s))
    # A price group pays less than the page may have shown, and a bank's failure has its own line.
    is_comparable = not (shown.group or any(each.unpaid for each in visit))
    if is_comparable and duration_s <= _known_until_s(shown):
        notes += _unbilled(receipt, shown.tariff, words, duration_s=duration_s)
    return notes


def _conditional_prices(receipt: SalesReceipt, shown: ShownPrice, words: Wording) -> list[str]:
    """Return the billed prices of a charge that begin only after a free time, or end early."""
    billed = {each.kind for each in receipt.lines}
    elements = tuple(
        it for it in shown.tariff.elements if it.price and it.kind in billed and not it.is_always
    )
    if not elements or not shown.is_binding:
        return []
    return list(price_texts(Tariff(elements=elements), Service.CHARGE, words))


def _free_time_and_cap(
    receipt: SalesReceipt, shown: ShownPrice, words: Wording, *, duration_s: int
) -> Iterator[str]:
    tariff = shown.tariff
    priced = [each for each in tariff.elements if each.kind in PRICED_BY_LENGTH and each.price]
    free_s = min((each.begins_s for each in priced), default=0)
    if free_s and not tariff.minimum:
        yield words.gettext("The first %(time)s are free.", time=words.duration(free_s))

    maximum = tariff.maximum
    if maximum is not None and receipt.total >= receipt.currency.round_down(maximum):
        if all(each.kind != "reduction" for each in receipt.lines):  # That line says it already.
            yield words.gettext("The price is limited to %(amount)s.", amount=words.money(maximum))
    elif (until_s := _capped_until_s(priced, shown, duration_s=duration_s)) is not None:
        amount = words.money(receipt.currency.round(tariff.cost(Usage(time_s=until_s))))
        yield words.gettext(
            "A stay of up to %(time)s costs at most %(amount)s.",
            time=words.duration(until_s),
            amount=amount,
        )


def _capped_until_s(priced: Sequence[Element], shown: ShownPrice, *, duration_s: int) -> int | None:
    """Return the end of the first time in which a stay's hourly price has stood still, or None.

    A car park lays its caps for a day or a rate into the tariff, as such a time without a price.
    """
    timed = [each for each in priced if each.kind is ElementKind.TIME]
    for end_s in sorted(each.ends_s for each in timed if each.ends_s < duration_s):
        if any(each.begins_s <= end_s < each.ends_s for each in timed):
            continue
        later_s = (each.begins_s for each in priced if each.begins_s > end_s)
        until_s = min(later_s, default=math.inf)
        until_s = min(until_s, _known_until_s(shown))
        if until_s > end_s:
            return max(duration_s, S_PER_DAY) if math.isinf(until_s) else round(until_s)
    return None


def _unbilled(
    receipt: SalesReceipt, tariff: Tariff, words: Wording, *, duration_s: int
) -> list[str]:
    def price(length_s: int) -> int:
        return receipt.currency.round(tariff.cost(Usage(time_s=max(0, length_s))))

    if price(duration_s - SLACK_S) <= receipt.total:
        return []
    note = words.gettext(
        "At the entry's prices, %(time)s cost %(price)s. Of that, %(amount)s was not billed, for"
        " example because of an outage.",
        time=words.duration(duration_s),
        price=words.money(price(duration_s)),
        amount=words.money(price(duration_s) - receipt.total),
    )
    return [note]


def _known_until_s(shown: ShownPrice) -> float:
    """Return the longest stay whose price the entry's page has shown. [s]"""
    until_s = complete_until_s(shown.tariff)
    return until_s if shown.is_whole_tariff else min(until_s, S_PER_DAY)
