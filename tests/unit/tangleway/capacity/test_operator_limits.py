"""The grid operator's limits hold by the rules of EEBus, whatever happens to the link."""

import asyncio
import math
import random

import pytest
from hypothesis import given, strategies as st

from tangleway.capacity import (
    CapacityInterval,
    CapacitySource,
    ConnectionSetup,
    ImportCapacity,
    OperatorLink,
    OperatorSettings,
)
from tangleway.capacity.operator_limits import (
    OperatorLimitState,
    OperatorRules,
    OperatorState,
    advance_to,
    after_heartbeat,
    after_limit,
    allowed_w,
    expected_limits,
)
from tangleway.runtime import end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock

RULES = OperatorRules(guaranteed_w=4_200, failsafe_w=10_000, autonomous_w=6_000)
FAILSAFE, AUTONOMOUS = OperatorState.FAILSAFE, OperatorState.AUTONOMOUS


def limited(limit_w: int | None, *, until_s: float = math.inf) -> OperatorLimitState:
    """Return the word of an operator that was heard at 0 and has said something."""
    word = after_heartbeat(OperatorLimitState(since_s=0), 0, RULES)
    return after_limit(word, limit_w, at_s=0, rules=RULES, until_s=until_s)


def test_a_lost_heartbeat_leads_to_the_failsafe_limit() -> None:
    """After two minutes, whatever was allowed before. Later the site's own limit applies."""
    word = limited(None)
    assert allowed_w(advance_to(word, 119, RULES), RULES) is None
    assert advance_to(word, 120, RULES).state is FAILSAFE
    assert advance_to(word, 120 + 7_199, RULES).state is FAILSAFE
    assert advance_to(word, 120 + 7_200, RULES).state is AUTONOMOUS
    assert list(expected_limits(word, 0, RULES)) == [
        CapacityInterval(power_w=None, from_s=0, until_s=120),
        CapacityInterval(power_w=10_000, from_s=120, until_s=7_320),
        CapacityInterval(power_w=6_000, from_s=7_320),
    ]


def test_leaving_failsafe_needs_a_heartbeat_followed_by_a_limit_update() -> None:
    """Neither alone is enough."""
    silent = advance_to(limited(None), 200, RULES)
    assert after_limit(silent, None, at_s=200, rules=RULES).state is FAILSAFE
    beating = after_heartbeat(silent, 210, RULES)
    assert beating.state is FAILSAFE
    assert after_limit(beating, None, at_s=211, rules=RULES).state is OperatorState.UNLIMITED
    assert after_limit(beating, 8_000, at_s=211, rules=RULES).state is OperatorState.LIMITED


def test_a_limit_without_duration_does_not_expire() -> None:
    """This holds while heartbeats arrive. A limit with a duration does expire."""
    for until_s, state in ((math.inf, OperatorState.LIMITED), (900, OperatorState.UNLIMITED)):
        word = limited(8_000, until_s=until_s)
        for at_s in range(60, 90_000, 60):
            word = after_heartbeat(word, at_s, RULES)
        assert word.state is state


@pytest.mark.heavy
@given(
    st.lists(
        st.tuples(
            st.floats(0, 5_000),
            st.one_of(st.just("beat"), st.none(), st.integers(0, 100_000)),
            st.floats(1, 10_000),
        ),
        max_size=30,
    )
)
def test_limit_never_falls_below_the_guaranteed_minimum_nor_is_lifted_without_heartbeats(
    events,
) -> None:
    """The forecast of limits always matches what follows."""
    word, now_s = OperatorLimitState(since_s=0), 0.0
    for wait_s, event, lasts_s in events:
        plan = list(expected_limits(word, now_s, RULES))
        now_s += wait_s
        [planned] = [each for each in plan if each.from_s <= now_s < each.until_s]
        assert planned.power_w == allowed_w(advance_to(word, now_s, RULES), RULES)
        if event == "beat":
            word = after_heartbeat(word, now_s, RULES)
        else:
            word = after_limit(word, event, at_s=now_s, rules=RULES, until_s=now_s + lasts_s)
        power_w = allowed_w(word, RULES)
        assert power_w is None or power_w >= RULES.guaranteed_w
        assert power_w is not None or now_s < word.heard_s + RULES.heartbeat_s
        assert plan[-1].power_w is not None


async def test_grid_operator_counts_as_silent_until_it_sends_a_limit_again() -> None:
    clock = ManualClock()
    capacity = ImportCapacity(100_000, clock=clock)
    options = {"outages": [{"at_s": 100, "for_s": 1e9}]}
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    link = OperatorLink(OperatorSettings(driver="simulated"), capacity, setup=setup)
    running = asyncio.create_task(link.run())
    await pass_turns()
    await clock.advance(150)
    assert not capacity.silent_sources

    await clock.advance(80)
    link.beat()
    assert capacity.silent_sources == {CapacitySource.OPERATOR: 4_200}
    link.say(None)
    assert not capacity.silent_sources
    await end_tasks(running)
