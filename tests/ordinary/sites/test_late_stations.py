"""What stations report or do late changes nothing for later limits, or for other cars."""

import pytest

from tests.ordinary.sites import one_driver
from tests.ordinary.sites.judge import USUAL_FORM
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import site
from tests.ordinary.sites.stage import play
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def test_late_station_gets_the_usual_profile_again_if_its_car_is_full_during_a_search():
    stays = Stay(1, 0, needs_wh=200), Stay(2, 40, plugs_first=True)
    record = play(site("ocpp16", *stays, delay_s=45, for_s=120))
    assert record.tried_forms > {USUAL_FORM}
    assert set(record.forms[1]) == {USUAL_FORM}


def test_overload_that_is_reported_after_its_car_has_left_pauses_no_other_car():
    troubles = Trouble("limits ignored", 1, 125, 100), Trouble("messages lost", 1, 160, 20)
    stays, habits = (Stay(1, 0, leaves_s=165), Stay(2, 0)), ("full while ignoring",)
    flaws = {"lag_s": 30, "habits": habits}
    plan = site("ocpp16", *stays, troubles=troubles, outlet_a=32, site_a=20, for_s=60, **flaws)
    plan.sample_s = 60
    assert min(play(plan).traces[2].powers_w(60, 280)) > 0


def test_badge_at_microocpp_pays_for_a_cable_that_comes_a_minute_later():
    async def steps(stage):
        await stage.pay()
        await wait(60)
        stage.plug_in()
        assert await stage.charges()

    one_driver.play(steps, "ocpp16", "member", habits=("microocpp",))
