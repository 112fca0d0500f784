"""Members pay less, by their account or by the word of the site's own kiosk."""

import threading
from contextlib import asynccontextmanager

import msgspec
import pytest
from structlog.testing import capture_logs

from charger_agent.policy import Pricing
from parking_agent import ParkingPricing, TollPricing
from tangleway.basics.own_code import lent_name
from tangleway.buying import CardBuyer, PurchaseOrder
from tangleway.negotiation import Element, ElementKind, Service, Tariff
from tangleway.pricing.buyer_prices import discounted
from tangleway.pricing.settings import PriceGroup
from tangleway.runtime import AgentSettings, BuyerSessions
from tangleway.settings import SettingsError
from tangleway.wallet import encode_address
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import car_park, charger, gate, open_shop, tariff
from tests.support.town.town import LEDGER, key_of


def address(name):
    return encode_address(key_of(name).public_key, network="town")


CLUB = PriceGroup(name="club", discount_percent=20, accounts=(address("anna"),))
CUSTOMERS = {"groups": (CLUB,), "kiosks": (address("carla"),)}


def mill(**changes):
    return charger(
        pricing=Pricing(tariff=tariff(energy=500), published=True, **CUSTOMERS | changes)
    )


@asynccontextmanager
async def card_of(town, name):
    settings = AgentSettings(name=name, network="town", key_file="unused", ledger=LEDGER)
    async with (
        town.runtime(settings, "vehicle") as runtime,
        BuyerSessions.open(runtime) as sessions,
    ):
        yield CardBuyer(runtime, sessions)


async def offered(buyer, seller="mill", **order):
    seller += "@" + key_of(seller).public_key.hex()[:8]
    offer = await buyer.price(PurchaseOrder(seller=seller, time_s=3_600, **order))
    await buyer.decline(offer, "it was only a question")
    return offer.terms.tariff


@pytest.mark.parametrize(
    ("name", "group", "price"),
    [
        ("anna", "", 400),
        ("ben", "", 500),
        ("ben", "club", 500),  # Its own word does not count.
        ("carla", "club", 400),
        ("carla", "", 500),
        ("carla", "nobody", 500),
    ],
)
async def test_group_discount_is_given_only_to_listed_members_or_through_the_sites_own_kiosk(
    town, name, group, price
):
    async with town.playing(), open_shop(town, mill()), card_of(town, name) as buyer:
        prices = await offered(buyer, group=group)
    assert prices.price(ElementKind.ENERGY) == price
    assert (prices.minimum == 0) is (name == "carla"), "only the own kiosk is known"


async def test_a_member_pays_the_lower_price(town):
    async with town.playing(), open_shop(town, mill()) as shop, card_of(town, "anna") as anna:
        purchase = await anna.buy(await anna.ask(PurchaseOrder(seller="mill", energy_wh=5_000)))
        result = await purchase.result()
        await town.until_idle(shop.desk)
    assert result.energy_wh >= 5_000
    assert result.paid == result.energy_wh * 400 // 1_000


async def test_kiosk_gets_the_group_discount_also_when_it_pays_from_a_separate_account_per_car(
    town,
):
    pricing = ParkingPricing(tariff=tariff(time=600, parking_time=600), published=True, **CUSTOMERS)
    async with (
        town.playing(),
        open_shop(town, car_park(pricing=pricing)),
        card_of(town, "carla") as kiosk,
    ):
        car = kiosk.paying_from(kiosk.runtime.wallet_of(key_of("berta")))
        assert (await offered(car, "square", group="club")).price(ElementKind.TIME) == 480


async def test_group_discount_applies_to_tolls(town):
    toll = gate(pricing=TollPricing(classes={"car": 250}, **CUSTOMERS))
    async with town.playing(), open_shop(town, toll), card_of(town, "anna") as anna:
        assert await offered(anna, "gate") == tariff(flat=200)


async def test_changes_to_the_customers_file_affect_prices_without_a_restart(town, tmp_path):
    file = tmp_path / "customers.txt"
    async with (
        town.playing(),
        open_shop(town, mill(customers_file=str(file))),
        card_of(town, "ben") as ben,
    ):
        prices = [await offered(ben)]
        file.write_text(f"# members\nmistyped club\n{address('ben')} club  # Ben\n")
        prices.append(await offered(ben))
        file.write_text(f'address;group\r\n{address("ben")};"Club";\r\n')
        prices.append(await offered(ben))
        file.write_text("")
        prices.append(await offered(ben))
    assert [each.price(ElementKind.ENERGY) for each in prices] == [500, 400, 400, 500]


def half_for_members_at_left(request):
    if (request.address, request.group, request.place) == (address("anna"), "club", "left"):
        return discounted(request.tariff, 50)
    return None


def in_euros_by_mistake(request):
    return Tariff(elements=(Element(kind=ElementKind.ENERGY, price=0.39),))


@pytest.mark.parametrize(("name", "price"), [("anna", 200), ("ben", 500)])
async def test_custom_price_function_can_set_member_prices(town, name, price):
    site = mill(hook=f"{__name__}:half_for_members_at_left")
    async with town.playing(), open_shop(town, site), card_of(town, name) as buyer:
        assert (await offered(buyer)).price(ElementKind.ENERGY) == price


async def test_expected_cost_of_a_small_order_leaves_out_the_advance_that_comes_back(town):
    async with town.playing(), open_shop(town, mill()), card_of(town, "ben") as buyer:
        seller = "mill@" + key_of("mill").public_key.hex()[:8]
        offer = await buyer.price(PurchaseOrder(seller=seller, energy_wh=60))
        await buyer.decline(offer, "it was only a question")

    assert offer.terms.tariff.minimum > offer.expected == 30


async def test_hanging_negotiate_function_gives_no_discount_and_does_not_block_the_seller(
    town, monkeypatch
):
    monkeypatch.setattr("tangleway.basics.own_calls.ANSWER_TIMEOUT_S", 0.01)
    released = threading.Event()
    with lent_name(lambda _: released.wait()) as name, capture_logs() as lines:
        site = charger(pricing=Pricing(tariff=tariff(energy=500), negotiate=name))
        async with town.playing(), open_shop(town, site), shopper(town) as anna:
            adverts = await anna.runtime.discovery.find("charger", within_s=5)
            ((_, session),) = await anna.desk.call(Service.CHARGE, CHARGE, adverts)
            answers = [await session.counter(tariff(energy=bid)) for bid in (460, 470)]
    released.set()
    assert [terms.tariff.price(ElementKind.ENERGY) for terms in answers] == [500, 500]
    assert sum("pricing.negotiate failed" in line["event"] for line in lines) == 1


async def test_faulty_price_function_falls_back_to_the_group_price_and_is_logged(town):
    site = mill(hook=f"{__name__}:in_euros_by_mistake")
    with capture_logs() as lines:
        async with town.playing(), open_shop(town, site), card_of(town, "anna") as anna:
            assert (await offered(anna)).price(ElementKind.ENERGY) == 400
    assert any("pricing.hook failed" in line["event"] for line in lines)


async def test_price_function_that_cannot_be_imported_prevents_startup(town):
    with pytest.raises(SettingsError, match="add its folder to PYTHONPATH"):
        async with town.playing(), open_shop(town, mill(hook="no_such_module:price")):
            pass


async def test_syntax_error_in_the_price_functions_module_is_reported_at_startup(
    town, tmp_path, monkeypatch
):
    (tmp_path / "broken_prices.py").write_text("def price(:\n")
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(SettingsError, match=r"SyntaxError.*correct its module"):
        async with town.playing(), open_shop(town, mill(hook="broken_prices:price")):
            pass


async def test_a_group_can_charge_for_free(town):
    site = mill(groups=(msgspec.structs.replace(CLUB, discount_percent=100),))
    async with town.playing(), open_shop(town, site) as shop, card_of(town, "anna") as anna:
        purchase = await anna.buy(await anna.ask(PurchaseOrder(seller="mill", energy_wh=5_000)))
        result = await purchase.result()
        await town.until_idle(shop.desk)
    assert (result.energy_wh >= 5_000, result.paid) == (True, 0)


def test_mistyped_address_or_duplicate_group_name_is_refused():
    with pytest.raises(ValueError, match=r"an address in pricing\.groups"):
        mill(kiosks=(address("carla")[:-1],))
    with pytest.raises(ValueError, match="its own name"):
        mill(groups=(CLUB, msgspec.structs.replace(CLUB, accounts=())))
