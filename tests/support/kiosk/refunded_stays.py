"""A visitor's stay, and its refund by the car park."""

from tangleway.runtime import Entry, Refunds, Runtime
from tests.support.kiosk.town_kiosk import TownKiosk
from tests.support.town.town import GRANT, Town

WITHIN_S = 30.0

PARKED_S = 60


async def parked_and_left(at: TownKiosk) -> tuple[str, int]:
    """Let a visitor park for a while; return the card and what was paid."""
    card = await at.card()
    live = await at.park(card)
    await at.town.clock.sleep(PARKED_S)
    live.stop()
    await live.is_over.wait()
    assert live.sale.paid > 0
    assert await at.cards.balance(card) == GRANT - live.sale.paid
    return card, live.sale.paid


async def refund(
    town: Town,
    runtime: Runtime,
    amount: int | None,
    *,
    seller: str = "square",
    entry: Entry | None = None,
) -> None:
    """Refund a seller's sale, by default the latest, as its operator does."""
    given = Refunds(runtime)
    entry = entry or max(await town.entries(seller), key=lambda each: each.changed_at_us)
    await given.give_back(entry, amount, within_s=WITHIN_S)
    await given.close()
