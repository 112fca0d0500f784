"""A bank asks for 3-D Secure, and its app may return to another browser than the one that paid."""

import pytest

from ledger_core.units import US_PER_DAY
from tests.support.kiosk.bank_card_town import SQUARE, Street, Visitor, open_street
from tests.support.kiosk.stripe_checkout import ASKING_CARD


async def challenged(street: Street, path: str = "/at/mill/left") -> Visitor:
    """Return a browser that shows the bank's question."""
    visitor = await street.visitor()
    await visitor.choose_bank(path)
    assert "3-D Secure" in await visitor.pay(ASKING_CARD)
    return visitor


async def confirm_in_the_banks_app(street: Street, visitor: Visitor) -> Visitor:
    """Return the new browser in which the app opens the kiosk's address."""
    await visitor.tap("Complete", closes="yes")
    (session,) = street.stripe.sessions.values()
    other = await street.visitor()
    await other.visit(session.order["success_url"])
    return other


async def test_nothing_is_sold_until_the_bank_has_its_answer_and_a_failure_can_be_retried(
    street: Street,
) -> None:
    await street.plug()
    visitor = await challenged(street)
    question = visitor.address, visitor.page
    (session,) = street.stripe.sessions.values()
    await street.town.clock.sleep(120)
    assert "No payment has arrived yet" in await visitor.visit(session.order["cancel_url"])
    assert (await street.sale(), await street.stripe.money()) == (None, [])

    visitor.address, visitor.page = question
    assert "unable to authenticate" in await visitor.tap("Fail")
    assert await street.sale() is None
    await visitor.pay(ASKING_CARD)
    await visitor.tap("Complete")
    await street.until_cost(60)
    await visitor.until("kWh")
    await visitor.tap("Stop")
    await visitor.until("Charge again")
    assert await street.stripe.money() == [("succeeded", street.earned())]


async def test_browser_that_the_banks_app_opens_can_stop_and_both_list_the_receipt(
    street: Street,
) -> None:
    await street.plug()
    first = await challenged(street)
    second = await confirm_in_the_banks_app(street, first)
    assert "Have you just paid at mill" in second.text
    await second.tap("Yes, I have paid")
    await street.until_cost(60)
    await second.until("kWh")
    await second.tap("Stop")
    await second.until("Charge again")
    await street.plug(is_in=False)

    assert await street.stripe.money() == [("succeeded", street.earned())]
    for browser in (first, second):
        await browser.load("/at/mill/left")
        await browser.until(f"{street.earned() / 100:.2f} € Receipt")


@pytest.mark.parametrize("days", [0, 1])
async def test_last_digits_find_the_receipt_in_a_new_browser_for_a_day(
    street: Street, days: int
) -> None:
    await street.plug()
    await (await challenged(street)).tap("Complete", closes="yes")
    await street.until_cost(60)
    await street.plug(is_in=False)
    await street.until_ended()
    street.town.clock._now_us += days * US_PER_DAY

    other = await street.visitor()
    await other.load("/at/mill/left")
    assert '<a href="/card?seller=mill&amp;outlet=left">Purchases and receipts' in other.page
    await other.load("/card?seller=mill&outlet=left")
    assert "pays for no car at this outlet" in await other.tap("Show", code="0000")
    assert ("Receipt" in await other.tap("Show", code="4242")) is not bool(days)


async def test_stay_is_paid_in_the_other_browser_and_its_exit_code_finds_the_receipt_later(
    tmp_path,
) -> None:
    async with open_street(tmp_path, SQUARE) as street:
        second = await confirm_in_the_banks_app(street, await challenged(street, "/at/square"))
        await second.tap("Yes, I have paid")
        code = (await second.until("Your exit code is")).split("Your exit code is ")[1][:11]
        await street.until_cost(60)
        await second.tap("I am at the exit")
        await second.until("Nothing is due")
        street.town.clock._now_us += US_PER_DAY

        third = await street.visitor()
        await third.load("/card?seller=square")
        assert f"{street.earned() / 100:.2f} €" in await third.tap("Show", code=code)
        assert "Receipt" in third.text


async def test_unknown_card_code_does_not_ask_for_an_exit_code_at_a_charging_site(
    street: Street,
) -> None:
    text = await (await street.visitor()).load("/card/7KQM-X4PB-9TRV")
    assert "This code is not known here: check it. Code on your prepaid card" in text
