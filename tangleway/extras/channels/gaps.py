"""Counts the slices and messages that are missing between two slices of a channel.

Slice numbers jump when a publisher restarts, so the counts come from the annexes. A count is never
higher than what the publisher has signed.
"""

import datetime as dt
from typing import NamedTuple, Self

from ledger_core.units import US_PER_S
from tangleway.extras.channels.absences import Absence
from tangleway.extras.channels.annex import Annex
from tangleway.extras.channels.frames import SignedSlice

SLICES_PER_S_MAX = 1_000
"""More slices than any publisher signs in a second. A restart moves the numbers on by a million for
each second."""

RESTART_SKIPS = 1 << 31
"""A publisher that sells messages skips at least this many slice numbers each time it starts."""


class SlicePosition(NamedTuple):
    """A signed slice, as a place in its channel."""

    number: int
    at_us: int
    annex: Annex | None
    """None if the annex was lost, or if the publisher or reader is too old to know annexes."""

    @classmethod
    def of(cls, annex: Annex) -> Self:
        return cls(annex.number, annex.at_us, annex)


class ChannelGap(NamedTuple):
    """Whole slices that are missing."""

    after_us: int
    """When the slice before the gap was signed. [µs since 1970]"""
    until_us: int
    """When the gap ended, at the latest. [µs since 1970]"""
    slices: int
    messages: int
    is_exact: bool
    """Whether both counts are exact; otherwise, more may be missing."""

    def __str__(self) -> str:
        count = f"{'' if self.is_exact else 'at least '}{messages_text(self.messages)}"
        return f"{count} between {time_text(self.after_us)} and {time_text(self.until_us)} UTC"


def gap_before(last: SlicePosition, signed: SignedSlice, annex: Annex | None) -> ChannelGap | None:
    """Return what is missing between a position and a later slice."""
    if annex is None:
        slices = _numbers_between(last, signed.number, signed.at_us)
        return (
            ChannelGap(last.at_us, signed.at_us, slices, slices, is_exact=False) if slices else None
        )
    if annex.previous <= last.number:
        return None
    return _counted_gap(last, annex, received=len(signed.messages))


def gap_through(last: SlicePosition, annex: Annex) -> ChannelGap | None:
    """Return what is missing after a position, up to and including the slice of an annex."""
    return _counted_gap(last, annex, received=0) if annex.number > last.number else None


def _counted_gap(last: SlicePosition, annex: Annex, *, received: int) -> ChannelGap:
    """Return a gap that is known to exist.

    Args:
        received: The number of messages in the annex's own slice; 0 if that is missing, too.
    """
    own_slices = 1 if received else 0
    slices = annex.slices - own_slices
    messages = annex.messages - received
    before = last.annex
    is_exact = False
    if before is not None and before.first == annex.first and slices > before.slices:
        slices -= before.slices
        messages -= before.messages
        is_exact = True
    elif annex.first <= last.number:  # The counts include an unknown number of received slices.
        slices = _numbers_between(last, annex.number, annex.at_us) + 1 - own_slices
        messages = 0
    slices = max(1, slices)
    return ChannelGap(last.at_us, annex.at_us, slices, max(slices, messages), is_exact)


def _numbers_between(last: SlicePosition, number: int, at_us: int) -> int:
    """Return how many numbers lie between two slices; 0 if the later one has jumped to the time."""
    step = number - last.number
    possible = SLICES_PER_S_MAX * (1 + abs(at_us - last.at_us) // US_PER_S)
    has_jumped = number >= last.at_us and step > SLICES_PER_S_MAX
    return 0 if has_jumped or step >= min(possible, RESTART_SKIPS) else max(0, step - 1)


def absence_after(last: SlicePosition | None, absence: Absence) -> Absence | None:
    """Return an absence as it concerns a reader; None if it is the channel's beginning.

    Args:
        last: The reader's last slice. A publisher that has lost its files does not know that one.
    """
    if absence.after_us:
        return absence
    is_restart = last is not None and last.at_us < absence.until_us
    return absence._replace(after_us=last.at_us) if last and is_restart else None


def absence_text(absence: Absence) -> str:
    until = time_text(absence.until_us + US_PER_S - 1)  # Rounded up, to cover the whole period.
    return (
        "the publisher was stopped, cut off from its source or overloaded between"
        f" {time_text(absence.after_us)} and {until} UTC"
    )


def time_text(at_us: int) -> str:
    """Return a publisher's time in UTC, to the second."""
    try:
        return f"{dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC):%Y-%m-%d %H:%M:%S}"
    except (OverflowError, ValueError, OSError):
        return f"{at_us} µs"


def messages_text(count: int) -> str:
    return "1 message" if count == 1 else f"{count} messages"
