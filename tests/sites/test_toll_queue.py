"""Cars queue at the toll gate of a site with real processes, and their drivers pay by phone."""

import asyncio
from contextlib import AsyncExitStack
from types import SimpleNamespace

from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import create, passes
from tests.support.kiosk.visitor_phone import phone_of

CARS = 5

BUTTON = "Open the barrier"


async def pay_at_once(owner, count):
    page = SimpleNamespace(address=owner.page, origin=owner.page)
    async with AsyncExitStack() as stack:
        phones = [await stack.enter_async_context(phone_of(page)) for _ in range(count)]
        for phone in phones:
            await phone.load("/at/mill-toll")
            await phone.until("Pay the toll of")
        await asyncio.gather(*(each.tap(code=owner.card) for each in phones))
        await asyncio.gather(*(each.until("The toll is paid") for each in phones))


def pay_early_and_tap(owner):
    async def visit(phone):
        await phone.load("/at/mill-toll")
        await phone.tap(code=owner.card)
        await phone.until(BUTTON)
        await asyncio.to_thread(wait_for, lambda: "not used yet" in owner.do("gate show"), "a pass")
        await asyncio.to_thread(owner.do, "site drive gate")
        await asyncio.to_thread(wait_for, lambda: "has waited" in owner.do("gate show"), "the car")
        assert passes(owner, "gate") == CARS
        assert "The barrier opens" in await phone.tap()

    owner.on_phone(visit)


def test_five_queued_cars_that_pay_at_once_all_pass_and_an_early_payer_taps(tmp_path):
    with owner_in(tmp_path) as owner:
        create(owner, ["toll"])
        owner.start()
        for _ in range(CARS):
            owner.do("site drive gate")
        asyncio.run(pay_at_once(owner, CARS))
        wait_for(lambda: passes(owner, "gate") == CARS, "five passages")

        pay_early_and_tap(owner)
        wait_for(lambda: passes(owner, "gate") == CARS + 1, "the early payer's passage")
