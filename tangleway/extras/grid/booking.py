"""Buys grid capacity for what a site's planner has planned, and tells it prices and shortages."""

from collections.abc import Coroutine, Sequence
from pathlib import Path

from charger_agent.day_ahead.price_file import PriceFile
from charger_agent.power.forecast import QUARTERS_AHEAD
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.settings import BookingSettings, ChargerSettings
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.extras.grid.buyer import CapacityBuyer
from tangleway.runtime import Runtime


def join_site(
    settings: ChargerSettings, seller: ChargingSeller, runtime: Runtime
) -> Coroutine[None, None, None]:
    """Become the supply of a site's planner, and return the task that books capacity."""
    assert settings.booking is not None
    booked = BookedSupply(settings.booking, seller, runtime)
    seller.planner.supply = booked
    return booked.buyer.run()


class BookedSupply:
    """The planner's `SiteSupply` at a site that books its capacity."""

    def __init__(self, booking: BookingSettings, seller: ChargingSeller, runtime: Runtime) -> None:
        self._minimum_w = booking.minimum_w
        self._planner = seller.planner
        file = booking.prices_file
        self._prices = PriceFile(Path(file), seller.quarters, runtime.log) if file else None
        self.buyer = CapacityBuyer(
            booking, runtime, capacity=seller.power.capacity, needs_w=self._needs_w
        )

    def prices(self) -> Sequence[float]:
        return self._prices.ahead() if self._prices else ()

    def rooms_w(self) -> Sequence[int]:
        return [self._minimum_w + room_w for room_w in self.buyer.rooms_w(QUARTERS_A_DAY)]

    def _needs_w(self, _left_s: float) -> Sequence[int]:
        plan = self._planner.decide()
        powers_w = plan.powers_w if self.prices() else plan.powers_w[:QUARTERS_AHEAD]
        return [max(0, power_w - self._minimum_w) for power_w in powers_w]
