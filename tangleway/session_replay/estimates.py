"""Estimates the power of outlets from the energies and lengths of their past sessions."""

import math
from collections.abc import Iterable, Sequence

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers import PastSession

KNOWN_FROM_S = 900
"""Shortest stay from which an outlet's power is estimated. Shorter stays are too inexact, because
times are only known to the minute. [s]"""

LONG_CHARGE_S = 6 * S_PER_HOUR
"""A longer charging time that fills its whole stay probably includes idle time. [s]"""

WRONG_ONE_IN = 100
"""Of so many sessions at an outlet, one may have wrong times or a wrong energy."""

CONFIRMED_FACTOR = 1.25
"""The fastest sessions are plausible if they exceed the next one by no more than this factor."""

# With fewer sessions, a single fast one may be the only one that shows an outlet's power. It is
# then plausible up to the power of an AC outlet. [W]
FEW = 10
AC_W_MAX = 23_000


def mean_w(session: PastSession) -> int:
    return math.ceil(session.energy_wh * S_PER_HOUR / (session.end_s - session.start_s))


def outlet_powers_w(sessions: Iterable[PastSession]) -> dict[str, int]:
    """Return each outlet's power: the highest plausible mean power while a car charged. [W]"""
    means_w: dict[str, list[int]] = {}
    for session in sessions:
        if (stay_s := session.end_s - session.start_s) >= KNOWN_FROM_S:
            charging_s = min(stay_s, max(KNOWN_FROM_S, session.charging_s or stay_s))
            power_w = math.ceil(session.energy_wh * S_PER_HOUR / charging_s)
            means_w.setdefault(session.outlet, []).append(power_w)
    return {outlet: _highest_plausible_w(sorted(each)) for outlet, each in means_w.items()}


def may_be_too_low(sessions: Sequence[PastSession]) -> bool:
    """Return whether many powers must be estimated from whole stays."""
    unknown = sum(not (each.power_w_max or _has_charging_time(each)) for each in sessions)
    return unknown * 2 > len(sessions)


def _has_charging_time(session: PastSession) -> bool:
    fills_stay = session.charging_s > session.end_s - session.start_s - KNOWN_FROM_S
    return session.charging_s > 0 and not (fills_stay and session.charging_s > LONG_CHARGE_S)


def _highest_plausible_w(means_w: list[int]) -> int:
    confirmed_w = means_w[: -math.ceil(len(means_w) / WRONG_ONE_IN)] or means_w
    most_w = max(CONFIRMED_FACTOR * confirmed_w[-1], AC_W_MAX if len(means_w) < FEW else 0)
    return max(each for each in means_w if each <= most_w)
