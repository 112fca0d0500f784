"""A site stops no charge for a dead meter, or for limits that harm nothing."""

from unittest.mock import patch

import pytest

from tangleway.lab.fakes.ocpp16 import FakeOcpp16
from tests.ordinary.sites import one_driver, stations
from tests.ordinary.sites.plan import AMPERE_W, PRICE, Stay, Trouble
from tests.ordinary.sites.scripted import EVEREST, played_rightly, site
from tests.ordinary.sites.stage import play
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def car(outlet, comes_s, **more):
    return Stay(outlet, comes_s, plugs_first=True, **more)


def mean_a(record, outlet, from_s, to_s):
    return record.traces[outlet].between_wh(from_s, to_s) * 3_600 / (to_s - from_s) / AMPERE_W


def least_final_a(plan, record):
    at_s = plan.story_s + plan.heals_s
    return min(mean_a(record, each, at_s - 60, at_s) for each in plan.devices)


# Dead meters.


@pytest.mark.parametrize(
    ("driver", "from_s", "for_s"),
    slow_after(
        2,
        [
            ("keba", 60, 720),
            ("ocpp16", 0, 720),
            ("keba", 60, 1_800),
            *((each, 60, 720) for each in ("ocpp16", "ocpp201", "own", "alfen", "goe", "everest")),
            *((each, 0, 720) for each in ("keba", "ocpp201")),
        ],
    ),
)
def test_both_cars_charge_despite_a_frozen_meter_and_energy_is_billed_when_it_recovers(
    driver, from_s, for_s
):
    frozen, stays = Trouble("frozen meter", 1, from_s, for_s), (car(1, 5), car(2, 120))
    plan = site(driver, *stays, troubles=[frozen], site_a=20, for_s=120)
    record = played_rightly(plan)

    assert min(mean_a(record, each, 420, frozen.ends_s) for each in (1, 2)) >= 9
    assert "not counting" in record.shown[660][1].alert
    got_wh = record.traces[1].energy_wh(10**6)
    assert record.visits[stays[0]].paid == pytest.approx(got_wh * PRICE / 1_000, abs=0.05)


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp201", "keba", "ocpp16"]))
@pytest.mark.parametrize("counted_s", slow_after(1, [0, 60]))
@pytest.mark.alerts("meter-wrong")
def test_drivers_page_reports_a_stuck_meter_and_nothing_is_billed_by_estimate(driver, counted_s):
    async def steps(stage):
        await stage.start_charge()
        await wait(counted_s)
        stage.bay.meter.freeze(on=True)
        stage.bay.meter.read_now = lambda: None  # Not even the end of a transaction moves it.
        await wait(300)
        page = await stage.page()
        assert "meter is not counting" in page
        assert "Paused" not in page
        assert stage.power_w

        stage.bay.unplug()
        await wait(60)
        (stay,) = stage._people
        assert await stage._spent(stay) <= stage.bay.meter.energy_wh * PRICE / 1_000 + 0.01

    one_driver.play(steps, driver)


@pytest.mark.parametrize(
    ("driver", "habit", "least_a"),
    slow_after(
        2,
        [
            ("ocpp16", {"needs_wh": 230}, 14),
            ("ocpp201", {"late_s": 5_000}, 7.5),
            ("ocpp201", {"needs_wh": 230}, 14),
            ("ocpp16", {"late_s": 5_000}, 7.5),
        ],
    ),
)
def test_neighbours_still_get_power_if_a_full_or_sleeping_car_is_reported_as_charging(
    driver, habit, least_a
):
    """A meter that has never counted may also be dead, so its car keeps an equal share."""

    def activity(connector, true_activity=stations.Connector.activity):
        reported = true_activity(connector)
        return "Charging" if reported == "SuspendedEV" else reported

    plan = site(driver, car(1, 0, **habit), car(2, 120), for_s=600)
    with patch.object(stations.Connector, "activity", activity):
        record = play(plan)
    assert mean_a(record, 2, 480, 720) >= least_a


def test_register_that_freezes_at_a_station_without_states_raises_an_alert_at_the_next_car():
    """During the first charge, it looks like a full car."""

    def send_status(station, connector, send=FakeOcpp16.send_status):
        if not connector.transaction:
            send(station, connector)

    stays, frozen = (car(1, 0, leaves_s=120), car(1, 150)), Trouble("frozen meter", 1, 60, 300)
    plan = site("ocpp16", *stays, troubles=[frozen], for_s=0, habits=("no power values",))
    with patch.object(FakeOcpp16, "send_status", send_status):
        record = play(plan)
    assert "has delivered nothing" in record.shown[360][1].alert


@pytest.mark.parametrize("sample_s", slow_after(1, [60, 10]))
def test_meter_that_updates_only_every_55_s_does_not_slow_down_the_charge(sample_s):
    plan = site("ocpp16", car(1, 0), outlet_a=32, site_a=32, for_s=1_500, reads_s=55)
    plan.sample_s = sample_s
    record = played_rightly(plan)
    assert mean_a(record, 1, 60, 1_500) > 31
    assert record.unsold_wh[1] < 400


# Refused and ignored limits.


def test_everest_station_that_refuses_limits_after_a_site_restart_still_charges_its_car():
    troubles = [Trouble("site restart", 1, 20, 30), Trouble("limits refused", 1, 30, 200)]
    stays = car(1, 120), car(2, 400)
    plan = site("ocpp201", *stays, troubles=troubles, site_a=22, for_s=240, habits=EVEREST)
    assert least_final_a(plan, play(plan)) >= 6


def test_sale_ends_when_its_car_leaves_a_wallbox_that_refuses_commands():
    refusals = Trouble("limits refused", 1, 40, 100)
    plan = site("keba", car(1, 0, leaves_s=60), troubles=[refusals], for_s=30)
    assert played_rightly(plan).shown[120][1].text.startswith("faulted")


@pytest.mark.alerts("outlet-offline", "unsold-power")
def test_next_car_is_no_replug_after_a_car_has_charged_without_a_sale():
    """The wallbox cannot be switched off, so the second car gets energy that is not billed."""
    stays = car(1, 0, leaves_s=60), car(1, 100, leaves_s=260), car(1, 275)
    played_rightly(site("own", *stays, troubles=[Trouble("limits refused", 1, 40, 300)], for_s=30))


def test_station_that_ignores_limits_keeps_charging_if_the_site_fuse_allows_it():
    troubles, habits = [Trouble("limits ignored", 1, 100, 900)], ("full while ignoring",)
    stays = car(1, 0), car(2, 20)
    plan = site("ocpp16", *stays, troubles=troubles, site_a=20, for_s=600, habits=habits)
    record = play(plan)
    assert mean_a(record, 1, 400, 1_000) == pytest.approx(16)
    assert least_final_a(plan, record) >= 6


@pytest.mark.parametrize(
    ("driver", "kind", "comes_s"),
    slow_after(
        1,
        [
            ("own", "limits refused", 200),
            ("bender", "limits ignored", 530),
            ("keba", "limits refused", 530),
            ("goe", "limits refused", 530),
            ("everest", "limits ignored", 200),
        ],
    ),
)
def test_wallbox_that_obeys_its_limits_again_is_allowed_to_charge_again(driver, kind, comes_s):
    """Some wallboxes show their trouble and sell nothing, so their next driver comes after it."""
    stays = car(1, 0, leaves_s=150), car(2, 0), car(1, comes_s)
    plan = site(driver, *stays, troubles=[Trouble(kind, 1, 100, 400)], site_a=22, for_s=600)
    assert least_final_a(plan, play(plan)) >= 6
