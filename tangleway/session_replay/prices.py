"""Finds and checks a replay's prices for buying and for selling in each quarter hour.

There is a warning if most prices are negative, or if they look like cents: their median is at least
5, or at least 1 and far above the other side's. For a table that names a currency such as yen, the
limit is the value of 5 euros. If a table's column for buying or for selling is empty, a warning
names it, and the other one's prices apply to both.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from tangleway.session_replay import checks
from tangleway.session_replay.own_rules import PRICES_SHOWN
from tangleway.session_replay.playing import PastSite
from tangleway.session_replay.tables import is_table, table_of
from tangleway.session_replay.time_series import QuarterValues
from tangleway.table_readers import (
    SELLING_OPTIONS,
    EnergyPrices,
    TableOptions,
    TimedValues,
    read_selling_prices,
)


class ReplayPrices:
    """The prices of a replay.

    Args:
        buying: The argument `prices`.
        selling: The argument `selling_prices`.
        market: The content of `buying` on the sessions' clock, if it is a table.

    Raises:
        InputError: An argument has a mistake.
    """

    def __init__(
        self,
        buying: object,
        selling: object,
        *,
        market: EnergyPrices | None,
        site: PastSite,
        values: QuarterValues,
        options: TableOptions,
    ) -> None:
        count = site.quarters + PRICES_SHOWN
        given = replace(_timed(market), zone="") if market else buying
        self.buying = values.of(0 if given is None else given, "prices", count=count)
        self.selling = self.buying
        self.has_selling = selling is not None
        self.warnings = [*_price_warnings(market or buying, self.buying, "prices")]

        sold = None
        if is_table(selling):
            sold = read_selling_prices(
                table_of(selling, "selling_prices"),
                options,
                is_zoned=site.past.is_zoned,
                buying=market,
            )
        elif key := next((each for each in SELLING_OPTIONS if each in options.columns), None):
            self.warnings.append(f"columns: {key} has no effect: pass a table as selling_prices")

        if selling is not None:
            self.selling = values.of(
                _timed(sold) if sold else selling, "selling_prices", count=count
            )
            self.warnings += _price_warnings(sold or selling, self.selling, "selling_prices")
            if not self.warnings:
                self.warnings += checks.spread_warnings(self.buying, self.selling)
        elif market and any(each.spare_wh is not None for each in site.sessions):
            self.warnings += (
                f"cars sell at the buying prices, although their table has a column {name!r}: pass"
                " the table as selling_prices too"
                for name in market.selling_columns[:1]
                if market.column not in market.selling_columns
            )


def _price_warnings(given: object, per_kwh: Sequence[float], what: str) -> Iterator[str]:
    """Check a whole table, because the prices of a few sunny hours may well be negative."""
    if isinstance(given, EnergyPrices):
        return checks.price_warnings(given.per_kwh, what, currency=given.currency)
    is_series = hasattr(given, "items")  # After the replay, its last value may fill the rest.
    return checks.price_warnings(per_kwh[:-PRICES_SHOWN] if is_series else per_kwh, what)


def _timed(market: EnergyPrices) -> TimedValues:
    return TimedValues(
        times_s=market.times_s,
        values=market.per_kwh,
        is_zoned=market.is_zoned,
        zone=market.zone,
        is_numbered=market.is_numbered,
        notes=market.notes,
    )
