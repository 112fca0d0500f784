"""Who gets power first, and who gets the rest. Here, ten watts stand for an ampere."""

import pytest

from charger_agent.power.allocation import PowerClaim, allocate
from charger_agent.power.wiring import (
    SharedLimit,
    SiteLimits,
)

NOW_S = 7_300


def car(limit_a=0, since_s=0, **known):
    usual = {"most_w": 320, "least_w": 60, "step_w": 10, "has_charged": True}
    return PowerClaim(limit_w=10 * limit_a, switched_s=NOW_S - since_s, **usual | known)


def switched(*, is_on, **known):
    return car(most_w=160, least_w=160, is_switched_on=is_on, **known)


def offender():
    return switched(is_on=False, is_offender=True)


def unguarded(limit_a=0, since_s=0, **known):
    return car(limit_a, since_s, unguarded_w=320, **known)


def idle(limit_a=0, since_s=1_000, **known):
    return car(limit_a, since_s, is_resting=True, **known)


def amperes(site_a, cars, **reserved):
    claims = dict(zip("abc", cars, strict=False))
    limits = SiteLimits(power=SharedLimit(power_w=10 * site_a, outlets=tuple("abc")))
    shares_w = allocate(claims, limits, NOW_S, **reserved)
    return [shares_w[name] / 10 for name in claims]


CASES = {
    "the longest wait ends first": (6, [car(0, 10), car(0, 20)], [0, 6]),
    "the longest turn ends first": (12, [car(6, 5_000), car(6, 4_000), car()], [0, 6, 6]),
    "a turn goes on if nobody waits": (10, [car(10, 3_600)], [10]),
    "a first charge comes first": (6, [car(0, 20), car(has_charged=False)], [0, 6]),
    "an odd ampere stays": (15, [car(7), car(8)], [7, 8]),
    "no odd watts for an outlet without steps": (15, [car(), car(step_w=1)], [7, 7.5]),
    "no odd ampere above a wish": (22, [car(9, enough_w=70), car(7), car(7)], [7, 8, 7]),
    "an odd ampere up to a wish": (15, [car(enough_w=80), car()], [8, 7]),
    "what nobody wants stays": (30, [car(16, enough_w=80), car(enough_w=90)], [16, 9]),
    "a rating between two steps": (20, [car(most_w=75), car()], [7.5, 12]),
    "a car needs all there is": (8, [car(needs_w=80), car(most_w=20)], [8, 0]),
    "switched on stays on": (20, [car(6, 10), switched(is_on=True)], [0, 16]),
    "the earlier of two stays on": (20, [switched(is_on=True), switched(is_on=True)], [16, 0]),
    "on above its share": (24, [car(), switched(is_on=True)], [8, 16]),
    "switched on above its share": (22, [switched(is_on=False), car()], [16, 6]),
    "switching on pauses no car": (21, [switched(is_on=False), car()], [0, 21]),
    "an offender above its share": (30, [offender(), car()], [0, 30]),
    "an offender within its share": (32, [offender(), car()], [16, 16]),
    "the later of two stays off": (40, [offender(), offender(), car()], [16, 0, 24]),
    "a try ends a long turn": (10, [car(10, 4_000), idle()], [0, 10]),
    "a timer is tried first": (
        10,
        [car(10, 4_000), idle(), idle(has_charged=False)],
        [0, 0, 10],
    ),
    "one try at a time": (12, [car(6, 4_000), idle(6, raised_s=NOW_S), idle()], [6, 6, 0]),
    "a full try is enough": (32, [car(), idle(10, raised_s=NOW_S), idle()], [22, 10, 0]),
    "a rest stays where it is": (6, [idle(0, 10), idle(6, 10)], [0, 6]),
    "an unguarded outlet keeps its rating": (40, [unguarded(), car()], [32, 8]),
    "also for a slow car": (40, [unguarded(most_w=100), car()], [10, 8]),
    "but not for an idle one": (36, [unguarded(0, 10, is_resting=True), car()], [0, 32]),
    "a car waits for an unguarded one": (36, [unguarded(32, 10), car()], [32, 0]),
    "until its turn ends": (36, [unguarded(32, 4_000), car()], [0, 32]),
    "an unguarded one waits, too": (36, [unguarded(), car(32, 10)], [0, 32]),
    "and gets its turn": (36, [unguarded(), car(32, 4_000)], [32, 0]),
    "one that never fits charges alone": (20, [unguarded(20, 10), car()], [20, 0]),
    "within the limit, even without a neighbour": (20, [unguarded()], [20]),
}


@pytest.mark.parametrize(("site_a", "cars", "expected"), CASES.values(), ids=CASES)
def test_each_combination_of_cars_gets_the_expected_shares_of_the_site_limit(
    site_a, cars, expected
):
    assert amperes(site_a, cars) == expected


@pytest.mark.parametrize(
    ("reserved", "expected"),
    [
        ({"fixed_w": {"a": 200}}, [16, 12]),
        ({"fixed_w": {"a": 100}}, [10, 22]),
        ({"fixed_w": {"a": 140, "c": 100}}, [11, 8]),
        ({"fallbacks_w": {"c": 100}}, [11, 11]),
        ({"fallbacks_w": {"a": 100}}, [16, 16]),
        ({"fallbacks_w": {"a": 200}}, [20, 12]),
    ],
)
def test_two_cars_share_what_is_left_after_reserving_for_uncontrollable_or_offline_outlets(
    reserved, expected
):
    assert amperes(32, [car(), car()], **reserved) == expected


@pytest.mark.parametrize(("limit_a", "expected"), [(0, [0]), (32, [30])])
def test_unguarded_outlet_does_not_start_beside_a_stuck_one_but_is_not_paused_for_it(
    limit_a, expected
):
    assert amperes(40, [unguarded(limit_a)], fixed_w={"b": 100}) == expected


@pytest.mark.parametrize(("site_a", "others"), [(16, 3), (25, 5), (32, 7)])
def test_unguarded_outlet_gets_its_turns_although_those_of_the_others_overlap(site_a, others):
    names = tuple(map(str, range(others + 1)))
    limits = SiteLimits(power=SharedLimit(power_w=10 * site_a, outlets=names))
    claims, served_s = {}, {}
    for now_s in range(0, 8 * 3_600, 100):
        if now_s % 600 == 0 and len(claims) < len(names):
            name = names[len(claims)]
            claims[name] = car(0, NOW_S - now_s, most_w=160, unguarded_w=0 if claims else 160)
            served_s[name] = now_s
        for name, share_w in allocate(claims, limits, now_s).items():
            claims[name].grant(share_w, now_s)
            if share_w:
                served_s[name] = now_s
        assert now_s - min(served_s.values()) < 2.5 * 3_600


@pytest.mark.parametrize(("is_idle", "usable_w"), [(True, [0, 4_140]), (False, [4_139, 4_140])])
def test_waking_an_idle_car_takes_at_least_4140_w_even_at_an_outlet_without_a_minimum(
    is_idle, usable_w
):
    claim = PowerClaim(most_w=50_000, is_resting=is_idle)
    assert [claim.usable_w(power_w) for power_w in (4_139, 4_140)] == usable_w
