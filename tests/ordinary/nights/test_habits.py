"""Habits of stations that show only with a member's card, or once a car is full."""

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Stay

pytestmark = pytest.mark.heavy


def test_an_outdated_status_hides_neither_a_cable_nor_a_full_car():
    stay = Stay(1, "member", 10, 11.5, 3, has_own_outlet=True, taps_s=None)
    night = Night([stay], fee=0.5, habits={1: ("stale_status",)})
    assert failures(night, play(night)) == []


@pytest.mark.parametrize("driver", ["ocpp16", "ocpp201"])
def test_a_card_charges_although_its_station_ends_the_held_transaction(driver):
    first, second = Stay(1, "member", 10, 11, 4), Stay(2, "member", 10.1, 11, 2)
    night = Night([first, second], site_a=16, driver=driver, habits={2: ("stops_at_zero",)})
    assert failures(night, play(night)) == []
