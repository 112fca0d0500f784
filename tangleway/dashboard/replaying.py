"""A viewer for recordings, which plays them from any point and at any speed."""

import asyncio

from ledger_core.units import US_PER_S
from tangleway.dashboard.model import Model, advance, take
from tangleway.dashboard.observed import Observation
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.steering import RECORDED
from tangleway.runtime import Clock, physics_s

SPEEDS = (0.25, 0.5, 1.0, 2.0, 4.0, 10.0, 30.0, 60.0)
"""Playback speeds, relative to real time."""


class ReplayViewer:
    """Plays a recording.

    Args:
        recording: The recording, played from its beginning.
        clock: The clock for the playback.
    """

    steering = RECORDED

    def __init__(self, recording: Recording, *, clock: Clock) -> None:
        self._recording = recording
        self._clock = clock
        self._ticked_s = physics_s(clock)
        self._at_us = recording.began_us
        self._speed_index = SPEEDS.index(1.0)
        self._paused = False
        self._acknowledged: set[str] = set()
        self._next: Observation | None = None
        self._load_state(recording.began_us)

    @property
    def shown(self) -> Model:
        """The model to show."""
        return self._shown

    @property
    def is_paused(self) -> bool:
        """Whether the playback is paused."""
        return self._paused

    @property
    def playback_state(self) -> str:
        """The speed and position of the playback."""
        began_us = self._recording.began_us
        ended_us = self._recording.ended_us
        place = f"{_clock_text(self._at_us - began_us)}/{_clock_text(ended_us - began_us)}"
        pace = "PAUSED" if self._paused else f"x{SPEEDS[self._speed_index]:g}"
        return f"REPLAY {'END' if self._at_us >= ended_us else pace} {place}"

    def tick(self) -> None:
        """Advance the playback to the current time."""
        now_s = physics_s(self._clock)
        past_s, self._ticked_s = now_s - self._ticked_s, now_s
        if not self._paused:
            self._show_time(self._at_us + round(past_s * SPEEDS[self._speed_index] * US_PER_S))

    def toggle_pause(self) -> None:
        """Pause the playback, or continue it."""
        self.tick()
        self._paused = not self._paused

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended.

        Args:
            name: The alert's id; None for all alerts.
        """
        alerts = self._shown.alerts
        self._acknowledged.update(alert.id for alert in alerts.open if name in {None, alert.id})
        return alerts.acknowledge(name)

    def seek(self, seconds: float) -> bool:
        """Skip forwards or backwards, up to the end or beginning.

        Args:
            seconds: The distance; infinite for the end. [s]
        """
        self.tick()
        length_us = self._recording.ended_us - self._recording.began_us
        length_s = length_us / US_PER_S
        self._show_time(self._at_us + round(max(-length_s, min(length_s, seconds)) * US_PER_S))
        return True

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

    def _show_time(self, at_us: int) -> None:
        """Show the state at a given time.

        Stored states make this faster: replaying can start from the latest one before this time.
        """
        at_us = max(self._recording.began_us, min(self._recording.ended_us, at_us))
        piece = self._recording.piece_of(at_us)
        if at_us < self._at_us or piece > self._piece:
            self._load_state(at_us)
        self._at_us = at_us
        while self._next is not None and self._next.at_us <= at_us:
            take(self._shown, self._next)
            self._next = next(self._coming, None)
        advance(self._shown, at_us)

    def _load_state(self, at_us: int) -> None:
        """Load the last stored state before a given time, and prepare the observations after it."""
        self._piece, self._shown = self._recording.open_piece(at_us)
        for name in self._acknowledged:
            self._shown.alerts.acknowledge(name)
        self._coming = self._recording.observations(self._piece)
        self._next = next(self._coming, None)


def _clock_text(us: int) -> str:
    """Return a duration as minutes and seconds."""
    return f"{us // US_PER_S // 60:02}:{us // US_PER_S % 60:02}"
