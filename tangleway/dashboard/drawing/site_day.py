"""Divides a site's last 24 hours and its next 12 into the columns of a chart."""

from collections.abc import Mapping
from typing import NamedTuple

from charger_agent.staff import QUARTER_US, SiteHistory, SiteQuarter, SiteView
from ledger_core.units import US_PER_DAY, ceil_div


class DayColumn(NamedTuple):
    """The mean values and the lowest limit in one column; without a limit, the site was down."""

    cars_w: float = 0.0
    building_w: float = 0.0
    limit_w: int | None = None
    limit_source: str = ""
    price: float = 0.0

    @property
    def total_w(self) -> float:
        return self.cars_w + self.building_w

    @property
    def free_w(self) -> float:
        """The power below the limit, rounded so that the figures on the screen add up."""
        return max(0, round(self.limit_w or 0, -2) - round(self.total_w, -2))


def present_column(view: SiteView) -> DayColumn:
    """Return the live values. Sites up to 0.4.0 report only the limit of their outlets."""
    limit_w = (view.capacity_w or None) if view.limit_w is None else view.limit_w
    building_w = max(0, view.building_w or 0)
    return DayColumn(view.power_w, building_w, limit_w, view.limit_source, view.kwh_price or 0)


def has_varying_price(history: SiteHistory) -> bool:
    return len({*history.coming_prices, *(each.kwh_price for each in history.quarters)}) > 1


class SiteDay:
    """The columns of a site's charts. The future is left out if there is nothing to show in it."""

    def __init__(self, view: SiteView, history: SiteHistory, *, columns: int) -> None:
        has_future = has_varying_price(history) or any(history.planned_w)
        self.past = max(1, columns * 2 // 3 if has_future else columns)
        """The number of columns up to and including the present one."""
        self.step_us = US_PER_DAY // self.past
        self.first_us = (view.as_of_us // self.step_us + 1 - self.past) * self.step_us

        now = present_column(view)
        stored = {each.start_us // QUARTER_US: each for each in history.quarters}
        coming = _coming_quarters(history, limit_w=now.limit_w or 0)
        self.columns = [
            *(self._column(index, stored) for index in range(self.past - 1)),
            now,
            *(self._column(index, coming) for index in range(self.past, columns)),
        ]

    def column_at(self, at_us: int) -> int:
        return (at_us - self.first_us) // self.step_us

    def _column(self, index: int, quarters: Mapping[int, SiteQuarter]) -> DayColumn:
        start_us = self.first_us + index * self.step_us
        end_us = start_us + self.step_us
        overlaps = [
            (each, min(end_us, each.start_us + QUARTER_US) - max(start_us, each.start_us))
            for number in range(start_us // QUARTER_US, ceil_div(end_us, QUARTER_US))
            if (each := quarters.get(number))
        ]
        if not overlaps:
            return DayColumn()

        known_us = sum(span_us for _, span_us in overlaps)
        shares = [(each, span_us / known_us) for each, span_us in overlaps]
        lowest = min((each for each, _ in shares), key=lambda each: each.limit_w)
        return DayColumn(
            cars_w=sum(each.cars_w * share for each, share in shares),
            building_w=sum(max(0, each.building_w or 0) * share for each, share in shares),
            limit_w=lowest.limit_w,
            limit_source=lowest.limit_source,
            price=sum(each.kwh_price * share for each, share in shares),
        )


def _coming_quarters(history: SiteHistory, *, limit_w: int) -> dict[int, SiteQuarter]:
    first = history.as_of_us // QUARTER_US
    planned_w = dict(enumerate(history.planned_w, first))
    return {
        number: SiteQuarter(
            start_us=number * QUARTER_US,
            cars_w=min(limit_w, planned_w.get(number, 0)),
            limit_w=limit_w,
            kwh_price=price,
        )
        for number, price in enumerate(history.coming_prices, first)
    }
