"""A card at a station's reader pays only for the car of its owner."""

from pathlib import Path

import msgspec
import pytest

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.kiosk import DeskAnswer, FreeId
from tangleway.kiosk.desk import Desk
from tangleway.kiosk.offers.seller_offers import QUOTE_S
from tangleway.kiosk.rfid.readers import RECENT_US, CardReaders
from tangleway.runtime.places.access import PlaceAccess
from tests.support.kiosk.linked_cards import TAP, TWO, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def test_finished_car_at_the_next_outlet_does_not_block_an_rfid_payment(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Somebody else has paid for it, and it is still plugged in beside the card owner's car."""
    town, plugged_s = Town(speed=1.0), dict[str, float]()

    def present_s(_: PlaceAccess, name: str) -> int | None:
        since_s = plugged_s.get(name)
        return None if since_s is None else int(town.clock.story_s() - since_s)

    monkeypatch.setattr(PlaceAccess, "present_s", present_s)
    async with town.playing(), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, await at.card())
        live = await at.kiosk.begin("a", await at.card(), await at.kiosk.quote("mill", "left"))
        assert live is not None
        await town.clock.sleep(5)
        plugged_s["left"] = town.clock.story_s()
        await live.is_charging.wait()
        live.stop()
        await live.is_over.wait()
        await town.clock.sleep(180)
        plugged_s["right"] = town.clock.story_s()
        await readers.present(msgspec.structs.replace(TAP, outlets=TAP.station, served=("left",)))
        assert at.kiosk.sale_at("mill", "right") is not None


@pytest.mark.parametrize("is_car", [False, True])
async def test_linked_id_starts_a_charge_despite_another_visitors_link_request(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_car: bool
) -> None:
    """The other visitor keeps asking from far away. A car sends its id only once."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    tap, at_left = msgspec.structs.replace(TAP, is_car=is_car), {"seller": "mill", "place": "left"}
    async with town.playing(), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, owner := await at.card(), tap)
        for _ in range(1 if is_car else 2):
            assert at.kiosk.sale_at("mill", "left") is None
            await town.clock.sleep(15)
            ids.request_link(await at.card(), **at_left, daily_limit=1)
            await readers.present(tap)
        sale = at.kiosk.sale_at("mill", "left")
        assert sale is not None
        assert sale.payer == owner
        assert (await ids.payer_of(tap.token))[0] == owner


async def test_linking_a_car_again_starts_no_charge(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    car = msgspec.structs.replace(TAP, is_car=True)
    async with town.playing(), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, owner := await at.card(), car)
        await link(ids, readers, owner, car)
        assert at.kiosk.sale_at("mill", "left") is None


async def test_empty_prepaid_card_cannot_link_an_id(town: Town, tmp_path: Path) -> None:
    """Its page offers no link, but anybody can submit the form."""
    async with (
        town.playing(100_000),
        open_shop(town, TWO),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as stranger,
    ):
        code = await at.cards.issue(1)
        await stranger.load(f"/card/{code}")
        await stranger.tap(remember="on")
        await at.cards.pay_out(await at.cards.find(code), None, by="staff")
        assert "Link a card or car" not in await stranger.load("/at/mill/left")
        assert (
            "your prepaid card is empty"
            in (await stranger.tap(to="/at/mill/left/link", limit="1")).lower()
        )


async def test_staff_can_unlink_the_id_last_read_at_an_outlet(town: Town) -> None:
    """Somebody else has linked it. If two ids were read, it is unclear which one is meant."""
    car = msgspec.structs.replace(TAP, is_car=True)
    async with town.playing(), open_shop(town, charger()), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)

        async def free() -> str:
            request = msgspec.json.encode(FreeId(seller="mill", outlet="right"))
            answer = await Desk(at.cards, readers, at.kiosk).answer(request, 0)
            return msgspec.json.decode(answer, type=DeskAnswer).error

        assert "no card was read there" in await free()
        await link(ids, readers, await at.card(), car)
        with pytest.raises(RefusedError, match="linked to no prepaid card"):
            await readers.present(msgspec.structs.replace(TAP, token="another"))
        assert "several cards were read there" in await free()
        await town.clock.sleep(RECENT_US / US_PER_S)
        with pytest.raises(RefusedError, match="no car was plugged in just now"):
            await readers.present(car)
        assert await free() == ""
        assert "is linked to no prepaid card" in await free()
        await link(ids, readers, payer := await at.card(), car)
        assert await ids.payer_of(car.token) == (payer, 2_000)


@pytest.mark.parametrize("has_charged", [False, True])
async def test_rfid_tap_is_refused_while_it_is_unclear_which_of_two_cars_it_should_pay_for(
    monkeypatch: pytest.MonkeyPatch, *, has_charged: bool
) -> None:
    """The owner has plugged in at the left outlet 200 s ago, and the neighbour just now.

    If the car at the left has charged before, or stands there for hours, it is not the owner's.
    """
    town, ago_s = Town(speed=1.0), {"left": 200, "right": 30}
    monkeypatch.setattr(PlaceAccess, "present_s", lambda _, name: ago_s[name])
    async with town.playing(3_000), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, await at.card())
        both = msgspec.structs.replace(TAP, outlets=TAP.station)
        with pytest.raises(RefusedError, match="more than one car waits"):
            await readers.present(both)
        if has_charged:
            both = msgspec.structs.replace(both, served=("left",))
        else:
            ago_s["left"] = 3_600
        await town.clock.sleep(QUOTE_S)
        await readers.present(both)
        assert at.kiosk.sale_at("mill", "right") is not None


async def test_second_rfid_tap_stops_the_charge_after_30_seconds_but_not_after_5(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    town = Town(speed=1.0)
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    async with town.playing(3_000), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, await at.card())
        await town.clock.sleep(60)
        await readers.present(TAP)
        live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
        for after_s, is_stopped in ((5, False), (25, True)):
            await town.clock.sleep(after_s)
            effect = await readers.present(msgspec.structs.replace(TAP, outlets=()))
            assert (effect, live.is_stopped.is_set()) == ("is in use", is_stopped)


async def test_autocharge_starts_although_the_cached_quote_predates_the_plug_in(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Its driver has opened the page before plugging in; the station reads the id only once."""
    town, plugged = Town(speed=1.0), []
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 1 if plugged else None)
    car = msgspec.structs.replace(TAP, is_car=True, is_certain=True)
    async with town.playing(3_000), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, await at.card(), car)
        await town.clock.sleep(60)
        await at.kiosk.quote("mill", "left")
        plugged.append(1)
        await readers.present(car)
        assert at.kiosk.sale_at("mill", "left") is not None


async def test_typing_the_prepaid_cards_code_on_any_phone_shows_a_charge_started_by_rfid(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The phone does not know the prepaid card; another card shows nothing."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    async with (
        town.playing(100_000),
        open_shop(town, TWO),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        code = await at.cards.issue(GRANT)
        await link(ids, readers, await at.cards.find(code))
        await readers.present(TAP)
        live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
        await live.is_charging.wait()
        assert "If this is your car" in await phone.load("/at/mill/left")
        assert "pays for no car at mill" in await phone.tap(code=await at.cards.issue(GRANT))
        await phone.load("/at/mill/left")
        assert "Stop" in await phone.tap(code=code)
