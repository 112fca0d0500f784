"""What a parked car's running sale costs now, and its end at the sum that a button has named.

A car park sends a bill only every few minutes, so the time since its last one is added here.
"""

from ledger_core import Currency
from tangleway.kiosk.offers.named_sums import (
    SUM_HOLDS_S,
    TAP_TO_BILL_S,
    cost_without_steps,
    stay_usage,
)
from tangleway.kiosk.sales.running import LiveSale, save_changes
from tangleway.kiosk.sales.saved_sales import StaySale
from tangleway.negotiation import Terms, Usage
from tangleway.runtime import Clock, Journal


class ParkedCost:
    """The cost of a car whose sale has let it in. Sums are in base units."""

    def __init__(self, live: LiveSale, terms: Terms, clock: Clock) -> None:
        self._live = live
        self._terms = terms
        self._speed = clock.speed
        self.tariff = terms.tariff
        billed_s = 0 if live.progress is None else live.progress.time_s
        self.stayed_s = billed_s + int(clock.story_s() - live.time_counted_s)
        """[simulated s]"""

    @classmethod
    def of(cls, live: LiveSale | None, clock: Clock) -> "ParkedCost | None":
        """Return the cost of a sale; None unless its car has entered and is parked."""
        if live is None or not isinstance(live.sale, StaySale) or live.sale.quote.stay:
            return None
        if live.is_ending or live.progress is None or not live.progress.has_begun:
            return None
        latest = live.purchases.latest
        return None if latest is None or latest.terms is None else cls(live, latest.terms, clock)

    @property
    def now(self) -> int:
        """What the car has cost so far."""
        return self._live.sale.rounded(self._limited(self.tariff.cost(self._usage(in_s=0))))

    @property
    def to_name(self) -> int:
        """The sum for the button that ends the sale."""
        soon = self._usage(in_s=TAP_TO_BILL_S)
        cost = cost_without_steps(self.tariff, soon, self._usage(in_s=TAP_TO_BILL_S + SUM_HOLDS_S))
        return Currency.announced(self._live.sale.currency).round_up(self._limited(cost))

    async def end_within(self, named: int, journal: Journal) -> bool:
        """End the sale, unless it costs more than a sum by now; return whether it ends.

        If the request reaches the car park late, the kiosk pays what is billed beyond that sum.
        """
        live = self._live
        if self._limited(self.tariff.cost(self._usage(in_s=TAP_TO_BILL_S))) > named:
            return False
        live.stop()
        await save_changes(journal, live, reserved=min(named, live.sale.reserved or named))
        return True

    def _usage(self, *, in_s: int) -> Usage:
        stayed_s = self.stayed_s + round(in_s * self._speed)
        return stay_usage(stayed_s, booked_s=self._terms.limits.time_s_max)

    def _limited(self, cost: int) -> int:
        """Return what the payer pays of a cost: the rest is due in a later sale."""
        return min(cost, self._terms.limits.amount_max, self._live.sale.reserved or cost)
