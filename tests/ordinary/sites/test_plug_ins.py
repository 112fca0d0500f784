"""A purchase pays for one plug-in: it outlasts troubles, and never gets to the next car."""

import pytest

from tests.ordinary.sites.judge import findings
from tests.ordinary.sites.one_driver import play as play_steps
from tests.ordinary.sites.page_judge import waived_sales
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import played_rightly, site
from tests.ordinary.sites.stage import play
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def unserved(driver, trouble, *, plugs_first):
    """Return a plan whose first driver gets nothing, and leaves a minute before the next comes."""
    first = Stay(1, 0, leaves_s=100, plugs_first=plugs_first, late_s=600)
    troubles = [Trouble(trouble, 1, 8, 110)] if trouble else []
    return site(driver, first, Stay(1, 160, plugs_first=True), troubles=troubles, for_s=90)


@pytest.mark.parametrize(
    ("driver", "trouble", "plugs_first"),
    slow_after(
        3,
        [
            ("ocpp16", "", False),
            ("ocpp201", "starts refused", False),
            ("alfen", "limits refused", False),
            ("ocpp16", "node down", False),
            ("keba", "node down", True),
            ("goe", "starts refused", True),
            ("own", "starts refused", False),
        ],
    ),
)
def test_visitor_whose_charge_never_starts_does_not_pay_for_the_next_car(
    driver, trouble, plugs_first
):
    plan = unserved(driver, trouble, plugs_first=plugs_first)
    record = play(plan)
    assert findings(plan, record) == []
    assert [record.visits[each].paid > 0 for each in plan.stays] == [False, True]


@pytest.mark.parametrize("driver", slow_after(2, ["alfen", "own", "keba", "goe"]))
def test_a_minute_of_refused_wallbox_commands_does_not_end_a_purchase(driver):
    stays, refusals = (Stay(1, 0), Stay(2, 70)), Trouble("limits refused", 1, 60, 60)
    plan = site(driver, *stays, troubles=[refusals], for_s=300)
    record = played_rightly(plan)
    assert record.visits[stays[0]].is_running


@pytest.mark.parametrize("driver", slow_after(1, ["own", "alfen", "keba", "goe"]))
def test_driver_who_leaves_while_wallbox_refuses_commands_does_not_pay_for_the_next_car(driver):
    stays = Stay(1, 0, leaves_s=130), Stay(1, 175, plugs_first=True, pays=False)
    played_rightly(site(driver, *stays, troubles=[Trouble("limits refused", 1, 60, 180)]))


def test_purchase_whose_car_came_and_left_during_an_outage_does_not_pay_for_the_next_car():
    first = Stay(1, 0, leaves_s=60, late_s=600)
    stays, outage = (first, Stay(1, 130, pays=False)), Trouble("link down", 1, 15, 60)
    plan = site("ocpp16", *stays, troubles=[outage], for_s=60)
    assert play(plan).visits[first].paid == 0


def test_site_restart_during_a_pause_does_not_end_the_purchase():
    waiting, restart = Stay(2, 40), Trouble("site restart", 1, 120, 30)
    stays = Stay(1, 0, leaves_s=200), waiting
    plan = site("ocpp16", *stays, troubles=[restart], site_a=17, for_s=180, habits=("no limits",))
    assert played_rightly(plan).visits[waiting].is_running


@pytest.mark.parametrize(
    ("driver", "trouble"), [("keba", "link down"), ("goe", "reboot"), ("bender", "site restart")]
)
def test_swap_in_an_outage_is_not_billed_although_a_slow_meter_had_shown_no_energy(driver, trouble):
    stays = Stay(1, 0, leaves_s=60), Stay(1, 80, pays=False)
    plan = site(driver, *stays, troubles=[Trouble(trouble, 1, 45, 60)], for_s=150, reads_s=59)
    assert waived_sales(played_rightly(plan)) == 1


def test_previous_cars_late_count_does_not_waive_the_next_sale_after_a_reboot():
    stays = Stay(1, 27, leaves_s=241), Stay(1, 271, leaves_s=439)
    plan = site("goe", *stays, troubles=[Trouble("reboot", 1, 282, 17)], reads_s=20, lag_s=16)
    assert waived_sales(played_rightly(plan)) == 0


def test_schneider_whose_set_point_reads_99_without_a_charge_is_free_and_sells():
    async def steps(stage):
        await wait(120)
        assert (await stage.staff_view()).outlets[0].state == "free"
        await stage.start_charge()
        await stage.stop()
        await wait(120)
        assert (stage.power_w, await stage.alerts()) == (0, "")

    play_steps(steps, "schneider_pro_ac")
