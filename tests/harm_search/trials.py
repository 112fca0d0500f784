"""Plays a plan and compares it with its honest twin, which is played once for each variant."""

from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from tests.harm_search.comparison import Circumstances, Found, additional_harm, harm_without_cause
from tests.harm_search.outcome import Harm, Outcome, Victim
from tests.harm_search.plan import Plan
from tests.harm_search.play import play
from tests.harm_search.scenes import SCENES


class Trial(NamedTuple):
    """A play with its plan, and the harm that is not allowed."""

    plan: Plan
    outcome: Outcome
    found: Found
    increases: frozenset[str] = frozenset()
    """How much more harm there was than in the honest twin, whether it is allowed or not."""

    @property
    def features(self) -> frozenset[str]:
        """All that makes the play different from others: messages, states, reasons, increases."""
        return self.outcome.features | self.increases


@cache
def honest_twin(scene: str, variant: int) -> Trial:
    """Play a scene with everybody honest and nothing failing."""
    plan = Plan()
    outcome = play(SCENES[scene][variant], plan)
    return Trial(plan, outcome, harm_without_cause(outcome))


def tried(scene: str, variant: int, plan: Plan) -> Trial:
    """Play a scene with a plan, and compare it with its honest twin."""
    twin = honest_twin(scene, variant)
    if not plan.choices:
        return twin

    played = SCENES[scene][variant]
    try:
        outcome = play(played, plan)
    except Exception as error:  # noqa: BLE001 (an honest program that fails is a find as well)
        crash = {Victim(Harm.CRASHED, "play"): f"the play ended with {error!r}"}
        return Trial(plan, Outcome(), crash)

    answered = [f"{question} = {plan.choices.get(question)}" for question in plan.used]
    circumstances = Circumstances(played.service, answered, played.scenario.speed)
    found = additional_harm(twin.outcome, outcome, circumstances)
    return Trial(plan, outcome, found, frozenset(_increases(twin.outcome, outcome)))


def _increases(twin: Outcome, outcome: Outcome) -> Iterator[str]:
    """Name each amount that is higher than in the honest twin, by its order of magnitude."""
    for victim, amount in outcome.amounts.items():
        increase = round(amount - twin.amounts.get(victim, 0))
        if increase > 0:
            yield f"{victim.agent}, {victim.harm}: more by {len(str(increase))} digits"
