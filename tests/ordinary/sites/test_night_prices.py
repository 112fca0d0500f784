"""A car that waits for low prices keeps the plan that its driver's page has shown."""

import pytest

from tests.ordinary.pins import plan_of
from tests.ordinary.sites.night_prices import EARLY, NightPlan, TimedStay, failures, play
from tests.ordinary.sites.plan import Device, Trouble
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


def site(*stays, for_s, outlets=2, site_a=32, driver="ocpp16", **more):
    devices = {outlet: Device() for outlet in range(1, outlets + 1)}
    return NightPlan(driver, 16, site_a, devices, list(stays), story_s=for_s, heals_s=0, **more)


def waits(outlet, kwh=20, **more):
    return TimedStay(outlet, 5 * outlet, plugs_first=True, kwh=kwh, **{"ready_h": 31} | more)


def played_rightly(plan):
    """Return the looks of the first stay's driver."""
    record = play(plan)
    assert failures(plan, record) == []
    return record.looks[plan.stays[0]]


@pytest.mark.parametrize(
    ("driver", "with_kiosk"), slow_after(1, [("ocpp16", True), ("ocpp201", False)])
)
def test_two_waiting_cars_keep_their_plans_across_a_restart(driver, with_kiosk):
    restart = [Trouble("site restart", 1, 70, 5, with_kiosk)]
    plan = site(
        waits(1), waits(2), for_s=250, outlets=4, driver=driver, begins_h=16, troubles=restart
    )
    assert played_rightly(plan)[-1].start_s == plan.at_s(22)


def test_car_waits_after_a_restart_during_the_charge_that_measures_its_power():
    plan = plan_of("sites_at_night", 879030)
    plan.troubles = [Trouble("site restart", 1, 270, 5)]
    plan.story_s, plan.heals_s = 600, 0
    assert played_rightly(plan)[-1].state == "waits-for-price"


def test_page_of_a_purchase_with_a_departure_time_asks_for_the_cable():
    played_rightly(site(waits(1, plugs_in=False), for_s=130, begins_h=16))


@pytest.mark.parametrize(("euros", "kwh", "site_a"), [(10, 0, 32), (50, 20, 16)])
def test_sale_starts_when_its_form_has_said_so(euros, kwh, site_a):
    """A small card buys less than a site would plan, and a small site plans an earlier start."""
    plan = site(waits(1, kwh, ready_h=24, euros=euros), for_s=190, site_a=site_a, begins_h=16.7)
    form, *_, sale = played_rightly(plan)
    assert sale.start_s == pytest.approx(form.start_s, abs=120)


@pytest.mark.parametrize("others_come_s", [0, 70])
def test_waiting_car_keeps_its_plan_beside_two_cars_that_take_all_power(others_come_s):
    others = [TimedStay(outlet, others_come_s) for outlet in (2, 3)]
    stay = TimedStay(1, 70 - others_come_s, ready_h=31, kwh=10)
    plan = site(stay, *others, for_s=250, outlets=4, begins_h=23.5, cheap_from_h=26)
    assert played_rightly(plan)[-1].start_s == plan.at_s(26)


def test_car_that_would_be_late_starts_early_and_its_page_says_so():
    stays = waits(1, ready_h=26), TimedStay(2, 70)
    looks = played_rightly(site(*stays, for_s=1_000, site_a=16, begins_h=21.5))
    assert (looks[1].state, EARLY in looks[1].text) == ("waits-for-price", False)
    assert (looks[-1].state, EARLY in looks[-1].text) == ("charging", True)
    assert "started earlier" in looks[-1].text


@pytest.mark.seeds(*slow_after(1, (30, 14, 879030, 879108, 879131, 879248, 879624)))
def test_each_bill_of_a_generated_site_with_night_prices_keeps_to_its_plan(seed):
    played_rightly(plan_of("sites_at_night", seed))


def test_judge_notices_a_bill_above_the_plan_and_a_missed_start():
    plan = site(waits(1), for_s=500, outlets=1, begins_h=21.95)
    record = play(plan)
    assert failures(plan, record) == []
    first, *later = looks = record.looks[plan.stays[0]]

    plan.cheap_from_h = 23
    record.visits[plan.stays[0]].paid *= 2
    looks[:] = [first._replace(start_s=plan.at_s(23)), *later]
    assert [each.cause for each in failures(plan, record)] == ["plan not kept"]
    record.traces[1] = type(record.traces[1])()
    assert {"bill too high", "no power"} <= {each.cause for each in failures(plan, record)}
