"""Explores every state that a plug-in can reach, and checks the promises at each transition.

Events happen in any order and number, at instants on both sides of each time limit.
"""

import re
from typing import NamedTuple

import pytest

from charger_agent.sale import plug_in_states
from charger_agent.sale.plug_in_states import (
    CableChanged,
    Empty,
    Gap,
    MayHaveMoved,
    NewCable,
    NoCable,
    Over,
    PlugInEnd,
    PlugInEvent,
    PlugInState,
    Present,
    RegisterRead,
    SeenAgain,
    SeenUntil,
    SightLost,
    TimePassed,
    Unseen,
    next_state,
)

NIGHT_S, REPLUG_S, US = 12 * 3_600, 30, 1_000_000

INSTANTS_S = (1, 2, NIGHT_S + 1, NIGHT_S + 2, 3 * NIGHT_S)

NO_REGISTER = RegisterRead(None, None)
SAME_CAR = (RegisterRead(100, 100), RegisterRead(200, 900))
OTHER_CAR = (RegisterRead(200, 199), RegisterRead(200, None), RegisterRead(0, None))
ANY_CAR = (NO_REGISTER, RegisterRead(None, 900), RegisterRead(0, 0), RegisterRead(199, 900))

EVIDENCE = {
    CableChanged(): PlugInEnd.OTHER_CAR,
    MayHaveMoved(): PlugInEnd.UNKNOWN_CAR,
    **dict.fromkeys(OTHER_CAR, PlugInEnd.OTHER_CAR),
    **{NoCable(at_s): PlugInEnd.UNPLUGGED for at_s in INSTANTS_S},
}


class Transition(NamedTuple):
    before: PlugInState
    event: PlugInEvent
    after: PlugInState
    now_s: int

    @property
    def is_running(self):
        return isinstance(self.before, Present | Unseen)

    @property
    def ends(self):
        return self.is_running and isinstance(self.after, Over)

    @property
    def is_after_a_night(self):
        since_s = self.before.unseen_since_s
        return since_s is not None and self.now_s - since_s > NIGHT_S


def events_at(state, now_s):
    """Yield everything that can be reported at an instant. A new cable has a higher number."""
    if now_s > state.number:
        yield NewCable(now_s)
    yield from (CableChanged(), MayHaveMoved(), *SAME_CAR, *OTHER_CAR, *ANY_CAR)
    yield from (TimePassed(now_s, may_recognise) for may_recognise in (False, True))

    past_s = [each for each in INSTANTS_S if each <= now_s]
    yield from (kind(at_s) for kind in (NoCable, SightLost, SeenUntil) for at_s in past_s)

    unseen = Gap((state.unseen_since_s or now_s) * US, now_s * US)
    yield from (SeenAgain(unseen, register, None) for register in SAME_CAR + ANY_CAR)
    yield from (SeenAgain(unseen, SAME_CAR[0], began_s * US) for began_s in (0, *past_s))


@pytest.fixture(scope="module")
def transitions():
    found, states = [], {Empty()}
    for now_s in INSTANTS_S:
        unexplored = list(states)
        while unexplored:
            before = unexplored.pop()
            for event in events_at(before, now_s):
                after = next_state(before, event, speed=1)
                found.append(Transition(before, event, after, now_s))
                if after not in states:
                    states.add(after)
                    unexplored.append(after)
    return found


def test_evidence_of_an_unplugged_or_changed_car_always_ends_a_plug_in(transitions):
    cases = [each for each in transitions if each.is_running and each.event in EVIDENCE]
    assert {each.event for each in cases} == set(EVIDENCE)
    for each in cases:
        assert (each.ends and each.after.why) is EVIDENCE[each.event], each


def test_data_gap_shorter_than_the_limit_never_ends_a_plug_in(transitions):
    for each in transitions:
        if each.ends and each.event not in EVIDENCE:
            assert each.is_after_a_night, each
            assert each.after.why is PlugInEnd.UNKNOWN_CAR, each


def test_data_gap_beyond_the_limit_ends_a_plug_in_unless_the_car_is_recognised(transitions):
    for each in transitions:
        if not (each.is_running and each.is_after_a_night):
            continue
        match each.event:
            case TimePassed(_, may_recognise):
                assert each.ends is not may_recognise, each
            case SeenAgain(_, register, None):
                assert each.ends is (register not in SAME_CAR), each
            case SeenAgain(unseen, _, began_us):
                is_in_time = 0 < began_us <= unseen.from_us + NIGHT_S * US
                assert each.ends is not is_in_time, each


def test_ended_plug_in_never_becomes_active_again(transitions):
    for each in transitions:
        before, event, after, _ = each
        if isinstance(event, NewCable) and not each.is_running:
            assert isinstance(after, Present | Unseen), each
            assert after.number == event.number, each
            continue
        assert after.number == before.number, each
        if isinstance(before, Over):
            assert (after.why, after.replug_by_s) == (before.why, before.replug_by_s), each


def test_time_allowed_for_replugging_counts_from_when_the_cable_was_last_detected(transitions):
    for each in transitions:
        if each.ends and isinstance(each.event, NoCable):
            seen_s = min(each.event.at_s, each.before.unseen_since_s or each.now_s)
            assert each.after.replug_by_s == seen_s + REPLUG_S, each
        elif each.ends:
            assert each.after.replug_by_s < 0, each


def test_event_that_changes_nothing_returns_the_same_state_object(transitions):
    assert all(after is before for before, _, after, _ in transitions if after == before)


def test_time_limits_are_in_real_time_regardless_of_simulation_speed():
    unseen = Unseen(1, 0)
    assert next_state(unseen, TimePassed(60 * NIGHT_S, False), speed=60) is unseen
    assert isinstance(next_state(unseen, TimePassed(60 * NIGHT_S + 1, False), speed=60), Over)
    assert next_state(Present(1), NoCable(0), speed=60).replug_by_s == 60 * REPLUG_S


def test_the_docstring_shows_all_transitions(transitions):
    docstring = plug_in_states.__doc__
    names = {(type(each.before).__name__, type(each.after).__name__) for each in transitions}
    changes = {(before, after) for before, after in names if before != after}
    assert set(re.findall(r"^ +(\w+) --> (\w+):", docstring, re.MULTILINE)) == changes
