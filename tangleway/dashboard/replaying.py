"""A viewer for recordings, which plays them from any point and at any speed."""

import asyncio

from ledger_core.units import US_PER_S
from tangleway.dashboard.model import Level, Model
from tangleway.dashboard.model.figures import DayClock, TimeMark
from tangleway.dashboard.playback import Notice, PlaybackPosition, mark_notice, sale_notice
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.recording_cursor import RecordingCursor
from tangleway.dashboard.steering import RECORDED
from tangleway.runtime import Clock, monotonic_s

SPEEDS = (0.25, 0.5, 1.0, 2.0, 4.0, 10.0, 30.0, 60.0)
"""Playback speeds, relative to real time."""


class ReplayViewer:
    """Plays a recording. It is a `Viewer` and a `Playback`.

    Args:
        recording: The recording, played from its beginning.
        clock: The clock for the playback.
    """

    steering = RECORDED

    def __init__(self, recording: Recording, *, clock: Clock) -> None:
        self._recording = recording
        self._clock = clock
        self._speed_index = SPEEDS.index(1.0)
        self._paused = False
        self.is_held = False
        self.notices: list[Notice] = []

        self._cursor = RecordingCursor(recording, at_us=recording.ended_us)
        last = self._cursor.model
        self._day_clock = DayClock.of(last.run, now_us=last.now_us)
        self._marks = _marks_of(last)
        self._cursor.move_to(recording.began_us)
        self._ticked_s = monotonic_s(clock)

    @property
    def shown(self) -> Model:
        """The model to show."""
        return self._cursor.model

    @property
    def is_paused(self) -> bool:
        """Whether the playback is paused."""
        return self._paused

    @property
    def playback_state(self) -> str:
        """The speed of the playback, and its position unless a scenario's clock shows that."""
        at_us = self._cursor.at_us
        began_us = self._recording.began_us
        ended_us = self._recording.ended_us
        place = f"{_clock_text(at_us - began_us)}/{_clock_text(ended_us - began_us)}"
        pace = "PAUSED" if self._paused else f"x{SPEEDS[self._speed_index]:g}"
        state = f"REPLAY {'END' if at_us >= ended_us else pace}"
        return state if self.shown.run.has_clock else f"{state} {place}"

    @property
    def timeline(self) -> PlaybackPosition:
        """See `Playback`."""
        clock = self._day_clock
        end_s = clock.time_s(self._recording.ended_us)
        return PlaybackPosition(
            clock=clock,
            begin_s=clock.time_s(self._recording.began_us),
            end_s=end_s,
            known_s=end_s,
            now_s=clock.time_s(self._cursor.at_us),
            marks=self._marks,
        )

    @property
    def speed(self) -> float:
        """See `Playback`."""
        return SPEEDS[self._speed_index] * self._day_clock.speed

    def tick(self) -> None:
        """Advance the playback to the current time."""
        now_s = monotonic_s(self._clock)
        past_s, self._ticked_s = now_s - self._ticked_s, now_s
        if not (self._paused or self.is_held):
            self._move_by(past_s * SPEEDS[self._speed_index])

    def toggle_pause(self) -> None:
        """Pause the playback, or continue it."""
        self.tick()
        self._paused = not self._paused

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended.

        Args:
            name: The alert's id; None for all alerts.
        """
        return self._cursor.acknowledge(name)

    def seek(self, seconds: float) -> bool:
        """Skip forwards or backwards, up to the end or beginning.

        Args:
            seconds: The distance; infinite for the end. [s]
        """
        self.tick()
        length_s = (self._recording.ended_us - self._recording.began_us) / US_PER_S
        self._move_by(max(-length_s, min(length_s, seconds)))
        return True

    def go_to(self, time_s: float) -> None:
        """See `Playback`."""
        timeline = self.timeline
        self._pause_at(self._day_clock.at_us(time_s))
        if time_s <= timeline.begin_s - 1:
            self._tell(f"the recording begins at {timeline.clock.text(timeline.begin_s)}")
        elif time_s >= timeline.end_s + 1:
            self._tell(f"the recording ends at {timeline.clock.text(timeline.end_s)}")

    def go_to_sale(self) -> None:
        """See `Playback`."""
        if (sale := self._cursor.next_sale()) is None:
            self._tell("the recording has no further sale")
        else:
            self._pause_at(sale.at_us)
            self.notices.append(sale_notice(sale, self.shown, self._day_clock))

    def go_to_mark(self) -> None:
        """See `Playback`."""
        mark = next((each for each in self._marks if each.at_us > self._cursor.at_us), None)
        if mark is None:
            self._tell("the recording has no further fault or change")
        else:
            self._pause_at(mark.at_us)
            self.notices.append(mark_notice(mark, self._day_clock))

    def hurry(self, steps: int) -> bool:
        """Change the replay speed.

        Args:
            steps: How many entries to move in the list SPEEDS; a negative number makes it slower.
        """
        self.tick()
        self._speed_index = max(0, min(len(SPEEDS) - 1, self._speed_index + steps))
        return True

    async def ask_account(self, key: str) -> None:
        """Do nothing, because a recording cannot answer new requests.

        It only contains the balances that were requested while it was made.
        """

    async def run(self) -> None:
        """Wait until cancelled: a recording has no feeds."""
        await asyncio.Event().wait()

    def _move_by(self, seconds: float) -> None:
        self._cursor.move_to(self._cursor.at_us + round(seconds * US_PER_S))

    def _pause_at(self, at_us: int) -> None:
        self._paused = True
        self._cursor.move_to(at_us)

    def _tell(self, text: str) -> None:
        self.notices.append(Notice(text))


def _marks_of(last: Model) -> list[TimeMark]:
    """Return a recording's changes and faults. Those up to 0.13.0 only have the errors in a log."""
    marks = last.figures.marks
    first_us = marks[0].at_us if marks else last.now_us
    errors = (it for it in last.log.lines if it.level is Level.ERROR and it.at_us < first_us)
    return [*(TimeMark(it.at_us, "fault", it.who, f"{it.who} {it.text}") for it in errors), *marks]


def _clock_text(us: int) -> str:
    """Return a duration as minutes and seconds."""
    return f"{us // US_PER_S // 60:02}:{us // US_PER_S % 60:02}"
