"""The buildings of `tests.ordinary.buildings`; in a fifth of them, the meter is also misread.

That stage has no staff's socket, so the site's two watches run beside it.
"""

import random
from unittest.mock import patch

from charger_agent.power.no_power import NoPowerWatch
from charger_agent.power.overload import OverloadWatch
from tests.ordinary.buildings import stage
from tests.ordinary.buildings.plan import LEAVES_S, generated_plan
from tests.ordinary.silence.judge import (
    NO_POWER,
    OVERLOAD,
    TURN_S,
    Outcome,
    Run,
    Seen,
    overloads,
    spans,
)
from tests.ordinary.silence.sites import INVISIBLE, MISREADINGS

MISREAD_SHARE = 0.2

TURN_SHARE = 0.5
"""A car waits for a turn if others have an offer for more than this share of the time."""


def run(seed):
    plan, chance = generated_plan(seed), random.Random(f"building/{seed}/silence")
    is_free = not (plan.fault or plan.setup.mistake)
    is_misread = is_free and chance.random() < MISREAD_SHARE
    return watched(plan, chance.choice(list(MISREADINGS)) if is_misread else "")


def watched(plan, mistake=""):
    causes, alerts = list(filter(None, (plan.fault, plan.setup.mistake, mistake))), []
    plan.setup = MISREADINGS.get(mistake, plan.setup)

    class WatchedBench(stage.Bench):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self._no_power, self._overload = NoPowerWatch(self.power), OverloadWatch(self.power)

        def alerts(self, at_s):
            self._no_power.check(at_s)
            self._overload.check(at_s)
            alerts.extend(Seen(at_s, name, NO_POWER) for name in self._no_power.overdue())
            alerts.extend([Seen(at_s, "", OVERLOAD)] * bool(self._overload.lasting))
            for name, it in self.power.alerts.problems():
                alerts.extend([Seen(at_s, name, it.kind, str(it))] * (not it.is_warning))
            return []

    with patch.object(stage, "Bench", WatchedBench):
        record = stage.play(plan)
    outcomes = [*_cars_without_power(plan, record), *_overloads(plan, record, causes)]
    return Run(causes, outcomes, alerts)


def _cars_without_power(plan, record):
    for number, car in enumerate(plan.cars):
        dark_s = (s for s in range(car.comes_s, LEAVES_S) if not record.cars[s][number])
        for a, b in spans(dark_s, 1):
            served_s = sum(map(any, record.offers[a:b]))
            is_turn = served_s > TURN_SHARE * (b - a) and b - a <= TURN_S * len(plan.cars)
            # Neither a timer nor a full battery shows before the car is offered power.
            is_known = any(row[number] for row in record.offers[a + car.follows_s + 1 : b])
            from_s, to_s = car.wants if is_known else (a, b)
            span = max(a, from_s), min(b, to_s)
            yield Outcome(NO_POWER, "abcd"[number], *span, is_bad=not is_turn)


def _overloads(plan, record, causes):
    is_blind = bool(plan.fault or plan.setup.mistake or INVISIBLE.intersection(causes))
    phases = dict(enumerate(max(row) / plan.fuse_a for row in record.grid))
    sums = dict(enumerate(sum(row) / len(row) / plan.fuse_a for row in record.grid))
    yield from overloads(phases, 1, is_visible=plan.by_phase and not is_blind)
    if not plan.by_phase:
        yield from overloads(sums, 1, is_visible=not is_blind)
    if MISREADINGS.keys() & causes and not is_blind:  # The meter shows an overload.
        yield Outcome(OVERLOAD, "", 0, len(record.grid), is_bad=False)
