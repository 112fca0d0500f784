"""Meter values with the date of their interval's start do not make limits expire early."""

from unittest.mock import patch

import pytest

from tests.ordinary.sites import stations
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import PRICE, Device, Plan, Stay
from tests.ordinary.sites.scripted import played_rightly, site
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


class DatesEvents:
    """In OCPP 2, an event has the date of its meter value."""

    def __init__(self, setup):
        super().__init__(setup)
        self.link.queue = lambda call, queue=self.link.queue: queue(self._dated(call))

    def _dated(self, call):
        if call.action == "TransactionEvent":
            call.payload()["timestamp"] = call.payload()["meterValue"][0]["timestamp"]
        return call


async def share_with_power(stage, for_s):
    flowing_s = 0
    for _ in range(for_s):
        await wait(1)
        flowing_s += bool(stage.power_w)
    return flowing_s / for_s


@pytest.mark.parametrize(
    ("driver", "habits"),
    slow_after(
        2,
        [
            ("ocpp16", ("no triggers",)),
            ("ocpp201", ("no triggers", "dates events")),
            ("ocpp16", ()),
            ("ocpp201", ("dates events",)),
        ],
    ),
)
def test_power_is_steady_with_short_limits_and_values_that_are_a_minute_old(driver, habits):
    async def steps(stage):
        await stage.start_charge()
        assert await share_with_power(stage, 400) == 1

        await stage.trouble("site restart", 150)
        assert await stage.charges(180)
        assert await share_with_power(stage, 400) == 1

    device = Device(habits=("dates interval start", *habits))
    with patch.dict(stations.HABITS, {"dates events": DatesEvents}):
        play(steps, driver, plan=Plan(driver, 16, 32, {1: device}, sample_s=60), limit_valid_s=60)


def test_requested_values_between_late_ones_never_make_a_charging_car_look_idle():
    plan = site("ocpp16", Stay(1, 0), for_s=700, habits=("dates interval start",))
    plan.sample_s = 60
    shown = played_rightly(plan).shown
    assert {rows[1].text.partition(",")[0] for rows in shown.values()} == {"charging"}


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201"]))
def test_final_value_is_plausible_after_late_ones_so_no_energy_is_lost(driver):
    async def steps(stage):
        await stage.start_charge()
        await wait(295)
        stage.bay.unplug()
        await wait(90)

        billed_wh = await stage._spent(next(iter(stage._people))) * 1_000 / PRICE
        events = (await stage.staff_view()).events
        unsold_wh = sum(each.energy_wh for each in events if each.kind == "unsold")
        assert billed_wh + unsold_wh == pytest.approx(stage.bay.cable.energy_wh, abs=15)

    device = Device(habits=("dates interval start", "no triggers"))
    play(steps, driver, plan=Plan(driver, 16, 32, {1: device}, sample_s=60))
