"""Nights of cars with an agent and `to_percent = 100`; the cars themselves stop at 80 %."""

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Outage, Stay

pytestmark = pytest.mark.heavy

SECOND = 1 / 3_600


def agent(*hours_and_kwh, outlet=1, **habits):
    return Stay(outlet, "agent", *hours_and_kwh, **habits)


def unpaid(*hours_and_kwh, **habits):
    return Stay(2, "nobody", *hours_and_kwh, **habits)


def members(outlets, comes, *rest, **habits):
    return [Stay(each, "member", comes + each / 100, *rest, **habits) for each in outlets]


def together(**habits):
    later = agent(24 + 2 * SECOND, 31.1, 4, outlet=2, ready=31, **habits)
    return Night([agent(24, 29.1, 20, ready=29, **habits), later])


QUICK = {
    "it pauses": Night([agent(22, 23, 8, rests=(2, 3))]),
    "it wakes slowly": Night([agent(25.5, 28.2, 8, ready=28.1, minimum_kwh=0, wakes_s=120)]),
    "it preheats quietly": Night([agent(30, 31, 4, heats=True, heat_is_charge=False)]),
    "it comes full, to preheat": Night([agent(30.5, 31, 0, heats=True, own_limit=100)]),
    "it comes full, to preheat quietly at its outlet": Night(
        [agent(30.5, 31, 0, heats=True, heat_is_charge=False, has_own_outlet=True)]
    ),
    "it comes in an outage": Night([agent(18, 18.8, 5)], [Outage(17.99, "network", 3, (1,))]),
    "it comes in a restart": Night([agent(18, 18.8, 5)], [Outage(17.99, "restart", 2)]),
    "a small limit": Night([agent(25, 26, 5, daily_limit="4")]),
    "a wish": Night([agent(22, 23.3, 4, has_wish=True, timer=22.3, rests=(1, 3))]),
    "a timer beside a cable": Night(
        [agent(22, 23.3, 4, timer=22.6), unpaid(22 - 2 * SECOND, 23.3, 20)]
    ),
    "an idle neighbour": Night([agent(22, 23.3, 4), unpaid(22 + 2 * SECOND, 23.3, 20, timer=40)]),
    "a badge has paid": Night(
        [Stay(1, "member", 22, 24, 4, timer=23, has_agent=True), unpaid(22.5, 24, 10, timer=23)]
    ),
}

LONG = {
    "it preheats": Night([agent(30, 31, 4, heats=True)]),
    "it preheats at 100 %": Night([agent(30, 31, 4, heats=True, own_limit=100)]),
    "it preheats after idle fees": Night([agent(20, 31, 4, heats=True)], fee=0.5),
    "a small limit and a fee": Night([agent(25, 26, 5, daily_limit="6")], fee=0.5),
    "three timers": Night(
        [agent(22.7 + n / 47, 23.3, 2, outlet=n, timer=23 + n / 900) for n in (1, 2, 3)], site_a=48
    ),
    "ready": Night([agent(25.5, 29.1, 4, ready=29, minimum_kwh=0)]),
    "ready, slow": Night([agent(24, 29.1, 8, ready=29, every_s=1_800)]),
    "ready, slow, own outlet": Night(
        [agent(24, 29.1, 8, ready=29, every_s=1_800, has_own_outlet=True)]
    ),
    "ready, timer": Night([agent(25, 29.1, 4, ready=29, timer=25.5)]),
    "ready twice, fee": Night([agent(25.5, 31, 5, ready=31), agent(47, 55, 40, ready=55)], fee=6),
    "ready beside timers": Night(
        [agent(23.6, 30.05, 30, ready=30), *members((2, 3, 4), 23.4, 30.05, 21, timer=26)]
    ),
    "turns": Night([agent(22.06, 24, 3), *members((2, 3), 22, 24, 3)], site_a=16),
    "a turn beside a cable": Night(
        [agent(22, 24, 3), unpaid(22 - 2 * SECOND, 24, 20), *members((3, 4), 21.95, 24, 3)],
        site_a=16,
    ),
    "a neighbour fills up": Night(
        [agent(22, 24, 4, every_s=1_800), unpaid(22 + 20 * SECOND, 24, 1.5)]
    ),
    "both are idle": Night(
        [agent(22, 23.5, 4, timer=22.6), unpaid(22 + 2 * SECOND, 23.5, 20, timer=40)]
    ),
    "two agents together": together(),
    "two agents, own outlets": together(has_own_outlet=True),
}


@pytest.mark.parametrize(
    "name", [*QUICK, *(pytest.param(it, marks=pytest.mark.slow) for it in LONG)]
)
def test_cars_charge_overnight_and_non_paying_neighbours_get_at_most_a_short_trial_charge(name):
    night = (QUICK | LONG)[name]
    outcomes, first = play(night), night.stays[0]
    lines = [each.lines for each in outcomes.values()]
    assert failures(night, outcomes) == [], lines

    tried_kwh = 0 if first.has_agent else 2.5  # This stage's meters report each five minutes.
    assert sum(outcomes[it].kwh for it in night.stays if it.payer == "nobody") <= tried_kwh, lines
