"""A car may rest for minutes or for a night, and gets power again when it asks."""

import pytest

from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait

IDLE = "Your car takes no power now"


@visit(usual=4)
async def test_car_gets_power_again_after_a_12_minute_pause(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, MINUTE)
    await driver.draw(0, 12 * MINUTE)
    assert IDLE in driver.phone.text
    await driver.draw(11, 5 * MINUTE, needed_for="after the pause")
    await driver.leave()


@visit(usual=4)
@pytest.mark.parametrize("waits_s", [80 * MINUTE, pytest.param(8 * HOUR, marks=pytest.mark.slow)])
async def test_car_with_a_timer_gets_power_when_it_starts_late(site, waits_s):
    await site.charger()
    driver = await site.driver(kw=0)
    await driver.start()
    await driver.draw(0, waits_s)
    assert IDLE in driver.phone.text
    await driver.draw(11, 5 * MINUTE, needed_for="after the timer")
    await driver.leave()


@visit(usual=4)
@pytest.mark.parametrize("idle_s", [61 * MINUTE, pytest.param(7 * HOUR, marks=pytest.mark.slow)])
async def test_full_car_gets_power_for_preheating_after_a_long_idle_time(site, idle_s):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, idle_s, kwh=1)
    await driver.draw(5, 10 * MINUTE, needed_for="for preheating")
    await driver.leave()


@pytest.mark.slow
@visit(usual=4, drivers=["ocpp16"])
async def test_car_at_a_fast_charger_gets_power_again_after_idling_beyond_the_agreed_time(site):
    await site.charger(kw=350)
    driver = await site.driver(kw=50)
    await driver.start()
    await driver.draw(50, 3 * HOUR, kwh=2)
    await driver.draw(50, 3 * MINUTE, needed_for="after the rest")
    await driver.leave()


@visit(usual=4, drivers=["ocpp16"])
async def test_very_long_idle_time_ends_the_purchase_and_the_next_driver_can_charge(
    site, monkeypatch
):
    monkeypatch.setattr("tangleway.kiosk.sales.charges.REST_US", HOUR * 10**6)
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, 5 * MINUTE, kwh=0.5)
    await rest(HOUR + 2 * MINUTE)
    assert "Your car has taken no power for a day" in await driver.phone.open()
    await driver.leave()
    await (await site.driver()).start()


@visit(usual=4, drivers=["ocpp16"])
async def test_idle_car_pays_the_idle_fee_and_still_gets_power_afterwards(site):
    await site.charger(blocking_fee=6)
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, 3 * MINUTE)
    await driver.draw(0, 20 * MINUTE)
    await driver.draw(11, 3 * MINUTE, needed_for="after the pause")
    driver.unplug()
    await wait(MINUTE)
    await driver.check_price(driver.got_wh / 1000 * driver.price + 6 / 3, tolerance=0.2)
