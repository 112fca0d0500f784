"""A card's page is its account, and lists show what each purchase has cost in the end."""

import re
from pathlib import Path

import pytest

from ledger_core.units import US_PER_S
from tangleway.kiosk.desk import BlockCard, CloseCard, JoinCards, PayOutCard
from tangleway.kiosk.web.card_pages import SCANNED_US
from tangleway.kiosk.web.phones import ONCE_S
from tests.support.kiosk.memory_browser import Browser
from tests.support.kiosk.visited_town import CENT, VisitedTown, visited_town

pytestmark = pytest.mark.heavy


async def pay_toll(town: VisitedTown, phone: Browser) -> None:
    await phone.open("/at/gate")
    await phone.tap("Pay the toll")
    await town.until(phone, "The toll is paid")


async def charge(town: VisitedTown, code: str, outlet: str = "left") -> Browser:
    """Return a phone that has paid with a typed card, once its car has charged for a while."""
    phone = town.phone()
    await town.plug(outlet)
    await phone.open(f"/at/mill/{outlet}")
    await phone.tap("Charge for", code=code)
    await town.clock.sleep(40)
    await phone.reload()
    return phone


def euros(cents: int) -> str:
    return f"{cents / 100:.2f} €"


@pytest.mark.parametrize("is_same_card", [True, False])
async def test_first_phone_lists_the_whole_stay_whose_exit_another_has_paid(
    tmp_path: Path, *, is_same_card: bool
) -> None:
    async with visited_town(tmp_path, "square") as town:
        first, second = town.phone(), town.phone()
        code, other = await town.card(1_000), await town.card(1_000)
        await first.open("/at/square")
        await first.tap("Park for", code=code)
        await town.clock.sleep(120)
        await town.restart()
        await town.clock.sleep(120)
        await second.open("/exit/square")
        await second.tap("Show my parking session", code=code)
        address, fields = second.filled("Pay and open")
        await second.open(address, fields | {"code": "" if is_same_card else other})
        await town.until(second, "Nothing is due")

        by_other = 1_000 - await town.cents_on(other)
        total = euros(1_000 - await town.cents_on(code) + by_other)
        await first.open("/at/square")
        (row,) = first.page.rows
        assert total in row.text
        await first.open(row.address)
        await town.until(first, f"Total {total}")
        account = await first.open(f"/card/{code}")
        assert (f"another card paid {euros(by_other)}" in account) is not is_same_card


async def test_account_reaches_the_first_of_eleven_purchases_with_its_refund(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "gate") as town:
        phone = await town.phone_with(await town.card(5_000))
        await pay_toll(town, phone)
        await town.refund("gate", 100)
        await phone.open("/at/gate")
        await town.until(phone, "You got 1.00 € back. Credit note")
        for _ in range(10):
            await pay_toll(town, phone)
        assert "You got" not in await phone.open("/at/gate")

        assert "Your card holds 23.50 €" in await phone.follow("All purchases and receipts")
        *purchases, refund = phone.page.rows
        assert [each.text.endswith("2.50 € Receipt") for each in purchases] == [True] * 11
        assert "1.00 €" in await phone.open(refund.address)
        assert "Credit note" in phone.text


async def test_page_of_a_remembered_card_does_not_expire_and_another_asks_for_the_code(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "gate") as town:
        own, borrowed = await town.phone_with(code := await town.card(500)), town.phone()
        for phone in (own, borrowed):
            await phone.open(f"/card/{code}")
        town.clock._now_us += SCANNED_US + US_PER_S
        assert "Your card holds 5.00 €" in await own.reload()
        assert "holds" not in await borrowed.reload()
        assert "Your card holds 5.00 €" in await borrowed.tap("Show", code=code)


async def test_second_and_third_phone_find_the_receipt_of_a_charge(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        await charge(town, code := await town.card(1_000))
        second, third = town.phone(), town.phone()
        await second.open("/at/mill/left")
        await second.tap("Show the charge", code=code)
        await second.tap("Stop")
        await town.until(second, "Charge again")
        await town.plug(is_in=False)
        total = f"Total {euros(1_000 - await town.cents_on(code))}"

        await second.open("/at/mill/left")
        await second.follow("Receipt")
        await town.until(second, total)
        await third.open("/at/mill/left")
        await third.follow("Purchases and receipts")
        await third.tap("Show", code=code)
        assert total in await third.follow("Receipt")


async def test_search_at_another_outlet_leads_to_the_cards_own_charge(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        own = await charge(town, code := await town.card(1_000))
        await charge(town, await town.card(1_000), "right")
        phone = town.phone()
        await phone.open("/at/mill/right")
        await phone.tap("Show the charge", code=code)
        assert phone.page.address == own.page.address


async def test_card_whose_money_is_on_hold_names_the_hold_and_is_not_called_empty(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "mill", "gate") as town:
        await charge(town, code := await town.card(1_000))
        phone = await town.phone_with(code)
        texts = [await phone.open("/card"), await phone.open("/at/gate")]
        texts.append(await phone.tap("Pay the toll", code=code))
        for text in texts:
            assert "10.00 € is on hold for mill, outlet left, until that purchase ends" in text
            assert "empty" not in text
            assert "holds nothing" not in text


async def test_hold_of_a_charge_whose_site_is_gone_names_its_latest_end(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await charge(town, code := await town.card(1_000))
        town.town.network.carry = lambda *_, **__: None
        await phone.tap("Stop")
        await town.clock.sleep(120)
        assert "It only waits for its bill, at most until" in await phone.open(f"/card/{code}")


async def test_receipts_and_a_parked_car_follow_the_money_of_a_lost_card(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "square", "gate") as town:
        lost, new = await town.card(1_000), await town.card(100)
        phone = await town.phone_with(lost)
        await pay_toll(town, phone)
        await phone.open("/at/square")
        await phone.tap("Park for")
        await town.until(phone, "I am at the exit")
        await town.staff(BlockCard(card=lost))
        await town.staff(JoinCards(card=lost, into=new))

        assert "have moved to another card" in await phone.open(f"/card/{lost}")
        assert not phone.page.rows
        owner = town.phone()
        assert "6.00 € is on hold for square" in await owner.open(f"/card/{new}")
        assert "Total 2.50 €" in await owner.follow("Receipt")
        await owner.open("/exit/square")
        await owner.tap("Show my parking session", code=new)
        await owner.tap("I am at the exit")
        await town.until(owner, "Nothing is due")


def account_of(phone: Browser) -> list[str]:
    """Return the sums of a card's account, the balance last."""
    return re.findall(r"<td>([+-]?[\d.]+)\s€</td>", phone.page.html)


async def test_account_adds_up_with_a_pay_out_a_join_and_a_closing(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "gate") as town:
        lost, new = await town.card(1_000), await town.card(100)
        phone = await town.phone_with(lost)
        await pay_toll(town, phone)
        await town.staff(PayOutCard(card=lost, amount=150 * CENT))
        await phone.open("/card")
        assert account_of(phone) == ["+10.00", "-1.50", "-2.50", "6.00"]

        number = (await town.staff(JoinCards(card=lost, into=new))).number
        assert f"To card # {number}" in await phone.reload()
        assert account_of(phone) == ["+6.00", "-6.00", "0.00"]

        await town.staff(CloseCard(card=new))
        page = await phone.open(f"/card/{new}")
        assert account_of(phone) == ["+10.00", "+1.00", "-1.50", "-7.00", "-2.50", "0.00"]
        assert f"Prepaid card # {number}" in page
        assert "its rest of 6.00 €" in page
        assert f"Card # {number} closed" in page
        assert "This phone now pays with another card" in page


@pytest.mark.parametrize("way", ["scanned", "typed", "joined"])
async def test_charge_that_a_cards_page_lists_is_stopped_without_the_code(
    tmp_path: Path, way: str
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        await charge(town, code := await town.card(1_000))
        phone = town.phone()
        if way == "scanned":
            await phone.open(f"/card/{code}")
        elif way == "typed":
            await phone.open("/card")
            await phone.tap("Show", code=code)
        else:
            await town.staff(JoinCards(card=code, into=(new := await town.card(100))))
            await (phone := await town.phone_with(new)).open("/card")
        assert phone.page.links["Show the charge"] == phone.page.links["Show"]
        await phone.follow("Show")
        await phone.tap("Stop")
        assert phone.page.state in {"stopping", "settling", "paid"}

        await town.until(phone, "Charge again")
        await phone.open("/at/mill/right")
        assert ("Code on your prepaid card" in phone.text) is (way != "joined")


async def test_stop_on_a_phone_without_the_card_is_carried_out_once_its_code_is_typed(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        own = await charge(town, code := await town.card(1_000))
        await charge(town, other := await town.card(1_000), "right")
        phone, stranger = town.phone(), town.phone()
        for each in (phone, stranger):
            await each.open(own.page.address)
            assert "The charge is not stopped yet" in await each.tap("Stop")
        await stranger.tap("Stop", code=other)
        assert "not known here" in await phone.tap("Stop", code="7KQM")
        assert not any(each.is_ending for each in town.kiosk._live.values())

        await phone.tap("Stop", code=code)
        assert phone.page.state in {"stopping", "settling", "paid"}


async def test_card_stays_remembered_when_it_is_scanned_again(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "gate") as town:
        phone = await town.phone_with(code := await town.card(500))
        await phone.open(f"/card/{code}")
        await phone.tap("Use it on this phone")
        town.clock._now_us += (ONCE_S + 1) * US_PER_S
        assert "Your card holds 5.00 €" in await phone.open("/card")


async def test_scan_list_and_receipt_say_that_the_card_has_run_out(tmp_path: Path) -> None:
    reason = "The money on your card ran out"
    async with visited_town(tmp_path, "mill") as town:
        phone = await charge(town, await town.card(80))
        await town.clock.sleep(90)
        await town.until(phone, "Charge again")
        await phone.open("/at/mill/left")
        assert phone.page.panel.index(reason) < phone.page.panel.index("Charge for")
        assert reason in phone.page.rows[0].text
        await phone.follow("Receipt")
        assert reason in await town.until(phone, "Total")
        await phone.open("/at/mill/right")
        assert reason not in phone.page.panel


async def test_ended_charge_does_not_call_an_unblocked_card_blocked(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await charge(town, code := await town.card(1_000))
        for is_blocked in (True, False):
            await town.staff(BlockCard(card=code, is_blocked=is_blocked))
        assert "Staff had blocked your card" in await town.until(phone, "Charge again")


async def test_receipt_leads_back_to_the_cards_page_and_is_saved_without_its_address(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "gate") as town:
        await pay_toll(town, await town.phone_with(code := await town.card(500)))
        await town.clock.sleep(10)
        await (phone := town.phone()).open(f"/card/{code}")
        await phone.follow("Receipt")
        number = phone.page.address.split("/")[2]

        assert "Total 2.50 €" in await phone.follow("Save as a file")
        assert not re.search(f"{number}|href=|src=", phone.page.html)
        phone.back()
        assert "Your card holds 2.50 €" in await phone.follow("Back")
