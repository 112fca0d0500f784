"""A visitor who has mistyped something reads why, and corrects it in the same form."""

import re
from http import HTTPStatus
from pathlib import Path

import pytest

from tangleway.kiosk.offers.quotes import FORM_US
from tangleway.kiosk.sales.saved_sales import SaleStage
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import Phone, phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town
from tests.unit.tangleway.kiosk.web.visiting import WRONG, visiting

pytestmark = pytest.mark.heavy


def asks_again(phone: Phone, reason: str, typed: str) -> bool:
    """Return whether a page has a reason, and after it a field with what was typed."""
    field = rf'<input name="(code|limit)"[^>]* value="{re.escape(typed)}"'
    return re.search(rf"{re.escape(reason)}.*{field}", phone.text, re.DOTALL) is not None


@pytest.mark.parametrize("page", ["/at/mill/left", "/at/square"])
async def test_a_mistyped_code_is_corrected_in_the_same_form(
    town: Town, tmp_path: Path, page: str
) -> None:
    async with visiting(town, tmp_path) as (at, phone):
        await phone.load(page)
        await phone.tap(code=WRONG, remember="on")
        assert asks_again(phone, "This code is not known here: check it.", WRONG)
        assert 'name="remember" checked' in phone.text
        await phone.tap(code=" ")
        assert "Type the code on your prepaid card." in phone.text
        assert ('aria-current="true">1 h' in phone.text) is ("hours" in page)
        await phone.tap(code=await at.cards.issue(GRANT))
        assert "/sale/" in phone.address


async def test_exit_payment_can_be_retried_after_a_mistyped_code(
    town: Town, tmp_path: Path
) -> None:
    """The card has used up its money, so the visitor types the code of another one."""
    async with town.playing(limit_s=100_000), open_shop(town, car_park(pricing=SAME_PRICE)) as shop:
        async with town_kiosk(town, "square") as at:
            code = await at.cards.issue(GRANT)
            live = await at.park(await at.cards.find(code) or "")
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            while (sale := await at.kiosk.sale(live.sale.number)).stage is not SaleStage.ENDED:
                await town.clock.sleep(0.1)
            assert sale is not None
            await phone.load("/at/square")
            await phone.tap(code=code)
            await phone.load("/at/square")
            await phone.until("You owe")
            await phone.tap(code=WRONG)
            assert asks_again(phone, "This code is not known here: check it.", WRONG)
            assert "You owe" in phone.text
            await phone.tap(code=await at.cards.issue(GRANT))
            await phone.until("Nothing is due")
            assert not shop.backend.cars


async def test_unknown_scanned_card_code_can_be_corrected_by_typing(
    town: Town, tmp_path: Path
) -> None:
    async with visiting(town, tmp_path) as (at, phone):
        await phone.load(f"/card/{WRONG}")
        assert asks_again(phone, "This code is not known here: check it.", WRONG)
        await phone.tap(code=WRONG)
        assert asks_again(phone, "This code is not known here: check it.", WRONG)
        assert "Now scan the code" in await phone.tap(code=await at.cards.issue(GRANT))


async def test_mistyped_daily_limit_is_asked_for_again_and_a_decimal_comma_is_accepted(
    town: Town, tmp_path: Path
) -> None:
    """The keyboards of many phones have a comma in place of the point."""
    async with visiting(town, tmp_path) as (at, phone):
        await phone.load(f"/card/{await at.cards.issue(GRANT)}")
        await phone.tap(remember="on")
        await phone.load("/at/mill/left")
        for limit in ("ten", "0"):
            await phone.tap(to="/at/mill/left/link", limit=limit)
            assert "<details open>" in phone.text
            assert asks_again(phone, ": ", limit)
        shown = await phone.tap(to="/at/mill/left/link", limit="2,5")
        assert "hold your card to the reader" in shown


async def test_expired_form_asks_to_check_the_price_and_then_works(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The browser has kept the page since yesterday."""
    async with visiting(town, tmp_path) as (at, phone):
        code = await at.cards.issue(GRANT)
        await phone.load("/at/mill/left")
        late_us = town.clock.now_us() + FORM_US + 1
        with monkeypatch.context() as later:
            later.setattr(at.kiosk, "now_us", lambda: late_us)
            await phone.tap(code=code)
        assert asks_again(phone, "This page was too old: check the price, then tap again.", code)
        await phone.tap(code=code)
        assert "/sale/" in phone.address


async def test_going_back_after_a_purchase_allows_paying_with_another_card(
    town: Town, tmp_path: Path
) -> None:
    async with visiting(town, tmp_path) as (at, phone):
        first, second = await at.cards.issue(GRANT), await at.cards.issue(GRANT)
        page, address = await phone.load("/at/mill/left"), phone.address
        await phone.tap(code=first)
        await phone.tap(do="stop")
        await phone.until("Charge again")
        phone.text, phone.address = page, address
        await phone.tap(code=second)
        assert asks_again(phone, "check the price, then tap again.", second)
        await phone.tap(code=second)
        await phone.until('value="stop"')


async def test_no_page_is_a_dead_end(town: Town, tmp_path: Path) -> None:
    """An address is mistyped, or a button was tapped twice."""
    async with visiting(town, tmp_path) as (_, phone):
        for page in ("/at/mil/left", "/sale/none", "/forget"):
            async with phone.session.get(phone.settings.address + page) as answer:
                assert answer.status in {HTTPStatus.NOT_FOUND, HTTPStatus.METHOD_NOT_ALLOWED}
                assert "scan the code" in await answer.text()
        await phone.load("/at/mill/left")
        await phone.tap(to="/at/mill/left/confirm")
        assert '<a href="/at/mill/left">Back</a>' in phone.text
        assert '<a href="/at/mill/none">Try again</a>' in await phone.load("/at/mill/none")
