"""Finds the values that only stand in for readings that a meter has not delivered."""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from tangleway.extras.community import headings
from tangleway.extras.community.months import QUARTERS_A_DAY, Flags
from tangleway.extras.community.quarter_tables import Indexes, Values

USUAL_SHARE = 0.1
"""A status is that of real readings if this share of a file's energies has it, or if this share of
its own values are energies."""

STANDSTILL_MIN = 2
"""A register that repeats its count once may only have been read late. [quarter hours]"""

REGISTER_JUMP_FACTOR = 1.5
"""A rise after a standstill has caught up if it is so much higher than any other."""

ENERGY_JUMP_FACTOR = 4
"""The same for energies of quarter hours, which a grid operator has usually checked."""

ORDINARY_STEPS_MIN = 20
"""Fewer rises do not show how much a meter can count in a quarter hour."""

CATCH_UP_STEPS_MAX = 8
"""Within so many quarter hours after a standstill, a logger has caught up."""

CATCH_UP_SHARES = (0.5, 3)
"""Several jumps have caught up if they add up to about what is usual in their standstill."""

DARK_DAYS_MIN = 3
"""A roof may feed in nothing on fewer days in summer, because of rain."""

SUMMER_DAY_MIN = QUARTERS_A_DAY // 2
"""A roof that feeds in at so many times of day will hardly be under snow. [quarter hours]"""

_COLOUR = re.compile(r"\x1b\[[\d;]*m")
"""Matches a terminal's code for a colour."""


class StatusColumn:
    """The statuses of a table's rows.

    Args:
        texts: The text of each status, by its code.
        codes: The status of each row.
    """

    def __init__(self, texts: dict[int, str], codes: Indexes) -> None:
        self._codes = codes
        self._codes_of = defaultdict[str, list[int]](list)
        for code, text in texts.items():
            plain = _COLOUR.sub("", unicodedata.normalize("NFKC", text))
            self._codes_of[plain].append(code)

    def usual(self, values: Values) -> Iterator[str]:
        """Yield the statuses that the values of all rows show to be those of real readings."""
        is_energy = np.abs(values) > 0
        for status, codes in self._codes_of.items():
            is_own = np.isin(self._codes, codes)
            if (is_own & is_energy).sum() > USUAL_SHARE * min(is_energy.sum(), is_own.sum()):
                yield status

    def doubtful(self, rows: Indexes, usual: set[str]) -> Iterator[tuple[str, Flags]]:
        """Yield each status whose zeros are no readings, and which of some rows have it."""
        for status, codes in self._codes_of.items():
            has_no_status = not status and len(self._codes_of) == 1
            is_known = headings.is_known_status(status) or status in usual or has_no_status
            if headings.means_no_value(status) or not is_known:
                yield status, np.isin(self._codes[rows], codes)


def stale_counts(counts: Values, quarters: Indexes) -> Flags:
    """Return which of a register's counts, at rising quarter hours, are not what it showed then.

    A logger that has lost its meter repeats the last count or writes 0, and then jumps.
    """
    is_stale = np.zeros(len(counts), bool)
    filled = np.flatnonzero(counts > 0)
    for at in np.flatnonzero((np.diff(filled) > 1) & (np.diff(counts[filled]) >= 0)):
        is_stale[filled[at] + 1 : filled[at + 1]] = True

    rest = np.flatnonzero(~is_stale)
    steps = np.diff(counts[rest])
    steps[np.diff(rest) > 1] = np.nan
    is_caught_up = _caught_up(steps, REGISTER_JUMP_FACTOR)
    is_caught_up |= _caught_up_in_steps(steps, quarters[rest[:-1]], REGISTER_JUMP_FACTOR)
    is_stale[rest[1:-1][is_caught_up[:-1] & is_caught_up[1:]]] = True
    return is_stale


def stuck_counts(counts: Values, quarters: Indexes, *, is_roof: bool) -> Flags:
    """Return the last counts of a register, if it has stopped although it should have risen.

    A house may be empty, and a roof under snow. So only a fall to 0 is certain, and a roof that
    rests for days in summer, far longer than ever before.
    """
    is_stuck = np.zeros(len(counts), bool)
    filled = np.flatnonzero(counts > 0)
    if len(filled) and not counts[-1]:
        is_stuck[filled[-1] + 1 :] = True
        return is_stuck

    rises = quarters[1:][np.diff(counts) > 0]
    if not is_roof or len(rises) < ORDINARY_STEPS_MIN:
        return is_stuck
    daylight = np.unique(rises[rises > rises[-1] - 7 * QUARTERS_A_DAY] % QUARTERS_A_DAY)
    rest_max = max(DARK_DAYS_MIN * QUARTERS_A_DAY, 2 * np.diff(rises).max())
    if len(daylight) < SUMMER_DAY_MIN or quarters[-1] - rises[-1] < rest_max:
        return is_stuck
    # The night after the last rise is still real.
    is_due = (quarters > rises[-1]) & np.isin(quarters % QUARTERS_A_DAY, daylight)
    return np.logical_or.accumulate(is_due)


def stale_energies(energies: Values, quarters: Indexes) -> Flags:
    """Return the zeros that later values have caught up on, and those values."""
    at_once = _caught_up(energies, ENERGY_JUMP_FACTOR)
    return at_once | _caught_up_in_steps(energies, quarters, ENERGY_JUMP_FACTOR)


def _caught_up(steps: Values, factor: float) -> Flags:
    """Return the standstills that end in a jump, and their jumps."""
    found = np.zeros(len(steps), bool)
    moving = np.flatnonzero(steps != 0)
    still = np.diff(moving, prepend=-1) - 1
    rises = steps[moving] > 0
    ordinary = steps[moving[rises & (still < STANDSTILL_MIN)]]
    if len(ordinary) < ORDINARY_STEPS_MIN:
        return found
    # The smallest rise allows for a meter that counts only whole kWh.
    highest = factor * ordinary.max() + ordinary.min()
    for at in np.flatnonzero((still >= STANDSTILL_MIN) & (steps[moving] > highest)):
        found[moving[at] - still[at] : moving[at] + 1] = True
    return found


def _caught_up_in_steps(steps: Values, quarters: Indexes, factor: float) -> Flags:
    """Return the standstills that several jumps make up for, and the steps up to the last jump.

    A load that starts after a rest looks alike, but does not match what the meter usually counts
    at the times of that rest.
    """
    found = np.zeros(len(steps), bool)
    moving = np.flatnonzero(steps != 0)
    still = np.diff(moving, prepend=-1) - 1
    ends = moving[still >= STANDSTILL_MIN]
    windows = np.minimum(ends[:, None] + np.arange(CATCH_UP_STEPS_MAX), len(steps) - 1)
    is_ordinary = steps > 0
    is_ordinary[windows] = False
    if is_ordinary.sum() < ORDINARY_STEPS_MIN:
        return found
    is_jump = steps > factor * steps[is_ordinary].max() + steps[is_ordinary].min()
    has_jump = is_jump[windows].any(axis=1)
    if not has_jump.any():
        return found

    times = quarters % QUARTERS_A_DAY
    usual = np.zeros(len(steps))
    for time in np.unique(times):
        usual[times == time] = np.median(np.nan_to_num(steps[times == time]))
    starts = ends - still[still >= STANDSTILL_MIN]
    for start, window in zip(starts[has_jump], windows[has_jump], strict=True):
        span = slice(start, window[is_jump[window]][-1] + 1)
        least, most = (share * usual[span].sum() for share in CATCH_UP_SHARES)
        if least <= np.nansum(steps[span]) <= most:
            found[span] = True
    return found
