"""A street as the readers of maps return it, and what they had to leave out or assume."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from statistics import fmean
from typing import NamedTuple

from tangleway.scripting.road_tags import Tags, kind_speed_kmh
from tangleway.scripting.speed_limits import speed_kmh, tag_values
from vehicle_agent.simulated.roads.road_map import USUAL_SPEED_KMH, Position

WORDS_SHOWN = 5
"""Maximum number of unknown speed limits that a warning quotes."""

Positions = dict[Hashable, Position]


class Street(NamedTuple):
    source: Hashable
    target: Hashable
    length_m: float
    """0 if it is unknown."""
    speed_kmh: float
    one_way: bool
    name: str = ""
    bends: tuple[Position, ...] = ()
    """The points between its ends, in the same coordinates as the junctions."""
    unread_limit: str | None = None
    """If its speed is assumed: the `maxspeed` that cannot be read, or empty if it has none."""


def street_speed(tags: Tags, *keys: str) -> tuple[float, str | None]:
    """Return the mean of a way's limits at the first key that has any, and `unread_limit`."""
    unread = ""
    for key in keys:
        values = tag_values(tags[key]) if key in tags else []
        if known := [each for each in map(speed_kmh, values) if each is not None]:
            return fmean(known), None
        unread = values[0] if values else unread
    if (usual_kmh := kind_speed_kmh(tags)) is not None:
        return usual_kmh, unread
    return USUAL_SPEED_KMH, unread or None


@dataclass(slots=True)
class Omissions:
    """What a reader has left out of a map, by the words for it."""

    counts: Counter[str] = field(default_factory=Counter)
    without_direction: int = 0
    """The number of one-way edges whose direction the graph has lost."""

    def warning(self, found: Sequence[Street]) -> str:
        """Return one sentence on all that was left out or assumed; empty if nothing was."""
        parts = "; ".join(self._parts(found))
        return parts and f"{parts}: check the roads that matter to your study"

    def _parts(self, found: Sequence[Street]) -> Iterator[str]:
        if left_out := [f"{words} ({count:,})" for words, count in self.counts.items() if count]:
            yield f"the map leaves out {', '.join(left_out)}"
        unread = Counter(each.unread_limit for each in found if each.unread_limit is not None)
        if by_kind := unread.pop("", 0):
            yield f"{by_kind:,} of {len(found):,} roads have no maxspeed, so their kind decides"
        if unread:
            words = ", ".join(repr(word) for word, _ in unread.most_common(WORDS_SHOWN))
            yield (
                f"maxspeed cannot be read on {unread.total():,} of {len(found):,} roads ({words}),"
                f" so their kind decides, or cars drive {USUAL_SPEED_KMH} km/h"
            )
        if self.without_direction:
            yield (
                f"one-way roads ({self.without_direction:,}) are open in both directions, because"
                " the graph is undirected"
            )
