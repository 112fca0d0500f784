"""A visitor links an id; links expire, and show what they spend."""

import re
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.rfid.linked_ids import LINK_KEPT_US, LinkedIds
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.runtime.places.access import PlaceAccess
from tests.support.kiosk.link_requests import read_id
from tests.support.kiosk.linked_cards import TAP, TWO, link, linked_ids
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import Phone, phone_of
from tests.support.town.shops import open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


@dataclass
class Street:
    at: TownKiosk
    ids: LinkedIds
    readers: CardReaders
    settings: KioskSettings
    cables_s: dict[str, float] = field(default_factory=dict)

    async def hold(self, phone: Phone) -> str:
        """Put a new card on a phone, and return it."""
        phone.code = await self.at.cards.issue(GRANT)
        await phone.load(f"/card/{phone.code}")
        await phone.tap(remember="on")
        return await self.at.cards.find(phone.code)

    async def plug_in_and_show(self) -> None:
        self.cables_s["left"] = self.at.town.clock.story_s()
        await self.readers.present(TAP)


@pytest.fixture
async def street(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Street]:
    town, cables_s = Town(speed=1.0), dict[str, float]()

    def present_s(_: PlaceAccess, name: str) -> int | None:
        return int(town.clock.story_s() - cables_s[name]) if name in cables_s else None

    monkeypatch.setattr(PlaceAccess, "present_s", present_s)
    async with (
        town.playing(10**8, step_s=0.05),
        open_shop(town, TWO),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path, ids=(ids := linked_ids(at))) as settings,
    ):
        yield Street(at, ids, CardReaders(at.kiosk, ids), settings, cables_s)


async def ask_to_link(phone: Phone) -> None:
    await phone.load("/at/mill/left")
    assert "hold your card to the reader" in await phone.tap(to="/at/mill/left/link", limit="1")


@pytest.mark.parametrize("is_car", [False, True])
async def test_visitor_can_link_an_id_while_another_link_request_is_pending(
    street: Street, *, is_car: bool
) -> None:
    """The other request comes from far away. A card needs no cable."""
    car = replace(TAP, is_car=True, plugged_before_s={"left": 0})
    async with phone_of(street.settings) as anna, phone_of(street.settings) as stranger:
        card, _ = await street.hold(anna), await street.hold(stranger)
        await ask_to_link(anna)
        await ask_to_link(stranger)
        await street.readers.present(car if is_car else replace(TAP, outlets=()))

        assert "Was that yours?" in await anna.load()
        assert "It is linked" in (page := await anna.tap(do="mine"))
        assert ("To charge now, pull out the cable" if is_car else "hold up your card") in page
        assert list(await street.ids.allowances(street.ids.hash_of(TAP.token))) == [card]


async def test_page_warns_if_the_id_is_also_linked_to_another_card(street: Street) -> None:
    async with phone_of(street.settings) as anna:
        await link(street.ids, street.readers, await street.hold(anna))
        street.ids.request_link("ben", seller="mill", place="left", daily_limit=1)
        read_id(street.ids, TAP.token, seller="mill", places=("left",))
        read_us = street.ids.request_of("ben", seller="mill", place="left").read_us
        assert await street.ids.link("ben", seller="mill", place="left", read_us=read_us)
        assert "linked to another prepaid card, too" in await anna.load("/at/mill/left")


async def test_nothing_is_linked_if_two_ids_are_read(street: Street) -> None:
    async with phone_of(street.settings) as anna:
        card = await street.hold(anna)
        await ask_to_link(anna)
        await street.readers.present(replace(TAP, token="a neighbour's"))
        await street.readers.present(TAP)
        assert "Nothing was linked" in await anna.load()
        assert not await street.ids.links_of(card)


async def test_id_link_shows_its_spending_expires_and_can_be_renewed_or_removed(
    street: Street,
) -> None:
    """Its owner renews it at home, with the prepaid card's code; the car's buyer cannot."""
    at, ids, clock = street.at, street.ids, street.at.town.clock
    async with phone_of(street.settings) as anna:
        card = await street.hold(anna)
        await link(ids, street.readers, card)
        await street.plug_in_and_show()
        live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
        await live.is_charging.wait()
        live.stop()
        await live.is_over.wait()

        page = await anna.load(f"/card/{anna.code}")
        spent = re.search(r"Spent today: ([\d.]+) tokens", page)[1]
        assert float(spent) == pytest.approx(live.sale.paid / 1e6, abs=1e-6) != 0
        assert f"Spent in the last 90 days: {spent}" in page
        assert "It pays until" in page

        clock._now_us += LINK_KEPT_US + US_PER_S
        with pytest.raises(RefusedError, match="link has expired: renew it"):
            await street.readers.present(TAP)
        assert "This link has expired" in await anna.load(f"/card/{anna.code}")
        (button,) = re.findall('name="renew" value="([^"]+)"', anna.text)
        async with phone_of(street.settings) as other:
            other.text = anna.text
            assert "scan your card again" in await other.tap(to="/links", renew=button)
        assert "It pays until" in await anna.tap(to="/links", renew=button)
        assert (await ids.payer_of(TAP.token))[0] == card

        assert "only your phone pays now" in await anna.tap(to="/links", confirm=button)
        assert not await ids.links_of(card)
