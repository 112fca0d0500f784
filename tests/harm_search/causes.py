"""Groups finds by cause: one cause is one report, in all scenes and for all victims."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from scenarios.schema.document import Scenario
from scenarios.simulation.client import NODE
from tests.harm_search.known import KnownHarm
from tests.harm_search.outcome import Harm
from tests.harm_search.plan import SENDS, Plan
from tests.harm_search.scenes import SCENES
from tests.harm_search.trials import Trial, honest_twin


@dataclass(frozen=True, kw_only=True)
class Find:
    """A plan whose choices are all needed for its harm."""

    scene: str
    variant: int
    trial: Trial

    @property
    def harm(self) -> frozenset[Harm]:
        """The kinds of harm."""
        return frozenset(victim.harm for victim in self.trial.found)

    @property
    def trigger(self) -> frozenset[str]:
        """The questions that were answered in another way, with roles in place of names."""
        return trigger_of(self.scene, self.trial.plan)

    @property
    def new_reasons(self) -> frozenset[str]:
        """Why dialogues or trips have ended, other than in the honest twin."""
        twin = honest_twin(self.scene, self.variant).outcome
        return self.trial.outcome.reasons - twin.reasons

    def __str__(self) -> str:
        """Return the harm, the plan and the reasons that honest agents have recorded."""
        harm = "\n".join(f"  {sentence}" for sentence in self.trial.found.values())
        reasons = "".join(f"\n  recorded: {reason}" for reason in sorted(self.new_reasons))
        return f"{self.scene}, variant {self.variant}\n{harm}\n{self.trial.plan}{reasons}"


@dataclass
class Cause:
    """Finds that have the same cause."""

    harm: set[Harm]
    triggers: list[frozenset[str]]
    known_as: str = ""
    """Its name in the list of known harm."""
    reasons: set[str] = field(default_factory=set)
    """Reasons that honest agents record for this cause only."""
    finds: list[Find] = field(default_factory=list)
    repeats: int = 0
    """In how many further plays the same choices did the same harm."""

    def is_in(self, trigger: frozenset[str]) -> bool:
        """Return whether some choices contain a trigger of this cause.

        Harm of the honest twin has no trigger, and so is in no other plan.
        """
        return any(each <= trigger if each else not trigger for each in self.triggers)


class Causes:
    """All causes of a search, over all scenes.

    Args:
        known: Open harm that needs no report.
    """

    def __init__(self, known: Iterable[KnownHarm] = ()) -> None:
        self.all = [
            Cause(set(each.harm), [trigger_of(each.scene, Plan.parse(each.choices))], each.name)
            for each in known
            if each.open
        ]
        self._harmless_reasons: set[str] = set()

    def add(self, find: Find) -> bool:
        """Add a find to its cause, and return whether the cause is new.

        Two finds have the same cause if the same choices have led to the same harm. Of several
        choices, those about fields may differ within a message. If other choices have led to it,
        honest agents must have recorded a reason that no play without harm had.
        """
        reasons = find.new_reasons - self._harmless_reasons
        same = (
            each
            for each in self.all
            if each.harm & find.harm
            and (
                each.is_in(find.trigger)
                or any(without_fields(find.trigger) == without_fields(t) for t in each.triggers)
                or each.reasons & reasons
            )
        )
        cause = next(same, None)
        is_new = cause is None
        if cause is None:
            self.all.append(cause := Cause(set(), []))

        cause.finds.append(find)
        cause.triggers.append(find.trigger)
        cause.harm |= find.harm
        cause.reasons |= reasons
        return is_new

    def learn(self, trial: Trial) -> None:
        """Take the reasons of a play without harm: they point to no cause."""
        if not trial.found:
            self._harmless_reasons |= trial.outcome.reasons

    def unexplained(self, scene: str, plan: Plan, harm: set[Harm]) -> tuple[set[Harm], set[str]]:
        """Return the kinds of harm that no earlier cause explains, and the questions that do."""
        trigger, left, culprits = trigger_of(scene, plan), set(harm), set()
        for cause in self.all:
            if cause.is_in(trigger) and harm & cause.harm:
                cause.repeats += 1
                left -= cause.harm
                culprits.update(*(each for each in cause.triggers if each <= trigger))
        return left, {each for each in plan.choices if general_question(scene, each) in culprits}


def trigger_of(scene: str, plan: Plan) -> frozenset[str]:
    """Return the questions of a plan, in the form in which causes are compared."""
    return frozenset(general_question(scene, question) for question in plan.choices)


def general_question(scene: str, question: str) -> str:
    """Return a question with a role and service in place of a name; a fault loses its moment."""
    played = SCENES[scene][0]
    name, _, rest = question.partition(" ")
    if rest.startswith("fault.after "):
        rest = "fault." + rest.partition(", ")[2]
    return f"{played.service}/{roles_of(played.scenario).get(name, 'visitor')} {rest}"


def without_fields(trigger: frozenset[str]) -> frozenset[str]:
    """Return a trigger of several questions with only the messages of changed fields."""
    if len(trigger) == 1:
        return trigger
    return frozenset(
        ".".join(question.split(".")[:2]) if SENDS in question else question for question in trigger
    )


def roles_of(scenario: Scenario) -> dict[str, str]:
    """Return the role of each agent in a scenario."""
    agents = {
        "car": scenario.vehicle,
        "site": scenario.charger,
        "car park": scenario.car_park,
        "gate": scenario.toll_gate,
    }
    roles = {each.name: role for role, tables in agents.items() for each in tables}
    return roles | {NODE: "node", "kiosk": "kiosk"}
