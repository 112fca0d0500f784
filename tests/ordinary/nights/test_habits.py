"""Habits of stations that show only with a member's card, or once a car is full."""

from dataclasses import replace

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Stay
from tests.ordinary.pins import plan_of
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


def test_stale_station_status_does_not_prevent_detecting_a_plug_in_or_a_full_car():
    stay = Stay(1, "member", 10, 11.5, 3, has_own_outlet=True, taps_s=None)
    night = Night([stay], fee=0.5, habits={1: ("stale_status",)})
    assert failures(night, play(night)) == []


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201"]))
def test_rfid_session_charges_although_the_station_ends_its_transaction_at_0_a(driver):
    first, second = Stay(1, "member", 10, 11, 4), Stay(2, "member", 10.1, 11, 2)
    night = Night([first, second], site_a=16, driver=driver, habits={2: ("stops_at_zero",)})
    assert failures(night, play(night)) == []


def test_rfid_session_charges_although_a_0_a_limit_ends_the_transaction_and_hides_the_plug():
    night = plan_of("nights", 160033)
    night.stays = [replace(it, kwh=2, leaves=19) for it in night.stays if it.outlet == 4]
    assert failures(night, play(night)) == []


short_and_whole = pytest.mark.parametrize(
    "is_whole", [False, pytest.param(True, marks=pytest.mark.slow)]
)


def night_of(night_seed, is_whole, *, neighbour=None, **changes):
    """Return a generated night, or only its car at a station without limits and one neighbour."""
    night = plan_of("nights", night_seed)
    if is_whole:
        return night
    (stay,) = (it for it in night.stays if "no_profiles" in night.habits.get(it.outlet, ()))
    night.stays = [replace(stay, **changes), *filter(None, [neighbour])]
    return night


@short_and_whole
def test_car_at_a_station_without_charging_profiles_is_charged_after_a_site_restart(is_whole):
    night = night_of(142002, is_whole, comes=24.4, kwh=4, named_kwh=4)
    assert failures(night, play(night)) == []


@short_and_whole
def test_pause_that_hides_the_cable_state_is_not_taken_for_a_departure(is_whole):
    neighbour = Stay(1, "member", 24.1, 24.9, 3)
    night = night_of(142049, is_whole, neighbour=neighbour, kwh=4, leaves=26, ready=26, heats=False)
    # A full car cannot preheat while that station has the whole connection.
    found = {(each.outlet, each.cause) for each in failures(night, play(night))}
    assert found <= {(7, "no preheating")}


@short_and_whole
def test_outage_while_a_charge_is_paused_by_ending_its_transaction_keeps_the_purchase(is_whole):
    night = night_of(
        142024, is_whole, neighbour=Stay(1, "member", 16.2, 18, 18), timer=18, leaves=19
    )
    night.site_a = night.site_a if is_whole else 16
    outcomes = play(night)
    if is_whole:
        # At outlet 5, the outage and then a neighbour's minimum charge take half of the preheating.
        found = {(each.outlet, each.cause) for each in failures(night, outcomes)}
        assert found <= {(3, "missing fee"), (5, "no preheating")}
    (outcome,) = (outcomes[each] for each in night.stays if each.outlet == 3)
    assert outcome.kwh > 3
