"""EVerest has one start for each cable, and the site must not spoil it."""

import asyncio
from functools import partial
from unittest.mock import patch

import pytest

from charger_agent.drivers.ocpp.connector import Connector
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import (
    EVEREST,
    FULL_W,
    pay_again,
    played_rightly,
    restart,
    site,
)
from tests.ordinary.sites.stage import Stage, play, until
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy

DRIVERS = ["ocpp201", "ocpp16"]


def plug_in_after(wait):
    """Let each driver pay at once, and plug in after a wait."""

    async def arrive(stage, stay):
        await stage._pay(stay)
        await wait()
        stage.record.visits[stay].plugged_s = story_s()
        stage.bays[stay.outlet].plug_in(stay)

    return patch.object(Stage, "_arrive", arrive)


def test_car_plugged_in_just_after_the_site_stopped_waiting_for_it_still_charges(monkeypatch):
    """The station waits for two minutes, and the session for one."""
    has_given_up = asyncio.Event()

    def give_up_start(connector, reason, give_up=Connector.give_up_start):
        give_up(connector, reason)
        has_given_up.set()

    monkeypatch.setattr(Connector, "give_up_start", give_up_start)
    with plug_in_after(has_given_up.wait):
        record = play(site("ocpp201", Stay(1, 0), for_s=110, habits=EVEREST))
    assert record.traces[1].power_w(105) == FULL_W


@pytest.mark.parametrize("driver", slow_after(1, DRIVERS))
def test_paid_car_plugged_in_during_a_site_restart_charges(driver):
    with plug_in_after(partial(until, 35)):
        record = play(site(driver, Stay(1, 0), troubles=restart(25), for_s=130, habits=EVEREST))
    assert record.traces[1].power_w(170) == FULL_W


@pytest.mark.parametrize("driver", slow_after(1, DRIVERS))
def test_start_that_was_queued_in_a_site_restart_is_kept_and_billed_from_then_on(driver):
    """The site stops while it waits for the cable. The start's limit lasts for a minute."""
    troubles = [Trouble("site restart", 1, 18, 200)]
    plan = site(driver, Stay(1, 0), troubles=troubles, for_s=300, habits=EVEREST)
    plan.sample_s = 60
    record = played_rightly(plan)
    assert record.unsold_wh[1] < FULL_W * 90 / 3_600


@pytest.mark.parametrize("driver", slow_after(1, DRIVERS))
def test_first_driver_at_a_new_station_can_stop_pay_again_and_charge(driver):
    plan = site(driver, Stay(1, 0, plugs_first=True, stops_s=30), for_s=190, habits=EVEREST)
    with patch.object(Stage, "_stay", pay_again):
        record = play(plan)
    assert [record.traces[1].power_w(at_s) for at_s in (60, 100)] == [0, FULL_W]
