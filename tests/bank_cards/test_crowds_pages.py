"""In a crowd, a new phone gets the usual page, with its forms for bank card and prepaid card."""

import re
from base64 import urlsafe_b64decode

import pytest
from aiohttp import ClientSession

from tangleway.kiosk import page_server
from tangleway.kiosk.forms import MAC_SIZE
from tests.bank_cards.street import MILL, SQUARE, open_street


async def seen_by_new_phone(address, headers):
    """Return whether aiohttp has answered, and the answer without its random parts and times."""

    def open_seal(found):
        content = urlsafe_b64decode(found[1])[MAC_SIZE:].decode()
        return re.sub('"(number|shown_us)":[^,]+', "", content)

    async with ClientSession() as phone, phone.get(address, headers=headers) as answer:
        html = re.sub('name="seal" value="([^"]+)"', open_seal, await answer.text())
    kept = {
        name: re.sub("phone=[^;]+", "phone", value)
        for name, value in answer.headers.items()
        if name not in {"Date", "Server"}
    }
    return "Server" in answer.headers, (answer.status, kept, html)


@pytest.mark.parametrize(
    ("seller", "path", "headers", "has_price"),
    [
        (MILL, "/at/mill/left", {}, True),
        (MILL, "/at/mill/left", {"Accept-Language": "de-AT", "Connection": "close"}, True),
        (SQUARE, "/at/square", {}, True),
        (MILL, "/at/mill/left", {"Host": "other.example"}, False),
        (MILL, "/at/mill/invented", {}, False),
        (MILL, "/at/nobody/left", {}, False),
    ],
)
async def test_a_crowd_sees_the_same_page(
    localstripe, tmp_path, monkeypatch, seller, path, headers, has_price
):
    async with open_street(localstripe, tmp_path, seller) as street:
        monkeypatch.setattr(page_server, "CROWD", 0)
        is_by_aiohttp, in_crowd = await seen_by_new_phone(street.settings.address + path, headers)
        monkeypatch.setattr(page_server, "CROWD", 100)
        assert await seen_by_new_phone(street.settings.address + path, headers) == (True, in_crowd)
    assert is_by_aiohttp != has_price
