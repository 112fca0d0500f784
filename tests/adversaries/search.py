"""Search for sellers that break a promise to a car, and shrink each to a short script.

    python -m tests.adversaries.search charge --minutes 10 --seed 1

It prints each script that it finds; the same seed finds the same ones. Unlike `tests/harm_search`,
it has crowds of sellers, false names and crashes at each write of the journal.
"""

import argparse
import random
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from tests.adversaries.buyers import SCENES
from tests.adversaries.script import AGREED, ANSWERED, Point, Script
from tests.adversaries.world import play_in_town
from tests.support.town.town import Town

RATES = (0.05, 0.1, 0.2, 0.4)
"""How likely a partner decides otherwise, in turns: few points at a time have found most."""


def play(scene: str, script: Script) -> str | None:
    """Play a scene; return which promise was broken, or None."""

    async def scenario(town: Town) -> str | None:
        await town.grant("anna")
        return await SCENES[scene](town, script)

    try:
        return play_in_town(scenario)
    except Exception as error:  # noqa: BLE001 (that an honest program fails is a find as well)
        return f"crash: {error!r}"


@dataclass
class Outcome:
    """What a search has come to."""

    found: dict[str, Script] = field(default_factory=dict)
    """Scripts that break a promise, by the sentence that tells of it."""
    plays: int = 0
    counts: Counter[str] = field(default_factory=Counter)
    """Dialogues that were answered, and those that were agreed on; repeated plays aside."""

    def __str__(self) -> str:
        """Return the counts, and each script."""
        scripts = [f"\n\n{sentence}\n{script}" for sentence, script in self.found.items()]
        dialogues = f"{self.counts[ANSWERED]} dialogues, {self.counts[AGREED]} with an agreement"
        return f"{self.plays} plays, {dialogues}, {len(self.found)} scripts" + "".join(scripts)


Played = Callable[[Script], str | None]


def kind_of(broken: str) -> str:
    """Return which promise a sentence is about: its first word."""
    return broken.split(":")[0]


def shrunk(play_it: Played, points: dict[Point, str], kind: str) -> Script:
    """Leave out what is not needed to break the same promise: halves first, then single points."""

    def still(less: dict[Point, str]) -> bool:
        return kind_of(play_it(Script(less)) or "") == kind

    size = len(points)
    while size:
        names = list(points)
        for gone in [names[first : first + size] for first in range(0, len(names), size)]:
            less = {point: choice for point, choice in points.items() if point not in gone}
            if still(less):
                points = less
        size //= 2
    for what, nth in list(points):  # From the start on is easier to read than from time 7 on.
        if nth > 1 and (what, 1) not in points:
            earlier = {
                (what, 1) if point == (what, nth) else point: choice
                for point, choice in points.items()
            }
            points = earlier if still(earlier) else points
    return Script(points)


def search(
    scene: str, *, plays: int, seed: int = 0, seconds: float = float("inf"), first: bool = False
) -> Outcome:
    """Play so many times, or so long; return what was found.

    Args:
        scene: What is played.
        plays: How often at most.
        seed: From which all is drawn.
        seconds: How long at most. [s]
        first: Whether the first find ends it.
    """
    chance, outcome, began_s = random.Random(f"{scene}/{seed}"), Outcome(), time.monotonic()
    found = outcome.found

    def play_it(script: Script) -> str | None:
        return play(scene, script)

    for number in range(plays):
        if time.monotonic() > began_s + seconds:
            break
        script = Script(chance=chance, rate=RATES[number % len(RATES)])
        broken = play_it(script)
        outcome.plays += 1
        outcome.counts.update(script.counts)
        if broken is None or any(
            known.points.items() <= script.points.items() for known in found.values()
        ):
            continue
        least = shrunk(play_it, script.points, kind_of(broken))
        sentence = play_it(Script(least.points)) or "it happened once"
        if all(least.points != known.points for known in found.values()):
            found[f"{sentence} (play {number + 1})"] = least
            if first:
                break
    return outcome


def main() -> int:
    """Search as the command line says; return 1 if something was found."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scene", choices=SCENES)
    parser.add_argument("--minutes", type=float, default=1.0)
    parser.add_argument("--plays", type=int, default=10**9)
    parser.add_argument("--seed", type=int, default=0)
    wanted = parser.parse_args()
    outcome = search(
        wanted.scene, plays=wanted.plays, seed=wanted.seed, seconds=60 * wanted.minutes
    )
    sys.stdout.write(f"{outcome}\n")
    return 1 if outcome.found else 0


if __name__ == "__main__":
    sys.exit(main())
