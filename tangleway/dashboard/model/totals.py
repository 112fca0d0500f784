"""The number and the sum of all sales, from the program that keeps them.

Telemetry may be lost, and a viewer may open late. So sums are never added up from messages, unless
nobody keeps them; then they are marked as partial.
"""

from typing import NamedTuple

from ledger_core import currency_in_use
from tangleway.dashboard.model.model import Model
from tangleway.negotiation import SELLERS

SITE_ANSWER_VALID_US = 5_000_000
"""How long the figures from a site's socket count; it is asked every two seconds. [µs]"""


class SalesTotal(NamedTuple):
    """The sales of a whole run, or else those of today."""

    sales: int
    amount: int
    """Their sum; today's is less today's refunds. [base units]"""
    is_seen_only: bool = False
    """Whether only those sales count whose messages this viewer has received."""
    unreported: tuple[str, ...] = ()
    """The sellers whose latest sales may be missing."""


def sales_total(model: Model) -> SalesTotal:
    """Return the totals of the run, or of all sellers in the owner's view."""
    if model.run.totals is not None:
        return SalesTotal(*model.run.totals)

    by_seller = {
        name: (each.sales_today, each.sold_today - each.refunded_today)
        for name, each in model.earnings_by_seller().items()
    }
    unreported = unreported_sellers(model)
    site = model.site_sales
    is_current = site is not None and model.now_us - site.at_us < SITE_ANSWER_VALID_US
    if site and is_current and site.name not in model.booked_earnings:
        by_seller[site.name] = site.sales, site.amount
        unreported = tuple(name for name in unreported if name != site.name)

    if model.run.began_us or not by_seller:  # A recording may have no totals.
        amounts = (amount for it in model.sessions.values() for amount in (it.paid, it.earned))
        paid = [currency_in_use().round(amount) for amount in amounts if amount]
        return SalesTotal(len(paid), sum(paid), is_seen_only=True)
    sales, amount = map(sum, zip(*by_seller.values(), strict=True))
    return SalesTotal(sales, amount, unreported=unreported)


def unreported_sellers(model: Model) -> tuple[str, ...]:
    """Return the names of the owner's sellers that do not report their sales now."""
    agents = model.agents.values()
    owner = model.owner
    if owner is None:
        sellers = [each for each in agents if each.role in SELLERS or each.sold is not None]
        unseen = []
    else:
        sellers = [each for each in agents if owner.has(each)]
        unseen = [each.name for each in owner.sellers if not any(map(each.is_shown_as, sellers))]
    silent = [each.name for each in sellers if not each.reports_sales(model.now_us)]
    return tuple(sorted(set(silent + unseen) - model.booked_earnings.keys()))
