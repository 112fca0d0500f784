"""What a driver sees on the phone, before and after a charge."""

import re

from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, rest, wait


@visit(usual=10, checked="ocpp201")
async def test_card_home_and_outlet_pages_still_link_the_receipt_after_a_restart_and_14_hours(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.charge(1)
    await driver.leave()
    await site.restart_kiosk()
    await rest(14 * HOUR)
    for path in (f"/card/{driver.code}", "/", driver.path):
        await driver.scan(path)
        await driver.scan(driver.phone.link("receipt"))
        assert re.search("Total.* 0.40", driver.phone.text)


@visit(usual=5, drivers=["ocpp16"])
async def test_the_receipt_is_found_while_another_car_charges_there(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.5)
    await driver.leave()
    next_driver = await site.driver()
    await next_driver.scan()
    assert "/sale/" not in next_driver.phone.link("receipt")  # It only offers the search.
    await next_driver.pay()
    await next_driver.plug()
    await driver.scan()
    assert driver.phone.link("receipt")


@visit(usual=3, drivers=["ocpp16"])
async def test_outlet_page_shows_only_outlet_price_power_cable_and_balance_above_its_button(site):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.scan(f"/card/{driver.code}")
    await driver.press("Use it")
    await driver.scan()
    above, _, below = driver.phone.text.partition("Charge for up to")
    facts = "0.40 €/kWh 11.0 kW No cable detected Your card holds 100.00 €."
    assert above.split() == f"{site.name}, outlet 1 {facts}".split()
    assert below.split()[0] == "80.00"
    assert driver.phone.button("Link a card")[1]["limit"] == "80"
    await driver.plug()
    await wait(10)
    assert "Cable connected" in await driver.phone.open()
