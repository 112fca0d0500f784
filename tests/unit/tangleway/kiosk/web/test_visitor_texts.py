"""Visitors read what they can do, not what only helps the staff."""

from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.kiosk import KioskSettings
from tangleway.negotiation import Refusal
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import HOUR_PRICE, car_park, charger, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy


async def test_page_shows_that_the_site_is_offline(town: Town, tmp_path: Path) -> None:
    async with (
        town.playing(limit_s=100_000),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        assert "This site is offline now" in await phone.load("/at/mill/left")


async def test_an_outlet_that_is_faulted_shows_no_internals(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The staff sees the cause on the dashboard."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()) as shop,
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        cause = "outlet 'left' is faulted: set its address to ws://192.0.2.1"
        monkeypatch.setattr(shop.backend, "offer_or_refuse", lambda *_: Refusal(cause))
        shown = await phone.load("/at/mill/left")
        assert "This outlet is out of order: use another one" in shown
        assert "192.0.2.1" not in shown


async def test_spending_limit_for_charges_does_not_apply_to_parking(
    town: Town, tmp_path: Path
) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park(pricing=SAME_PRICE)),
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        at.kiosk._offers._up_to = HOUR_PRICE // 2
        assert "Park for up to" in await phone.load("/at/square")


def test_purchase_limit_of_5_without_quotes_is_refused_with_a_hint_to_quote_token_amounts() -> None:
    card = {"card": "a", "sellers": ("mill",), "address": "http://a"}
    with pytest.raises(ValueError, match="write tokens in quotes"):
        KioskSettings(**card, up_to=5)
    assert KioskSettings(**card, up_to=5 * TOKEN).up_to == 5 * TOKEN
