"""The seller and the bargaining strategy of the included scenario `battery_swap`."""

from tangleway.negotiation import Refusal
from tangleway.pricing import Negotiation, PriceRequest, Seller


class BatterySwap(Seller):
    """A station with four charged packs, which swaps one at a time."""

    item = "pack"
    stock = 4
    service_s = 300

    def quote(self, request: PriceRequest) -> float | Refusal:
        """Ask more for the last pack."""
        if self.stock == 0:
            return Refusal("no charged pack is left")
        return 7 if self.stock == 1 else 5

    def negotiate(self, negotiation: Negotiation) -> float:
        """Give at most 0.50 off."""
        return negotiation.asks[0] - 0.50


def bid_four(negotiation: Negotiation) -> float:
    """Bid 4.00 once, then accept the answer."""
    return 4 if negotiation.round == 0 else negotiation.ask
