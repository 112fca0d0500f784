"""The pages about linked badges say what is stored, however often a visitor taps."""

import datetime as dt
import random
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from ledger_core import TOKEN, TOKENS
from ledger_core.units import US_PER_S
from tangleway.kiosk.desk import BlockCard, JoinCards
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.web.link_pages import parse_limit
from tangleway.kiosk.web.phones import ONCE_S
from tests.support.kiosk.memory_browser import Browser
from tests.support.kiosk.visited_town import CENT, EURO, VisitedTown, visited_town

pytestmark = pytest.mark.heavy


async def show_badge(town: VisitedTown, phone: Browser, badge: str, limit: str = "5") -> str:
    """Ask for a link and hold up a badge; return the question whether it was the visitor's."""
    await phone.open("/at/mill/left")
    await phone.tap("Link a card or car", limit=limit)
    await town.hold_up(badge)
    return await phone.reload()


async def link(town: VisitedTown, phone: Browser, badge: str, name: str = "") -> None:
    await show_badge(town, phone, badge)
    assert "It is linked" in await phone.tap("Yes, that was mine", name=name)


async def charge_with(town: VisitedTown, badge: str) -> int:
    """Charge for a while with a badge, and return the cost. [base units]"""
    await town.plug()
    assert not (await town.hold_up(badge)).error
    (live,) = town.kiosk.sales.running_for(town.ids.hash_of(badge))
    await town.clock.sleep(40)
    await town.plug(is_in=False)
    await live.is_over.wait()
    return live.sale.paid


async def test_badge_moves_to_a_new_card_only_with_the_code_of_the_old_one(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        old, new, unrelated = [await town.card(1_000) for _ in range(3)]
        await link(town, await town.phone_with(old), "04A1")
        await link(town, phone := await town.phone_with(new), "04A1")
        assert "The other prepaid card may pay instead of this one" in phone.text

        for code in (unrelated, new, "no code"):
            page = await phone.tap("Move the link to this card", other_code=code)
            assert "This is not the code of the other prepaid card" in page
        assert len(await town.ids.allowances(town.ids.hash_of("04A1"))) == 2

        page = await phone.tap_twice("Move the link to this card", other_code=old)
        assert "Your change is saved" in page
        assert "other prepaid card" not in page
        paid = await charge_with(town, "04A1") // CENT
        assert paid > 0
        assert (await town.cents_on(old), await town.cents_on(new)) == (1_000, 1_000 - paid)


async def test_remove_all_works_after_the_phone_has_forgotten_the_card(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = town.phone()
        await phone.open(f"/card/{await town.card(1_000)}")
        await phone.tap("Use it on this phone")
        for badge in ("04A1", "04B2"):
            await link(town, phone, badge)
        await phone.open("/at/mill/left")
        town.clock._now_us += (ONCE_S + 1) * US_PER_S

        assert "Remove these links?" in await phone.tap("Remove all (2)")
        assert "Your cards and cars are unlinked" in await phone.tap_twice("Yes, remove")
        await town.plug()
        for badge in ("04A1", "04B2"):
            assert "linked to no prepaid card" in (await town.hold_up(badge)).error


async def test_link_is_confirmed_after_a_double_tap_a_reload_back_and_a_restart(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(await town.card(1_000))
        await show_badge(town, phone, "04A1")
        assert "It is linked" in await phone.tap_twice("Yes, that was mine")
        assert "It is linked" in await phone.reload()
        await town.restart()
        assert "It is linked" in await phone.reload()


@pytest.mark.parametrize(
    ("first", "second", "result"),
    [("Yes", "No", "It is linked"), ("No", "Yes", "because you said that it was not yours")],
)
async def test_later_answer_on_the_old_question_shows_what_the_first_has_done(
    tmp_path: Path, first: str, second: str, result: str
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(await town.card(1_000))
        await show_badge(town, phone, "04A1")
        later = phone.filled(second)
        assert result in await phone.tap(first)
        assert result in await phone.open(*later)


async def test_request_that_runs_out_says_so_and_a_forgotten_card_claims_nothing(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = town.phone()
        await phone.open(f"/card/{await town.card(1_000)}")
        await phone.tap("Use it on this phone")
        await show_badge(town, phone, "04A1")
        town.clock._now_us += 121 * US_PER_S
        assert "because the time ran out" in await phone.tap("Yes, that was mine")
        town.clock._now_us += ONCE_S * US_PER_S
        assert "linked" not in await phone.reload()
        assert "Show my card and its links" in phone.page.links


async def test_badges_are_told_apart_and_removing_one_asks_and_names_it(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(await town.card(1_000))
        await link(town, phone, "04A1", name="Anna's <key>")
        await link(town, phone, "04B2")
        await phone.open("/card")
        named, other = (each.link_code for each in phone.page.forms if each.link_code)
        assert named != other

        question = await phone.tap("Remove it")
        assert f"Linked card {named} Anna's <key>" in question
        assert other not in question
        assert (await town.ids.payer_of("04A1"))[0]
        assert f"Removed: {named}." in await phone.tap("Yes, remove")
        assert [bool((await town.ids.payer_of(each))[0]) for each in ("04A1", "04B2")] == [
            False,
            True,
        ]


async def test_limit_and_name_are_changed_on_the_cards_page_without_a_tap(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        await link(town, await town.phone_with(code := await town.card(1_000)), "04A1", name="Van")
        await (phone := town.phone()).open(f"/card/{code}")
        assert "This sum is unclear" in await phone.tap("Save", limit="1,000", name="Bus")
        assert (await town.ids.payer_of("04A1"))[1] == 5 * TOKEN

        page = await phone.tap("Save", limit="7,5")
        assert "Your change is saved" in page
        assert "Bus" in page
        assert (await town.ids.payer_of("04A1"))[1] == 750 * CENT


@pytest.mark.parametrize("limit", ["0.20", "0.80"])
async def test_scan_says_that_the_daily_limit_has_ended_a_charge(
    tmp_path: Path, limit: str
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(await town.card(1_000))
        await show_badge(town, phone, "04A1", limit)
        await phone.tap("Yes, that was mine")
        await town.plug()
        await town.hold_up("04A1")
        (live,) = town.kiosk.sales.running_for(town.ids.hash_of("04A1"))
        await live.is_over.wait()
        await phone.open("/at/mill/left")
        assert "had reached its daily limit" in phone.page.panel


async def test_question_and_confirmation_show_the_daily_limit(tmp_path: Path) -> None:
    async with visited_town(tmp_path, "mill") as town:
        phone = await town.phone_with(await town.card(1_000))
        await phone.open("/at/mill/left")
        assert "This sum is unclear" in await phone.tap("Link a card or car", limit="1,000")
        assert "up to 1,000.00 € a day" in await show_badge(town, phone, "04A1", "1000")
        assert "of at most 1,000.00 €" in await phone.tap("Yes, that was mine")


@pytest.mark.parametrize("typed", ["1,000", "1.000", "12,500 €", "1,000.50", "1 000", "0.001"])
def test_ambiguous_daily_limit_is_refused(typed: str) -> None:
    with pytest.raises(ReservationDeclinedError, match="this sum is unclear"):
        parse_limit(typed, EURO)


def test_daily_limit_with_up_to_two_decimals_is_read_as_typed() -> None:
    chance = random.Random(0)
    for _ in range(200):
        cents = chance.randrange(1, 10 ** chance.randint(1, 6))
        typed = f"{cents // 100}{chance.choice('.,')}{cents % 100:02}"
        assert parse_limit(typed, EURO) == cents * CENT
    assert parse_limit("0.001", TOKENS) == TOKEN // 1_000


async def test_daily_limit_begins_again_at_the_sites_midnight(tmp_path: Path) -> None:
    zone = ZoneInfo("Pacific/Auckland")
    async with visited_town(tmp_path, "mill", time_zone=zone.key) as town:
        now = dt.datetime.fromtimestamp(town.clock.now_us() / US_PER_S, zone)
        evening = (now + dt.timedelta(days=1)).replace(hour=23, minute=57)
        town.clock._now_us = int(evening.timestamp()) * US_PER_S
        await link(town, await town.phone_with(await town.card(1_000)), "04A1")
        paid = await charge_with(town, "04A1")
        assert (await town.ids.payer_of("04A1"))[1] == 5 * TOKEN - paid < 5 * TOKEN
        town.clock._now_us += 180 * US_PER_S
        assert (await town.ids.payer_of("04A1"))[1] == 5 * TOKEN


async def test_badge_follows_the_money_of_a_joined_card_with_its_name_and_spending(
    tmp_path: Path,
) -> None:
    async with visited_town(tmp_path, "mill") as town:
        lost, new = await town.card(1_000), await town.card(100)
        await link(town, phone := await town.phone_with(lost), "04A1", name="Van")
        paid = await charge_with(town, "04A1")
        await town.staff(BlockCard(card=lost))
        assert "This link pays nothing" in await phone.open("/card")
        assert "It pays until" not in phone.text

        await town.staff(JoinCards(card=lost, into=new))
        assert "Linked card" not in await phone.reload()
        assert "Van" in await phone.open(f"/card/{new}")
        assert await town.ids.payer_of("04A1") == (await town.cards.find(new), 5 * TOKEN - paid)
        paid += await charge_with(town, "04A1")
        assert await town.cents_on(new) == 1_100 - paid // CENT
