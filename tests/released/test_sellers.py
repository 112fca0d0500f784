"""Sellers that were written against a release sell as they did."""

import random
from types import SimpleNamespace

import pytest
from charger_agent.trade import ChargingTrade
from parking_agent.trade import ParkingTrade
from tangleway.channels import DataTrade

from tangleway.negotiation import Deferral, Refusal, Service, State
from tangleway.runtime import (
    BaseSeller,
    DeliveryState,
    DevicePorts,
    ManualClock,
    SeenCar,
    SellerBackend,
    Trade,
)
from tangleway.runtime.old_names.sellers import as_base_seller
from tangleway.runtime.sessions import trade as protocols
from tests.support.town import shops
from tests.support.town.shopper import CHARGE, PARK, shopper
from tests.support.town.town import Town

USUAL = ("open", "quote", "reserve", "arrived", "deliver", "pause", "read", "end", "free")


@pytest.mark.parametrize("bases", [(), (Trade,), (SellerBackend, protocols.ShowingTrade)])
async def test_seller_written_for_an_old_release_still_sells(monkeypatch, bases):
    """Its optional methods are called; members that only share a name with a hook are not."""
    usual, shown = shops.seller_of, []

    class Released(*bases):
        news = "its own"
        closed = False

        def plugged_in_s(self, terms):
            return 7

        async def show(self, memory):
            shown.append(memory.vouched)

    def seller_of(settings, runtime):
        role, service, seller = usual(settings, runtime)
        released = Released()
        vars(released).update({name: getattr(seller, name) for name in USUAL})
        return role, service, released

    monkeypatch.setattr(shops, "seller_of", seller_of)
    town = await Town.of("anna", "mill")
    async with (
        town.playing(),
        shops.open_shop(town, shops.charger()) as shop,
        shopper(town) as anna,
    ):
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert session.memory.plugged_in_s == 7
        assert await session.begin(22_000)
        assert (await session.result()).state is State.SETTLED
        await town.until_idle(shop.desk)
    assert shown


def test_legacy_optional_protocol_is_used_only_if_the_seller_has_all_its_members():
    """Methods that were merged into one result keep their meaning."""
    seller = as_base_seller(
        SimpleNamespace(
            holds_back=lambda _: True,
            obstacle=lambda _: "too hot",
            served_in=lambda _: b"sale",
            bills_idle=lambda _: True,  # Four more methods belong to it.
            patience_s=2.0,
            claim=None,
        )
    )
    assert seller.delivery_state(None) == DeliveryState(obstacle="too hot", holds_back=True)
    assert seller.seen_car(None) == SeenCar(served_in=b"sale")
    assert seller.patience_s is None
    assert not any((seller.has_places, seller.starts_after_payment, seller.defers_payment))
    assert as_base_seller(seller) is seller
    assert isinstance(seller, BaseSeller)


def test_released_seller_protocols_still_exist_and_support_isinstance():
    """Their oldest names work too."""

    class Gate(protocols.TrustingTrade):
        patience_s = 2.0

        def trust(self, memory):
            return ""

    gate = as_base_seller(Gate())
    assert (gate.patience_s, gate.trust(None), gate.closed(None)) == (2.0, "", None)
    assert isinstance(Gate(), protocols.SupportsOfflineTolls)
    assert not isinstance(Gate(), protocols.SigningTrade)
    assert isinstance(SimpleNamespace(signed=print), protocols.SigningTrade)
    assert not hasattr(protocols, "SupportsAnything")


def test_legacy_optional_method_added_by_a_seller_subclass_is_called():
    class Showing(DataTrade):
        async def show(self, memory):
            pass

        def obstacle(self, terms):
            return "too hot"

    seller = as_base_seller(Showing(price=1_000, clock=ManualClock(), account=bytes(32)))
    assert (seller.has_display, seller.has_places) == (True, False)
    assert as_base_seller(seller).delivery_state(None) == DeliveryState(obstacle="too hot")


async def test_legacy_overrides_in_a_charging_seller_subclass_are_called(monkeypatch):
    held_back = []

    class Site(ChargingTrade):
        def plugged_in_s(self, terms):
            return super().plugged_in_s(terms) or 7

        def holds_back(self, terms):
            held_back.append(super().holds_back(terms))
            return held_back[-1]

    monkeypatch.setattr(shops, "ChargingSeller", Site)
    town = await Town.of("anna", "mill")
    async with (
        town.playing(),
        shops.open_shop(town, shops.charger()) as shop,
        shopper(town) as anna,
    ):
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert session.memory.plugged_in_s == 7
        assert await session.begin(22_000)
        assert (await session.result()).state is State.SETTLED
        await town.until_idle(shop.desk)
    assert False in held_back


async def test_legacy_overrides_in_a_parking_seller_subclass_are_called(monkeypatch):
    class CarPark(ParkingTrade):
        def plugged_in_s(self, terms):
            return super().plugged_in_s(terms) or super().may_have_left_s(terms) or 7

    monkeypatch.setattr(shops, "ParkingSeller", CarPark)
    settings = shops.car_park()
    town = await Town.of("anna", settings.name)
    async with town.playing(), shops.open_shop(town, settings), shopper(town) as anna:
        (session,) = (await anna.offers(Service.PARK, PARK)).values()
        assert session.memory.plugged_in_s == 7


def test_built_in_seller_is_not_wrapped_in_the_legacy_adapter():
    ports = DevicePorts(clock=ManualClock(), random=random.Random(0))
    seller = as_base_seller(ChargingTrade(shops.charger(), ports, account=bytes(32)))
    assert not vars(seller).keys() & {"seen_car", "delivery_state", "offer_or_refuse"}


@pytest.mark.parametrize(
    ("sentence", "refusal", "deferral"),
    [("", None, None), ("later", Refusal("later"), Deferral("later"))],
)
def test_text_from_legacy_trust_method_refuses_credit_but_from_defer_method_grants_it(
    sentence, refusal, deferral
):
    members = {"trust": lambda *_: sentence, "defer": lambda *_: sentence, "closed": print}
    subclass = type("Own", (DataTrade,), members)(price=1, clock=ManualClock(), account=bytes(32))
    for seller in map(as_base_seller, (subclass, SimpleNamespace(patience_s=2.0, **members))):
        assert seller.defers_payment
        assert (seller.trust_or_refuse(None), seller.grant_deferral(None)) == (refusal, deferral)


def test_new_style_seller_subclass_can_extend_a_legacy_subclass():
    class Released(DataTrade):
        def trust(self, memory):
            return super().trust(memory) + " today"

    class New(Released):
        def trust_or_refuse(self, memory):
            return Refusal(super().trust_or_refuse(memory).reason + ": wait")

    seller = as_base_seller(New(price=1, clock=ManualClock(), account=bytes(32)))
    assert seller.trust(None) == "this gate trusts nobody today: wait"
    assert seller.trust_or_refuse(None) == Refusal(seller.trust(None))
