"""The nights of `tests.ordinary.nights`, with staff who look every two minutes.

In a third of them, a circuit is mistyped, or the grid operator has forgotten a limit.
"""

import os
import random
import time
from itertools import pairwise
from unittest.mock import patch

from msgspec.structs import replace as changed

from charger_agent.settings import CircuitSettings
from tests.ordinary.nights import staffed_garage
from tests.ordinary.nights.judge import SHORT_KWH
from tests.ordinary.nights.plan import generated_night
from tests.ordinary.silence.judge import NO_POWER, TURN_S, Outcome, Run, overloads, seen_in, spans
from tests.visits.virtual_time import wait

MISTAKE_SHARE = 1 / 3
LOOK_S, STEP_S = 120, 30

PURCHASE_S = 86_400
"""A purchase ends after a day without power, so that its car is no longer a paid one."""

FORGOTTEN = {
    "driver": "simulated",
    "guaranteed_w": 0,
    "options": {"orders": [{"at_s": -1e11, "limit_w": 0}]},
}


def run(seed):
    night, chance = generated_night(seed), random.Random(f"{seed}/silence")
    mistakes = ("mistyped circuit", "forgotten operator's limit")
    return watched(night, chance.choice(mistakes) if chance.random() < MISTAKE_SHARE else "")


def watched(night, mistake=""):
    alerts, cables = [], {}
    misled = night.stays[0].outlet if mistake == "mistyped circuit" else 0

    class Garage(staffed_garage.StaffedGarage):
        def _with_outlets(self, example):
            settings = super()._with_outlets(example)
            if not misled:
                return settings
            outlets = (
                changed(it, circuit="row" * (it.name == str(misled))) for it in settings.outlets
            )
            row = CircuitSettings(name="row", power_w_max=1_100)
            return changed(settings, outlets=tuple(outlets), circuits=(row,))

    async def observe(garage):
        await wait(LOOK_S)  # The stage starts its stations after the site.
        while (hour := garage.hour()) < max(each.leaves for each in night.stays) + 0.01:
            if not any(_is_restarting(each, hour) for each in night.outages):
                alerts.extend(seen_in(await garage.ask(), hour * 3_600))
            await wait(LOOK_S)
        cables.update({stay: it.cable for stay, it in garage.outcomes.items() if not it.is_refused})

    more = {"operator": FORGOTTEN} if mistake == "forgotten operator's limit" else {}
    try:
        with (
            patch.dict(os.environ, TZ="UTC"),
            patch.object(staffed_garage, "StaffedGarage", Garage),
        ):
            time.tzset()  # An agent reads its "ready by" in the machine's zone.
            staffed_garage.watch(night, observe, **more)
    finally:
        time.tzset()

    causes = [each.kind for each in night.outages] + [mistake] * bool(mistake)
    return Run(causes, list(_outcomes(night, cables, mistake, misled)), alerts)


def _is_restarting(outage, hour):
    return outage.kind == "restart" and -0.01 <= hour - outage.hour <= (outage.minutes + 1) / 60


def _values(cable):
    """Return a cable's value at each step of its stay."""
    return {
        step * STEP_S: value
        for value, end in pairwise(cable)
        for step in range(round(value.hour * 3_600 / STEP_S), round(end.hour * 3_600 / STEP_S))
    }


def _outcomes(night, cables, mistake, misled):
    values = {stay: _values(cable) for stay, cable in cables.items()}
    drawn_a = dict.fromkeys(sorted({at_s for each in values.values() for at_s in each}), 0)
    for own in values.values():
        for at_s, value in own.items():
            drawn_a[at_s] += value.drawn_a
    yield from overloads({at_s: it / night.site_a for at_s, it in drawn_a.items()}, STEP_S)

    has_turns = not any("no_profiles" in night.habits.get(it.outlet, ()) for it in values)
    for stay, own in values.items():
        wanted_kwh = min(stay.kwh, stay.named_kwh or stay.kwh)
        for a, b in spans((at_s for at_s, it in own.items() if not it.drawn_a), STEP_S):
            # Neither a timer nor a full battery shows before the car is offered power.
            offers_s = [at_s for at_s in range(a, b, STEP_S) if own[at_s].offered_a]
            is_unwanted = own[a].kwh > wanted_kwh - SHORT_KWH
            from_s = min(b, max(a, stay.timer * 3_600)) if offers_s else a
            # A car with a departure time may wait by plan, if it then gets power or leaves early.
            is_blocked = stay.outlet == misled if misled else bool(mistake)
            is_planned = b <= stay.ready * 3_600 and not is_blocked
            is_turn = has_turns and stay.outlet != misled and b - from_s <= TURN_S * len(values)
            is_turn &= sum(map(bool, map(drawn_a.get, range(a, b, STEP_S)))) * STEP_S > (b - a) / 2
            is_bad = not (is_unwanted or is_planned or is_turn)
            is_visible = len(offers_s) * STEP_S < (b - a) / 2
            to_s = min(b, a + PURCHASE_S)
            yield Outcome(NO_POWER, str(stay.outlet), from_s, to_s, is_visible, is_bad)
