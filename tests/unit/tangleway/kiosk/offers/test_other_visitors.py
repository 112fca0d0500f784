"""What others buy changes a site's price and the kiosk's account, but ends no visitor's charge."""

from contextlib import asynccontextmanager

import msgspec
import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.policy import Pricing
from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.negotiation import Element, ElementKind, Tariff, Usage
from tangleway.wallet import encode_address
from tests.support.kiosk.cables import MILL, pay, plug, until_charging
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.shares import slow_after
from tests.support.town.shops import ENERGY_PRICE, open_shop, tariff
from tests.support.town.town import GRANT, Town, key_of

pytestmark = pytest.mark.heavy


@asynccontextmanager
async def mill(monkeypatch, **pricing):
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    town, prices = Town(speed=1.0), Pricing(**{"tariff": tariff(energy=ENERGY_PRICE)} | pricing)
    async with (
        town.playing(20_000, step_s=0.25),
        open_shop(town, msgspec.structs.replace(MILL, pricing=prices)) as shop,
        town_kiosk(town, "mill") as at,
    ):
        yield town, shop, at


async def plug_in_after_a_neighbour(shop, at):
    """Return the sales of a visitor, and of a neighbour who pays later but plugs in first."""
    anna = await pay(at, "anna")
    await at.town.clock.sleep(70)
    ben = await pay(at, "ben", outlet="right")
    await plug(shop, "right")
    await until_charging(at, ben)
    await plug(shop)
    return anna, ben


async def leave_in_account(at, amount):
    wallet, deadline_us = at.kiosk._buyer.runtime.wallet, at.town.clock.now_us() + 10_000_000
    owner = key_of("owner").public_key
    await wallet.pay(owner, GRANT - amount, digest=bytes(32), deadline_us=deadline_us)


async def test_load_from_another_car_does_not_raise_the_price_for_the_sites_own_kiosk(monkeypatch):
    kiosk = encode_address(key_of("kiosk").public_key, network="town")
    async with mill(monkeypatch, kiosks=(kiosk,)) as (town, shop, at):
        anna, _ = await plug_in_after_a_neighbour(shop, at)
        async with town.clock.timeout(60):
            await until_charging(at, anna)
        assert anna.purchases.latest.terms.tariff.elements[0].price == ENERGY_PRICE


async def test_charge_waits_until_the_price_falls_back_to_the_one_shown(monkeypatch):
    async with mill(monkeypatch) as (town, shop, at):
        anna, ben = await plug_in_after_a_neighbour(shop, at)
        await town.clock.sleep(700)
        assert (anna.purchases.energy_wh, reason_of(anna.obstacle)) == (0, Reason.PRICE_CHANGED)

        ben.stop()
        await until_charging(at, anna)
        assert anna.purchases.latest.terms.tariff.elements[0].price == ENERGY_PRICE


async def test_page_tells_the_visitor_that_charging_waits_for_the_price_to_fall(
    monkeypatch, tmp_path
):
    async with (
        mill(monkeypatch) as (town, shop, at),
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await phone.load("/at/mill/left")
        await phone.tap(code=await at.cards.issue(GRANT // 4))
        await town.clock.sleep(70)
        ben = await pay(at, "ben", outlet="right")
        await plug(shop, "right")
        await until_charging(at, ben)
        await plug(shop)
        await phone.until("Your car charges when it falls again.")


@pytest.mark.parametrize(
    "conditions", slow_after(1, [{}, {"from_s": 60}]), ids=["start fee", "late fee"]
)
async def test_charge_cut_short_by_low_kiosk_funds_pays_no_fee_twice(monkeypatch, conditions):
    fee = Element(kind=ElementKind.FLAT, price=200, **conditions)
    prices = Tariff(elements=(*tariff(energy=ENERGY_PRICE).elements, fee))
    async with mill(monkeypatch, tariff=prices, load_percent=0) as (town, shop, at):
        await leave_in_account(at, GRANT // 4 + 400)
        await pay(at, "stranger", outlet="right")
        await town.clock.sleep(3)
        anna = await pay(at, "anna")
        await plug(shop)
        await town.clock.sleep(600)
        anna.stop()
        await anna.is_over.wait()

        usage = Usage(energy_wh=anna.sale.energy_wh, time_s=anna.sale.time_s)
        assert 0 < anna.sale.paid <= prices.cost(usage)


@pytest.mark.parametrize("spare", slow_after(1, [300, 1]))
async def test_charge_goes_on_although_an_absent_visitors_purchase_ties_up_scarce_kiosk_funds(
    monkeypatch, spare
):
    """The other visitor never plugs in, and so pays nothing."""
    async with mill(monkeypatch, load_percent=0) as (town, shop, at):
        await leave_in_account(at, GRANT // 4 + spare)
        await at.kiosk.quote("mill", "left")  # The visitor has the page open already.
        await pay(at, "stranger", outlet="right")
        await town.clock.sleep(3)
        anna = await pay(at, "anna", card := await at.card())
        await plug(shop)
        await town.clock.sleep(600)
        assert not anna.is_ending
        assert anna.progress.cost > 400

        anna.stop()
        await anna.is_over.wait()
        assert GRANT - await at.cards.balance(card) == town.balance("mill")
