"""Why a sale has ended, as its page, its receipt and the lists of purchases say it."""

from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.kiosk.sales.saved_sales import (
    MEMBER_PAYER,
    ChargeSale,
    SaleStage,
    VisitorSale,
    id_hash_of,
)

_NO_NEWS = frozenset(
    {
        Reason.STOPPED,
        Reason.CABLE_PULLED,
        Reason.CHARGED,
        Reason.EMPTY_CARD,
        Reason.MONEY_RESERVED,
    }
)
"""The ends that a visitor has brought about or expects, and those that the next form explains."""


def end_reason(sale: VisitorSale, *, up_to: int) -> str:
    """Return why a sale has ended, for `Wording.sentence`; empty if it has no reason.

    Args:
        up_to: The kiosk's highest price of a purchase. [base units]
    """
    reason = reason_of(sale.shown_reason, stopped=sale.stopped)
    if reason is Reason.BLOCKED_CARD:  # Staff may have unblocked it since.
        return Reason.WAS_BLOCKED
    if reason is Reason.AMOUNT_REACHED and sale.takes_whole_balance:
        return Reason.CARD_USED_UP
    is_by_link = id_hash_of(sale) and not sale.payer.startswith(MEMBER_PAYER)
    # The rest of a limit may be too little for the site's smallest sale.
    is_too_low = reason is Reason.PRICE_CHANGED and sale.quote.at_most < sale.quote.tariff.minimum
    is_used_up = reason is Reason.AMOUNT_REACHED or is_too_low
    if is_used_up and is_by_link and sale.quote.at_most < up_to:
        return Reason.DAILY_LIMIT
    return sale.reason and sale.shown_reason


def unexpected_end(sale: VisitorSale, *, up_to: int) -> str:
    """Return the `end_reason` of an ended charge if its visitor may not know it; else nothing."""
    if not isinstance(sale, ChargeSale) or sale.stage is not SaleStage.ENDED:
        return ""
    reason = end_reason(sale, up_to=up_to)
    if reason is Reason.CARD_USED_UP:  # It may have got money since.
        return Reason.CARD_RAN_OUT
    return "" if reason_of(reason, stopped=sale.stopped) in _NO_NEWS else reason
