"""Whatever the cause, a paid car without power and an overload raise an alert (guarantee 14)."""

import pytest

from tests.ordinary.buildings import plan as building_plan
from tests.ordinary.nights import plan as night_plan
from tests.ordinary.silence import buildings, nights, sites
from tests.ordinary.silence.sites import watched
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import site
from tests.ordinary.sites.supply_plan import Building, Supply, supplied


def play(driver, mistake="", *, cars=1, site_a=16, building=None, for_s=1_000, **more):
    stays = [Stay(each, 20 * each, plugs_first=True) for each in range(1, cars + 1)]
    plan = site(driver, *stays, site_a=site_a, **more)
    run = watched(supplied(plan, Supply(site_a, building=building)), mistake, for_s=for_s)
    assert run.untrue == []
    return run


def first(run, kind):
    return next(each for each in run.alerts if each.kind == kind)


@pytest.mark.alerts("no-power", "overload")
def test_watts_that_are_read_as_kilowatts_raise_alerts_that_name_the_unit():
    run = play("ocpp16", "watts read as kilowatts", site_a=25, building=Building(3))

    alert = first(run, "no-power")
    assert (alert.place, alert.at_s) == ("1", pytest.approx(990, abs=40))
    assert "(building leaves 0 kW): unless the building really draws that much" in alert.text
    assert "of the site's 17.2 kW): no car charges" in first(run, "overload").text


def test_three_phase_wallbox_with_the_rating_of_a_single_phase_one_charges_without_an_overload():
    run = play("keba", "assumed phases", site_a=7, for_s=460)

    [start] = run.outcomes
    assert (start.kind, run.alerts) == ("no-power", [])
    assert start.to_s < 60


def test_turn_that_never_comes_raises_an_alert_that_names_the_circuit():
    run = play("own", "mistyped circuit", cars=2, site_a=32)

    assert {(each.place, each.kind) for each in run.alerts} == {("2", "no-power")}
    assert "(circuit carport limit): check that circuit's power_w_max" in run.alerts[0].text


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        ("forgotten operator's limit", "(grid operator's limit)"),
        pytest.param("mistyped rating", "6 A", marks=pytest.mark.slow),
    ],
)
def test_alert_names_the_limit_that_leaves_a_car_no_power(mistake, words):
    assert words in first(play("ocpp201", mistake), "no-power").text


def test_wait_for_a_turn_does_not_delay_the_alert_about_a_rating_below_6_a():
    run = play("ocpp201", "mistyped rating", cars=2, site_a=6)

    alert = first(run, "no-power")
    assert (alert.place, alert.at_s) == ("1", pytest.approx(990, abs=40))


def test_alert_that_names_the_cause_is_the_only_one():
    run = play("own", troubles=[Trouble("link down", 1, 60, 1_100)], for_s=120)

    assert run.alerts
    assert "no-power" not in {each.kind for each in run.alerts}


def test_full_car_timer_and_planned_wait_raise_no_alert():
    stays = [
        night_plan.Stay(1, "member", 18, 19.5, 1),
        night_plan.Stay(2, "member", 18, 19.5, 5, timer=19.2),
        night_plan.Stay(3, "member", 18, 19.5, 10, ready=31, named_kwh=10, minimum_kwh=0),
    ]
    run = nights.watched(night_plan.Night(stays))

    assert {it.place for it in run.outcomes if it.to_s - it.from_s > 3_000} >= {"1", "3"}
    assert run.alerts == []


def test_building_with_a_misread_meter_has_no_silent_outcome():
    run = buildings.watched(building_plan.generated_plan(1), "path of the energy register")

    assert run.lasting
    assert (run.silent, run.untrue) == ([], [])


def test_wallbox_that_falls_silent_before_it_has_reported_the_paid_car_raises_an_alert():
    run = sites.run(714053)

    assert run.lasting
    assert run.silent == []


def test_station_without_limits_raises_an_alert_only_after_a_car_has_waited_ten_minutes():
    run = sites.run(713069)

    *_, wait = (each for each in run.outcomes if each.place == "2")  # Its turn came in between.
    assert 600 <= first(run, "car-held-up").at_s - wait.from_s < 720
    assert run.silent == []
