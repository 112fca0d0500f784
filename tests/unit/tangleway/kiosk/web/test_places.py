"""What the pages say about a place: its name, its sign, and what an open page does there."""

import datetime as dt
from functools import partial

import pytest
from babel import Locale

from ledger_core import Currency
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.layout import UPDATE_HEADER
from tangleway.kiosk.web.place_names import PlaceNames
from tangleway.kiosk.web.stay_sign import StayStart, sign_of
from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.kiosk.visited_town import visited_town

pytestmark = pytest.mark.heavy

GERMAN = Wording(Locale("de"), Currency("EUR"))


def test_places_and_usual_classes_have_names_instead_of_ids():
    names = PlaceNames({"mill": "Rathaus", "mill-toll": "Rheinbrücke"}, GERMAN)
    assert names.of("mill", "charge", "2") == "Rathaus, Ladepunkt 2"
    assert names.of("mill-toll", "toll") == "Rheinbrücke"
    assert names.of("lot-parking", "park") == "lot, Parkplatz"
    assert [names.vehicle_class(each) for each in ("truck", "Receipt")] == ["Lkw", "Receipt"]


async def test_receipts_page_names_the_place_but_the_saved_document_does_not(tmp_path, monkeypatch):
    named = partial(KioskSettings, place_names={"gate": "Old Bridge"})
    monkeypatch.setattr("tests.support.kiosk.visited_town.KioskSettings", named)
    async with visited_town(tmp_path, "gate") as town:
        phone = await town.phone_with(await town.card(500))
        await phone.open("/at/gate")
        await phone.tap("Pay the toll")
        await town.until(phone, "Receipt")
        await town.clock.sleep(10)
        assert "Receipt Old Bridge" in await phone.follow("Receipt")
        assert "Old Bridge" not in await phone.follow("Save as a file")


def test_price_that_ends_at_a_time_of_day_names_that_time():
    arrival = dt.datetime(2027, 1, 4, 9, 53, 20, tzinfo=dt.UTC)
    next_day_s = 22 * 3_600 + 46 * 60 + 40
    starts_s = (0, 3_600, next_day_s)
    fees = tuple(Element(kind=ElementKind.FLAT, price=10**6, from_s=each) for each in starts_s)
    at = StayStart(int(arrival.timestamp()) * 10**6, dt.UTC)
    sign = sign_of(Tariff(elements=fees), GERMAN, is_whole=False, arrival=at)
    assert [row.length for row in sign.rows] == ["bis 1 h", "bis 08:40 Uhr", "bis 24 h"]


async def test_toll_leaves_a_phone_the_card_of_its_parked_car(tmp_path):
    async with visited_town(tmp_path, "square", "gate") as town:
        phone, code = town.phone(), await town.card(2_000)
        for address, button, end in (
            ("/at/square", "Park for", "Parked"),
            ("/at/gate", "Pay the toll", "The toll is paid"),
        ):
            await phone.open(address)
            await phone.tap(button, code=code)
            await town.until(phone, end)
        assert "I am at the exit" in await phone.open("/exit/square")


async def test_update_of_an_open_page_is_no_sign_of_another_driver_at_the_outlet(tmp_path):
    async with visited_town(tmp_path, "mill") as town:
        driver, stranger = town.phone(), town.phone()
        await town.plug()
        await driver.open("/at/mill/left")
        await driver.tap("Charge for", code=await town.card(2_000))
        await town.until(driver, "Charging")

        def evidence():
            return town.kiosk.sale_at("mill", "left").evidence

        before = evidence()
        stranger.headers[UPDATE_HEADER] = "1"
        await stranger.open("/at/mill/left")
        assert evidence() == before
        stranger.headers.clear()
        await stranger.open("/at/mill/left")
        assert evidence() != before
