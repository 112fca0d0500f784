"""Searches a scene for harm, and shortens each find to the choices that it needs."""

import random
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from tangleway.negotiation import Role
from tangleway.negotiation.states import EventKind
from tests.documentation.state_tables import TABLES
from tests.harm_search.causes import Causes, Find
from tests.harm_search.growth import PlanGrowth
from tests.harm_search.outcome import Harm
from tests.harm_search.plan import SENDS, Choice, Plan, shortened
from tests.harm_search.scenes import SCENES
from tests.harm_search.trials import Trial, honest_twin, tried


@dataclass
class Search:
    """The search in one scene. The same seed finds the same, if `PYTHONHASHSEED` is the same, too.

    Args:
        scene: A key of `SCENES`.
        causes: All causes so far, also of other scenes.
        seed: Determines all plans.
    """

    scene: str
    causes: Causes
    seed: int = 0
    plays: int = 0
    dialogues: int = 0
    received: Counter[str] = field(default_factory=Counter)
    """Messages and values of dishonest agents that have reached honest ones."""

    def __post_init__(self) -> None:
        """Start with an empty memory."""
        self.growth = PlanGrowth(random.Random(f"{self.scene}/{self.seed}"))

    def step(self) -> Iterator[Find]:
        """Play a new plan, or at first the honest twins, and yield a find for each new cause."""
        if not self.plays:
            for variant in range(len(SCENES[self.scene])):
                yield from self._play_twin(variant)
            return
        if not self.growth.answers:
            return

        variant, plan = self.growth.next_plan()
        trial = self._play(variant, plan)
        left, culprits = self.causes.unexplained(self.scene, plan, harm_of(trial))
        while left:
            find = self._shortened(variant, trial, min(left))
            left -= find.harm
            culprits |= find.trial.plan.choices.keys()
            if self.causes.add(find):
                yield find
        self.growth.learn(variant, trial, causes=culprits)

    def missing(self) -> dict[str, list[str]]:
        """Return what has reached no honest agent: values by their field, and whole messages."""
        scene, missing = SCENES[self.scene][0], {}
        for name in scene.dishonest & {each.partition(" ")[0] for each in self.received}:
            role = Role.SELLER if scene.needs is None else Role.BUYER
            moves = [move for row in TABLES[role].values() for move in row]
            for performative in {what for way, what in moves if way is EventKind.SENDS}:
                if (message := f"{name}{SENDS}{performative}") not in self.received:
                    missing[message] = ["the whole message"]

        for question, answers in self.growth.answers.items():
            values = [each for each in answers if f"{question}: {each}" not in self.received]
            if SENDS in question and values:
                missing[question] = values
        return dict(sorted(missing.items()))

    def _play_twin(self, variant: int) -> Iterator[Find]:
        """Play the honest twin of a variant, which may show harm without any cause."""
        twin = honest_twin(self.scene, variant)
        self._count(twin)
        if twin.outcome.is_complete and SCENES[self.scene][variant].is_searched:
            self.growth.add_variant(variant, twin)  # No play can be compared with a failed twin.

        find = Find(scene=self.scene, variant=variant, trial=twin)
        if twin.found and self.causes.add(find):
            yield find

    def _shortened(self, variant: int, trial: Trial, harm: Harm) -> Find:
        """Return a find with only the choices that a kind of harm needs."""
        used = Plan({question: trial.plan.choices[question] for question in trial.plan.used})
        trials = {_key(used): trial._replace(plan=used)}

        def still_harms(plan: Plan) -> bool:
            if _key(plan) not in trials:
                trials[_key(plan)] = self._play(variant, plan)
            return harm in harm_of(trials[_key(plan)])

        shortest = shortened(used, still_harms)
        return Find(scene=self.scene, variant=variant, trial=trials[_key(shortest)])

    def _play(self, variant: int, plan: Plan) -> Trial:
        trial = tried(self.scene, variant, plan)
        self._count(trial)
        return trial

    def _count(self, trial: Trial) -> None:
        self.plays += 1
        self.dialogues += trial.outcome.dialogues
        self.causes.learn(trial)
        self.received += trial.outcome.received


def harm_of(trial: Trial) -> set[Harm]:
    """Return the kinds of harm that a play has shown."""
    return {victim.harm for victim in trial.found}


def _key(plan: Plan) -> frozenset[tuple[str, Choice]]:
    return frozenset(plan.choices.items())
