"""The price of a kWh in each coming quarter hour, from `pricing.hours` or from a price file."""

import math
from functools import lru_cache
from pathlib import Path

from msgspec import UNSET
from msgspec.structs import replace

from charger_agent.policy import PERCENT, present_tariff
from charger_agent.settings import ChargerSettings
from ledger_core import SUPPLY_MAX, TOKEN
from ledger_core.units import US_PER_S
from tangleway.capacity import QUARTER_S, QUARTERS_A_DAY, QuarterClock
from tangleway.negotiation import (
    Element,
    ElementKind,
    Schedule,
    Tariff,
    hour_percent,
    load_percent,
    scaled_tariff,
    share_of,
)
from tangleway.runtime import DevicePorts, SteadyTime, clock_us

QUARTERS_OFFERED = 2 * QUARTERS_A_DAY
"""How far an offer's prices reach: a day of waiting, and a day for a slow charge."""


class ComingPrices:
    """The public prices of a site, as they follow the clock."""

    def __init__(
        self, settings: ChargerSettings, ports: DevicePorts, quarters: QuarterClock
    ) -> None:
        self._pricing = pricing = settings.pricing
        self._clock, self._quarters = ports.clock, quarters
        self._is_story = clock_us(settings.clock, now_us=0) is None
        self._file = None
        if pricing.prices_file and pricing.has_schedule:
            # The readers of tables are large, and most sites have no price file.
            from charger_agent.power.energy_prices import DayAheadPrices

            self._file = DayAheadPrices(Path(pricing.prices_file), quarters, ports.log)
        # Each offer asks for them.
        self._prices_from = lru_cache(maxsize=4)(self._calculate_prices)

    def tariff(self, *, load: float, shown_at_us: int = 0) -> Tariff:
        """Return the tariff with the coming prices.

        Args:
            load: The requested share of the site's power.
            shown_at_us: When a visitor has seen the prices; a newer file raises none of them.
        """
        pricing, file, now = self._pricing, self._file, self._quarters.now()
        prices = self._prices_from(now, file.refresh() if file else 0)
        if file and shown_at_us:
            ago_s = (self._clock.now_us() - shown_at_us) / US_PER_S * self._clock.speed
            shown = self._prices_from(now, file.version_before(ago_s))
            prices = [min(both) for both in zip(prices, shown, strict=True)]

        firsts = [at for at, price in enumerate(prices) if not at or price != prices[at - 1]]
        starts_us = self._starts_us([now + at for at in firsts])
        levels = tuple(prices[at] for at in firsts)
        schedule = Schedule(starts_us=starts_us, levels=levels) if len(levels) > 1 else UNSET
        energy = Element(kind=ElementKind.ENERGY, price=max(levels), schedule=schedule)
        fees = (each for each in pricing.tariff.elements if each.kind is not ElementKind.ENERGY)
        tariff = replace(pricing.tariff, elements=(energy, *fees))
        return scaled_tariff(tariff, (energy.kind,), load_percent(pricing.load_percent, load=load))

    def present_price(self) -> int:
        """Return what a kWh costs now at an empty site. [base units]"""
        pricing, clock = self._pricing, self._clock
        if self._file:
            return self._price(self._quarters.now(), self._file.refresh())
        at_us = None if self._is_story else clock.now_us()
        tariff = present_tariff(pricing, load=0.0, at_s=clock.story_s(), at_us=at_us)
        return tariff.price(ElementKind.ENERGY)

    @property
    def faults(self) -> dict[str, str]:
        """An alert while the price file is unreadable, or has no price for this quarter hour."""
        if (file := self._file) is None:
            return {}
        is_missing = math.isnan(file.price(self._quarters.now(), file.refresh()))
        holds = "the posted price holds" if is_missing else "its earlier prices hold"
        name = Path(self._pricing.prices_file or "").name
        if file.problem:
            return {"price file": f"{name} cannot be read, so {holds}: {file.problem}"}
        if is_missing:
            return {"price file": f"{name} has no price for this hour, so {holds}: renew the file"}
        if file.is_unit_guessed:
            return {"price file": f"the unit of {name} is guessed: name it, as in Price (EUR/MWh)"}
        return {}

    def _calculate_prices(self, first: int, version: int) -> list[int]:
        return [self._price(quarter, version) for quarter in range(first, first + QUARTERS_OFFERED)]

    def _price(self, quarter: int, version: int) -> int:
        """Return the price of a kWh in a quarter hour, by a version of the file. [base units]"""
        pricing = self._pricing
        if self._file and math.isfinite(market := self._file.price(quarter, version)):
            price = market * TOKEN * pricing.prices_percent / PERCENT + (pricing.prices_plus or 0)
            return round(min(max(0, price), SUPPLY_MAX))
        moment = self._quarters.begins(quarter)
        percent = hour_percent(pricing.hours, first_hour=0, at_s=0, moment=moment)
        return share_of(pricing.tariff.price(ElementKind.ENERGY), percent, PERCENT)

    def _starts_us(self, quarters: list[int]) -> tuple[int, ...]:
        if not self._is_story:
            return tuple(quarter * QUARTER_S * US_PER_S for quarter in quarters)
        time = SteadyTime(self._clock)
        return tuple(time.real_us(quarter * QUARTER_S) for quarter in quarters)
