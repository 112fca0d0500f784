"""What a sale does when its price changes: it reads the meter, and counts what money is left.

A bill prices energy by the times of its readings, and takes the lower price if a change lies
between two. So the meter is read just before and after each change. A station's values come late:
by seconds as a rule, and by hours after an outage. Around a change, readings therefore get the time
at which they were measured. A sale dates no reading before the previous one, so the values of an
outage may all get the same time, and with it the outage's lowest price.
"""

import math
from typing import Protocol

from msgspec.structs import replace

from charger_agent.drivers import ChargerDriver
from charger_agent.outlet_meter import AGE_MAX_S, FLOWS_W
from charger_agent.visit import ChargingVisit
from ledger_core.units import US_PER_S, WH_PER_KWH
from tangleway.basics.python_versions import runtime_checkable
from tangleway.negotiation import Bill, Reading, Schedule, StopReason

REQUEST_BEFORE_US = US_PER_S
"""How long before a change a station is asked for a value, so that it arrives in time. [µs]"""

FIRST_ENERGY_S = 4.0
"""How soon the first energy after a change is read, since it gets the lower price. [simulated s]"""


@runtime_checkable
class _ReportsLate(Protocol):
    """A driver whose device sends meter values by itself, from time to time."""

    @property
    def measured_at_s(self) -> float:
        """When the value that `meter` has last returned was measured. [simulated s]"""

    def request_value(self) -> None:
        """Let the next call of `meter` ask the device for a value."""

    def move_bounds(self, by_wh: float, ends_for: StopReason) -> None:
        """Let the session deliver more or less energy than `keep_within` has set. [Wh]"""


class PriceChanges:
    """Follows the schedule of one sale."""

    def __init__(self, schedule: Schedule, visit: ChargingVisit, driver: ChargerDriver) -> None:
        self._schedule = schedule
        self._visit = visit
        self._time = visit.steady_time
        self._station = driver if isinstance(driver, _ReportsLate) else None
        self._requested_for = range(0)
        self._energy_wh = 0
        self._measured_us = self._time.now_us()
        self._arrived_us = self._measured_us
        self.bill = Bill()
        """The bill at the latest voucher."""

    @property
    def steady_s(self) -> float:
        """The time until a change of price needs a reading. [simulated s]"""
        now_us = self._time.now_us()
        if not self._station and len(self._schedule.periods(self._arrived_us, now_us)) > 1:
            return FIRST_ENERGY_S
        if (change_us := self._schedule.next_change_us(now_us)) is None:
            return math.inf
        return self._time.story_s(change_us) - self._time.story_s(now_us)

    def update_station(self, order_wh: float) -> float:
        """Ask a station for a value on each side of a change, and tell it what the money buys.

        Args:
            order_wh: The energy at which the station ends the session; the new one is returned.
        """
        if (station := self._station) is None:
            return order_wh
        now_us = self._time.now_us()
        agreed_wh = self._visit.agreed_wh
        periods = self._schedule.periods(now_us, now_us + REQUEST_BEFORE_US)
        if periods != self._requested_for and self._visit.power_w >= FLOWS_W:
            station.request_value()
        self._requested_for = periods

        new_wh = min(self._affordable_wh(now_us), agreed_wh)
        ends_for = StopReason.CREDIT if new_wh < agreed_wh else StopReason.ENERGY
        station.move_bounds(new_wh - order_wh, ends_for)
        return new_wh

    def dated(self, reading: Reading) -> Reading:
        """Return a reading with a time at which its energy gets the right price."""
        schedule = self._schedule
        now_us = reading.at_us
        before_us = self._measured_us
        at_s = self._station.measured_at_s if self._station else self._visit.meter.at_s
        measured_us = min(self._time.real_us(at_s), now_us)
        self._measured_us = measured_us
        has_risen, self._energy_wh = reading.energy_wh > self._energy_wh, reading.energy_wh
        if has_risen:
            self._arrived_us = now_us
        if not self._visit.meter.has_delivered or now_us > self._arrived_us + AGE_MAX_S * US_PER_S:
            return reading  # The car is idle, so no late energy is expected.

        if has_risen and len(crossed := schedule.periods(before_us, measured_us)) > 1:
            return replace(reading, at_us=schedule.starts_us[crossed[-1]] + 1)
        if len(schedule.periods(measured_us, now_us)) > 1:
            return replace(reading, at_us=measured_us)
        return reading

    def _affordable_wh(self, now_us: int) -> float:
        """Return how much energy the agreed money buys in all, if the price stays. [Wh]"""
        terms = self._visit.terms
        bill = self.bill
        tariff = replace(terms.tariff, minimum=0)
        used = bill.priced_usage(tariff)
        since_us = bill.priced_energy(tariff).until_us if used.energy_wh else now_us
        price = min(price for _, price in tariff.kwh_prices(since_us, now_us))
        left = max(0, terms.limits.amount_max - tariff.cost(used))
        return used.energy_wh + left * WH_PER_KWH / price if price else math.inf
