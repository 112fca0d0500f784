"""Divides up to 24 hours of a site's past, and its next 12, into the columns of a chart."""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from operator import attrgetter
from statistics import median
from typing import NamedTuple

from charger_agent.power.tolerance import TOLERANCE
from charger_agent.staff import MINUTE_US, QUARTER_US, SiteHistory, SiteMinute, SiteView
from ledger_core.units import US_PER_DAY, ceil_div

FUTURE_US = US_PER_DAY // 2


class DayColumn(NamedTuple):
    """The highest power in one column, with its limit; without a limit, the site was down."""

    cars_w: float = 0.0
    building_w: float = 0.0
    limit_w: int | None = None
    limit_source: str = ""
    price: float = 0.0
    export_w: float = 0.0
    """The highest export in the column."""

    @property
    def total_w(self) -> float:
        """What cars and building draw together; negative for an export."""
        return self.cars_w + self.building_w

    @property
    def is_overloaded(self) -> bool:
        return self.limit_w is not None and _is_overload(self.total_w, self.limit_w)


def present_column(view: SiteView) -> DayColumn:
    """Return the live values."""
    now = DayColumn(
        view.power_w, view.building_w or 0, view.limit_w, view.limit_source, view.kwh_price or 0
    )
    return now._replace(export_w=max(0, -now.total_w))


def has_varying_price(history: SiteHistory) -> bool:
    return len({*history.coming_prices, *(each.kwh_price for each in history.quarters)}) > 1


class SiteDay:
    """The columns of a site's charts.

    The past grows by quarter hours, as far as the site knows it. The future has its own scale, and
    is left out if there is nothing to show in it.
    """

    def __init__(self, view: SiteView, history: SiteHistory, *, columns: int) -> None:
        now_us = view.as_of_us
        now = present_column(view)
        minutes = history.minutes or [
            it for each in history.quarters for it in each.minutes(now_us)
        ]
        known_us = now_us - minutes[0].start_us if minutes else 0
        span_us = min(US_PER_DAY, max(1, ceil_div(known_us, QUARTER_US)) * QUARTER_US)

        has_future = has_varying_price(history) or any(history.planned_w)
        self.past = max(1, columns * 2 // 3 if has_future else columns)
        """The number of columns up to and including the present one."""
        self.step_us = span_us // self.past
        self.future_step_us = FUTURE_US // max(1, columns - self.past)
        self._future_us = (now_us // self.step_us + 1) * self.step_us

        self._prices = {each.start_us // QUARTER_US: each.kwh_price for each in history.quarters}
        self._prices |= dict(enumerate(history.coming_prices, history.as_of_us // QUARTER_US))
        self._usual_price = median(self._prices.values() or [0])
        planned_w = dict(enumerate(history.planned_w, history.as_of_us // QUARTER_US))

        self.columns = [self._past_column(index, minutes) for index in range(self.past)]
        latest = self.columns[-1]
        if now.is_overloaded or not latest.is_overloaded:
            self.columns[-1] = now._replace(export_w=max(now.export_w, latest.export_w))
        self.columns += (
            self._future_column(index, planned_w, now) for index in range(self.past, columns)
        )

        shown = {
            self._prices[number]
            for index, each in enumerate(self.columns)
            for number in self._quarters_of(index)
            if each.limit_w is not None and number in self._prices
        } | {each.price for each in self.columns if each.limit_w is not None}
        self.price_range = min(shown, default=0), max(shown, default=0)
        """The lowest and the highest price in the chart's time."""

    def start_us(self, index: int) -> int:
        """Return when a column begins."""
        step_us = self.step_us if index < self.past else self.future_step_us
        return self._future_us + (index - self.past) * step_us

    def column_at(self, at_us: int) -> int:
        step_us = self.step_us if at_us < self._future_us else self.future_step_us
        return self.past + (at_us - self._future_us) // step_us

    def _quarters_of(self, index: int) -> range:
        end_us = self.start_us(index + 1)
        return range(self.start_us(index) // QUARTER_US, ceil_div(end_us, QUARTER_US))

    def _price(self, index: int) -> float | None:
        """Return a column's most unusual price, so that no short peak or dip is lost."""
        prices = (self._prices[each] for each in self._quarters_of(index) if each in self._prices)
        return max(prices, key=lambda price: abs(price - self._usual_price), default=None)

    def _past_column(self, index: int, minutes: Sequence[SiteMinute]) -> DayColumn:
        """Return a column's worst overload, or else its highest power."""
        start = attrgetter("start_us")
        first = bisect_right(minutes, self.start_us(index) - MINUTE_US, key=start)
        within = minutes[first : bisect_left(minutes, self.start_us(index + 1), key=start)]
        if not within:
            return DayColumn()

        if overloads := [each for each in within if _is_overload(each.total_w, each.limit_w)]:
            top = max(overloads, key=lambda each: each.total_w - each.limit_w)
        else:  # Among equal powers, a lower limit says more.
            top = max(within, key=lambda each: (each.total_w, -each.limit_w))
        export_w = max(0, *(-each.total_w for each in within))
        price = self._price(index) or 0
        return DayColumn(top.cars_w, top.building_w, top.limit_w, top.limit_source, price, export_w)

    def _future_column(self, index: int, planned_w: Mapping[int, int], now: DayColumn) -> DayColumn:
        if (price := self._price(index)) is None:
            return DayColumn()
        limit_w = now.limit_w or 0
        cars_w = (planned_w.get(it, 0) for it in self._quarters_of(index))
        return DayColumn(min(limit_w, max(cars_w)), limit_w=limit_w, price=price)


def _is_overload(total_w: float, limit_w: int) -> bool:
    return total_w > limit_w * TOLERANCE
