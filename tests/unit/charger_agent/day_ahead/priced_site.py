"""The prices of a site in Berlin's time zone at 16:00, with 0.18 on top of the market."""

import datetime as dt
from random import Random

import pytest
from msgspec.structs import replace

from charger_agent.policy import Pricing
from charger_agent.sale.coming_prices import ComingPrices
from tangleway.capacity import QuarterClock
from tangleway.pricing import priced
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock
from tests.support.town.shops import charger
from tests.unit.charger_agent.day_ahead.layouts import ZONE, eur_mwh, times

DAY, NEXT_DAY = dt.date(2027, 1, 15), dt.date(2027, 1, 16)


def market(*, step_s=900, factor=1, plus=0):
    """Return the true price of a kWh as a function of the time."""
    return lambda at_s: eur_mwh(at_s - at_s % step_s) / 1000 * factor + plus + 0.18


def notified(_at_s):
    return 0.49


class PricedSite:
    def __init__(self, *, day=DAY, currency="EUR", journal=None, **keys):
        self.clock = ManualClock(now_us=times(day)[64] * 10**6)
        self.pricing = Pricing(
            tariff=priced(energy=0.49), time_zone=ZONE.key, prices_plus=180_000, **keys
        )
        settings = charger(pricing=self.pricing)
        settings = replace(settings, ledger=replace(settings.ledger, currency=currency))
        ports = DevicePorts(clock=self.clock, random=Random(1), journal=journal)
        self.prices = ComingPrices(
            settings, ports, QuarterClock(self.clock, settings.clock, zone=ZONE.key)
        )

    @property
    def alert(self):
        return "".join(self.prices.faults.values())

    def check(self, true=None, *, hours=24):
        """Compare each quarter hour of an offer with the true price, by default the market's."""
        tariff, now_s = self.prices.tariff(load=0), self.clock.now_us() // 10**6
        for at_s in range(now_s, now_s + hours * 3600, 900):
            [(_, price)] = tariff.kwh_prices(at_s * 10**6, at_s * 10**6 + 1)
            assert price / 1e6 == pytest.approx((true or market())(at_s), abs=2e-5), (at_s, price)
