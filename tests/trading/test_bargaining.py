"""Bargaining saves what the settings allow, however many counter-offers a buyer makes."""

import pytest

from tangleway.negotiation import Element, ElementKind, Needs, Service, Tariff
from tangleway.runtime import BuyerSession
from tests.support.town.shopper import CHARGE, PARK, shopper
from tests.support.town.shops import Settings, car_park, charger, open_shop
from tests.support.town.town import Town

ROUNDS = 5
"""Counter-offers that a seller answers in one dialogue."""


async def ask_for_less(session: BuyerSession, kind: ElementKind) -> int:
    """Ask for everything for next to nothing; return the price that is offered then."""
    elements = session.terms.tariff.elements
    terms = await session.counter(
        Tariff(elements=tuple(Element(kind=each.kind, price=1) for each in elements))
    )
    assert terms is not None
    return terms.tariff.price(kind)


@pytest.mark.parametrize(
    ("settings", "service", "needs", "kind"),
    [
        (charger(), Service.CHARGE, CHARGE, ElementKind.ENERGY),
        (car_park(), Service.PARK, PARK, ElementKind.TIME),
    ],
    ids=["charger", "car park"],
)
@pytest.mark.parametrize("restarts_after", [None, 2], ids=["", "restarts"])
async def test_repeated_counter_offers_never_push_the_price_below_the_floor(
    settings: Settings,
    service: Service,
    needs: Needs,
    kind: ElementKind,
    restarts_after: int | None,
) -> None:
    """The first offer sets the floor; after a restart of the seller, its usual price does."""
    town = await Town.of("anna", speed=1)

    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, settings):
            (session,) = (await anna.offers(service, needs)).values()
            first = session.terms.tariff.price(kind)
            rounds = restarts_after or ROUNDS
            prices = [await ask_for_less(session, kind) for _ in range(rounds)]

        async with open_shop(town, settings):
            prices += [await ask_for_less(session, kind) for _ in range(ROUNDS - rounds)]
            await session.withdraw("it was only a question")

    assert len(prices) == ROUNDS
    assert min(prices) == prices[-1] == first * settings.pricing.floor_percent // 100
