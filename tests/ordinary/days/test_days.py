"""A few fixed days work, and their judge notices planted errors."""

import math
from dataclasses import replace

import pytest

from tests.cars.road import KWH_PRICE
from tests.ordinary.days.judge import (
    TRY_S,
    Bill,
    Outcome,
    TollOutcome,
    crashed_visits,
    visits,
)
from tests.ordinary.days.plan import (
    POWER_W,
    CarPlan,
    Day,
    Gap,
    Stranger,
    VisitorPlan,
    generated_day,
)
from tests.ordinary.days.stage import play
from tests.support.shares import slow_after

BILLS = [Bill("bridge", 2.5), Bill("square", 2), Bill("mill", 0.8, 2, 2_000)]
DENIED = "energy flows, but the car does not report that it charges"
WAITS_S = {"bridge": 1, "entry": 1, "exit": 1}
GOOD = Outcome(
    plan=CarPlan(),
    waits_s=WAITS_S,
    passed_s={"bridge": 50, "entry": 100, "exit": 3_700},
    plugged_s=200,
    percent=80,
    got_wh=2_000,
    is_asleep=False,
    bills=BILLS,
    lines=[],
)


def failed(**planted):
    return [it for it in visits(Day(cars=[GOOD.plan]), [replace(GOOD, **planted)]) if it.fault]


@pytest.mark.parametrize(
    ("planted", "faults"),
    [
        ({}, []),
        ({"percent": 78}, ["short"]),
        ({"percent": 100}, ["overcharged"]),
        ({"bills": [*BILLS[:2], Bill("mill", 2.4, 2, 6_000)]}, ["wrong energy"]),
        ({"bills": BILLS[:2]}, ["wrong energy"]),
        ({"bills": [*BILLS[:2], Bill("mill", 0.1, 2, 2_000)]}, ["unpaid"]),
        ({"spent": 55.3}, ["money missing"]),
        ({"waits_s": WAITS_S | {"exit": 31, "bridge": 120}}, ["shut", "late"]),
        ({"bills": BILLS[1:]}, ["unpaid"]),
        ({"bills": [*BILLS, Bill("bridge", 2.5), Bill("square", 0.2)]}, ["overpaid"] * 2),
        ({"bills": [*BILLS, Bill("mill", 0.5, 2)]}, ["overpaid"]),
        ({"bills": [*BILLS, Bill("mill", 0.16, 1, 400)]}, ["paid for a stranger"]),
        ({"bills": [*BILLS, Bill("mill", 0, 1, 400, reason=DENIED)]}, []),
        ({"bills": [*BILLS, Bill("mill", 0.16, 1, 400, reason=DENIED)]}, ["paid for a stranger"]),
        ({"bills": [*BILLS, Bill("mill", 0, 1, 500, reason=DENIED)]}, ["paid for a stranger"]),
    ],
)
def test_checker_detects_injected_billing_charging_and_barrier_errors(planted, faults):
    assert [each.fault for each in failed(**planted)] == faults


@pytest.mark.parametrize(
    ("line", "is_true"),
    [((600, "asleep"), True), ((100, "asleep"), False), ((600, "limit"), False)],
)
def test_checker_excuses_uncharged_car_only_if_the_true_cause_was_logged_in_its_session(
    line, is_true
):
    (visit,) = failed(percent=50, is_asleep=True, lines=[line])
    assert visit.outcome == ("empty" if is_true else "wrong and empty")
    assert visit.is_reported is is_true


@pytest.mark.parametrize(("lasts_s", "outcome"), [(math.inf, "empty"), (3_600, "wrong and empty")])
def test_checker_excuses_uncharged_car_only_if_its_data_source_stays_offline(lasts_s, outcome):
    plan = CarPlan(gap=Gap("signed out", 0, lasts_s))
    (visit,) = failed(plan=plan, percent=50, lines=[(3_800, "no data about the car")])
    assert visit.outcome == outcome


@pytest.mark.parametrize(
    ("bought_wh", "is_accepted"),
    [({1: 7_000}, True), ({1: 7_001}, False), ({3: 500}, False), ({1: 9, 3: 500}, False)],
)
def test_checker_excuses_cars_paying_each_others_charge_only_up_to_the_other_cars_energy(
    bought_wh, is_accepted
):
    ben = replace(GOOD, plan=CarPlan(name="ben", outlet=1))
    bills = [Bill("mill", wh * 0.0004, outlet, wh) for outlet, wh in bought_wh.items()]
    anna = replace(GOOD, waits_s={}, bills=bills)
    charge, *_ = visits(Day(cars=[anna.plan, ben.plan]), [anna, ben])
    assert charge.is_loss_accepted is is_accepted


@pytest.mark.parametrize(("bought_wh", "is_accepted"), [(2_000, True), (2_100, False)])
def test_checker_excuses_a_disowned_third_cable_only_if_the_car_has_lost_nothing(
    bought_wh, is_accepted
):
    ben = replace(GOOD, plan=CarPlan(name="ben", outlet=1))
    bill = Bill("mill", bought_wh / 2_500, 3, bought_wh, reason=DENIED)
    anna = replace(GOOD, waits_s={}, bills=[bill])
    charge, *_ = visits(Day(cars=[anna.plan, ben.plan]), [anna, ben])
    assert charge.is_loss_accepted is is_accepted


@pytest.mark.parametrize(("paid", "outcome"), [(0.4, "accepted"), (0.5, "wrong")])
def test_checker_excuses_paying_for_a_disowned_cable_only_beyond_the_cap(paid, outcome):
    plan = CarPlan(source="home assistant", parked_s=7_200)
    bills = [*BILLS, Bill("mill", paid, 1, 21_000, reason=DENIED)]
    car = replace(GOOD, plan=plan, bills=bills)
    assert visits(Day(cars=[plan]), [car])[-1].outcome == outcome


@pytest.mark.parametrize(
    ("comes", "paid", "wait_s", "faults"),
    [
        (True, 2.5, 1, ["", ""]),
        (True, 5, 1, ["overpaid", ""]),
        (True, 7.5, 1, ["overpaid", "overpaid"]),
        (True, 0, 1, ["unpaid", ""]),
        (True, None, 0, ["unpaid"]),
        (True, 2.5, 31, ["late", "late"]),
        (False, 0, None, ["", ""]),
        (False, 2.5, None, ["overpaid", ""]),
    ],
)
def test_checker_detects_wrong_tolls_of_visitors_with_and_without_a_camera(
    comes, paid, wait_s, faults
):
    visitor = TollOutcome(VisitorPlan("V-A 100", comes=comes), paid, wait_s)
    days = Day(cars=[]), Day(cars=[], cameras=())
    assert [each.fault for day in days for each in visits(day, [visitor])] == faults


def test_crash_of_the_simulated_day_counts_every_session_as_an_unexcused_failure():
    found = crashed_visits(Day(cars=[GOOD.plan]), KeyError())
    assert [each.service for each in found if each.fault] == ["toll", "park, cameras", "charge"]
    assert not any(each.is_reported or each.is_loss_accepted for each in found)


@pytest.mark.parametrize("seed", slow_after(2, (1, 2, 4, 5, 16, 120010)))
def test_all_toll_parking_and_charging_sessions_of_a_generated_day_succeed(seed):
    day = generated_day(seed, has_gaps=False, has_visitors=False)
    assert [each for each in visits(day, play(day)) if each.fault] == []


@pytest.mark.parametrize(
    "seed", slow_after(1, (87838413, 87838396, 87838409, 87838412, 87838408, 87838417))
)
def test_swapped_cables_or_missing_cameras_or_positions_cause_no_wrong_session(seed):
    day = generated_day(seed, has_gaps=False, has_visitors=False)
    assert [each for each in visits(day, play(day)) if "wrong" in each.outcome] == []


@pytest.mark.seeds(*slow_after(1, (1006, 1000)))
def test_day_with_data_source_outages_has_only_correct_or_excused_sessions(seed):
    """On the pinned days, data sources lose contact with their cars."""
    day = generated_day(seed, has_visitors=False)
    assert [each for each in visits(day, play(day)) if "wrong" in each.outcome] == []


@pytest.mark.parametrize("seed", slow_after(1, (770030, 770048, 770043, 770017)))
def test_old_positions_equal_checksums_and_a_lost_battery_cause_no_fault(seed):
    day = generated_day(seed, has_visitors=False)
    assert [each for each in visits(day, play(day)) if each.fault] == []


@pytest.mark.parametrize("seed", slow_after(1, (185, 233)))
def test_visitors_who_queue_or_pay_early_each_pay_one_toll(seed):
    day = generated_day(seed)
    tolls = [each for each in visits(day, play(day)) if each.service.startswith("toll")]
    assert any(each.source == "phone" for each in tolls)
    assert [each for each in tolls if each.fault] == []


def test_car_with_a_timer_returns_to_its_idle_cable_after_trying_a_strangers():
    day = generated_day(860038)
    assert [each for each in visits(day, play(day)) if each.fault] == []


def test_three_cars_with_swapped_cables_reach_their_targets_and_pay_for_no_trial():
    day = generated_day(120034, has_gaps=False, has_visitors=False)
    outcomes = play(day)
    assert [79 <= each.percent <= 85 for each in outcomes[:3]] == [True] * 3
    charges = [each for each in visits(day, outcomes) if each.service == "charge"]
    assert [each.outcome for each in charges] == ["right"] * 3
    assert [each.car for each in charges if each.lost > 0.02] == []


@pytest.mark.parametrize("seed", slow_after(1, (861017, 861012)))
def test_car_whose_source_is_back_prefers_a_cable_that_was_only_tried_to_a_bought_one(seed):
    day = generated_day(seed)
    assert [each for each in visits(day, play(day)) if each.fault] == []


def test_agent_that_restarts_while_its_source_is_silent_finds_the_cable_of_that_gap():
    day = generated_day(861039)
    charges = [each for each in visits(day, play(day)) if each.service == "charge"]
    assert [each.outcome for each in charges] == ["right"] * 2


def test_car_that_has_charged_elsewhere_leaves_a_strangers_cable_once_it_reports_the_end():
    """The cable flows from 2,454 s, and the source reports the end of the charge at 7,704 s."""
    outcomes = play(day := generated_day(861003))
    assert {each.outcome for each in visits(day, outcomes)} == {"right"}
    ben = outcomes[1]
    (bill,) = ben.bills
    assert bill.is_disowned
    assert bill.quantity <= POWER_W * (7_704 + TRY_S - 2_454) / 3_600
    assert ben.spent == 0


@pytest.mark.parametrize("seed", slow_after(1, (885008, 885023)))
def test_strangers_charge_that_ends_before_the_next_report_is_not_paid(seed):
    anna = play(generated_day(seed))[0]
    others = [each for each in anna.bills if each.seller == "mill" and each.is_disowned]
    assert others
    assert sum(each.paid for each in others) == 0
    assert anna.got_wh > 5_000


def test_car_that_reports_every_quarter_of_an_hour_pays_nothing_for_a_strangers_cable():
    car = CarPlan(
        source="home assistant", moving_s=0, parked_s=900, delay_s=20, battery_wh=20_000, seed=0.5
    )
    (outcome,) = play(Day(cars=[car], strangers=[Stranger(1, 200, 40_000)]))
    assert any(each.is_disowned and each.quantity > 2_000 for each in outcome.bills)
    assert outcome.spent == pytest.approx(outcome.got_wh / 1_000 * KWH_PRICE, abs=0.02)
