"""A visitor's car charges through outages of its station, which gets few requests meanwhile."""

from collections import Counter

import pytest
from msgspec.structs import replace

from tests.support.shares import slow_after
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait


@pytest.mark.parametrize(
    ("fail", "off_s"),
    slow_after(1, [("mute", 30), ("mute", 2 * MINUTE), ("cut", 2 * MINUTE), ("mute", 3 * HOUR)]),
)
@visit(usual=4)
async def test_car_charges_through_a_station_outage_and_the_bill_matches_the_meter(
    site, fail, off_s
):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.3)

    getattr(site.station.link, fail)()
    before_wh = driver.got_wh
    await (rest if off_s > HOUR else wait)(off_s)
    site.station.link.restore()
    await wait(3 * MINUTE)
    assert driver.got_wh - before_wh > 0.99 * driver.demand_w * (off_s + 3 * MINUTE) / HOUR

    driver.unplug()
    await driver.check_price(driver.got_wh / 1000 * driver.price, tolerance=0.011)


@visit(usual=4)
async def test_car_that_leaves_while_the_station_is_offline_pays_for_all_its_energy(site):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.start()
    await wait(10)
    site.station.link.mute()
    await wait(20 * MINUTE)
    driver.unplug()
    await wait(5 * MINUTE)
    site.station.link.restore()
    assert driver.got_wh > 3_600
    await driver.check_price(driver.got_wh / 1000 * driver.price, tolerance=0.011)


@visit(usual=4, drivers=["ocpp16"])
async def test_charging_stops_when_the_money_is_used_up_although_the_station_is_offline(site):
    await site.charger(kw=11)
    driver = await site.driver(euros=2)
    await driver.start()
    await wait(10)
    site.station.link.mute()
    await wait(40 * MINUTE)
    site.station.link.restore()
    await wait(2 * MINUTE)
    assert driver.got_wh == pytest.approx(5_000, rel=0.05)
    await driver.leave()


@visit(usual=4)
async def test_a_station_that_loses_its_limit_in_a_reboot_gets_it_again(site):
    await site.charger(kw=11)
    station = site.station
    station.options = replace(station.options, resumes=True, forgets_tx=True)
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.3)

    station.power_off()
    await wait(40)
    station.power_on()
    assert driver.outlet.power_w == 0
    await wait(MINUTE)
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=4)
async def test_hour_of_steady_charging_needs_few_ocpp_calls(site):
    calls = Counter()

    class Counting:
        def answer(self, action, payload):
            calls[action] += 1
            return super().answer(action, payload)

    await site.charger(habit=Counting)
    driver = await site.driver(kw=22)
    site.station.link.sent_frames, site.station.writes = [], 0
    calls.clear()
    await driver.start()
    await driver.charge(22)

    calls.update(frame[2] for frame in site.station.link.sent_frames if frame[0] == 2)
    assert site.station.writes == calls["SetChargingProfile"] <= 15, calls
    assert calls.total() <= 450, calls
