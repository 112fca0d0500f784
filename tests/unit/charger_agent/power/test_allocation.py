"""The allocation keeps every limit, gives only usable shares, and leaves no car out for long."""

import os
import random
from copy import deepcopy
from pathlib import Path

import pytest

from charger_agent.power.allocation import MINIMUM_RANK, PowerClaim, allocate
from charger_agent.power.wiring import SharedLimit, SiteLimits, Wiring
from charger_agent.site import Outlet, Site
from tests.support.shares import slow_after
from tests.unit.charger_agent.power.garage import (
    AMPERE_W,
    AllKnowingGarage,
    Garage,
    invented_stays,
    published_stays,
)


def car(**known):
    return PowerClaim(most_w=32 * AMPERE_W, least_w=6 * AMPERE_W, step_w=AMPERE_W, **known)


def amperes(site_a, cars, now_s=0):
    claims = {str(number): each for number, each in enumerate(cars)}
    limits = SiteLimits(power=SharedLimit(power_w=site_a * AMPERE_W, outlets=tuple(claims)))
    shares_w = allocate(claims, limits, now_s)
    return [shares_w[name] / AMPERE_W for name in claims]


@pytest.mark.parametrize(("has_charged", "turn_s"), [(False, 900), (True, 3_600)])
def test_power_rotates_sooner_to_a_waiting_car_that_has_not_charged_yet(has_charged, turn_s):
    cars = [car(limit_w=10 * AMPERE_W), car(has_charged=has_charged)]
    assert amperes(10, cars, turn_s - 1) == [10, 0]
    assert amperes(10, cars, turn_s) == [0, 10]


@pytest.mark.parametrize(
    ("ready_h", "other", "keeps_turn"),
    [
        pytest.param(3, {"needs_turns_from_s": 8 * 3_600}, True, id="the other has all night"),
        pytest.param(3, {"needs_turns_from_s": 2 * 3_600}, False, id="both need their turns"),
        pytest.param(3, {}, False, id="the other has named no time"),
        pytest.param(5, {"needs_turns_from_s": 8 * 3_600}, False, id="not soon"),
        pytest.param(1, {"needs_turns_from_s": 8 * 3_600}, False, id="its time has passed"),
    ],
)
def test_car_that_must_be_ready_soon_gets_the_turns_of_one_that_has_time(
    ready_h, other, keeps_turn
):
    cars = [car(limit_w=10 * AMPERE_W, ready_at_s=ready_h * 3_600), car(has_charged=True, **other)]
    assert amperes(10, cars, 3_600) == ([10, 0] if keeps_turn else [0, 10])


def test_with_enough_power_even_idle_and_slow_cars_get_their_full_rating():
    assert amperes(64, [car(is_resting=True), car(enough_w=AMPERE_W)]) == [32, 32]


def test_share_that_keeps_changing_does_not_postpone_the_verdict_on_a_car_that_takes_nothing():
    claim = car()
    claim.grant(6 * AMPERE_W, 0)
    for now_s in (10, 300):
        claim.observe(0, now_s, ampere_w=AMPERE_W)
    assert claim.may_need_more_until_s == 300 + 1_800

    for now_s in range(400, 4_000, 240):
        claim.grant(10 * AMPERE_W, now_s)
        claim.grant(8 * AMPERE_W, now_s + 120)
    assert claim.may_need_more_until_s == 400 + 270


def idle(limit_a=0, **known):
    return car(is_resting=True, has_charged=True, limit_w=limit_a * AMPERE_W, **known)


@pytest.mark.parametrize(
    ("site_a", "cars", "now_s", "expected"),
    [
        (32, [car(), idle()], 3_599, [32, 0]),
        (32, [car(), idle()], 3_600, [22, 10]),
        (14, [car(), idle()], 3_600, [6, 8]),
        (32, [car(), idle(10, raised_s=3_600)], 3_869, [22, 10]),
        (32, [car(), idle(10, raised_s=3_600)], 3_870, [32, 0]),
        (18, [idle(6, tried_s=3_600), idle(6), idle(6)], 3_900, [6, 10, 0]),
    ],
)
def test_idle_car_is_offered_up_to_10_a_for_270_s_to_see_whether_it_wants_power(
    site_a, cars, now_s, expected
):
    assert amperes(site_a, cars, now_s) == expected


@pytest.mark.parametrize("expected", [[10, 10, 10], [10, 10, 6, 6], [6, 6, 6, 6, 6, 0]])
def test_as_many_full_cars_as_possible_can_preheat(expected):
    assert amperes(32, [idle() for _ in expected], 1_000) == expected


@pytest.mark.parametrize(("site_a", "expected"), [(20, [8, 6, 6]), (7, [7, 0, 0])])
def test_car_with_a_minimum_current_of_8_a_gets_it_if_the_site_limit_allows(site_a, expected):
    assert amperes(site_a, [car(needs_w=8 * AMPERE_W), car(), car()]) == expected


def test_car_with_a_lower_rank_number_is_served_in_full_first():
    assert amperes(46, [car(rank=1), car(), car(rank=1), car(rank=2)]) == [7, 32, 7, 0]


@pytest.mark.parametrize(
    ("site_w", "capacity_w", "total_a"),
    [(11_000, 11_000, 16), (22_000, 22_000, 32), (44_000, 44_000, 64), (22_000, 11_000, 15)],
)
def test_site_rating_rounds_to_whole_amperes_but_a_grid_operators_limit_is_never_exceeded(
    site_w, capacity_w, total_a
):
    site = Site(tuple(Outlet(name, power_w_max=22_000) for name in "ab"), power_w_max=site_w)
    site.capacity_w = capacity_w
    for name, outlet in site.outlets.items():
        outlet.ampere_w = AMPERE_W
        site.demand(name, 22_000)
    assert sum(site.allotments_w().values()) == total_a * AMPERE_W


@pytest.mark.parametrize("seed", range(4))
def test_no_phase_is_overloaded_and_each_share_is_0_or_at_least_6_a(seed):
    chance = random.Random(seed)
    for _ in range(50):
        row = SharedLimit(power_w=chance.randrange(4_140, 22_080), outlets=tuple("def"))
        top = SharedLimit(
            power_w=chance.randrange(4_140, 44_000), outlets=tuple("abc"), below=(row,)
        )
        wirings = {
            name: Wiring(phases=chance.choice([1, 3]), rotation=chance.choice(["", "RST", "STR"]))
            for name in top.names()
        }
        claims = {
            name: PowerClaim(
                most_w=chance.choice([16, 32]) * 230 * each.phases,
                least_w=6 * 230 * each.phases,
                step_w=230 * each.phases,
                limit_w=chance.choice([0, 6, 13]) * 230 * each.phases,
                is_resting=chance.random() < 0.3,
                rank=chance.choice([MINIMUM_RANK, 0]) if seed % 2 else 0,
                switched_s=chance.uniform(0, 5_000),
            )
            for name, each in wirings.items()
        }
        before, fixed_w = deepcopy(claims), {"d": claims["d"].least_w}
        shares_w = allocate(claims, SiteLimits(power=top, wirings=wirings), 5_000, fixed_w=fixed_w)
        assert claims == before

        shares_a = {n: max(w, fixed_w.get(n, 0)) / claims[n].step_w for n, w in shares_w.items()}
        assert set(shares_a.values()) <= {0, *range(6, 33)}
        for limit in (top, row):
            for wire in "RST":
                wire_a = sum(
                    shares_a[name] for name in limit.names() if wire in wirings[name].wires
                )
                assert wire_a * AMPERE_W <= limit.power_w


@pytest.mark.heavy
@pytest.mark.parametrize("meter_s", slow_after(1, [10, 60]))
def test_week_in_a_32_a_garage_has_no_overload_and_delivers_97_percent_of_the_optimum(meter_s):
    """`STAYS=file.csv` plays a month of published stays instead of an invented week."""
    file = os.environ.get("STAYS")
    stays = list(published_stays(Path(file)) if file else invented_stays(7))
    garage = Garage(stays, meter_s=meter_s)
    share = garage.energy_wh / AllKnowingGarage(stays).energy_wh
    print(  # noqa: T201
        f"{len(stays)} stays: {garage.over_s:.0f} s overload, {share:.1%} of the energy, timers"
        f" wait up to {garage.timer_wait_s / 60:.1f} min, {garage.hourly_profiles:.1f} profiles/h"
    )
    assert garage.over_s == 0
    assert share >= 0.97
    assert garage.timer_wait_s <= 20 * 60
    assert garage.hourly_profiles <= 5


def minimum(**known):
    return car(rank=MINIMUM_RANK, **known)


def switched(*, is_on, **known):
    rated_w = 16 * AMPERE_W
    return PowerClaim(most_w=rated_w, least_w=rated_w, is_switched_on=is_on, **known)


@pytest.mark.parametrize(
    ("site_a", "cars", "expected"),
    [
        (32, [minimum(), minimum(), car(), car()], [13, 13, 6, 0]),
        (18, [minimum(), minimum(), minimum(), car()], [6, 6, 0, 6]),
        (12, [minimum(), car()], [6, 6]),
        (11, [car(), minimum()], [0, 11]),
        (20, [minimum(), car(rank=1), car()], [14, 0, 6]),
        (20, [minimum(), car(needs_w=8 * AMPERE_W)], [12, 8]),
        (13, [minimum(), car(needs_w=8 * AMPERE_W), car()], [7, 0, 6]),
        (20, [minimum(), car(is_resting=True, is_try_owed=True)], [10, 10]),
        (20, [minimum(), car(is_resting=True)], [20, 0]),
        (32, [minimum(), switched(is_on=False)], [16, 16]),
        (32, [*(switched(is_on=True, rank=MINIMUM_RANK) for _ in range(2)), car()], [16, 16, 0]),
    ],
)
def test_minimum_charges_leave_one_other_car_its_least_current_if_two_fit(site_a, cars, expected):
    assert amperes(site_a, cars) == expected


def test_minimum_charge_keeps_a_circuit_for_one_car_although_the_site_has_room_for_more():
    claims = {"outside": minimum(), "member": minimum(), "visitor": car()}
    circuit = SharedLimit(power_w=10 * AMPERE_W, outlets=("member", "visitor"))
    power = SharedLimit(power_w=32 * AMPERE_W, outlets=("outside",), below=(circuit,))
    shares_w = allocate(claims, SiteLimits(power=power), 0)
    assert shares_w == {"outside": 22 * AMPERE_W, "member": 10 * AMPERE_W, "visitor": 0}


def test_minimum_charges_leave_a_turn_on_each_circuit_that_they_would_fill():
    claims = {name: minimum() for name in "ab"} | {name: car() for name in "cdef"}
    circuits = (SharedLimit(power_w=16 * AMPERE_W, outlets=tuple(it)) for it in ("acd", "bef"))
    power = SharedLimit(power_w=63 * AMPERE_W, below=tuple(circuits))
    shares_w = allocate(claims, SiteLimits(power=power), 0)
    assert [shares_w[name] / AMPERE_W for name in claims] == [10, 10, 6, 0, 6, 0]


def test_minimum_charges_leave_a_turn_on_each_phase_that_they_would_fill():
    rotations = {"a": "RST", "b": "STR", "c": "TRS", "d": "RST", "e": "STR", "f": "STR"}
    wirings = {name: Wiring(phases=1, rotation=each) for name, each in rotations.items()}
    claims = {
        name: PowerClaim(
            most_w=32 * 230, least_w=6 * 230, step_w=230, rank=MINIMUM_RANK * (name in "ab")
        )
        for name in wirings
    }
    power = SharedLimit(power_w=20 * AMPERE_W, outlets=tuple(claims))
    shares_w = allocate(claims, SiteLimits(power=power, wirings=wirings), 0)
    assert [shares_w[name] / 230 for name in claims] == [14, 14, 20, 6, 6, 0]
