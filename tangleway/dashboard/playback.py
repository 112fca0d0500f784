"""The control of time that watched towns and recordings share. Times are those of a `DayClock`."""

import math
import re
from collections.abc import Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from tangleway.dashboard.model import Model
from tangleway.dashboard.model.figures import DayClock, TimeMark
from tangleway.dashboard.observed import AgentNews, Observation

S_PER_DAY = 86_400

_TIME = re.compile(r"(\d\d?)(?:[:.]?([0-5]\d)(?::([0-5]\d))?)?(?:\s+(?:on\s+)?day\s*(\d{1,3}))?")


class PlaybackPosition(NamedTuple):
    """Where a viewer is in its day."""

    clock: DayClock
    begin_s: float
    end_s: float
    """The end; for a town that is still running, an estimate."""
    known_s: float
    """How far the day has been recorded."""
    now_s: float
    """The time that the screens show."""
    marks: Sequence[TimeMark]
    """Changes and faults, also those after `now_s`."""
    trip: tuple[float, float] | None = None
    """While a town computes its way to a time: where it has started, and that time, which is
    infinite if it waits for an event."""

    @property
    def goal_s(self) -> float:
        """The time at which the viewer is, or soon will be."""
        return self.trip[1] if self.trip and self.trip[1] < math.inf else self.now_s

    def time_in(self, text: str) -> float | None:
        """Return the time that a user has typed, such as `18:00` or `6:30 day 2`; None if invalid.

        Without a day, it is the occurrence on the timeline that is nearest to the present.
        """
        found = _TIME.fullmatch(text.strip().lower())
        if found is None or int(found[1]) > 24:
            return None
        hours, minutes, seconds = (int(each or 0) for each in found.groups()[:3])
        local_s = self.begin_s + self.clock.offset_s
        first_s = local_s - local_s % S_PER_DAY - self.clock.offset_s
        first_s += 60 * (60 * hours + minutes) + seconds
        if found[4]:
            return first_s + (int(found[4]) - 1) * S_PER_DAY

        def distance_s(time_s: float) -> tuple[float, float]:
            outside_s = max(self.begin_s - time_s, time_s - self.end_s, 0)
            return outside_s, abs(time_s - self.now_s)

        days = round((self.now_s - first_s) / S_PER_DAY)
        return min((first_s + (days + each) * S_PER_DAY for each in (0, -1, 1)), key=distance_s)


class Notice(NamedTuple):
    """Something that a viewer tells its user."""

    text: str
    dialogue: str = ""
    """The sale that it is about."""


@runtime_checkable
class Playback(Protocol):
    """A viewer whose time its user controls."""

    is_held: bool
    """Whether time stands still for a moment, because a form is open."""
    notices: list[Notice]
    """The app shows and removes them."""

    @property
    def timeline(self) -> PlaybackPosition:
        """The day, and the viewer's place in it."""

    @property
    def speed(self) -> float:
        """The town's seconds in a real second, while it plays."""

    def go_to(self, time_s: float) -> None:
        """Pause at a time, or as near to it as possible."""

    def go_to_sale(self) -> None:
        """Pause when the next sale has been agreed."""

    def go_to_mark(self) -> None:
        """Pause at the next change or fault."""


def begins_sale(observation: Observation) -> bool:
    """Return whether an observation is a seller's report that it has agreed on a sale."""
    if not isinstance(observation, AgentNews) or observation.kind != "session":
        return False
    fields = observation.fields
    return fields.get("state") == "confirmed" and fields.get("role") == "seller"


def sale_notice(sale: AgentNews, model: Model, clock: DayClock) -> Notice:
    """Return who buys from whom. The model must already contain the sale."""
    dialogue = str(sale.fields.get("dialogue"))
    session = model.sessions.get(dialogue)
    text = f"{session.buyer or 'a car'} buys from {session.seller}" if session else "a sale begins"
    return Notice(f"{clock.text(clock.time_s(sale.at_us))} {text}", dialogue)


def mark_notice(mark: TimeMark, clock: DayClock) -> Notice:
    """Return a change or a fault with its time."""
    return Notice(f"{clock.text(clock.time_s(mark.at_us))} {mark.text}")
