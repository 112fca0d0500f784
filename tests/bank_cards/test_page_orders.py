"""Requests for payment pages, with a provider that only records them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import Mock

from tangleway.kiosk import PrepaidCards
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.provider import PageOrder, PaymentPage
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.sales import BankSales
from tangleway.kiosk.quotes import ShownPrice
from tests.bank_cards.street import SECRET
from tests.market.shopper import shopper
from tests.market.town import Town
from tests.market.town_kiosk import PRICES


class Provider:
    def __init__(self) -> None:
        self.titles: list[str] = []

    async def open_page(self, order: PageOrder) -> PaymentPage:
        self.titles.append(order.title)
        return PaymentPage(order.title, "")


@asynccontextmanager
async def bank_with(provider: Provider) -> AsyncIterator[BankSales]:
    town = Town()
    async with town.playing(limit_s=100), shopper(town, "kiosk") as at:
        cards = PrepaidCards(at.runtime.journal, secret=SECRET)
        payments = BankPayments(at.runtime, provider, cards)
        yield BankSales(Mock(), payments, at.runtime, secret=SECRET)


async def ask(bank: BankSales, name: str, **fields: object) -> BankPayment:
    quote = ShownPrice(seller="square", place="", tariff=PRICES, at_most=1, **fields)
    texts = dict.fromkeys(("key", "currency", "note", "language", "return_address"), "")
    order = PageOrder(title=name, amount=1, until_us=0, **texts)
    return await bank.open_page(name, name, quote, order=order, client=name)


async def test_exits_get_their_pages_first() -> None:
    """Every eighth turn goes to the next client, whatever its rank."""
    async with (
        bank_with(provider := Provider()) as bank,
        asyncio.TaskGroup() as tasks,
        bank._admissions.turn((0, "slow")),
    ):
        for name in ("a", "b", "c"):
            tasks.create_task(ask(bank, name))
        tasks.create_task(ask(bank, "ticket", stay="01", has_no_ticket=True))
        tasks.create_task(ask(bank, "parked", stay="02"))
        for _ in range(10):
            await asyncio.sleep(0)
    assert provider.titles == ["a", "parked", "ticket", "b", "c"]


async def test_no_form_names_the_ticket_of_a_shared_page() -> None:
    """The first phone could otherwise make the driver's ticket look as if it was being paid."""
    async with bank_with(Provider()) as bank:
        payment = await ask(bank, "ticket", stay="01", has_no_ticket=True)
    assert payment.quote.stay not in {"", "01"}
