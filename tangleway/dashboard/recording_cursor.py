"""A position in a recording, with the model of that moment."""

from tangleway.dashboard.model import advance, take
from tangleway.dashboard.observed import AgentNews, Observation
from tangleway.dashboard.playback import begins_sale
from tangleway.dashboard.recording import Recording


class RecordingCursor:
    """Moves through a recording in both directions.

    Args:
        at_us: The first position. [µs]
    """

    def __init__(self, recording: Recording, *, at_us: int) -> None:
        self.recording = recording
        self._acknowledged: set[str] = set()
        self._next: Observation | None = None
        self.at_us = max(recording.began_us, min(recording.ended_us, at_us))
        self._load_state(self.at_us)
        self.move_to(at_us)

    def move_to(self, at_us: int) -> None:
        """Show a time, or the nearest end. It starts from the latest complete state before that."""
        at_us = max(self.recording.began_us, min(self.recording.ended_us, at_us))
        if at_us < self.at_us or self.recording.piece_of(at_us) > self._piece:
            self._load_state(at_us)
        self.at_us = at_us
        while self._next is not None and self._next.at_us <= at_us:
            take(self.model, self._next)
            self._next = next(self._coming, None)
        advance(self.model, at_us)

    def next_sale(self) -> AgentNews | None:
        """Return the first report of an agreed sale after the position."""
        for piece in [each for each in self.recording.pieces if each >= self._piece]:
            for observation in self.recording.observations(piece):
                is_later = observation.at_us > self.at_us
                if is_later and isinstance(observation, AgentNews) and begins_sale(observation):
                    return observation
        return None

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger, at all times; see `Viewer`."""
        alerts = self.model.alerts
        self._acknowledged.update(alert.id for alert in alerts.open if name in {None, alert.id})
        return alerts.acknowledge(name)

    def _load_state(self, at_us: int) -> None:
        """Load the last stored state before a given time, and prepare the observations after it."""
        self._piece, self.model = self.recording.open_piece(at_us)
        for name in self._acknowledged:
            self.model.alerts.acknowledge(name)
        self._coming = self.recording.observations(self._piece)
        self._next = next(self._coming, None)
