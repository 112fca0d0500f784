"""The tolls that drivers know before the day: those of the scenario's gates, without a queue."""

import numpy as np

from parking_agent.policy import TollPricing, toll_tariff
from scenarios.departures.assignment import Floats
from tangleway.basics.own_code import import_function
from tangleway.negotiation import Needs, Refusal, Service, Usage
from tangleway.pricing import PriceRequest
from tangleway.pricing.buyer_prices import discounted
from tangleway.pricing.own_tariff import tariff_or_refusal
from tangleway.runtime import RecentSale, place_time

MARGIN_S = 3
"""A driver plans to cross at least so long before a toll rises. [simulated s]"""

PROBED_WAIT_S = 600.0
"""The wait with which a price function is tested for whether it reacts to queues. [simulated s]"""


class KnownTolls:
    """What one gate asks of one kind of car.

    Args:
        address: The account of one such car.
        group: Its price group, if it has one.
    """

    def __init__(
        self,
        gate: str,
        pricing: TollPricing,
        *,
        vehicle_class: str,
        address: str,
        group: str | None,
    ) -> None:
        self._gate = gate
        self._pricing = pricing
        self._vehicle_class = vehicle_class
        self._address = address
        self._group = group
        self._discount_percent = next(
            (each.discount_percent for each in pricing.groups if each.name == group), 0
        )
        self._tolls: dict[int, float] = {}  # By second.
        self._has_read_sales = False

    def at(self, times_s: Floats) -> Floats:
        """Return the toll at each time; infinite if the gate refuses the car. [base units]"""
        seconds = np.floor(times_s).astype(int).tolist()
        return np.array([max(self._toll(it), self._toll(it + MARGIN_S)) for it in seconds])

    def reacts_to_traffic(self, at_s: float) -> bool:
        """Return whether the gate's price function reads its queue or its sales at a time."""
        if not self._pricing.hook:
            return False
        is_steady = self._ask(at_s) == self._ask(at_s, wait_s=PROBED_WAIT_S)
        return self._has_read_sales or not is_steady

    def _toll(self, at_s: int) -> float:
        if (toll := self._tolls.get(at_s)) is None:
            toll = self._ask(at_s)
            self._tolls[at_s] = toll
        return toll

    def _ask(self, at_s: float, *, wait_s: float = 0.0) -> float:
        pricing = self._pricing
        public = toll_tariff(pricing, vehicle_class=self._vehicle_class, at_s=at_s)
        if public is None:
            return np.inf
        tariff = discounted(public, self._discount_percent)
        if not pricing.hook:
            return tariff.cost(Usage())

        request = PriceRequest(
            address=self._address,
            group=self._group,
            service=Service.TOLL,
            place=self._gate,
            tariff=tariff,
            needs=Needs(vehicle_class=self._vehicle_class),
            wait_s=wait_s,
            time=place_time(
                pricing.time_zone,
                first_hour=pricing.first_hour,
                first_day=pricing.first_day,
                at_s=at_s,
            ),
            sales=self._no_sales,
        )
        try:
            own = tariff_or_refusal(import_function(pricing.hook)(request), request)
        except Exception:  # noqa: BLE001 (the gate reports a failing function during the run)
            own = tariff
        return np.inf if isinstance(own, Refusal) else own.cost(Usage())

    def _no_sales(self, _seconds: float) -> list[RecentSale]:
        self._has_read_sales = True
        return []
