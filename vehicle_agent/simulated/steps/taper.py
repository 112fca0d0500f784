"""The power that a simulated car asks for while its battery takes less and less.

Only vouchers tell a site of a new demand, and in a fast scenario they are many minutes apart. So
the car asks for the mean power until the next one. If that voucher comes sooner or later than
expected, the car makes up for the difference. A charge then takes the same time whatever its tariff
is.
"""

from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.negotiation import DialogueState, ElementKind, Terms
from tangleway.negotiation.exposure import METER_LATEST_S, VOUCHER_S, running_cost
from vehicle_agent.battery import Battery

ESTIMATES = 5
"""Number of rounds in which a mean power is estimated; each removes most of the error."""

ON_TIME_S = 2
"""A smaller difference from the battery's curve may come from rounding, and stays. [simulated s]"""

SERVED_SHARE = 0.98
"""A car that gets less than this share of its demand is slowed down by the site."""

OFFERED_SHARE = 1.1
"""An offer names this multiple of its outlet's rated power, to allow for a high voltage."""


class Taper:
    """Follows a battery's curve during one agreement.

    Args:
        speed: Simulated seconds in a real second.
    """

    def __init__(self, battery: Battery, charge: DialogueState, *, speed: float) -> None:
        self._battery = battery
        self._speed = speed
        self._level_wh = battery.energy_wh
        self._time_s = charge.bill.usage.time_s
        self._late_s = 0.0  # Behind the curve; negative if ahead of it.
        self._supply_w: int | None = None  # The site's limit, if it has lately given too little.

    def next_demand_w(self, charge: DialogueState) -> int:
        """Return the power to ask for, once the battery has the billed energy. [W]"""
        battery = self._battery
        terms = charge.terms
        if terms is None or not battery.demand_w or not terms.limits.power_w_max:
            return battery.demand_w

        rated_w = round(terms.limits.power_w_max / OFFERED_SHARE)
        self._count_delay(charge, rated_w)
        for limit_w in filter(None, (self._supply_w, rated_w)):
            if (mean_w := self._mean_w(charge, terms, limit_w)) < limit_w:
                return mean_w
        return max(battery.demand_w, rated_w)

    def _mean_w(self, charge: DialogueState, terms: Terms, limit_w: int) -> int:
        """Return the mean power until the next voucher, if the site gives at most `limit_w`."""
        battery = self._battery
        left_wh = terms.limits.energy_wh_max - charge.bill.usage.energy_wh
        mean_w = min(battery.demand_w, limit_w)
        for _ in range(ESTIMATES):  # The energy until the next voucher depends on the mean, too.
            chunk_wh = self._chunk_wh(charge, terms, mean_w)
            next_wh = int(min(chunk_wh, left_wh, battery.missing_wh(100)))
            if next_wh <= 0:
                return battery.demand_w
            time_s = battery.time_to_charge_s(next_wh, power_w_limit=limit_w)
            if abs(self._late_s) > ON_TIME_S:
                time_s = min(max(time_s - self._late_s, time_s / 3), 2 * time_s)
            earlier_w = mean_w
            mean_w = min(round(next_wh * S_PER_HOUR / time_s), battery.model.power_w_max)
            if mean_w >= limit_w or mean_w == earlier_w:
                break
        return mean_w

    def _count_delay(self, charge: DialogueState, limit_w: int) -> None:
        """Compare the time of the newly billed energy with the time that the curve needs for it."""
        from_wh = self._level_wh
        to_wh = self._battery.energy_wh
        if to_wh == from_wh:
            return
        took_s = charge.bill.usage.time_s - self._time_s
        self._level_wh = to_wh
        self._time_s = charge.bill.usage.time_s

        asked_wh = min(charge.demand_w, limit_w) * took_s / S_PER_HOUR
        if to_wh - from_wh < SERVED_SHARE * asked_wh - 1:
            self._supply_w = round((to_wh - from_wh) * S_PER_HOUR / took_s)
        elif self._supply_w and charge.demand_w > self._supply_w:
            self._supply_w = None
        limit_w = self._supply_w or limit_w
        if min(charge.demand_w, self._battery.demand_w) >= limit_w:
            self._late_s = 0.0
        else:
            self._late_s += took_s - self._battery.model.time_to_charge_s(
                from_wh=from_wh, to_wh=to_wh, power_w_limit=limit_w
            )

    def _chunk_wh(self, charge: DialogueState, terms: Terms, power_w: int) -> float:
        """Return the most energy that flows until the next voucher. [Wh]"""
        second_wh = power_w * self._speed / S_PER_HOUR  # In a real second.
        price = terms.tariff.price(ElementKind.ENERGY)
        if charge.latest is not None:
            now_us = charge.latest.at_us
            price -= max(terms.tariff.savings_between(now_us, now_us + METER_LATEST_S * US_PER_S))
        if price <= 0:
            return METER_LATEST_S * second_wh

        slice_wh = 1_000 * terms.slice_amount / price
        chunk_wh = max(slice_wh / 2, slice_wh - VOUCHER_S * second_wh)
        if charge.bill.total <= terms.tariff.minimum:  # The first slice is paid in advance.
            chunk_wh += 1_000 * (charge.bill.total - running_cost(terms, charge.bill)) / price
        return min(chunk_wh, METER_LATEST_S * second_wh)
