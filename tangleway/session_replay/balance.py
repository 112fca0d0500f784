"""The owner's profit with each strategy: drivers' payments minus energy and peak charges."""

import math
from dataclasses import dataclass

import msgspec

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, W_PER_KW, WH_PER_KWH
from tangleway.basics.quantity_text import kw_text
from tangleway.session_replay.playing import QUARTERS_A_DAY, WayOutcome
from tangleway.session_replay.ways import ALONE, AT_ONCE, BOOKED, FAIR, PlayedPast
from tangleway.table_readers import PastSessions, is_same_currency

IN_WORDS = {
    AT_ONCE: "if each car charges at once",
    FAIR: "if cars share the connection fairly",
    ALONE: "if each car takes its cheapest hours",
    BOOKED: "if cars book capacity in cheap hours",
}
"""Descriptions of the strategies, as part of a sentence."""


@dataclass(frozen=True, slots=True)
class Balance:
    """Revenue and costs of one strategy, in the prices' currency."""

    paid: float
    """Payments by drivers; 0 if unknown."""
    energy: float
    """Cost of the energy."""
    peaks: float
    """The grid operator's charges for the highest quarter hour of each month."""

    @property
    def remains(self) -> float:
        """The remaining profit."""
        return self.paid - self.energy - self.peaks

    @property
    def rounded(self) -> "Balance":
        """This balance in whole units, rounded so that the displayed numbers add up."""
        return Balance(round(self.paid), round(self.energy), round(self.peaks))


def with_tariff(past: PastSessions, price: float, *, currency: str) -> PastSessions:
    """Return the sessions as if every driver had paid this price for each kilowatt-hour."""
    sessions = tuple(
        msgspec.structs.replace(session, paid=session.energy_wh / WH_PER_KWH * price)
        for session in past.sessions
    )
    return msgspec.structs.replace(past, sessions=sessions, currency=currency)


def in_currency(past: PastSessions, rate: float, *, currency: str) -> PastSessions:
    """Convert the payments of sessions to another currency."""
    sessions = tuple(
        session
        if session.paid is None
        else msgspec.structs.replace(session, paid=session.paid * rate)
        for session in past.sessions
    )
    return msgspec.structs.replace(past, sessions=sessions, currency=currency)


def knows_payments(played: PlayedPast) -> bool:
    """Return whether the drivers' payments are known in the currency of the energy prices."""
    past = played.site.past
    currency = played.prices.currency
    return is_same_currency(past.currency or currency, currency) and any(
        session.paid is not None for session in past.sessions
    )


def balance_of(played: PlayedPast, strategy: str) -> Balance:
    """Return revenue and costs of a strategy."""
    outcome = played.outcomes[strategy]
    return Balance(
        outcome.paid if knows_payments(played) else 0.0,
        outcome.cost,
        played.peak_price * sum(month_peaks_kw(played, strategy).values()),
    )


def gain_of(played: PlayedPast, strategy: str) -> float:
    """Return how much more profit a strategy gives than charging each car immediately."""
    return balance_of(played, strategy).remains - balance_of(played, AT_ONCE).remains


def best_strategy(played: PlayedPast) -> str:
    """Return the most profitable strategy in which the cars never overload the connection."""
    least_s = min(outcome.over_s for outcome in played.outcomes.values())  # The others' own.
    within_limit = [name for name, it in played.outcomes.items() if it.over_s < least_s + 1]
    return max(within_limit, key=lambda strategy: balance_of(played, strategy).remains)


def month_peaks_kw(played: PlayedPast, strategy: str) -> dict[str, float]:
    """Return the connection's mean load in the highest quarter hour of each month. [kW]"""
    return {
        month: max(0, *played.loads_w[strategy][first:last]) / W_PER_KW
        for month, (first, last) in played.site.months.items()
    }


def overload_text(outcome: WayOutcome) -> str:
    """Return how long a strategy exceeds the limit; a short time is not rounded to nothing."""
    if 0 < outcome.over_s < S_PER_HOUR:
        return f"{math.ceil(outcome.over_s / S_PER_MINUTE)} min"
    return f"{outcome.over_s / S_PER_HOUR:,.0f} h"


def verdict(played: PlayedPast) -> str:
    """Return the best strategy and its advantage, in a sentence or two."""
    if warning := played.site.past.account().warning():
        return f"No saving is shown, because {warning}."
    currency = played.prices.currency
    strategy = best_strategy(played)

    at_once, best = (balance_of(played, name).rounded for name in (AT_ONCE, strategy))
    gain = best.remains - at_once.remains
    if not gain:
        return "You gain nothing with another strategy: none is more profitable."

    is_known = knows_payments(played)
    verb = "gain" if gain > 0 else "lose"
    days = math.ceil(played.site.quarters / QUARTERS_A_DAY)
    period = "one day" if days == 1 else f"{days} days"
    start = f"You {verb} {abs(gain):,.0f} {currency} in {period} {IN_WORDS[strategy]}:"
    if is_known:
        return (
            f"{start} {best.remains:,.0f} instead of {at_once.remains:,.0f} {currency} remain of"
            " what drivers pay."
        )

    costs = "energy and peaks cost" if played.peak_price else "energy costs"
    return (
        f"{start} {costs} {-best.remains:,.0f} instead of {-at_once.remains:,.0f} {currency}."
        f" {_unknown_payments_hint(played)}"
    )


def _unknown_payments_hint(played: PlayedPast) -> str:
    """Return why the drivers' payments are unknown, and how to provide them."""
    past = played.site.past
    if any(session.paid for session in past.sessions):
        return (
            f"Drivers paid in {past.currency}: set its value in {played.prices.currency} with"
            " --rate."
        )
    return "The payments of drivers are unknown: set the price with --tariff."


def overload_remark(played: PlayedPast) -> str:
    """Return a sentence on overloads that follow from estimated powers; empty if there are none."""
    if not (
        played.site.has_estimated_powers and any(each.over_s for each in played.outcomes.values())
    ):
        return ""
    return (
        "The hours above the limit follow from estimated outlet powers, so the site may never have"
        " been overloaded: set the real power with --power."
    )


def peaks_verdict(played: PlayedPast) -> str:
    """Return a sentence on how the best strategy changes the monthly peaks.

    It is empty if the peaks have a price, because the profit then includes them, if they hardly
    change, or if too many rows are left out.
    """
    strategy = best_strategy(played)
    if played.peak_price or strategy == AT_ONCE or played.site.past.account().warning():
        return ""

    peaks_kw, past_kw = (month_peaks_kw(played, name) for name in (strategy, AT_ONCE))
    more_kw = sum(peaks_kw.values()) - sum(past_kw.values())
    higher = sum(peaks_kw[month] > past_kw[month] + 0.05 for month in peaks_kw)
    if abs(more_kw) < 1:
        return ""

    change = f"{'rises' if more_kw > 0 else 'falls'} by"
    mean_kw = kw_text(abs(more_kw) / len(peaks_kw) * W_PER_KW)
    summary = f"The highest quarter hour {change} {mean_kw} kW."
    if len(peaks_kw) > 1:
        summary = (
            f"A month's highest quarter hour {change} {mean_kw} kW on average; it is higher in"
            f" {higher} of {len(peaks_kw)} months."
        )

    gain = gain_of(played, strategy)
    if more_kw > 0 and gain > 0:
        return (
            f"{summary} The gain is lost if your grid operator charges more than"
            f" {gain / more_kw:,.2f} {played.prices.currency} for each kW of a month's"
            " peak (--peak-price)."
        )
    return summary
