"""Visitors at the entry of a car park, in which others have parked with the same kiosk."""

import pytest

from tangleway.kiosk.sales import ended as past_sales
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town, key_of

pytestmark = pytest.mark.heavy

CARS = 5


async def test_entering_a_car_park_queries_no_ledger_accounts_of_other_parked_cars(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise entering would get slower with each car inside."""
    asked: list[bytes] = []
    ask = town.ledger.account

    async def account(public_key: bytes) -> object:
        asked.append(public_key)
        return await ask(public_key)

    monkeypatch.setattr(town.ledger, "account", account)
    async with (
        town.playing(),
        open_shop(town, car_park(bays=CARS, pricing=SAME_PRICE)),
        town_kiosk(town, "square") as at,
    ):
        parked, seen = [], set()
        for _ in range(CARS):
            asked.clear()
            parked.append(await at.park(await at.card()))
            assert len({*asked} - {key_of("kiosk").public_key}) == 1
            assert not seen & {*asked}
            seen |= {*asked} - {key_of("kiosk").public_key}
        for live in parked:
            live.stop()
        for live in parked:
            await live.is_over.wait()
            assert live.sale.paid > 0
        paid = sum(live.sale.paid for live in parked)
        while town.balance("kiosk") != GRANT - paid:
            await town.clock.sleep(1)


async def test_looking_up_a_parked_car_reads_only_its_own_journal_entry(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise each page would get slower with each car inside after a restart."""
    async with town.playing(), open_shop(town, car_park(bays=CARS, pricing=SAME_PRICE)):
        async with town_kiosk(town, "square") as at:
            cards = [await at.card() for _ in range(CARS)]
            numbers = [(await at.park(card)).sale.number for card in cards]
        async with town_kiosk(town, "square") as at:
            while any(at.kiosk.live(number) is not None for number in numbers):
                await town.clock.sleep(0.1)
            asked = list[str]()
            at.kiosk.journal.read_tables(lambda file: file.set_trace_callback(asked.append))
            sale = await at.kiosk.parked_by(cards[-1], "square")
            assert sale is not None
            assert [f"number = '{sale.number}'" in each for each in asked] == [True]


async def test_old_sale_is_not_deleted_while_its_car_is_still_parked(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with town.playing(), open_shop(town, car_park()):
        async with town_kiosk(town, "square") as at:
            card = await at.card()
            live = await at.park(card)
        async with town_kiosk(town, "square") as at:
            while at.kiosk.live(live.sale.number) is not None:
                await town.clock.sleep(0.1)
        monkeypatch.setattr(past_sales, "SALES_KEPT_US", 0)
        async with town_kiosk(town, "square") as at:
            sale = await at.kiosk.parked_by(card)
            assert sale is not None
            assert await at.kiosk.way_out(sale) is not None
