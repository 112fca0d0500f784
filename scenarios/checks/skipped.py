"""The steps that vehicles gave up: collected from their reports, and worded for people."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE

SKIPPED_EVENT = "a step is left out"
"""The `event` in a log of a step that a vehicle gave up. Unlike its `text`, it never changes."""

REPEATED_MIN = 3
"""A function that keeps choosing a step that was given up so often is the likely reason why a
scenario does not end."""

STILL_REPEATED_H = 6
"""How long ago that step may last have been given up: twice a car's longest pause between tries.
[simulated h]"""

LINES_MAX = 10
"""Maximum number of steps that a terminal shows, because a city has a thousand vehicles."""


class SkippedStep(msgspec.Struct, frozen=True, kw_only=True):
    """A step of an itinerary that a vehicle gave up."""

    vehicle: str
    step: int
    """The step's index in the itinerary, from 0."""
    kind: str
    """`drive`, `charge`, `park`, `buy` or `leave`."""
    hour: float
    """When the vehicle gave up, from the scenario's first midnight. [simulated h]"""
    reason: str

    @classmethod
    def reported(cls, vehicle: str, facts: Mapping[str, Any]) -> "SkippedStep":
        """Return the step that a vehicle has reported in its log or telemetry."""
        return cls(
            vehicle=vehicle,
            step=facts["step"],
            kind=facts["kind"],
            hour=round(facts["at_s"] / S_PER_HOUR, 4),
            reason=facts["reason"],
        )

    @property
    def sentence(self) -> str:
        hours, seconds = divmod(round(self.hour * S_PER_HOUR), S_PER_HOUR)
        day, hour = divmod(hours, 24)
        when = f"{hour:02}:{seconds // S_PER_MINUTE:02}" + (f" on day {day + 1}" if day > 0 else "")
        return f"{self.vehicle} gave up step {self.step + 1} ({self.kind}) at {when}: {self.reason}"


def in_order(steps: Iterable[SkippedStep]) -> tuple[SkippedStep, ...]:
    """Return steps by their time, each only once: a vehicle may repeat one after a crash."""
    latest = {(each.vehicle, each.step): each for each in steps}
    return tuple(sorted(latest.values(), key=lambda each: (each.hour, each.vehicle)))


def skipped_in_log(path: Path) -> Iterator[SkippedStep]:
    """Yield the steps in the log of a process. Unlike telemetry, it is never off or lost."""
    with suppress(FileNotFoundError), path.open("rb") as log:
        for line in log:
            if SKIPPED_EVENT.encode() in line:
                with suppress(msgspec.DecodeError, KeyError):  # A kill may have cut the line.
                    facts = msgspec.json.decode(line)
                    yield SkippedStep.reported(facts["agent"], facts)


def steps_given_up(count: int) -> str:
    return f"{count:,} {'step was' if count == 1 else 'steps were'} given up"


def most_repeated(steps: Sequence[SkippedStep], *, end_hour: float) -> str:
    """Return a sentence on the step that a vehicle has given up again and again until the end."""
    latest = {(each.vehicle, each.kind): each for each in steps}
    for (vehicle, kind), count in Counter((it.vehicle, it.kind) for it in steps).most_common():
        last = latest[vehicle, kind]
        if count >= REPEATED_MIN and last.hour >= end_hour - STILL_REPEATED_H:
            return f"{vehicle} gave up the step {kind} {count:,} times ({last.reason})"
    return ""


def skipped_lines(steps: Sequence[SkippedStep]) -> list[str]:
    """Return a line for each of the first steps, and one for the others."""
    more = len(steps) - LINES_MAX
    others = [f"and {more:,} more: --json and the page have all"] if more > 0 else []
    return [*(each.sentence for each in steps[:LINES_MAX]), *others]
