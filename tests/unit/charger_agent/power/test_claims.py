"""What the site learns from a car's meter. Here, a watt stands for an ampere."""

import pytest

from charger_agent.power.allocation import PowerClaim
from charger_agent.visit import SitePause


@pytest.mark.parametrize(
    ("amperes_by_second", "is_idle", "demand_a"),
    [
        ({0: 0, 269: 0}, False, 32),
        ({0: 0, 270: 0}, True, 10),
        ({0: 0, 270: 0, 280: 2}, False, 32),
        ({10: 16, 69: 0}, False, 32),
        ({10: 16, 70: 0}, True, 10),
        ({149: 8}, False, 32),
        ({150: 8}, False, 11),
        ({150: 1}, False, 6),
        ({150: 14}, False, 17),
        ({150: 8, 160: 15}, False, 32),
        ({150: 8, 160: 6}, False, 11),
        ({150: 8, 160: 5}, False, 8),
        ({150: 8, 160: 9}, False, 11),
        ({150: 8, 160: 10}, False, 13),
    ],
)
def test_cars_demand_and_idleness_are_estimated_from_how_much_of_its_limit_it_draws(
    amperes_by_second, is_idle, demand_a
):
    claim = PowerClaim(most_w=32, least_w=6)
    claim.grant(16, 1_000)
    for second, amperes in amperes_by_second.items():
        claim.observe(amperes, 1_000 + second, ampere_w=1)
    assert (claim.is_resting, claim.demand_w) == (is_idle, demand_a)


@pytest.mark.parametrize(
    ("before_a", "after_a", "switched_raised_tried"),
    [
        (0, 6, (5, 5, 0)),
        (6, 10, (0, 5, 5)),
        (10, 6, (0, 0, 5)),
        (9, 0, (5, 0, 0)),
        (6, 6, (0, 0, 0)),
    ],
)
def test_limit_change_records_when_a_car_was_last_switched_raised_or_offered_test_power(
    before_a, after_a, switched_raised_tried
):
    claim = PowerClaim(most_w=32, least_w=6, limit_w=before_a)
    claim.grant(after_a, 5)
    assert (claim.switched_s, claim.raised_s, claim.tried_s) == switched_raised_tried


@pytest.mark.parametrize(
    ("limit_a", "drawn_a", "is_tried_soon", "least_a"),
    [(6, 6, True, 8), (9, 9, True, 10), (19, 16, True, 6), (16, 3, False, 6), (6, 0, False, 6)],
)
def test_car_that_stops_at_a_low_limit_is_soon_offered_power_again_with_a_higher_minimum(
    limit_a, drawn_a, is_tried_soon, least_a
):
    claim = PowerClaim(most_w=32, least_w=6, limit_w=limit_a, has_charged=True)
    claim.observe(drawn_a, 0, ampere_w=1)
    claim.observe(0, 300, ampere_w=1)
    claim.grant(0, 300)
    assert claim.is_try_due(900, since_s=300) is is_tried_soon
    assert not claim.is_try_due(1_800, since_s=1_170)

    claim.grant(10, 3_600)
    claim.observe(10, 3_610, ampere_w=1)
    assert claim.start_w == least_a


@pytest.mark.parametrize(("charges_s", "least_a"), [([269], 8), ([270], 6), ([270, 10], 8)])
def test_stop_after_a_steady_charge_at_6_a_does_not_raise_the_cars_minimum_current(
    charges_s, least_a
):
    claim = PowerClaim(most_w=32, least_w=6, limit_w=10)
    for hour, charge_s in enumerate(charges_s, 1):
        began_s = hour * 3_600
        claim.grant(6, began_s)
        claim.observe(6, began_s + charge_s, ampere_w=1)
        claim.observe(0, began_s + 400, ampere_w=1)
        claim.grant(10, began_s + 900)
        claim.observe(10, began_s + 910, ampere_w=1)
    assert claim.start_w == least_a


@pytest.mark.parametrize(
    ("limit_a", "drawn_a", "due_s"), [(7, 4, 1_170 + 6 * 3_600), (19, 16, 3_600), (6, 5, 3_600)]
)
def test_car_whose_charge_has_tapered_off_is_offered_power_again_only_after_six_hours(
    limit_a, drawn_a, due_s
):
    claim = PowerClaim(most_w=32, least_w=6, limit_w=limit_a, has_charged=True)
    claim.observe(drawn_a, 0, ampere_w=1)
    claim.observe(0, 300, ampere_w=1)
    claim.grant(0, 300)
    assert not claim.is_try_due(due_s - 1, since_s=1_170)
    assert claim.is_try_due(due_s, since_s=1_170)


@pytest.mark.parametrize(("drawn_a", "is_due"), [(16, True), (4, False)])
def test_car_that_stops_from_16_a_at_a_32_a_on_off_outlet_is_soon_offered_power_again(
    drawn_a, is_due
):
    claim = PowerClaim(most_w=32, least_w=32, limit_w=32, has_charged=True, is_switched_on=True)
    claim.observe(drawn_a, 0, ampere_w=1)
    claim.observe(0, 300, ampere_w=1)
    claim.grant(0, 300)
    assert claim.is_try_due(900, since_s=300) is is_due


@pytest.mark.parametrize(
    ("readings", "is_running"),
    [
        pytest.param("16+ 0- 16-", True, id="asleep"),
        pytest.param("16+ 0- 16- 16+", False, id="awake again"),
        pytest.param("16+ 16- 0-", False, id="full before the pause"),
        pytest.param("16+ 7+ 7+ 7-", True, id="needs 8 A"),
        pytest.param("16+ 7+ 7+ 7+ 7-", False, id="full at 7 A"),
        pytest.param("16+ 10-", False, id="full at 10 A"),
    ],
)
def test_car_that_stopped_for_lack_of_power_counts_as_paused_until_it_draws_power_again(
    readings, is_running
):
    """A reading comes every 10 s. It has the offered amperes, and a plus if the car takes power."""
    pause = SitePause()
    for number, reading in enumerate(readings.split()):
        flowed_at_s = 10 * number if reading.endswith("+") else None
        pause.update(10 * number, offered_w=int(reading[:-1]), enough_w=10, flowed_at_s=flowed_at_s)
    assert pause.is_running is is_running


@pytest.mark.parametrize("is_blocked", [False, True])
def test_attempt_to_wake_an_idle_car_is_repeated_if_other_outlets_freed_no_power_in_time(
    is_blocked,
):
    claim = PowerClaim(most_w=32, least_w=6, is_resting=True)
    claim.grant(10, 900)
    claim.grant(0, 915, is_blocked=is_blocked)
    assert claim.is_try_due(920, since_s=claim.switched_s) == is_blocked
    claim.grant(10, 920)
    claim.grant(0, 1_200, is_blocked=is_blocked)
    assert not claim.is_try_due(1_205, since_s=claim.switched_s)
