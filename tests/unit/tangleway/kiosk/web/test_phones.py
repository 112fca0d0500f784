"""A phone knows its visitor's card only as long as the visitor wants, and needs it."""

from pathlib import Path

import pytest

from tangleway.basics.turns import Turns
from tangleway.kiosk.web import phones
from tangleway.kiosk.web.card_pages import SCANNED_US
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import Phone, phone_of
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def knows_card(phone: Phone, path: str) -> bool:
    """Return whether somebody with this phone could buy without typing a code."""
    return "Code on your prepaid card" not in await phone.load(path)


async def charge(at: TownKiosk, phone: Phone, **fields: str) -> None:
    """Buy at the outlet, and stop at once."""
    await phone.load("/at/mill/left")
    assert "<form" in phone.text, phone.text
    await phone.tap(**fields)
    assert "/sale/" in phone.address, phone.text
    await phone.tap(do="stop")
    await phone.until("Charge again")


@pytest.mark.parametrize("is_own", [False, True])
async def test_phone_remembers_a_card_only_if_the_visitor_opts_in(
    town: Town, tmp_path: Path, *, is_own: bool
) -> None:
    """A borrowed phone pays for one charge only."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        await charge(at, phone, code=code, **({"remember": "on"} if is_own else {}))
        assert await knows_card(phone, "/at/mill/left") is is_own
        if is_own:
            await charge(at, phone)
            assert await knows_card(phone, "/at/mill/left")
            assert "Forget my card" in phone.text
        else:
            refused = await phone.tap()
            assert "type the code on your prepaid card" in refused.lower()


async def test_phone_gets_its_own_turn_in_the_request_queue_only_with_a_genuine_card_cookie(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    payers, turn = [], Turns.turn

    def note_payer(turns, client):
        payers.append(client.removeprefix("127.0.0.1/32"))
        return turn(turns, client)

    monkeypatch.setattr(Turns, "turn", note_payer)
    async with (
        town.playing(),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        await phone.load(f"/card/{code}")
        await phone.tap(remember="on")
        await phone.load("/")
        assert (payers[0], payers[-1]) == ("", await at.cards.find(code))

        phone.session.cookie_jar.clear()
        phone.session.cookie_jar.update_cookies({phones.PHONE: "mine", phones.CARD: payers[-1]})
        await phone.load("/")
        assert payers[-1] == ""


async def test_card_cookie_is_removed_on_request_and_expires_after_a_month(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with (
        town.playing(limit_s=1_000_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
        phone_of(settings) as thief,
    ):
        code = await at.cards.issue(GRANT)
        shown = await phone.load(f"/card/{code}")
        assert "Your card holds" in shown
        assert code not in phone.address + shown
        await phone.tap(remember="on")
        assert await knows_card(phone, "/at/mill/left")
        thief.session.cookie_jar.update_cookies(
            {each.key: each.value for each in phone.session.cookie_jar}
        )
        assert await knows_card(thief, "/at/mill/left")
        forget = f"{settings.address}/forget"
        async with phone.session.post(forget, headers={"Origin": settings.origin}) as answer:
            assert "forgotten" in await answer.text()
        assert not await knows_card(phone, "/at/mill/left")
        late_us = town.clock.now_us() + phones.REMEMBER_S * 1_000_000
        monkeypatch.setattr(at.kiosk, "now_us", lambda: late_us)
        assert not await knows_card(thief, "/at/mill/left")


async def test_url_reached_by_scanning_a_card_stops_showing_its_balance_after_a_while(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It stays in the history of a phone that may be borrowed."""
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await phone.load(f"/card/{await at.cards.issue(GRANT)}")
        assert "Your card holds" in await phone.load()
        late_us = town.clock.now_us() + SCANNED_US + 1
        monkeypatch.setattr(at.kiosk, "now_us", lambda: late_us)
        assert "too old" in await phone.load()


async def test_phone_that_does_not_remember_the_card_still_finds_its_parking_session(
    town: Town, tmp_path: Path
) -> None:
    """The visitor scans the code at the exit, and need not type the card's code again."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await phone.load("/at/square")
        await phone.tap(code=await at.cards.issue(GRANT))
        await phone.until("I am at the exit")
        assert "I am at the exit" in await phone.load("/at/square")
        await phone.tap(do="stop")
        await phone.until("Nothing is due")
        assert not shop.backend.cars
        assert not await knows_card(phone, "/at/square")


async def test_borrowed_phone_cannot_see_the_cards_other_sessions(
    town: Town, tmp_path: Path
) -> None:
    """Otherwise its owner could leave a car park on the visitor's parking session."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        open_shop(town, car_park()),
        town_kiosk(town, "mill", "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as own,
        phone_of(settings) as borrowed,
    ):
        code = await at.cards.issue(GRANT)
        await own.load("/at/square")
        await own.tap(code=code)
        await own.until("I am at the exit")
        await borrowed.load("/at/mill/left")
        await borrowed.tap(code=code)
        assert "/sale/" in borrowed.address
        assert "Park for up to" in await borrowed.load("/at/square")
        await own.load("/at/mill/left")
        assert "in use now" in own.text
        assert "I am at the exit" in await own.load("/at/square")


async def test_own_card_cannot_be_merged_into_a_card_planted_by_a_fake_qr_code(
    town: Town, tmp_path: Path
) -> None:
    """A false code leads to a thief's card; then the visitor scans their own."""
    async with (
        town.playing(limit_s=100_000),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        planted, own = [await at.cards.issue(GRANT) for _ in range(2)]
        await phone.load(f"/card/{planted}")
        await phone.tap(remember="on")
        assert "Add it to" not in await phone.load(f"/card/{own}")
        assert "use the other card itself" in await phone.tap(to="/card/add")
        assert await at.cards.balance(await at.cards.find(own) or "") == GRANT


async def test_page_of_another_visitors_parking_shows_the_debt_only_after_the_card_code_is_typed(
    town: Town, tmp_path: Path
) -> None:
    async with town.playing(limit_s=100_000), open_shop(town, car_park()):
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as thief,
        ):
            code = await at.cards.issue(GRANT)
            await thief.load("/at/square")
            await thief.tap(code=code)
            await thief.until("I am at the exit")
            page = thief.address.removeprefix(settings.address)
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as visitor,
        ):
            await visitor.load(page)
            await visitor.until("Code on your prepaid card")
            assert "You owe" not in visitor.text
            await visitor.tap(code=code)
            assert "You owe" in visitor.text
