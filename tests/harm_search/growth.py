"""Chooses the plans to play: each choice once, and additions to plans that led further.

A plan leads further if its play had a message, value, state or reason that no earlier play had. So
the search finds pairs and triples of choices without trying them all.

Choices that are still to be tried are *cards*. Decisions, faults and habits of drivers are few and
do much: they come first, and in each variant of the scene. Choices about single messages follow.
"""

import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from tests.harm_search.plan import Choice, Plan, is_about_message, topic_of
from tests.harm_search.trials import Trial

CARDS_IN_PLAN = (1, 2, 2, 3, 3)
"""How many cards a plan has: several, because most do no harm, but few enough that each has its
effect."""

SINCE = (1, 1, 1, 1, 1, 1, 2, 2, 3, 5, 10, 20)
"""From which time on an added choice holds."""

LATER = 3
"""A question that comes up more often than this also gets cards that hold from this time on."""

CARD_PLANS = 3
"""How many plans of cards are played for each addition, until all cards have been played once."""

SAME_STAGE_RATE = 0.5
"""How often an addition answers a question that only came up because of the plan itself."""

MESSAGE_RATE = 0.4
"""How often another addition is about a single message."""


class Card(NamedTuple):
    """A choice that is still to be tried."""

    variant: int
    question: str
    choice: Choice


@dataclass
class Lead:
    """A plan that led further, and to which choices can be added."""

    variant: int
    plan: Plan
    news: int
    """How much in its play was new."""
    questions: tuple[str, ...]
    """Questions that came up for the first time."""
    uses: int = 0
    """How often something was added to it."""

    @property
    def weight(self) -> float:
        """How likely it is used next, compared with others."""
        return self.news / (1 + self.uses)


class PlanGrowth:
    """Chooses plans, and learns from their plays.

    Args:
        chance: Random generator.
    """

    def __init__(self, chance: random.Random) -> None:
        self._chance = chance
        self.answers: dict[str, dict[str, None]] = {}
        """All questions so far, with their answers in order."""
        self.leads: list[Lead] = []
        self.rounds = 0
        """How often all cards have been played."""
        self._seen: set[str] = set()
        self._twins: dict[int, Plan] = {}
        self._cards: list[Card] = []
        self._returned: set[Card] = set()
        self._in_play: list[Card] = []
        self._plans = 0

    def add_variant(self, variant: int, twin: Trial) -> None:
        """Take the questions of an honest twin, before the first plan."""
        self._twins[variant] = twin.plan
        self._seen |= twin.features
        self._learn_questions(twin.plan)

    def learn(self, variant: int, trial: Trial, *, causes: Iterable[str] = ()) -> None:
        """Take new questions from a play, and keep its plan if it led further.

        Cards get a second chance if their question never came up, or if others did harm.

        Args:
            causes: The questions whose answers did the harm, if there was any.
        """
        new = self._learn_questions(trial.plan)
        for card in self._in_play if len(self._in_play) > 1 else ():
            is_hidden = trial.found and card.question not in causes
            if (is_hidden or card.question not in trial.plan.used) and card not in self._returned:
                self._returned.add(card)
                self._cards.append(card)

        if trial.found:
            return  # Its harm would hide the effect of an addition.
        if news := trial.features - self._seen:
            self._seen |= news
            used = {question: trial.plan.choices[question] for question in trial.plan.used}
            self.leads.append(Lead(variant, Plan(used), len(news), new))

    def next_plan(self) -> tuple[int, Plan]:
        """Return a variant and a plan for it: new cards, or an addition to an earlier plan."""
        self._plans += 1
        self._in_play = []
        if not self._cards:
            self.rounds += self._plans > 1
            self._session()

        is_addition = self._plans % (CARD_PLANS + 1) == 0
        if self.leads and is_addition != bool(self.rounds):  # Later, additions prevail.
            return self._longer_plan()

        self._in_play = self._draw()
        choices = {card.question: card.choice for card in self._in_play}
        return self._in_play[0].variant, Plan(choices)

    def _draw(self) -> list[Card]:
        """Take the top card, and further ones of its variant that are about other things."""
        hand = [self._cards.pop()]
        count = 1 if hand[0] in self._returned else self._chance.choice(CARDS_IN_PLAN)
        for card in reversed(self._cards.copy()):
            if len(hand) == count:
                break
            is_other = all(topic_of(card.question) != topic_of(each.question) for each in hand)
            if card.variant == hand[0].variant and is_other:
                self._cards.remove(card)
                hand.append(card)
        return hand

    def _session(self) -> None:
        """Make cards of all questions: those about messages for a random variant each."""
        for question, answers in self.answers.items():
            variants = [each for each, twin in self._twins.items() if question in twin.answers]
            for answer in answers:
                self._cards += self._cards_of(question, answer, variants)
        self._chance.shuffle(self._cards)
        self._cards.sort(key=lambda card: not is_about_message(card.question))

    def _cards_of(self, question: str, answer: str, variants: Sequence[int]) -> list[Card]:
        variants = [each for each in variants if answer in self._twins[each].answers[question]]
        if not variants or not is_about_message(question):
            return [Card(variant, question, Choice(answer)) for variant in variants]

        variant = self._chance.choice(variants)
        is_repeated = self._twins[variant].asked[question] > LATER
        since = self._chance.choice((1, LATER)) if is_repeated else 1
        return [Card(variant, question, Choice(answer, since))]

    def _longer_plan(self) -> tuple[int, Plan]:
        [lead] = self._chance.choices(self.leads, [lead.weight for lead in self.leads])
        lead.uses += 1

        questions: Iterable[str] = lead.questions
        if not lead.questions or self._chance.random() > SAME_STAGE_RATE:
            is_message = self._chance.random() < MESSAGE_RATE
            questions = [each for each in self.answers if is_about_message(each) == is_message]
        candidates = [each for each in questions if self.answers[each]]
        if not candidates:
            return lead.variant, Plan(lead.plan.choices)

        question = self._chance.choice(candidates)
        times = max(1, self._twins[lead.variant].asked[question])
        since = self._chance.choice([each for each in SINCE if each <= times])
        added = Choice(self._chance.choice(list(self.answers[question])), since)
        return lead.variant, Plan({**lead.plan.choices, question: added})

    def _learn_questions(self, plan: Plan) -> tuple[str, ...]:
        """Add the questions and answers of a play, and return the new questions."""
        new = tuple(question for question in plan.answers if question not in self.answers)
        for question, answers in plan.answers.items():
            self.answers.setdefault(question, {}).update(answers)
        return new
