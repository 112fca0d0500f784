"""The judge of nights notices planted errors."""

from dataclasses import replace

import pytest

from tests.ordinary.nights.bay import CableValue
from tests.ordinary.nights.garage import Outcome
from tests.ordinary.nights.judge import Accepted, failures, fair_idle_h, findings, outcome_of
from tests.ordinary.nights.plan import Night, Stay

STAY = Stay(1, "member", 22, 25, 11, ready=24)
NIGHT = Night([STAY], fee=1, site_a=16)


def outcome(kwh=11, amperes=16, then_offered_a=16, idle_h=1):
    """Return an hour of charging and two of rest, with a bill that adds up."""
    values = [(22, 0, 16, amperes), (23, kwh, then_offered_a, 0), (25, kwh, 0, 0)]
    paid = kwh * NIGHT.price(22) + idle_h - 0.25
    return Outcome([CableValue(*each) for each in values], paid, kwh, idle_h)


@pytest.mark.parametrize(
    ("planted", "causes"),
    [
        (outcome(), []),
        (outcome(amperes=17), ["overload"]),
        (outcome(kwh=9.9), ["short battery"]),
        (outcome(kwh=0.5, idle_h=0.25), ["no power"]),
        (outcome(idle_h=1.1), ["unfair fee"]),
        (replace(outcome(), paid=outcome().paid + 0.03), ["wrong bill"]),
        (replace(outcome(), billed_kwh=10.85), ["wrong account"]),
        (replace(outcome(), billed_kwh=10.85, unsold_kwh=0.15), []),
        (replace(outcome(), unsold_kwh=0.15), ["wrong account"]),
        (replace(outcome(), unsold_kwh=1, given_kwh=1), ["needless waiver"]),
        (replace(outcome(), unsold_kwh=1, given_kwh=1, tried_kwh=1), ["needless waiver"]),
        (outcome(kwh=10.5, then_offered_a=0), ["unfair fee"]),
        (replace(outcome(), paid=outcome().paid + 0.06), ["wrong bill"]),
        (replace(outcome(), paid=outcome().paid - 0.06), ["wrong bill"]),
        (replace(outcome(), billed_kwh=11.3), ["wrong account", "wrong bill"]),
        (replace(outcome(idle_h=0), paid=11 * NIGHT.price(22)), ["missing fee"]),
        (replace(outcome(), alerts={"its meter shows nothing"}), ["false alert"]),
        (replace(outcome(), is_open=True), ["wrong bill"]),
        (replace(outcome(), has_preheated=True), ["no preheating"]),
        (replace(outcome(kwh=1), is_refused=True), ["short battery"]),
    ],
)
def test_checker_detects_injected_overload_undercharging_billing_and_alert_errors(planted, causes):
    assert [each.cause for each in failures(NIGHT, {STAY: planted})] == causes


def test_checker_counts_no_idle_time_while_a_pausing_car_is_offered_nothing():
    values = [(22, 0, 16, 16), (23, 5, 16, 0), (23.2, 5, 0, 0), (24, 5, 16, 16), (25, 11, 0, 0)]
    assert fair_idle_h(NIGHT, replace(STAY, ready=0), [CableValue(*it) for it in values]) == (
        pytest.approx(0.2)
    )


@pytest.mark.parametrize(("site_a", "is_accepted"), [(16, True), (32, False)])
def test_checker_excuses_unbilled_idle_fee_only_if_an_on_off_station_needs_all_site_power(
    site_a, is_accepted
):
    night = replace(NIGHT, site_a=site_a, habits={1: ("no_profiles",)})
    [found] = findings(night, {STAY: replace(outcome(idle_h=0), paid=11 * NIGHT.price(22))})
    assert (found.cause, isinstance(found, Accepted)) == ("missing fee", is_accepted)


@pytest.mark.parametrize(("others_a", "is_accepted"), [(16, True), (10, False)])
def test_checker_excuses_missing_preheating_only_while_other_cars_use_all_power(
    others_a, is_accepted
):
    other = Outcome([CableValue(24, 0, others_a, 0), CableValue(26, 0, 0, 0)])
    outcomes = {STAY: replace(outcome(), has_preheated=True), Stay(2, "nobody", 24, 26, 1): other}
    [found] = findings(NIGHT, outcomes)
    assert (found.cause, isinstance(found, Accepted)) == ("no preheating", is_accepted)


@pytest.mark.parametrize(("leaves", "is_accepted"), [(47, False), (48, True)])
def test_checker_excuses_denying_power_for_preheating_to_a_car_idle_for_over_a_day(
    leaves, is_accepted
):
    stay = replace(STAY, leaves=leaves)
    cable = [CableValue(22, 0, 16, 16), CableValue(23, 11, 16, 0), CableValue(leaves, 11, 0, 0)]
    planted = replace(outcome(), cable=cable, has_preheated=True)
    found = findings(replace(NIGHT, stays=[stay]), {stay: planted})
    (preheating,) = (each for each in found if each.cause == "no preheating")
    assert isinstance(preheating, Accepted) is is_accepted


def test_checker_counts_a_car_whose_power_stayed_off_as_left_uncharged():
    stay = replace(STAY, kwh=20, ready=25)
    cut_off = outcome(then_offered_a=0, idle_h=0.25)
    assert outcome_of(findings(Night([stay]), {stay: cut_off})) == "empty"


@pytest.mark.parametrize(("kwh", "causes"), [(10, []), (8.9, ["short minimum charge"])])
def test_checker_requires_the_minimum_charge_for_a_member_who_leaves_early(kwh, causes):
    stay = replace(STAY, kwh=20, ready=31)
    found = failures(Night([stay]), {stay: outcome(kwh=kwh, idle_h=0.25)})
    assert [each.cause for each in found] == causes


def test_checker_does_not_accept_an_equal_share_instead_of_the_minimum_charge():
    stay = replace(STAY, kwh=20, ready=31)
    visitors = [Stay(outlet, "visitor", 20, 26, 60) for outlet in range(2, 9)]
    found = failures(Night([stay, *visitors]), {stay: outcome(kwh=8.9, idle_h=0.25)})
    assert [each.cause for each in found] == ["short minimum charge"]


@pytest.mark.parametrize(
    ("habit", "seconds", "is_found"),
    [("full_after_pause", 110, False), ("full_after_pause", 130, True), ("no_stop", 1, True)],
)
def test_checker_allows_a_brief_overload_only_from_a_station_that_ignores_its_limit(
    habit, seconds, is_found
):
    planted = outcome(amperes=17)
    planted.cable.insert(1, CableValue(22 + seconds / 3600, 0.3, 16, 16))
    found = failures(replace(NIGHT, habits={1: (habit,)}), {STAY: planted})
    assert [each.cause for each in found] == ["overload"] * is_found


@pytest.mark.parametrize(
    ("minimum_kwh", "wait_h", "is_too_long"), [(10, 0.3, False), (10, 0.6, True), (0, 0.6, False)]
)
def test_checker_lets_a_visitor_wait_for_turns_but_not_for_minimum_charges(
    minimum_kwh, wait_h, is_too_long
):
    visitor = Stay(3, "visitor", 18, 20, 1)
    values = [(18, 0, 0, 0), (18 + wait_h, 0, 6, 6), (19, 1, 6, 0), (20, 1, 0, 0)]
    outcomes = {visitor: Outcome([CableValue(*each) for each in values])}
    for outlet in (1, 2):
        member = Stay(outlet, "member", 18, 20, 9, ready=31, minimum_kwh=minimum_kwh)
        outcomes[member] = Outcome([CableValue(18, 0, 8, 8), CableValue(20, 9, 0, 0)])

    found = failures(Night(list(outcomes), site_a=16), outcomes)

    assert any(each.cause == "long wait" for each in found) == is_too_long
