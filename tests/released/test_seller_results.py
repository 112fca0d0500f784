"""Sellers that return sentences instead of refusals still work. This also passes in efeec6e3."""

import random
from types import SimpleNamespace

import pytest
from charger_agent.trade import ChargingTrade
from tangleway.channels import DataTrade

from parking_agent import Bay, DevicePorts
from parking_agent.gates.toll_seller import TollGateSeller
from tangleway.negotiation import Cause, CodedReason, Needs, PlaceTakenReason, Service, State
from tangleway.runtime import BaseSeller, ManualClock, PlaceAccess, PlaceOffers, RefusalTexts
from tests.support.dialogues.memories import agreed, memory_of
from tests.support.town import shops
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.town import Town

DEVICE_CALLS = ("open", "arrived", "deliver", "pause", "read", "end", "free")

CLOSED = CodedReason("closed for lunch", Cause.CLOSED)


class Lunch:
    """Refuses the first request and the first acceptance."""

    is_eating = is_washing_up = True

    def quote(self, memory, call, counter):
        was_eating, self.is_eating = self.is_eating, False
        return CLOSED if was_eating else super().quote(memory, call, counter=counter)

    def reserve(self, terms):
        was_washing_up, self.is_washing_up = self.is_washing_up, False
        return "one moment" if was_washing_up else super().reserve(terms)


class Forwarding:
    def __init__(self, *args, **kwargs):
        self.site = ChargingTrade(*args, **kwargs)
        vars(self).update({name: getattr(self.site, name) for name in DEVICE_CALLS})

    def quote(self, memory, call, counter):
        return self.site.quote(memory, call, counter)

    def reserve(self, terms):
        return self.site.reserve(terms)


class WithoutBase(Lunch, Forwarding):
    status = property(lambda _: {})


class OnBaseSeller(Lunch, Forwarding, BaseSeller):
    deliver = read = None  # Each instance has its own.


class WithMixin(Lunch, ChargingTrade):
    pass


class Grandchild(WithMixin):
    def quote(self, memory, call, counter):
        answer = super().quote(memory, call, counter)
        return answer if isinstance(answer, str) or answer.place == "left" else "another outlet"

    def reserve(self, terms):
        return WithMixin.reserve(self, terms).strip()


async def refusal_of_request(anna):
    (advert,) = await anna.runtime.discovery.find("charger", within_s=5)
    session = anna.desk.ask(Service.CHARGE, CHARGE, advert)
    assert await session.offer() is None
    return session.memory.reason, session.memory.cause


@pytest.mark.parametrize("seller", [WithoutBase, OnBaseSeller, WithMixin, Grandchild])
async def test_legacy_seller_can_still_refuse_by_returning_text_and_accept_by_an_empty_string(
    monkeypatch, seller
):
    monkeypatch.setattr(shops, "ChargingSeller", seller)
    town = await Town.of("anna", "mill")
    async with (
        town.playing(),
        shops.open_shop(town, shops.charger()) as shop,
        shopper(town) as anna,
    ):
        assert await refusal_of_request(anna) == (CLOSED, Cause.CLOSED)

        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        assert not await session.accept()
        assert session.memory.reason == "one moment"

        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        assert (await session.result()).state is State.SETTLED
        await town.until_idle(shop.desk)


async def test_legacy_quote_and_reserve_methods_are_called_when_monkeypatched(monkeypatch):
    monkeypatch.setattr(ChargingTrade, "quote", lambda *_: "from the class")
    town = await Town.of("anna", "mill")
    async with (
        town.playing(),
        shops.open_shop(town, shops.charger()) as shop,
        shopper(town) as anna,
    ):
        assert await refusal_of_request(anna) == ("from the class", None)
        shop.backend.reserve = lambda _: "from the instance"
        monkeypatch.undo()
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        assert not await session.accept()
        assert session.memory.reason == "from the instance"


def test_restoring_a_sale_calls_the_overridden_legacy_reserve_method():
    answers = []

    class Channel(DataTrade):
        def reserve(self, terms):
            answers.append(super().reserve(terms))
            return answers[-1]

    channel = Channel(price=1_000, clock=ManualClock(), account=bytes(32))
    channel.channel = "air"
    memory = memory_of(Service.DATA, Needs(messages=10, time_s=60))
    agreed(memory, channel.quote(memory, memory.call, None))
    channel.restore(memory)
    assert answers == [""]


def test_seller_subclass_without_a_quote_method_cannot_be_instantiated():
    with pytest.raises(TypeError, match="abstract"):
        type("Mute", (BaseSeller,), {"deliver": None, "read": None})()


def test_legacy_seller_methods_still_return_refusals_as_strings():
    ports = DevicePorts(clock=ManualClock(), random=random.Random(0))
    gate, memory = (
        TollGateSeller(shops.gate(), ports, account=bytes(32)),
        memory_of(Service.CHARGE, CHARGE),
    )
    refusal = gate.quote(memory=memory, call=memory.call, counter=None)
    assert (type(refusal), refusal) == (str, "this gate does not sell charge")
    assert (gate.reserve(None), gate.defer(None)) == ("", "")
    assert gate.trust(memory) == "this gate does not open while the node is offline"
    assert BaseSeller.trust(SimpleNamespace(), memory) == "this gate trusts nobody"


def test_legacy_place_methods_still_return_refusals_as_strings():
    clock, bay = ManualClock(), Bay("a")
    access = PlaceAccess(RefusalTexts("served", "left"), clock=clock)
    assert access.choices(b"anna", "a", [bay]) == ([bay],)
    bay.reserve(b"sale", until_s=60)
    bay.occupy(b"sale")
    taken = access.choices(b"anna", "a", [bay])
    assert (taken, taken.cause) == ("bay 'a' is occupied", Cause.IN_USE)
    assert isinstance(taken, PlaceTakenReason)

    offers = PlaceOffers("bay", clock, seller=bytes(32), kept_s=60, idle_s=0)
    nothing = {"tariff": None, "limits_of": lambda *_, **__: None, "slice_of": None}
    assert offers.terms(None, Needs(), place="a", **nothing) == "no offer fits this request"
