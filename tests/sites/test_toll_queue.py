"""Cars queue at the toll gate of a site with real processes, and their drivers pay by phone."""

import asyncio
from contextlib import AsyncExitStack
from types import SimpleNamespace

from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import create, passes
from tests.support.kiosk.visitor_phone import phone_of

CARS = 5

BUTTON = "Open the barrier"


async def pay_at_once(owner, cards):
    page = SimpleNamespace(address=owner.page, origin=owner.page)
    async with AsyncExitStack() as stack:
        phones = [await stack.enter_async_context(phone_of(page)) for _ in cards]
        for phone in phones:
            await phone.load("/at/mill-toll")
            await phone.until("Pay the toll of")
        await asyncio.gather(*(it.tap(code=code) for it, code in zip(phones, cards, strict=True)))
        assert all("/sale/" in each.address for each in phones), [each.text for each in phones]
        await asyncio.gather(*(each.until("The toll is paid") for each in phones))


def pay_early_and_tap(owner):
    async def visit(phone):
        await phone.load("/at/mill-toll")
        await phone.tap(code=owner.card)
        assert "/sale/" in phone.address, phone.text
        await phone.until(BUTTON)
        await asyncio.to_thread(wait_for, lambda: "not used yet" in owner.do("gate show"), "a pass")
        await asyncio.to_thread(owner.do, "site drive gate")
        await asyncio.to_thread(wait_for, lambda: "has waited" in owner.do("gate show"), "the car")
        assert not passes(owner, "gate")
        assert "The barrier opens" in await phone.tap()

    owner.on_phone(visit)


def test_early_payer_passes_on_a_tap_and_five_queued_cars_that_pay_at_once_all_pass(tmp_path):
    with owner_in(tmp_path) as owner:
        create(owner, ["toll"])
        owner.start()
        pay_early_and_tap(owner)
        wait_for(lambda: passes(owner, "gate") == 1, "the early payer's passage")

        cards = [owner.ask("kiosk card 5")["code"] for _ in range(CARS)]
        for _ in range(CARS):
            owner.do("site drive gate")
        asyncio.run(pay_at_once(owner, cards))
        wait_for(lambda: passes(owner, "gate") == 1 + CARS, "five passages")
