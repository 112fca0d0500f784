"""Notices valid sessions that are probably wrong: other units, swapped dates, repeated rows."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from statistics import median

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from tangleway.table_readers.energies import ENERGY_WH_MAX, counter_warning
from tangleway.table_readers.past_session import PastSession

SAME_MIN = 5
"""Minimum number of sessions for a warning that all payments are equal, so the column may contain
the price per kilowatt-hour instead."""

# If the usual session is longer, numbers probably count minutes or periods instead of hours. The
# first limit applies if all of them are whole numbers. [s]
WHOLE_STAY_S_MAX = S_PER_DAY
USUAL_STAY_S_MAX = 3 * S_PER_DAY

SWAPPED_MIN = 3
"""So many sessions of a month that would last a night if day and month were swapped are no
accident."""


def export_notes(sessions: Sequence[PastSession]) -> Iterator[str]:
    """Yield notes on the sessions of an export, which are ordered by start."""
    by_outlet: dict[str, list[float]] = {}
    for session in sessions:
        by_outlet.setdefault(session.outlet, []).append(session.energy_wh)
    if reason := counter_warning(by_outlet.values()):
        yield f"{reason}: please check whether these are the readings of a meter"


def own_layout_notes(sessions: Sequence[PastSession]) -> Iterator[str]:
    """Yield notes on a table that was written for a replay, of which every session counts."""
    at_outlets = [
        (each.start_s, each.end_s, each.energy_wh, each.outlet) for each in sessions if each.outlet
    ]
    if repeated := len(at_outlets) - len(set(at_outlets)):
        yield (
            f"{repeated:,} of {len(sessions):,} sessions repeat another one at the same outlet, and"
            " count as other cars: remove them if they are copies"
        )
    if large := [each for each in sessions if each.is_too_large]:
        yield (
            f"{len(large):,} of {len(sessions):,} sessions need more than"
            f" {ENERGY_WH_MAX // 1_000} kWh: check that their energy is in kWh"
        )


def hour_notes(sessions: Sequence[PastSession]) -> Iterator[str]:
    """Yield notes on sessions whose times are numbers."""
    usual_s = median(each.end_s - each.start_s for each in sessions)
    are_whole = not any(each.start_s % S_PER_HOUR or each.end_s % S_PER_HOUR for each in sessions)
    if usual_s > (WHOLE_STAY_S_MAX if are_whole else USUAL_STAY_S_MAX):
        yield (
            f"the usual session lasts {usual_s / S_PER_HOUR:,.0f} hours: check that the times are"
            " hours, not minutes or periods"
        )


def date_notes(sessions: Sequence[PastSession]) -> Iterator[str]:
    """Yield notes on sessions with dates."""
    if (count := sum(map(_looks_swapped, sessions))) >= SWAPPED_MIN:
        yield (
            f"{count:,} sessions last a month, but would last a night if day and month were"
            " swapped: correct the dates, or they are replayed on the wrong days"
        )


def _looks_swapped(session: PastSession) -> bool:
    if not 27 * S_PER_DAY < session.end_s - session.start_s < 32 * S_PER_DAY:
        return False
    start, end = (datetime.fromtimestamp(each, UTC) for each in (session.start_s, session.end_s))
    return start.day == end.day <= 12


def payment_notes(sessions: Sequence[PastSession]) -> Iterator[str]:
    payments = {session.paid for session in sessions}
    if len(payments) == 1 and len(sessions) >= SAME_MIN and any(payments):
        yield (
            f"every driver paid {payments.pop():g}: if that is the price per kilowatt-hour,"
            " set it with --tariff"
        )
