"""Draws the day as a line with the present, the changes and the faults; and axes of time."""

import math
from collections.abc import Iterator
from typing import NamedTuple

from tangleway.dashboard.drawing.bars import gauge
from tangleway.dashboard.drawing.canvas import Canvas
from tangleway.dashboard.drawing.signs import Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, width
from tangleway.dashboard.model.figures import DayClock
from tangleway.dashboard.playback import PlaybackPosition

MARKS = {"change": Sign("◆", "*", Tone.MARK), "fault": Sign("✗", "x", Tone.ERROR)}

PLAYED = Sign("━", "=", Tone.BAR)
RECORDED = Sign("─", "-", Tone.DIM)
UNKNOWN = Sign("┄", ".", Tone.EDGE)

MARGIN = len(" 06:00 ")
"""The width of the time at each end of the line. [columns]"""

TICKS_MINUTES = (1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440)

TICK_COLUMNS = 8
"""Smallest distance between two times on an axis."""

SHORT_TRIP_S = 600
"""A shorter way is computed too soon for a progress bar. [simulated s]"""


class TimeAxis(NamedTuple):
    """A period, spread over some columns."""

    clock: DayClock
    begin_s: float
    end_s: float
    columns: int

    def column_at(self, time_s: float) -> int:
        """Return the column of a time, or the nearest one."""
        share = (time_s - self.begin_s) / max(1, self.end_s - self.begin_s)
        return max(0, min(self.columns - 1, math.floor(share * self.columns)))

    def time_at(self, column: float) -> float:
        """Return when a column begins."""
        return self.begin_s + (self.end_s - self.begin_s) * column / max(1, self.columns)

    def ticks(self) -> Iterator[tuple[int, str]]:
        """Yield the columns and texts of round times."""
        least_s = self.time_at(TICK_COLUMNS) - self.begin_s
        days_s = math.ceil(least_s / 86_400) * 86_400
        step_s = next((60 * each for each in TICKS_MINUTES if 60 * each >= least_s), days_s)
        offset_s = self.clock.offset_s
        first_s = math.ceil((self.begin_s + offset_s) / step_s) * step_s - offset_s
        for time_s in range(first_s, math.ceil(self.end_s), step_s):
            yield self.column_at(time_s), self.clock.text(time_s)


def axis_of(timeline: PlaybackPosition, columns: int) -> TimeAxis:
    """Return the axis between the two margins of a timeline of this width."""
    return TimeAxis(timeline.clock, timeline.begin_s, timeline.end_s, max(1, columns - 2 * MARGIN))


def timeline_lines(timeline: PlaybackPosition, signs: Signs, *, columns: int) -> list[Line]:
    """Return the line of the day, and its times below. A long wait shows its progress instead."""
    clock = timeline.clock
    axis = axis_of(timeline, columns)
    canvas = Canvas(columns, 2, signs)
    canvas.write((1, 0), clock.text(timeline.begin_s), Tone.DIM)
    canvas.write((columns - MARGIN + 1, 0), clock.text(timeline.end_s), Tone.DIM)
    now = axis.column_at(timeline.now_s)
    known = axis.column_at(timeline.known_s)
    for sign, last in ((UNKNOWN, axis.columns - 1), (RECORDED, known), (PLAYED, now)):
        canvas.write((MARGIN, 0), signs.of(sign) * (last + 1), sign.tone)
    for column, text in axis.ticks():
        if column:
            canvas.write((MARGIN + column, 1), text, Tone.DIM)

    canvas.write((MARGIN + now, 0), "O" if signs.is_ascii else "●", Tone.STRONG)
    taken = {now}
    for mark in sorted(timeline.marks, key=lambda each: each.kind):  # Changes come first.
        column = axis.column_at(clock.time_s(mark.at_us))
        if column not in taken:
            taken.add(column)
            canvas.write((MARGIN + column, 0), signs.of(MARKS[mark.kind]), MARKS[mark.kind].tone)

    lines = canvas.lines()
    if progress := _progress_line(timeline, signs, columns=columns):
        return [progress, lines[0]]
    return lines


def _progress_line(timeline: PlaybackPosition, signs: Signs, *, columns: int) -> Line:
    if timeline.trip is None:
        return ()
    from_s, goal_s = timeline.trip
    if goal_s - from_s <= SHORT_TRIP_S:
        return ()
    is_timed = goal_s <= timeline.end_s
    head = Span(f" computing up to {timeline.clock.text(goal_s)} " if is_timed else " computing ")
    done_s = timeline.now_s - from_s
    whole_s = max(1, min(goal_s, timeline.end_s) - from_s)
    percent = f" {done_s / whole_s:4.0%}" if is_timed else ""
    tail = (Span(percent, Tone.STRONG), Span("  Space stops ", Tone.DIM))
    room = max(0, columns - width((head, *tail)))
    return (head, *gauge(done_s, whole_s, columns=room, signs=signs), *tail)
