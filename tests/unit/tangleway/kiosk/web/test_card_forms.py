"""A card that cannot pay is refused on the form, and two cards can share a payment."""

import asyncio
from pathlib import Path

import pytest

from tangleway.kiosk.desk import BlockCard, CloseCard, JoinCards, PayOutCard
from tests.support.kiosk.memory_browser import Browser
from tests.support.kiosk.stored_sales import all_sales
from tests.support.kiosk.visited_town import CENT, VisitedTown, visited_town

pytestmark = pytest.mark.heavy

FORMS = {"/at/mill/left": "Charge for", "/at/square": "Park for", "/at/gate": "Pay the toll"}

REASONS = {
    "blocked": "This card is blocked",
    "closed": "This card is closed",
    "empty": "This card holds nothing",
    "joined": "have moved to another card",
}


async def spoil(town: VisitedTown, code: str, how: str) -> None:
    requests = {
        "blocked": BlockCard(card=code),
        "closed": CloseCard(card=code),
        "empty": PayOutCard(card=code),
        "joined": JoinCards(card=code, into=await town.card(1)),
    }
    assert not (await town.staff(requests[how])).error


async def at_the_exit(town: VisitedTown, *, cents: int) -> tuple[Browser, str]:
    """Return the phone and the card of a driver who owes 2 €, while the card holds some cents."""
    phone, code = town.phone(), await town.card(1_000)
    await phone.open("/at/square")
    await phone.tap("Park for", code=code)
    await town.until(phone, "I am at the exit")
    await town.clock.sleep(60)
    await town.restart()
    await town.until(phone, "You owe")
    await town.staff(PayOutCard(card=code, amount=(await town.cents_on(code) - cents) * CENT))
    await town.clock.sleep(1_200)
    await phone.reload()
    return phone, code


@pytest.mark.parametrize("how", REASONS)
async def test_unusable_card_is_refused_on_each_form_with_its_reason_and_a_field_for_another(
    tmp_path: Path, how: str
) -> None:
    async with visited_town(tmp_path, "mill", "square", "gate") as town:
        code = await town.card(1_000)
        remembering = await town.phone_with(code)
        phone = town.phone()
        await phone.open(f"/card/{code}")
        await spoil(town, code, how)
        assert REASONS[how] in await phone.tap("Use it on this phone")
        assert REASONS[how] in await phone.open(f"/card/{code}")
        assert phone.page.form_with("Use it on this phone") is None

        for address, button in FORMS.items():
            assert REASONS[how] in await remembering.open(address)
            assert "code" in remembering.page.form_with(button)[0].inputs
            await phone.open(address)
            assert REASONS[how] in await phone.tap(button, code=code)
            assert not all_sales(town.kiosk)
        await phone.tap("Pay the toll", code=await town.card(1_000))
        await town.until(phone, "The toll is paid")


@pytest.mark.parametrize(("fee_cents", "cents"), [(50, 30), (500, 900)])
async def test_card_that_is_too_small_for_the_start_fee_is_refused_on_the_form(
    tmp_path: Path, fee_cents: int, cents: int
) -> None:
    """The second card covers the fee, but the kiosk would pay too much of it in advance."""
    async with visited_town(tmp_path, "mill", fee_cents=fee_cents) as town:
        phone = await town.phone_with(await town.card(cents))
        await phone.open("/at/mill/left")
        if cents > fee_cents:
            await phone.tap("Charge for")
        assert "Your card holds too little for this" in phone.text
        assert not all_sales(town.kiosk)

        await phone.tap("Charge for up to 80.00", code=await town.card(8_000))
        await town.until(phone, "Plug in now")


async def test_purchase_with_too_little_for_the_start_fee_ends_at_once(tmp_path: Path) -> None:
    """A badge has no form that could refuse it."""
    async with visited_town(tmp_path, "mill", fee_cents=50) as town:
        phone = await town.phone_with(code := await town.card(30))
        await town.plug()
        quote = await town.kiosk.quote("mill", "left")
        await town.kiosk.begin("sale", await town.cards.find(code), quote, id_hash="badge")
        await phone.open("/sale/sale")
        assert "seller" not in await town.until(phone, "holds too little", within_s=5)
        assert await town.cents_on(code) == 30


async def test_remembered_card_leaves_a_way_to_type_another(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(own := await town.card(500))
        assert "Charge for up to 5.00 €" in await phone.open("/at/mill/left")
        await phone.follow("Use another card")
        await phone.tap("Charge for up to 80.00", code=(other := await town.card(2_000)))
        await town.until(phone, "Plug in now")
        assert (await town.cents_on(own), await town.cents_on(other)) == (500, 0)


async def test_toll_class_and_choices_survive_a_card_that_is_too_small(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "gate") as town:
        phone = town.phone()
        await phone.open("/at/gate")
        await phone.follow("heavy 7.00 €")
        refusal = await phone.tap("Pay the toll", code=await town.card(300), remember="on")
        assert "That card holds 3.00 €" in refusal
        assert phone.page.forms[0].fields["remember"]
        await phone.tap("Pay the toll of 7.00", code=(code := await town.card(1_000)))
        await town.until(phone, "The toll is paid")
        assert await town.cents_on(code) == 300


async def test_two_typed_cards_share_a_toll_once_although_the_visitor_taps_twice(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "gate") as town:
        phone, first, second = town.phone(), await town.card(300), await town.card(600)
        await phone.open("/at/gate/heavy")
        await phone.tap("Pay the toll", code=first)
        question = await phone.tap("Pay the toll", code=second)
        assert "holds 3.00 €. This one can add 4.00 € to it, and then keeps 2.00 €" in question
        assert await town.cents_on(second) == 600

        await phone.tap_twice("Pay with both cards")
        await town.until(phone, "The toll is paid")
        phone.back()
        await phone.tap("Pay with both cards")
        assert (await town.cents_on(first), await town.cents_on(second)) == (0, 200)
        assert "4.00 € to another card" in await phone.open(f"/card/{second}")
        assert "4.00 € from another card" in await phone.open(f"/card/{first}")


async def test_no_money_moves_to_the_phones_card_unless_both_can_pay(tmp_path: Path) -> None:
    """A false code may have put a thief's card on the phone."""
    async with visited_town(tmp_path, "gate") as town:
        phone = await town.phone_with(await town.card(10))
        await phone.open("/at/gate/heavy")
        await phone.tap("Pay the toll", code=await town.card(300))
        assert list(phone.page.forms[0].buttons) == ["Pay the toll of 7.00 €"]


async def test_second_card_that_covers_the_exit_pays_only_the_debt(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "square") as town:
        phone, own = await at_the_exit(town, cents=50)
        await phone.tap("Pay and open the exit", code=(other := await town.card(1_000)))
        await town.until(phone, "Nothing is due")
        assert await town.cents_on(own) == 50
        assert 795 <= await town.cents_on(other) <= 800


@pytest.mark.parametrize("others", [[180], [60, 180]])
async def test_cards_that_are_too_small_alone_pay_the_exit_together(
    tmp_path: Path, others: list[int]
) -> None:
    async with visited_town(tmp_path, "square") as town:
        phone, own = await at_the_exit(town, cents=100)
        codes = [await town.card(cents) for cents in others]
        for code in codes:
            question = await phone.tap("Pay and open the exit", code=code)
            assert "Your first card holds 1." in question
            assert "Already paid: 0.1" in question
            await phone.tap("Pay with both" if code == codes[-1] else "Add it, and then")
        await town.until(phone, "Nothing is due")
        left = sum([await town.cents_on(each) for each in (own, *codes)])
        assert 195 <= 100 + sum(others) - left <= 205


async def test_scanned_card_adds_only_what_the_exit_lacks(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "square") as town:
        phone, own = await at_the_exit(town, cents=100)
        await phone.open(f"/card/{(other := await town.card(1_000))}")
        await phone.tap_twice("That is my car: move")
        moved = 1_000 - await town.cents_on(other)
        assert 100 <= moved <= 205
        assert await town.cents_on(own) == 100 + moved
        await phone.tap("Pay and open the exit")
        await town.until(phone, "Nothing is due")


async def test_five_phones_pay_their_tolls_with_one_card_at_once(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "gate") as town:
        code, phones = await town.card(2_000), [town.phone() for _ in range(5)]
        for phone in phones:
            await phone.open("/at/gate")
        await asyncio.gather(*(phone.tap("Pay the toll", code=code) for phone in phones))
        for phone in phones:
            await town.until(phone, "The toll is paid")
        assert await town.cents_on(code) == 750


async def test_form_that_is_sent_again_shows_its_sale_although_the_phone_forgets_the_card(
    tmp_path: Path,
) -> None:
    """If it asked for the code, the visitor would pay a second toll."""
    async with visited_town(tmp_path, "gate") as town:
        phone = town.phone()
        await phone.open(f"/card/{await town.card(1_000)}")
        await phone.tap("Use it on this phone")
        await phone.open("/at/gate")
        form = phone.filled("Pay the toll")
        await phone.open(*form)
        await town.until(phone, "The toll is paid")
        assert "The toll is paid" in await phone.open(*form)


async def test_double_tap_does_not_find_the_card_emptied_by_the_first_tap(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "square") as town:
        phone = town.phone()
        await phone.open("/at/square")
        await phone.tap_twice("Park for", code=await town.card(600))
        await town.until(phone, "I am at the exit")
