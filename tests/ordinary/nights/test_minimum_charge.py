"""A minimum charge comes before the energy of other cars, but never shuts them out."""

import math
from dataclasses import replace

import pytest

from tangleway.lab.fakes.ocpp_profiles import MAXIMUM, Profile
from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Stay, generated_night
from tests.ordinary.nights.staffed_garage import watch
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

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


def test_visitor_beside_two_slow_minimum_charges_is_served_and_raises_no_alert():
    slow = {"ready": 31, "named_kwh": 20, "phases": 1, "minimum_kwh": 6}
    visitor = Stay(3, "visitor", 18.1, 20.5, 5)
    night = Night([*(Stay(outlet, "member", 18, 20.5, 9, **slow) for outlet in (1, 2)), visitor])

    outcomes = play(night)

    assert (outcomes[visitor].kwh, outcomes[visitor].alerts) == (pytest.approx(5), set())
    assert failures(night, outcomes) == []


def members(count, **keys):
    habit = {"ready": 31, "named_kwh": 20} | keys
    return [Stay(outlet, "member", 18, 19.2, 20, **habit) for outlet in range(1, count + 1)]


@pytest.mark.parametrize(
    ("count", "phases", "site_a", "least_a"),
    slow_after(2, [(4, 3, 32, 6), (2, 3, 16, 8), (4, 1, 32, 6), (7, 3, 32, 6), (3, 3, 12, 6)]),
)
def test_visitor_is_served_beside_minimum_charges_that_could_use_all_power(
    count, phases, site_a, least_a
):
    visitor = Stay(8, "visitor", 18.1, 19.2, 20, least_a=least_a)
    night = Night([*members(count, phases=phases), visitor], site_a=site_a)

    outcomes = play(night)

    found = {each.cause for each in failures(night, outcomes) if each.outlet in {0, 8}}
    if least_a == 6:
        assert (outcomes[visitor].kwh > 4, found) == (True, set())
    else:  # Two probes, a quarter of an hour apart, find the current that this car needs.
        assert (outcomes[visitor].kwh > 2, found) == (True, {"short battery"})


def test_visitors_take_turns_on_the_current_that_minimum_charges_leave():
    visitors = [Stay(outlet, "visitor", 18.1, 19.2, 20) for outlet in (6, 7, 8)]
    night = Night([*members(4), *visitors])

    outcomes = play(night)

    assert min(outcomes[each].kwh for each in visitors) > 0.9
    assert sum(outcomes[each].kwh for each in visitors) < 6 * 0.69 * 1.1
    assert failures(night, outcomes) == []


def test_wait_behind_a_minimum_charge_raises_an_alert_if_only_one_car_fits():
    (member,) = members(1)
    night = Night([member, Stay(2, "visitor", 18.1, 19, 20)], site_a=10)

    async def observe(garage):
        found = []
        for minute in (13, 18):
            await garage.until(18.1 + minute / 60)
            found.append([each.text for each in (await garage.ask()).alerts])
        return found

    none, (alert,) = watch(night, observe)
    assert none == []
    assert "no power for 15 minutes" in alert


def night_until(hour, seed, *, is_plain=False):
    """Return a generated night whose cars all leave by an hour."""
    night = generated_night(seed, has_plain_stations=is_plain)
    night.stays = [
        replace(it, leaves=min(it.leaves, hour)) for it in night.stays if it.comes < hour
    ]
    return night


@pytest.mark.parametrize(
    ("seed", "is_plain", "hour"),
    slow_after(1, [(810169, True, 23.1), (810169, True, math.inf), (760029, False, math.inf)]),
    ids=["probe on time", "the whole night", "probe late"],
)
def test_planned_car_that_needs_8_a_is_not_reported_as_asleep_when_it_gets_only_6_a(
    seed, is_plain, hour
):
    night = night_until(hour, seed, is_plain=is_plain)

    assert failures(night, play(night)) == []


def test_planned_car_that_sleeps_beside_minimum_charges_is_reported():
    sleeper = Stay(8, "visitor", 21.5, 24, 10, ready=24, named_kwh=10, wakes_s=math.inf)
    habit = {"ready": 31, "named_kwh": 30, "minimum_kwh": 30}
    others = [Stay(outlet, "member", 21.8, 24, 30, **habit) for outlet in (1, 2, 3)]

    outcome = play(Night([*others, sleeper]))[sleeper]

    assert any("may be asleep" in each for each in outcome.alerts)


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp201", "ocpp16"]))
def test_pause_between_two_rare_meter_values_is_not_taken_for_a_dead_meter(driver):
    alerts = set()

    async def pause_late(garage):
        station = garage.bays[1].station
        await garage.until(18.15)
        while station.connectors[1].transaction.next_sample_s - garage.site.clock.story_s() > 60:
            await wait(5)
        station.profiles.append(
            Profile(number=9, connector=0, level=0, word=MAXIMUM, periods=((0, 0),))
        )
        station.refresh()
        assert not garage.bays[1].outlet.power_w
        for _ in range(10):
            await wait(5)
            alerts.update(garage.seller.trade.overview.faults.values())

    play(Night([Stay(1, "member", 18, 18.3, 20)], driver=driver), beside=pause_late)

    assert alerts == set()


@pytest.mark.parametrize("hour", slow_after(1, [18, math.inf]))
def test_crowded_garage_with_rare_meter_values_raises_no_false_alert(hour):
    night = night_until(hour, 760002)

    assert [each for each in failures(night, play(night)) if each.cause == "false alert"] == []


def test_probes_of_a_car_with_a_timer_do_not_count_as_its_minimum_charge():
    member = Stay(1, "member", 18, 20.2, 30, ready=31, named_kwh=20, timer=23)
    visitor = Stay(2, "visitor", 18.1, 20, 30)

    outcomes = play(Night([member, visitor], site_a=8))

    assert outcomes[visitor].kwh > 8  # The connection carries one car, so each probe is a pause.
