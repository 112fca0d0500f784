"""Warnings about the input of a replay: rows that are left out, and numbers in other units."""

from collections.abc import Iterator, Sequence
from statistics import median

from ledger_core.units import S_PER_HOUR
from tangleway.basics.quantity_text import kw_text
from tangleway.session_replay.estimates import may_be_too_low
from tangleway.session_replay.playing import PastSite
from tangleway.settings.prices_in_cents import Goods
from tangleway.table_readers import PastSessions, looks_like_watts

USUAL_W = 11_000
"""The highest power of a session in our own layout that names none. [W]"""

# A price of at least 1 that is so many times the other side's is probably in cents.
SELLING_FACTOR_MAX = 4
BUYING_FACTOR_MAX = 50

WATTS_AS_KW = range(1_000_001, 1_000_000_000)
"""The powers that result if usual watts are read as kilowatts. Scripts write higher limits to
mean none. [W]"""

FAR_ABOVE = 100
"""A power that is so many times the cars' peak is probably in another unit."""

NO_CHARGING_TIMES = (
    "the table has no charging times that differ from the stays, so powers are estimated from whole"
    " stays, and the peak may be too low"
)


def left_out_warnings(past: PastSessions) -> Iterator[str]:
    account = past.account()
    if warning := account.warning():
        yield f"left out {', '.join(account.reasons())}: {warning}"
    else:
        yield from (f"left out {reason}" for reason in account.reasons())


def power_warnings(site: PastSite, *, max_w: int) -> Iterator[str]:
    """Yield warnings about the sessions' powers.

    Args:
        max_w: The argument `max_kw`; 0 if it is not given. [W]
    """
    sessions = site.sessions
    usable_wh = (each.energy_wh + (each.spare_wh or 0) for each in sessions)
    if max_w and looks_like_watts(max_w, median(usable_wh)):
        yield f"max_kw is {max_w / 1_000:g}, which looks like watts: write it in kW"
    if site.has_estimated_powers and may_be_too_low(sessions):
        yield f"{NO_CHARGING_TIMES}: set max_kw"
    if not site.past.has_own_layout:
        return
    if site.past.has_measured_powers:
        if faster := sum(0 < each.power_w_max < site.power_w(each) for each in sessions):
            yield (
                f"column {site.past.columns['max_kw']!r} is read as a measurement, so {faster} of"
                f" {len(sessions)} sessions exceed it: name it max_kw to make it a limit"
            )
        return
    if max_w:
        return
    too_fast = sum(
        not each.power_w_max
        and not each.is_too_large
        and each.energy_wh > USUAL_W * (each.end_s - each.start_s) / S_PER_HOUR + 1
        for each in sessions
    )
    if too_fast:
        yield (
            f"{too_fast} of {len(sessions)} sessions need more than the default of"
            f" {kw_text(USUAL_W)} kW: check that their energy is in kWh, or set max_kw"
        )


def load_warnings(site: PastSite, *, cars_peak_w: float) -> Iterator[str]:
    """Yield warnings about the limit and the building's load."""

    def is_watts(power_w: int) -> bool:
        return power_w in WATTS_AS_KW and power_w > FAR_ABOVE * cars_peak_w > 0

    highest_w = max(site.others_w)
    lowest_w = min(site.others_w)
    if highest_w > site.limit_w:
        yield (
            f"building_kw reaches {highest_w / 1_000:g}, which is above limit_kw: check that both"
            " are in kW"
        )
    elif -lowest_w > 2 * site.limit_w:  # No connection can export that much.
        yield (
            f"building_kw falls to {lowest_w / 1_000:g}, which is far more than limit_kw: check"
            " that both are in kW"
        )
    elif is_watts(site.limit_w):
        yield f"limit_kw is {site.limit_w / 1_000:g}, which looks like watts: write it in kW"
    elif site.limit_w >= WATTS_AS_KW.stop and is_watts(extreme_w := max(highest_w, -lowest_w)):
        yield f"building_kw reaches {extreme_w / 1_000:g}, which looks like watts: write it in kW"


def price_warnings(
    per_kwh: Sequence[float], what: str = "prices", *, currency: str = ""
) -> Iterator[str]:
    """Yield warnings about prices that seem to have another unit, or the opposite sign.

    Args:
        currency: The currency that their table names.
    """
    yield from size_warnings(per_kwh, what, currency=currency)
    if sum(each < 0 for each in per_kwh) > sum(each > 0 for each in per_kwh):
        effect = "buying earns money" if what == "prices" else "selling costs money"
        yield f"most {what} are negative, so {effect}: check that their sign is not reversed"


def size_warnings(per_kwh: Sequence[float], what: str, *, currency: str) -> Iterator[str]:
    """Yield a warning if prices are implausibly high."""
    if (usual := _usual_size(per_kwh)) >= Goods.ENERGY.highest_in(currency or "EUR"):
        yield (
            f"{what} are around {usual:.0f}, which looks like cents or a price per MWh: check that"
            " they are for one kWh"
        )


def spread_warnings(buying: Sequence[float], selling: Sequence[float]) -> Iterator[str]:
    """Yield a warning if the prices of only one side seem to be in cents."""
    buys = _usual_size(buying)
    sells = _usual_size(selling)
    is_spread = sells > SELLING_FACTOR_MAX * buys or buys > BUYING_FACTOR_MAX * sells
    if is_spread and min(buys, sells) > 0 and max(buys, sells) >= 1:
        yield (
            f"selling_prices are around {sells:.3g}, and prices around {buys:.3g}: check that"
            " neither is in cents"
        )


def _usual_size(per_kwh: Sequence[float]) -> float:
    """Return the median size of the prices that are not 0."""
    return median([abs(each) for each in per_kwh if each] or [0.0])


def announcement_warnings(past: PastSessions) -> Iterator[str]:
    """Yield a warning if only some drivers have announced what the table has columns for."""
    has_ends, has_energies = (
        name in past.columns for name in ("announced_departure", "announced_kwh")
    )
    if (has_ends or has_energies) and (
        lacking := sum(
            (has_ends and each.announced_end_s is None) or (has_energies and not each.announced_wh)
            for each in past.sessions
        )
    ):
        yield (
            f"{lacking:,} of {len(past.sessions):,} sessions lack an announced value, so the"
            " function sees their true one: fill the empty cells for a fair test"
        )
