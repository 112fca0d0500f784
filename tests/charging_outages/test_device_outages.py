"""While a device is offline or faulty, its charge waits, and what flows meanwhile is paid."""

import pytest

from scenarios.run import cast
from tangleway.lab.fakes import evcc
from tests.charging_outages.buyers import command
from tests.charging_outages.outlet import COUNTS_PER_CAR, play, price_of
from tests.support.chargers.virtual_site import BEYOND_WH, NEAR_WH, ROUNDING_WH
from tests.support.shares import slow_after

WANTED_WH = 1_000

QUICK = {("evcc", 250), ("ocpp16", 250)}
"""The cases of each run: one device that goes on charging, and one that stops."""


@pytest.fixture(autouse=True)
def evcc_knows_the_car(monkeypatch):
    """Then evcc ignores its energy limit, and goes on charging when it is cut off."""
    monkeypatch.setitem(evcc.OPTIONS, "car_percent", "30")
    monkeypatch.setitem(evcc.OPTIONS, "car_known_after", "1")


async def charge_a_while(outlet, device):
    if device == "evcc":
        outlet.excused = {"delivery_within_one_slice"}
    await outlet.flowed(300)


def check_one_exact_bill(outlet):
    about = outlet.told()
    assert len(outlet.sides) == 1, about
    assert outlet.sold.wh >= WANTED_WH - NEAR_WH, about
    assert outlet.sold.paid == price_of(outlet.sold.wh), about
    assert -ROUNDING_WH <= outlet.delivered_wh - outlet.sold.wh <= 2 * BEYOND_WH, about


@pytest.mark.parametrize(
    ("device", "off_s"),
    [
        pytest.param(device, off_s, marks=() if (device, off_s) in QUICK else pytest.mark.slow)
        for device in COUNTS_PER_CAR
        for off_s in (50, 250)
    ],
)
def test_a_charge_goes_on_when_its_device_is_back(device, off_s):
    async def scenario(outlet):
        await charge_a_while(outlet, device)
        await outlet.disconnect()
        await outlet.clock.sleep(off_s)
        await outlet.reconnect()

    check_one_exact_bill(play(device, scenario, wanted_wh=WANTED_WH))


@pytest.mark.parametrize(
    "device", slow_after(1, ["goe", "openevse", "evcc", "everest", "keba", "vestel"])
)
def test_charge_resumes_after_a_three_hour_device_outage(device, monkeypatch):
    monkeypatch.setattr(cast.Cast, "longest_outage_s", 2 * 86_400)  # as outside of scenarios
    monkeypatch.setitem(evcc.OPTIONS, "car_percent", "0")

    async def scenario(outlet):
        await outlet.flowed(300)
        await outlet.disconnect()
        await outlet.clock.sleep(3 * 3_600)
        await outlet.reconnect()

    check_one_exact_bill(play(device, scenario, wanted_wh=WANTED_WH, buy=command))


def test_energy_that_evcc_delivers_while_the_site_is_down_is_paid():
    async def scenario(outlet):
        await charge_a_while(outlet, "evcc")
        await outlet.restart_site(150)

    check_one_exact_bill(play("evcc", scenario, wanted_wh=WANTED_WH))
