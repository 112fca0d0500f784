"""A crowd's quick pages do without aiohttp, and no phone can tell the difference."""

import asyncio
import re
from contextlib import asynccontextmanager, closing, suppress
from random import Random
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import web
from aiohttp.http import HttpRequestParser

from tangleway.kiosk import page_server
from tangleway.kiosk.quick_pages import QuickPage, read_quick_request
from tests.integration.servers import free_port
from tests.market.shops import charger, open_shop
from tests.market.town import GRANT
from tests.market.town_kiosk import town_kiosk
from tests.patience import PATIENCE_S, until
from tests.visitor_phone import phone_of


def request_for(place="1", more="", version="1.1"):
    return f"GET /at/mill/{place} HTTP/{version}\r\nHost: here\r\n{more}\r\n".encode()


@pytest.fixture(autouse=True)
def _always_a_crowd(monkeypatch):
    monkeypatch.setattr(page_server, "CROWD", 0)


@pytest.mark.parametrize(
    "received",
    [
        request_for()[:-1],
        request_for() * 2,
        *map(request_for, ["..", "1?lang=de", "%31", "1/link", "ä", "1" * 3_000]),
        *(
            request_for(more=f"{line}\r\n")
            for line in (
                "content-LENGTH: 0",
                "Transfer-Encoding: chunked",
                "Transfer-Encoding : chunked",
                "Accept: a\nContent-Length: 5",
                " folded",
                "Host: there",
                "Cookie: phone=1",
                "Connection: close, upgrade",
            )
        ),
    ],
    ids=lambda received: repr(received[13:70]),
)
def test_unusual_requests_are_left_to_aiohttp(received):
    assert read_quick_request(received) is None


async def test_what_is_read_is_what_aiohttp_reads():
    random, accepted = Random(56), 0
    usual = request_for(more="Accept-Language: de;q=0.9\r\nConnection: close\r\n")
    for _ in range(5_000):
        changed = bytearray(usual)
        for _ in range(random.randint(1, 2)):
            at = random.randrange(len(changed))
            inserted = random.choices(b"\r\n\t :/.%?_-a0\x00\x85", k=random.randrange(3))
            changed[at : at + random.randrange(3)] = inserted
        quick = read_quick_request(bytes(changed))
        if quick is None or "host" not in quick.headers:  # The pages need their own host.
            continue

        parser = HttpRequestParser(Mock(), asyncio.get_running_loop(), 2**16)
        [(message, body)], _, rest = parser.feed_data(bytes(changed))
        assert body.at_eof()
        assert not rest
        assert (quick.path, quick.keep_alive) == (message.url.path, not message.should_close)
        assert quick.headers == {key.lower(): text.strip() for key, text in message.headers.items()}
        accepted += 1
    assert accepted > 500


async def test_the_form_of_a_quick_page_buys_only_on_its_own_phone(town, tmp_path):
    async with (
        town.playing(),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
        phone_of(settings) as other,
    ):
        code = await at.cards.issue(GRANT)
        await other.load("/at/mill/left")
        other.text = await phone.load("/at/mill/left")

        await other.tap(code=code)
        assert not at.kiosk.sales_at("mill", "left")
        await phone.tap(code=code)
        assert "/sale/" in phone.address


async def test_an_outlet_in_use_has_no_quick_page(town, tmp_path):
    """In a crowd the seller is not asked, so only the kiosk knows of the sale."""
    async with (
        town.playing(),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
        phone_of(settings) as other,
    ):
        latest_price = await at.kiosk.quote("mill", "left")
        await phone.load("/at/mill/left")
        await phone.tap(code=await at.cards.issue(GRANT))

        at.kiosk.quote = AsyncMock(return_value=latest_price)
        assert "in use" in await other.load("/at/mill/left")


class TwoWays:
    """Pages that say in which way they were made. Only the place 1 has a quick page."""

    def __init__(self):
        self.port, self.waiting, self.may_answer = free_port(), 0, asyncio.Event()

    def application(self):
        application = web.Application()
        application[page_server.MAKE_QUICK_PAGE] = self._quick
        application.router.add_get("/at/mill/{place}", self._usual)
        return application

    async def _quick(self, request, _client):
        self.waiting += 1
        try:
            await self.may_answer.wait()
        finally:
            self.waiting -= 1
        return QuickPage("<quick 1>", {}) if int(request.place) == 1 else None

    async def _usual(self, request):
        return web.Response(text=f"<usual {request.match_info['place']}>")

    def served(self):
        return page_server.serve_pages(self, f"127.0.0.1:{self.port}")

    @asynccontextmanager
    async def asked(self, sent):
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        with closing(writer):
            writer.write(sent)
            async with asyncio.timeout(PATIENCE_S):
                yield reader, writer


@pytest.mark.parametrize(
    ("place", "first"), [("1", b"quick 1"), ("2", b"usual 2"), ("failing", b"usual failing")]
)
async def test_a_second_request_waits_for_the_first_answer(place, first):
    pages = TwoWays()
    async with pages.served(), pages.asked(request_for(place)) as (reader, writer):
        await until(lambda: pages.waiting, "the quick page")
        writer.write(request_for("3", "Connection: close\r\n"))
        async with pages.asked(request_for("4?")) as (later, _):
            await later.readuntil(b"<usual 4>")
        pages.may_answer.set()

        assert re.findall(b"<(.+?)>", await reader.read()) == [first, b"usual 3"]


@pytest.mark.parametrize(("version", "keep_alive_s"), [("1.0", 10 * PATIENCE_S), ("1.1", 1.5)])
async def test_a_connection_ends_after_its_quick_page(monkeypatch, version, keep_alive_s):
    monkeypatch.setattr(page_server, "HEADERS_S", 1.0)
    monkeypatch.setattr(page_server, "KEEP_ALIVE_S", keep_alive_s)
    pages = TwoWays()
    pages.may_answer.set()
    async with pages.served(), pages.asked(request_for(version=version)) as (reader, _):
        await reader.readuntil(b"<quick 1>")
        with suppress(ConnectionResetError):
            assert await reader.read() == b""


async def test_abandoned_quick_pages_are_limited_and_end_with_the_server(monkeypatch):
    """They wait for a silent seller."""
    monkeypatch.setattr(page_server, "CONNECTIONS_MAX", 8)
    pages = TwoWays()
    async with pages.served():
        for count in range(8):
            async with pages.asked(request_for()):
                await until(lambda count=count: pages.waiting > count, "the quick page")
        async with pages.asked(request_for()) as (reader, _):
            await reader.readuntil(b"<usual 1>")
    assert pages.waiting == 0
