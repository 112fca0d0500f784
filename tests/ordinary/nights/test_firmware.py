"""Nights at stations that behave like EVerest or MicroOcpp."""

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("driver", "stack"),
    slow_after(1, [("ocpp16", "everest"), ("ocpp201", "everest"), ("ocpp16", "microocpp")]),
)
def test_charge_deferred_to_cheap_hours_survives_a_site_restart(driver, stack):
    stay = Stay(1, "visitor", 24.5, 30.1, 10, ready=30, named_kwh=10)
    night = Night([stay], [Outage(24.8, "restart", 2)], driver=driver, habits={1: (stack,)})
    night.forgets_limits = True
    night.outlets = 3
    outcomes = play(night)

    assert failures(night, outcomes) == [], outcomes[stay].lines
    assert max(each.kwh for each in outcomes[stay].cable if each.hour < 25) == 0
    assert outcomes[stay].kwh == pytest.approx(10, abs=0.1)


def test_idle_car_that_cannot_go_below_6_a_is_paused_for_a_car_at_a_microocpp_station():
    stays = [Stay(1, "visitor", 22, 22.8, 1.5), Stay(2, "visitor", 22.3, 22.8, 3)]
    habits = {1: ("least_6a",), 2: ("microocpp",)}
    night = Night(stays, outlets=2, outlet_a=32, habits=habits, forgets_limits=True)
    assert failures(night, play(night)) == []


def test_agents_small_charge_at_microocpp_is_billed_in_full_after_a_site_restart():
    stay = Stay(1, "agent", 17.1, 18.1, 3.2, ready=32, every_s=60)
    night = Night([stay], [Outage(17.7, "restart", 1)], habits={1: ("microocpp",)})
    night.forgets_limits = True
    night.outlets = 3
    outcomes = play(night)
    assert (failures(night, outcomes), outcomes[stay].given) == ([], pytest.approx(0, abs=0.001))
