"""Notices if a simulation that is played again takes another course."""

import math
from collections.abc import Sequence

from scenarios.checks.loads import QUARTER_S
from scenarios.simulation.world import World


class DigestTrail:
    """The digest of a world at the end of each quarter hour.

    Args:
        expected: The digests of an earlier run with the same changes.
    """

    def __init__(self, world: World, expected: Sequence[str] = ()) -> None:
        self._world = world
        self.digests = list(expected)
        self.next_s = float(QUARTER_S)
        self.differs_from_s: float | None = None
        """The time of the first digest that was not the expected one. [simulated s]"""

    def read(self) -> None:
        """Record the present digest, and compare it with the expected one."""
        digest = self._world.digest
        index = int(self.next_s // QUARTER_S) - 1
        if self.digests[index : index + 1] != [digest]:
            if index < len(self.digests) and self.differs_from_s is None:
                self.differs_from_s = self.next_s
            self.digests[index:] = [digest]
        self.next_s += QUARTER_S

    def forget_from(self, at_s: float) -> None:
        """Expect nothing at and after a time, because the changes differ from then on."""
        kept = max(0, math.ceil(at_s / QUARTER_S) - 1)
        del self.digests[kept:]
        self.next_s = min(self.next_s, float((kept + 1) * QUARTER_S))
