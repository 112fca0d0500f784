"""A minimum charge comes before the energy of other cars."""

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Stay
from tests.support.shares import slow_after

OTHERS = {
    "visitors": [Stay(outlet, "visitor", 17.9, 19.3, 60) for outlet in (2, 3, 4)],
    "members": [Stay(outlet, "member", 17.9, 19.3, 60) for outlet in (2, 3, 4, 5, 6, 7)],
    "timers": [Stay(outlet, "member", 17.9, 19.3, 60, timer=23) for outlet in (2, 3, 4)],
}


@pytest.mark.parametrize("others", slow_after(1, list(OTHERS)))
def test_member_who_leaves_after_an_hour_has_the_minimum_charge_beside_other_cars(others):
    member = Stay(1, "member", 18.1, 19.1, 30, ready=31, named_kwh=20)
    night = Night([member, *OTHERS[others]])

    outcomes = play(night)

    assert outcomes[member].kwh >= 10
    assert [each for each in failures(night, outcomes) if each.outlet in {0, member.outlet}] == []


def test_visitor_who_waits_for_two_slow_minimum_charges_raises_no_alert_and_is_served_afterwards():
    slow = {"ready": 31, "named_kwh": 20, "phases": 1, "minimum_kwh": 6}
    visitor = Stay(3, "visitor", 18.1, 20.5, 5)
    night = Night([*(Stay(outlet, "member", 18, 20.5, 9, **slow) for outlet in (1, 2)), visitor])

    outcomes = play(night)

    assert (outcomes[visitor].kwh, outcomes[visitor].alerts) == (pytest.approx(5), set())
    assert failures(night, outcomes) == []


def test_probes_of_a_car_with_a_timer_do_not_count_as_its_minimum_charge():
    member = Stay(1, "member", 18, 20.2, 30, ready=31, named_kwh=20, timer=23)
    visitor = Stay(2, "visitor", 18.1, 20, 30)

    outcomes = play(Night([member, visitor], site_a=8))

    assert outcomes[visitor].kwh > 8  # The connection carries one car, so each probe is a pause.
