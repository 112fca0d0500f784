"""The idle fee of a car that stops charging while its station is offline, or starts again."""

import math

import pytest

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures, fair_idle_h
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait


@pytest.mark.parametrize(
    ("stay", "minutes", "driver", "idle_h"),
    [
        pytest.param(Stay(1, "member", 10, 13, 5.5), 30, "ocpp16", 2.1, id="full at 16 A"),
        pytest.param(Stay(1, "visitor", 10, 13, 10), 90, "ocpp201", 1.1, id="full at 6 A"),
        pytest.param(
            Stay(1, "member", 10, 13, 30, least_a=8, wakes_s=math.inf),
            90,
            "ocpp16",
            0,
            id="asleep at 6 A",
        ),
    ],
)
def test_idle_fee_is_waived_if_the_low_limit_of_an_offline_station_stopped_the_charge(
    stay, minutes, driver, idle_h
):
    night = Night(
        [stay], (Outage(10.4, "network", minutes, (1,)),), fee=0.5, outlets=8, driver=driver
    )
    outcomes = play(night)
    assert outcomes[stay].billed_idle_h == pytest.approx(idle_h, abs=0.3)
    assert [each for each in failures(night, outcomes) if each.cause != "short battery"] == []


@pytest.mark.heavy
def test_the_fee_ends_when_a_full_car_begins_to_preheat():
    stay = Stay(1, "agent", 10, 11.1, 2, heats=True)
    night = Night([stay], fee=0.5, outlets=8)
    outcomes = play(night)
    assert outcomes[stay].has_preheated
    idle_h = fair_idle_h(night, stay, outcomes[stay].cable)
    assert idle_h - 0.3 < outcomes[stay].billed_idle_h <= idle_h + 10 / 3600


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201"]))
@pytest.mark.parametrize("kwh", slow_after(1, [1.85, 1.0, 2.3]))
def test_idle_time_begins_when_the_car_stops_although_no_meter_value_shows_that(driver, kwh):
    stay = Stay(1, "member", 10, 10.7, kwh)
    night = Night([stay], fee=0.5, outlets=1, driver=driver, habits={1: ("values_on_request",)})
    outcome = play(night)[stay]
    idle_h = fair_idle_h(night, stay, outcome.cable)
    assert idle_h - 0.1 < outcome.billed_idle_h <= idle_h + 10 / 3600


@pytest.mark.heavy
def test_car_that_has_paused_pays_no_fee_while_others_have_its_share():
    pauses = ((9.5, 6, 20), (7, 8, 20), (9.9, 8, 200), (6, 6, 200))
    stays = [
        Stay(
            index + 1,
            "member",
            10 + index / 60,
            11.7,
            40,
            minimum_kwh=0,
            rests=(0.5 + index / 5, minutes),
            least_a=least_a,
            wakes_s=wakes_s,
        )
        for index, (minutes, least_a, wakes_s) in enumerate(pauses)
    ]
    night = Night([*stays, Stay(5, "member", 10, 11.7, 40, minimum_kwh=0)], fee=0.5, site_a=32)
    outcomes = play(night)
    assert all(outcomes[each].billed_idle_h * 60 <= each.rests[1] + 1 for each in stays)


def in_busy_garage(stay, outages=()):
    """Return a car's outcome beside two neighbours that want all power from 10:30 on."""
    others = [Stay(it, "member", 10.5 + it / 100, stay.leaves, 40, minimum_kwh=0) for it in (2, 3)]
    night = Night([stay, *others], outages, fee=3, site_a=32)
    outcomes = play(night)
    assert [each for each in failures(night, outcomes) if each.cause != "short battery"] == []
    return outcomes[stay]


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("tapers", "outages"),
    [
        pytest.param(False, (), id="stops at its limit"),
        pytest.param(True, (Outage(11, "restart", 1),), id="full before a restart"),
    ],
)
def test_idle_fee_runs_in_a_busy_garage_for_the_time_that_probes_have_proved(tapers, outages):
    outcome = in_busy_garage(Stay(1, "member", 10, 13, 1.5, minimum_kwh=0, tapers=tapers), outages)
    assert outcome.billed_idle_h > 1.5  # of 2.8, of which the last hour is not proved


@pytest.mark.heavy
def test_full_car_pays_the_fee_if_it_loses_its_share_before_a_meter_value_shows_its_stop():
    stay = Stay(1, "member", 10, 12, 2, minimum_kwh=0, tapers=False)
    others = [Stay(it, "member", 10.05, 12, 40, minimum_kwh=0) for it in (2, 3)]
    night = Night([stay, *others], fee=0.5, site_a=32, habits={1: ("values_on_request",)})
    assert 0.5 < play(night)[stay].billed_idle_h < 1.75  # The last hour is not proved.


@pytest.mark.heavy
def test_car_that_is_full_just_after_its_minimum_charge_does_not_wait_and_pays_the_fee():
    async def plan_just_after_the_stop(garage):
        await garage.until(22.15)
        while garage.bays[1].values[-1].drawn_a:
            await wait(1)
        await wait(0.5)  # The station has reported the stop, but sent no new meter value.
        garage.seller.trade.planner.decide()

    stay = Stay(1, "member", 22, 30.7, 2.2, ready=30, named_kwh=20, minimum_kwh=2, tapers=False)
    night = Night([stay], fee=0.5, outlets=1)
    outcomes = play(night, beside=plan_just_after_the_stop)
    assert failures(night, outcomes) == []
    assert outcomes[stay].billed_idle_h == pytest.approx(0.7, abs=0.2)


@pytest.mark.parametrize("minutes", slow_after(1, [62, 35, 100]))
def test_own_pause_in_a_busy_garage_never_costs_more_than_its_length(minutes):
    stay = Stay(1, "member", 10, 12.3, 40, minimum_kwh=0, rests=(0.5, minutes), wakes_s=240)
    assert 0 < in_busy_garage(stay).billed_idle_h * 60 <= minutes
