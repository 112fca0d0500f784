"""Visitors whose purchases a kiosk refuses, and the records that they leave."""

from tangleway.kiosk.cards.book import RESERVATION_NOTE
from tests.support.kiosk.stored_sales import saved_sales
from tests.support.kiosk.town_kiosk import SAME_PRICE, TownKiosk
from tests.support.town.shops import car_park

SQUARE = car_park(pricing=SAME_PRICE, bays=4)
DAY_S = 86_400


async def empty_card(at: TownKiosk) -> str:
    """Return a card that holds nothing."""
    card = await at.card()
    await at.cards.join(card, into=await at.card(), by="staff")
    return card


async def refused(at: TownKiosk, number: str, card: str) -> None:
    """Try to park with a card, and wait until the kiosk has done its work for the sale."""
    shown = await at.kiosk.quote("square", "", time_s=3_600)
    live = await at.kiosk.begin(number, card, shown)
    assert live is not None
    while at.kiosk.live(number) is not None:
        await at.town.clock.sleep(0.1)
    assert live.sale.reason == "this card holds nothing"


async def records(at: TownKiosk) -> list[set[str]]:
    """Return the numbers of the sales and reservations in the journal."""
    journal = at.cards._journal
    reservations = {
        name.removeprefix(RESERVATION_NOTE) for name in await journal.notes(RESERVATION_NOTE)
    }
    return [{each.number for each in saved_sales(journal)}, reservations]
