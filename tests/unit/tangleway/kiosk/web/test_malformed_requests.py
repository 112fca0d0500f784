"""Malformed requests get a clear answer, and no phone's address gets into the log."""

import logging
from http import HTTPStatus
from pathlib import Path
from unittest.mock import Mock

import pytest
from aiohttp import ClientSession
from multidict import CIMultiDict

from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.web.server import client_of
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

FORM = "application/x-www-form-urlencoded"


@pytest.mark.parametrize(
    ("content_type", "body"), [(FORM, b"seal=\xff"), (f"{FORM}; charset=none", b"seal=a")]
)
async def test_an_unreadable_form_is_refused(
    town: Town, tmp_path: Path, caplog: pytest.LogCaptureFixture, content_type: str, body: bytes
) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        ClientSession() as phone,
    ):
        own = {"Origin": settings.origin, "Content-Type": content_type}
        url = f"{settings.address}/at/mill/left"
        async with phone.post(url, data=body, headers=own) as answer:
            assert answer.status == HTTPStatus.BAD_REQUEST
            assert "This form cannot be read" in await answer.text()
    assert caplog.text == ""


async def test_any_page_opens_without_a_server_error_on_a_phone_without_cookies(
    town: Town, tmp_path: Path
) -> None:
    """Somebody sends the address to a friend."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
    ):
        for path in ("/", "/at/mill/left", "/at/mill/left/link", "/card"):
            async with (
                ClientSession() as phone,
                phone.get(f"{settings.address}{path}") as answer,
            ):
                assert answer.status < HTTPStatus.INTERNAL_SERVER_ERROR, path


async def test_a_bug_is_logged_without_the_phones_address(
    town: Town,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    caplog.set_level(logging.INFO)
    monkeypatch.setattr(Kiosk, "sells_at", Mock(side_effect=ZeroDivisionError))
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        ClientSession() as phone,
        phone.get(f"{settings.address}/at/mill/left") as answer,
    ):
        assert answer.status == HTTPStatus.INTERNAL_SERVER_ERROR
        assert "tell the staff" in await answer.text()
    logged = capsys.readouterr().out
    assert "ZeroDivisionError" in logged
    assert "127.0.0.1" not in caplog.text


def test_ipv4_mapped_addresses_from_a_proxy_count_as_separate_clients() -> None:
    """Otherwise all of them would count as one client, and one could delay the others."""
    named = [
        Mock(remote="127.0.0.1", headers=CIMultiDict({"X-Forwarded-For": f"::ffff:{each}"}))
        for each in ("192.0.2.1", "198.51.100.7")
    ]
    assert [client_of(each) for each in named] == ["192.0.2.1/32", "198.51.100.7/32"]
