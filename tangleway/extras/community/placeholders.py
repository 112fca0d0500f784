"""Finds the values that only stand in for readings that a meter has not delivered."""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from tangleway.extras.community import headings
from tangleway.extras.community.months import Flags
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


def stale_counts(counts: Values) -> Flags:
    """Return which of a register's counts, in the order of time, are not what it showed then.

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
    is_stale[rest[1:][is_caught_up & (steps == 0)]] = True
    return is_stale


def stale_energies(energies: Values) -> Flags:
    """Return the zeros that a later value has caught up on, and that value."""
    return _caught_up(energies, ENERGY_JUMP_FACTOR)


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
