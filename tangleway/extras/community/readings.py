"""Combines the files of a month into the readings of each member.

If two files have a value for the same meter and quarter hour, the later file wins. A reading that
is *missing* counts as 0, in its own quarter hour only.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

import numpy as np

from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import ESTIMATED, PROVISIONAL
from tangleway.extras.community.meter_files import MeterFile, MeterSeries, Source
from tangleway.extras.community.months import BillingMonth, Flags
from tangleway.extras.community.settings import DatedMeter, Direction, meter_key
from tangleway.extras.community.shares import Quarters

ROUNDING_MILLI_WH = 100
"""How far a grid operator's share of a quarter hour may differ from ours by rounding: up to 1 mWh
for each member. [mWh]"""

OVERLAP_MAX = 4
"""For how many quarter hours an exchanged meter and its successor may both have readings."""

NAMES_SHOWN = 5
"""Maximum number of meters, members or times that a sentence lists."""


@dataclass(kw_only=True)
class DirectedReadings:
    """What a member has drawn, or fed in, in each quarter hour of a month."""

    energy: Quarters
    """[mWh]"""
    operator_share: Quarters
    """The part of `energy` that the grid operator has assigned to neighbours. [mWh]"""
    has_operator_share: Flags
    """Whether the grid operator has given a possible share for at least one meter."""
    lacks_operator_share: Flags
    """Whether a meter has energy, but no possible share. With several meters, both may be true."""
    is_expected: Flags
    """Whether the member has such a meter at that time."""
    is_missing: Flags
    """Whether an expected meter has no reading, and no other meter has replaced it."""
    is_estimated: Flags
    """Whether the grid operator has estimated a value (`L2`)."""
    is_provisional: Flags
    """Whether the grid operator may still change a value (`L3`), so that the bill waits for it."""
    silent_meters: list[str]
    """The meters without any reading, if another meter of the member has some."""


class MonthReadings:
    """The readings of all meters in a month.

    Args:
        files: The files, the earliest first.

    Raises:
        CommunityError: One file has two different values for a meter.
    """

    def __init__(self, month: BillingMonth, files: Iterable[MeterFile]) -> None:
        self.month = month
        self.notes: list[str] = []
        """What the user should know about the files."""
        self.sources: list[tuple[str, list[Source]]] = []
        """The name of each file, and how it was read."""
        self._series: dict[tuple[str, Direction], MeterSeries] = {}
        for file in files:
            self._add(file)

    def _add(self, file: MeterFile) -> None:
        own: dict[tuple[str, Direction], MeterSeries] = {}
        for series in file.series:
            if _overlay(own, series):
                raise CommunityError(
                    f"{file.name}: two columns have different values for {series.meter}: delete one"
                )
        changed = sum(_overlay(self._series, series) for series in own.values())

        self.sources.append((file.name, file.sources))
        notes = list(file.notes)
        if changed:
            notes.append(f"it replaces {changed:,} of the values in files with earlier names")
        if unknown := [name for name in dict.fromkeys(file.unknown) if name]:
            notes.append(f"left out, because no member has it: {listed(unknown)}")
        self.notes += [f"{file.name}: {note}" for note in notes]

    def of_member(self, meters: Sequence[DatedMeter], direction: Direction) -> DirectedReadings:
        """Return the sum of a member's meters of one direction, on the days on which they count."""
        # Each array has a row for each meter. `counts` marks the times at which it is the member's.
        shape = (len(meters), self.month.quarters)
        energy, share, quality = (np.full(shape, np.nan) for _ in range(3))
        counts = np.zeros(shape, bool)
        for row, dated in enumerate(meters):
            during = self.month.during(dated.first_day, dated.last_day)
            counts[row] = during
            if series := self._series.get((meter_key(dated.meter), direction)):
                energy[row, during] = series.energy[during]
                share[row, during] = series.operator_share[during]
                quality[row, during] = series.quality[during]

        is_read = ~np.isnan(energy)
        is_possible = (share >= -ROUNDING_MILLI_WH) & (share <= energy + ROUNDING_MILLI_WH)
        is_silent = counts.any(axis=1) & ~is_read.any(axis=1) & is_read.any()
        return DirectedReadings(
            energy=np.nansum(energy, axis=0).astype(np.int64),
            operator_share=np.nansum(np.clip(share, 0, energy), axis=0).astype(np.int64),
            has_operator_share=_at_any_meter(is_possible),
            lacks_operator_share=_at_any_meter((energy > 0) & ~is_possible),
            is_expected=_at_any_meter(counts),
            is_missing=_at_any_meter(counts & ~is_read & ~_replaced(is_read)),
            is_estimated=_at_any_meter(is_read & (quality == ESTIMATED)),
            is_provisional=_at_any_meter(is_read & (quality == PROVISIONAL)),
            silent_meters=[meters[row].meter for row in np.flatnonzero(is_silent).tolist()],
        )


def listed(names: Sequence[str]) -> str:
    """Return the first names of a list, and the number of the others."""
    more = f" and {len(names) - NAMES_SHOWN:,} more" if len(names) > NAMES_SHOWN else ""
    return ", ".join(names[:NAMES_SHOWN]) + more


def _at_any_meter(by_meter: Flags) -> Flags:
    return np.asarray(by_meter.any(axis=0))


def _overlay(known: dict[tuple[str, Direction], MeterSeries], newer: MeterSeries) -> int:
    """Store a meter's values in place of the known ones; return how many of those have changed."""
    older = known.setdefault((newer.meter, newer.direction), newer)
    if older is newer:
        return 0

    is_given = ~np.isnan(newer.energy)
    is_same = newer.energy == older.energy
    changed = int((is_given & ~is_same & ~np.isnan(older.energy)).sum())
    # The grid operator's share stays valid as long as its reading does.
    has_share = is_given & ~(is_same & np.isnan(newer.operator_share))
    older.operator_share = np.where(has_share, newer.operator_share, older.operator_share)
    older.quality = np.where(is_given, newer.quality, older.quality)
    older.energy = np.where(is_given, newer.energy, older.energy)
    return changed


def _replaced(is_read: Flags) -> Flags:
    """Return for each of a member's meters when another one has readings in its place.

    A meter has replaced another one if its readings begin where those of the other end.
    """
    replaced = np.zeros_like(is_read)
    spans = {row: np.flatnonzero(read)[[0, -1]] for row, read in enumerate(is_read) if read.any()}
    for old, (old_first, old_last) in spans.items():
        for new, (new_first, _) in spans.items():
            if old_first < new_first and old_last - new_first < OVERLAP_MAX:
                replaced[old, new_first:] = True
                replaced[new, : old_last + 1] = True
    return replaced
