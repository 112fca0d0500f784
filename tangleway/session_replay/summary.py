"""The result of a replay as a few lines, and as a document."""

from textwrap import wrap
from typing import Any

from ledger_core.units import WH_PER_KWH
from tangleway.basics.quantity_text import kw_text
from tangleway.basics.text_table import table_lines
from tangleway.session_replay.balance import (
    balance_of,
    best_strategy,
    gain_of,
    knows_payments,
    overload_remark,
    overload_text,
    peaks_verdict,
    verdict,
)
from tangleway.session_replay.checks import NO_CHARGING_TIMES
from tangleway.session_replay.estimates import may_be_too_low
from tangleway.session_replay.playing import WayOutcome
from tangleway.session_replay.ways import PlayedPast

SCHEMA = "tangleway.replay/1"
"""Name and version of the document's format."""

PERCENT = 100

ESTIMATED = (
    "All loads are estimates, not measurements: the replay assumes that each car can take its"
    " outlet's full power until it has its energy."
)

WIDTH = 96
"""Maximum width of a line; most terminals show at least this. [characters]"""


def summary_lines(played: PlayedPast) -> list[str]:
    """Return a table with a line for each strategy, and the best one below it."""
    above = "maybe above limit" if overload_remark(played) else "above limit"
    heads = ("", "highest load", above, "energy missed", "energy costs")
    rows: list[tuple[str, ...]] = [heads]
    rows += [(strategy, *_strategy_cells(outcome)) for strategy, outcome in played.outcomes.items()]
    balances = [balance_of(played, strategy).rounded for strategy in played.outcomes]
    if played.peak_price:
        peaks = ["peaks cost", *(f"{balance.peaks:,.0f}" for balance in balances)]
        rows = [(*row, cell) for row, cell in zip(rows, peaks, strict=True)]
    if knows_payments(played):
        money = [("drivers pay", "remains")]
        money += [(f"{balance.paid:,.0f}", f"{balance.remains:,.0f}") for balance in balances]
        rows = [(*row, *cells) for row, cells in zip(rows, money, strict=True)]
    remarks = (verdict, peaks_verdict, overload_remark, estimates_remark)
    sentences = [line for remark in remarks for line in wrap(remark(played), WIDTH)]
    return [*table_lines(rows, numbers=rows[0][1:]), "", rows_sentence(played), *sentences]


def estimates_remark(played: PlayedPast) -> str:
    """Return what the loads rest on, and in which direction they may be wrong."""
    if not _may_be_too_low(played):
        return f"{ESTIMATED} Real peaks are often lower, above all at DC stations."
    return f"{ESTIMATED} {NO_CHARGING_TIMES.capitalize()}: set the real power with --power."


def _may_be_too_low(played: PlayedPast) -> bool:
    return played.site.has_estimated_powers and may_be_too_low(played.site.sessions)


def counted(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def rows_sentence(played: PlayedPast) -> str:
    """Return how many rows and how much energy were read and left out."""
    account = played.site.past.account()
    left_out_kwh = sum(account.energies_wh.values()) / WH_PER_KWH
    return (
        f"Read {counted(account.rows_read, 'row')} with {account.read_wh / WH_PER_KWH:,.0f} kWh,"
        f" and left out {account.rows.total():,} with {left_out_kwh:,.0f} kWh."
    )


def summary_document(played: PlayedPast) -> dict[str, Any]:
    """Return the summary as data, for programs."""
    past = played.site.past
    account = past.account()
    has_paid = any(session.paid is not None for session in past.sessions)
    return {
        "schema": SCHEMA,
        "sessions": len(past.sessions),
        "left_out": past.left_out,
        "rows_read": account.rows_read,
        "read_wh": round(account.read_wh),
        "left_out_wh": {fault.value: round(wh) for fault, wh in account.energies_wh.items()},
        "left_out_warning": account.warning() or None,
        "notes": [*past.notes, *played.prices.notes],
        "energy_wh": round(sum(session.energy_wh for session in past.sessions)),
        "limit_w": played.site.limit_w,
        "currency": played.prices.currency,
        "paid_currency": past.currency or played.prices.currency,
        "loads_are_estimates": True,
        "powers_are_estimated": played.site.has_estimated_powers,
        "peaks_may_be_too_low": _may_be_too_low(played),
        "best_way": best_strategy(played),
        "ways": [
            {
                "way": strategy,
                "highest_w": outcome.highest_w,
                "highest_quarter_w": round(max(played.loads_w[strategy])),
                "above_limit_s": round(outcome.over_s),
                "delivered_wh": round(outcome.delivered_wh),
                "missed_wh": round(outcome.missed_wh),
                "cars_short": outcome.short,
                "energy_cost": round(outcome.cost, 2),
                "peaks_cost": round(balance_of(played, strategy).peaks, 2),
                "paid": round(outcome.paid, 2) if has_paid else None,
                "gain": round(gain_of(played, strategy), 2),
            }
            for strategy, outcome in played.outcomes.items()
        ],
    }


def _strategy_cells(outcome: WayOutcome) -> tuple[str, ...]:
    return (
        f"{kw_text(outcome.highest_w)} kW",
        overload_text(outcome),
        f"{missed_percent(outcome):.2f} %",
        f"{outcome.cost:,.0f}",
    )


def missed_percent(outcome: WayOutcome) -> float:
    """Return the share of the cars' energy that is missing. [%]"""
    return PERCENT * outcome.missed_wh / (outcome.delivered_wh + outcome.missed_wh)
