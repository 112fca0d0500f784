"""Phones can buy at every address that the settings accept."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path

import pytest
from aiohttp import ClientSession
from structlog.testing import capture_logs

from tangleway.kiosk import KioskSettings
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.web.pages import Pages
from tangleway.kiosk.web.server import serve_pages
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.processes.servers import free_port
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy


@asynccontextmanager
async def serving(town: Town, address: str, folder: Path) -> AsyncIterator[str]:
    """Serve a kiosk's pages for an address; yield the one at which a web server asks for them."""
    listen = f"127.0.0.1:{free_port()}"
    settings = KioskSettings(card="", sellers=("mill",), address=address, listen=listen)
    async with town_kiosk(town, "mill") as at:
        ids = LinkedIds(at.cards._journal, clock=town.clock, secret=b"s" * 32)
        pages = Pages(at.kiosk, at.cards, ids, settings=settings, secret=b"s" * 32, receipts=folder)
        async with serve_pages(pages, listen):
            yield f"http://{listen}"


@pytest.mark.parametrize(
    ("address", "origin"),
    [
        ("http://192.168.1.20:80", "http://192.168.1.20"),
        ("http://charge.example:443", "http://charge.example:443"),
        ("HTTPS://Charge.Example:443/", "https://charge.example"),
        ("https://lädesäule.example", "https://xn--ldesule-5wad.example"),
        ("https://LÄDESÄULE.example", "https://xn--ldesule-5wad.example"),
        ("https://hauptstraße.example", "https://xn--hauptstrae-e4a.example"),
        ("http://[2001:DB8:0:0::1]:8080", "http://[2001:db8::1]:8080"),
        ("http://[::1]:80", "http://[::1]"),
    ],
)
async def test_origin_check_accepts_the_address_as_browsers_normalise_it(
    town: Town, tmp_path: Path, address: str, origin: str
) -> None:
    """Browsers omit the default port, and write names in lower case and ASCII."""
    sent = {"Host": origin.partition("//")[2], "Origin": origin}
    async with (
        serving(town, address, tmp_path) as server,
        ClientSession(headers=sent) as phone,
        phone.post(f"{server}/forget") as answer,
    ):
        assert answer.status == HTTPStatus.OK, await answer.text()


@pytest.mark.parametrize(
    ("address", "host"),
    [
        ("https://charge.example", "charge.example:443"),
        ("https://charge.example:8443", "charge.example"),
        ("https://[2001:db8::1]:8443", "[2001:db8::1]"),
    ],
)
async def test_form_is_accepted_if_a_proxy_adds_or_drops_the_port_in_the_host_header(
    town: Town, tmp_path: Path, address: str, host: str
) -> None:
    async with (
        serving(town, address, tmp_path) as server,
        ClientSession(headers={"Host": host, "Origin": address}) as phone,
        phone.post(f"{server}/forget") as answer,
    ):
        assert answer.status == HTTPStatus.OK


async def test_x_forwarded_host_is_used_only_if_the_host_header_is_the_proxys(
    town: Town, tmp_path: Path
) -> None:
    """A script can set that header, too, but not the host."""
    async with (
        serving(town, "https://charge.example", tmp_path) as server,
        ClientSession(headers={"X-Forwarded-Host": "charge.example"}) as phone,
        phone.get(server) as proxied,
        phone.get(server, headers={"Host": "other.example"}) as other,
    ):
        assert (proxied.status, other.status) == (HTTPStatus.OK, HTTPStatus.MISDIRECTED_REQUEST)


@pytest.mark.parametrize(
    ("headers", "cause"),
    [
        ({"Origin": "null", "Sec-Fetch-Site": "same-origin"}, None),
        ({"Sec-Fetch-Site": "same-origin"}, None),
        ({"Origin": "null", "Sec-Fetch-Site": "cross-site"}, "without an origin"),
        ({"Origin": "null"}, "without an origin"),
        (
            {"Origin": "https://shop.charge.example", "Sec-Fetch-Site": "same-site"},
            "another address",
        ),
        ({"Origin": "http://charge.example"}, "another address"),
    ],
)
async def test_cross_origin_form_is_refused_and_logged_and_same_origin_is_accepted(
    town: Town, tmp_path: Path, headers: dict[str, str], cause: str | None
) -> None:
    """The first headers are a browser's behind a proxy with `Referrer-Policy: no-referrer`."""
    async with (
        serving(town, "https://charge.example", tmp_path) as server,
        ClientSession(headers={"Host": "charge.example"}) as phone,
    ):
        with capture_logs() as logs:
            answer = await phone.post(f"{server}/forget", headers=headers)

    assert answer.status == (HTTPStatus.FORBIDDEN if cause else HTTPStatus.OK)
    refusals = [each for each in logs if "was refused" in each["event"]]
    reported = [(cause in each["event"], each["origin"]) for each in refusals]
    assert reported == ([(True, headers["Origin"])] if cause else [])


async def test_proxy_that_drops_the_host_header_gets_an_error_with_the_nginx_fix(
    town: Town, tmp_path: Path
) -> None:
    """Nginx sends its own name for the kiosk unless it is told otherwise."""
    async with (
        serving(town, "https://charge.example", tmp_path) as server,
        ClientSession() as phone,
        phone.get(server) as answer,
    ):
        assert answer.status == HTTPStatus.MISDIRECTED_REQUEST
        reported = await answer.text()
        assert "open https://charge.example" in reported
        assert "proxy_set_header Host $http_host;" in reported


@pytest.mark.parametrize(
    "address", ["http://charge.example:x", "http://:80", "http://[zz]", "https://me@charge.example"]
)
def test_malformed_kiosk_address_is_refused(address: str) -> None:
    with pytest.raises(ValueError, match="address must be like https"):
        KioskSettings(card="", sellers=("mill",), address=address)
