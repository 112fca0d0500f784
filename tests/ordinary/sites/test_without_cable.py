"""A purchase without a cable keeps no power from a car that has one."""

from unittest.mock import patch

import pytest

from tests.ordinary.sites import stations
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import AMPERE_W, Device, Plan, Stay
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

DEVICES = {
    # The driver, its habits, and the current that each purchase without a cable may keep.
    "OCPP 1.6": ("ocpp16", (), 0),
    "takes turns": ("ocpp16", ("microocpp",), 0),
    "no limit below 6 A": ("ocpp16", ("least 6 A",), 6),
    "wallbox": ("alfen", (), 0),
    "OCPP 2": ("ocpp201", (), 0),
    "EVerest, OCPP 1.6": ("ocpp16", ("everest",), 0),
    "EVerest, OCPP 2": ("ocpp201", ("everest",), 0),
    "EVerest, MQTT": ("everest", (), 0),
}


@pytest.mark.parametrize("name", slow_after(4, DEVICES))
def test_car_gets_the_power_of_two_earlier_purchases_until_their_cables_come(name):
    driver, habits, kept_a = DEVICES[name]
    plan = Plan(driver, 32, 32, {each: Device(habits=habits) for each in (1, 2, 3)})

    async def steps(stage):
        def amperes():
            return [round(each.cable.power_w / AMPERE_W) for each in stage.bays.values()]

        stays = [Stay(each, round(story_s())) for each in plan.devices]
        for stay in stays:
            await stage._new_visitor(stay)
            await stage._pay(stay)
        stage.bays[3].plug_in(stays[2])
        await wait(20)
        assert amperes() == [0, 0, 32 - 2 * kept_a]

        stage.bays[2].plug_in(stays[1])
        await wait(20)
        share_a = (32 - kept_a) // 2
        assert amperes() == ([0, 0, 32] if "microocpp" in habits else [0, share_a, share_a])

        stage.bays[3].unplug()
        await wait(30)
        assert amperes()[1] >= 32 - 2 * kept_a

    with patch.dict(stations.HABITS, {"least 6 A": stations.emulated("least_6a")}):
        play(steps, driver, plan=plan)
