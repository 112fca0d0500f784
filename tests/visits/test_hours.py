"""Each kWh costs the price of its time, and a car with a departure time waits for a low one."""

import pytest

from tests.visits.sale_stage import open_at, seconds_until
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, rest, wait


@pytest.mark.parametrize(
    ("opens", "night", "prices", "every_s"),
    [
        ("21:55", (22, 6), (0.40, 0.20), 0),
        pytest.param("05:55", (22, 6), (0.20, 0.40), 60, marks=pytest.mark.slow),
        ("2027-03-28T01:55+01:00", (22, 3), (0.20, 0.40), 0),
        ("2027-10-31T02:55+01:00", (3, 6), (0.40, 0.20), 60),
    ],
)
@visit(usual=4, drivers=["ocpp16", "ocpp201"])
async def test_charge_across_a_price_change_is_billed_correctly_to_the_cent(
    site, *, opens, night, prices, every_s
):
    await open_at(site, opens, night=night, every_s=every_s)
    driver = await site.driver(kw=22)
    await driver.start()
    await wait(seconds_until(site, opens) + 5 * MINUTE)
    before_wh = driver.got_wh
    await wait(3 * MINUTE)
    assert f"Price now: {prices[1]:.2f}" in await driver.phone.open()

    driver.unplug()
    due = (before_wh * prices[0] + (driver.got_wh - before_wh) * prices[1]) / 1000
    await driver.check_price(due, tolerance=0.0065)


@pytest.mark.parametrize("leaves", [False, True])
@visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp201")
async def test_meter_values_replayed_after_an_outage_do_not_raise_the_time_of_use_bill(
    site, leaves
):
    await open_at(site, "05:40")
    driver, link = await site.driver(), site.station.link
    await driver.start()
    await wait(MINUTE)
    link.cut()
    await wait(seconds_until(site, "06:00"))
    night_wh = driver.got_wh
    await wait(2 * MINUTE)
    if leaves:
        driver.unplug()

    async def slow_call(*message, call=link.call):
        await wait(0.5)
        return await call(*message)

    link.call = slow_call
    link.restore()
    await wait(4 * MINUTE)
    driver.unplug()
    lowest, exact = driver.got_wh * 0.20 / 1000, (driver.got_wh * 0.40 - night_wh * 0.20) / 1000
    await driver.check_price((lowest + exact) / 2, tolerance=(exact - lowest) / 2 + 0.005)


@pytest.mark.parametrize(("opens", "prices"), [("21:55", (0.40, 0.20)), ("05:55", (0.20, 0.40))])
@visit(usual=4, drivers=["ocpp16"])
async def test_prepaid_card_buys_exactly_its_balance_across_a_price_change(site, opens, prices):
    await open_at(site, opens, every_s=60)
    driver = await site.driver(kw=22, euros=1)
    await driver.start()
    await wait(seconds_until(site, opens) + 5 * MINUTE)
    before_wh = driver.got_wh
    await wait(10 * MINUTE)

    worth = (before_wh * prices[0] + (driver.got_wh - before_wh) * prices[1]) / 1000
    assert worth == pytest.approx(1, abs=0.02)
    await driver.check_price(1)


@pytest.mark.parametrize(("kw", "waits"), [(11, True), (3, False)])
@visit(usual=4, drivers=["ocpp201"])
async def test_car_waits_for_the_low_price_without_idle_fee_unless_it_charges_too_slowly(
    site, kw, waits
):
    await open_at(site, "21:40", kw=11, blocking_fee=6)
    driver = await site.driver(kw=kw)
    await driver.scan()
    assert "0.40 €/kWh" in driver.phone.text
    assert "Lowest 22:00 0.20 €/kWh" in driver.phone.text
    await driver.press("charge for up to", code=driver.code, ready_by="07:00")
    await wait(30)
    await driver.plug()

    await rest(seconds_until(site, "22:00"))
    day_wh = driver.got_wh
    assert ("Starts at about 22:00" in await driver.phone.open()) is waits
    assert day_wh < 100 if waits else day_wh > 800
    await driver.draw(kw, 5 * MINUTE)
    driver.unplug()
    await driver.check_price((day_wh + driver.got_wh) * 0.20 / 1000, tolerance=0.0065)
