"""A visitor's money is free soon after the cable is out, whatever the site refuses meanwhile."""

import re
from contextlib import nullcontext
from unittest.mock import patch

import pytest

from charger_agent.power.site_power import SitePower
from tangleway.kiosk.errors import KioskEmptyError
from tangleway.kiosk.offers.seller_offers import SellerOffers
from tangleway.kiosk.reasons import Reason
from tests.visits.phone import Phone
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


class NeverBelowSix:
    """A station that accepts 0 A, and offers 6 A."""

    def __init__(self, setup):
        super().__init__(setup)
        for each in self.connectors.values():
            each.outlet.limit = lambda limit_w, obey=each.outlet.limit: obey(max(limit_w, 4_140))


async def reserved(driver):
    """Return the money that is neither on the card nor spent on energy."""
    page = await Phone(driver.site).open(f"/card/{driver.code}")
    left = float(re.search(r"holds \D?([\d.]*\d)", page)[1])
    return driver.euros - left - driver.got_wh / 1_000 * driver.price


async def money_returns(driver, *, next_car=False):
    assert await reserved(driver) > 10
    driver.site.station.unplug(driver.number)
    if next_car:
        await wait(4)
        driver.site.station.plug_in(driver.number, 11_000)
    await wait(55)
    assert await reserved(driver) == pytest.approx(0, abs=0.03)


@visit(usual=3)
async def test_reserved_money_is_released_after_the_site_stopped_a_station_over_its_limit(site):
    await site.charger(kw=11, outlets=2, site_kw=7, habit=NeverBelowSix)
    first, second = await site.driver(1), await site.driver(2)
    await first.start()
    await wait(2 * MINUTE)
    await second.scan()
    await second.pay()
    await second.plug()
    await wait(4 * MINUTE)
    await money_returns(second)
    assert "The cable was pulled" in await second.phone.open()


def interrupt(site):
    """End the running agreement, so that the kiosk asks for the rest."""
    (delivery,) = site.agent.trade._deliveries.values()
    delivery.give_way()


def lacks_power():
    return patch.object(SitePower, "can_supply", return_value=False)


def has_empty_kiosk():
    return patch.object(SellerOffers, "request_offer", side_effect=KioskEmptyError(Reason.NO_MONEY))


@visit(usual=3, checked="ocpp201")
@pytest.mark.parametrize(
    ("refusal", "next_car"),
    [(lacks_power, False), (lacks_power, True), (has_empty_kiosk, False)],
)
async def test_interrupted_sale_releases_the_reserved_money_once_the_cable_is_pulled(
    site, refusal, next_car
):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.start()
    await wait(MINUTE)
    with refusal():
        interrupt(site)
        await wait(5 * MINUTE)
        assert not driver.outlet.power_w
        await money_returns(driver, next_car=next_car)


@visit(usual=3, checked="ocpp201")
async def test_interrupted_charge_resumes_once_the_site_has_power_again_if_the_cable_stayed_in(
    site,
):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.start()
    await wait(MINUTE)
    with lacks_power():
        interrupt(site)
        await wait(5 * MINUTE)
    await driver.expect_energy()


@visit(usual=3, drivers=("ocpp201",))
@pytest.mark.parametrize("is_closed", [False, True])
async def test_reserved_money_is_released_if_a_station_is_out_of_service_and_hides_its_cable(
    site, is_closed
):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.start()
    await wait(MINUTE)
    if is_closed:
        site.agent.trade.site.outlets["1"].set_closed(True)
        interrupt(site)
    else:
        site.stack.enter_context(
            patch("charger_agent.sale.plug_in_states.UNSEEN_MAX_S", 5 * MINUTE)
        )
        site.station.break_down(1)
        await wait(5 * MINUTE)  # Until then, the charge would resume if the fault passed.
    await wait(45)
    assert await reserved(driver) == pytest.approx(0, abs=0.03)
    assert ("out of order" if is_closed else "may have come") in await driver.phone.open()


@visit(usual=3)
@pytest.mark.parametrize("refusal", [nullcontext, lacks_power])
async def test_reserved_money_is_released_if_the_visitor_leaves_before_any_energy_flowed(
    site, refusal
):
    await site.charger(kw=11)
    driver = await site.driver(kw=0)
    await driver.plug()
    await driver.scan()
    await driver.pay()
    await wait(MINUTE)
    with refusal():
        if refusal is lacks_power:
            interrupt(site)
        await wait(30)
        await money_returns(driver)
    assert "The cable was pulled" in await driver.phone.open()


@visit(usual=4)
async def test_drivers_payment_stays_valid_when_the_previous_car_unplugs_from_the_outlet(site):
    await site.charger(kw=11)
    site.station.plug_in(1, 0)
    await wait(20 * MINUTE)
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(30)
    site.station.unplug(1)
    await wait(3 * MINUTE)
    await driver.plug()
    await driver.expect_energy()
