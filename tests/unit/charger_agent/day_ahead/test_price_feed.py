"""A site fetches its prices from a server on this machine, which is also slow, empty and broken."""

import asyncio
import datetime as dt
import re
import tomllib
from contextlib import asynccontextmanager, suppress
from random import Random
from urllib.parse import quote

import pytest
import structlog

from charger_agent.day_ahead import price_feed
from charger_agent.day_ahead.error_pages import stated_error
from charger_agent.day_ahead.feed_address import FeedAddress
from tangleway.runtime import SqlJournal
from tangleway.runtime.clock import ManualClock
from tests.support.project import ROOT
from tests.unit.charger_agent.day_ahead import layouts
from tests.unit.charger_agent.day_ahead.priced_site import (
    DAY,
    NEXT_DAY,
    PricedSite,
    market,
    notified,
)

pytestmark = pytest.mark.heavy

KEY = "c0ffee42-of-the-owner"
PATH = f"/{KEY}/prices?t={KEY}"


def answer(body="", status="200 OK"):
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}"


class Server:
    """Answers by the request's path, or else with `usual`; None is silence."""

    def __init__(self):
        self.url, self.requests, self.by_path = "", [], {}
        self.usual = answer(layouts.plain(DAY))

    async def serve(self, reader, writer):
        with suppress(OSError):
            self.requests.append((await reader.readuntil(b"\r\n\r\n")).split()[1].decode())
            if (text := self.by_path.get(self.requests[-1], self.usual)) is None:
                await reader.read()
            else:
                writer.write(text.encode())
                await writer.drain()
        writer.close()


@pytest.fixture
async def server(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    found = Server()
    async with await asyncio.start_server(found.serve, "127.0.0.1", 0) as listening:
        found.url = f"http://127.0.0.1:{listening.sockets[0].getsockname()[1]}"
        yield found


class FedSite(PricedSite):
    def __init__(self, **keys):
        super().__init__(prices_time_zone=layouts.ZONE.key, **keys)

    @asynccontextmanager
    async def running(self):
        """Run the site, from the end of its first fetch."""
        self._pauses_s = asyncio.Queue()

        async def noted_sleep(seconds):
            if seconds > 120:  # Shorter ones are time limits.
                self._pauses_s.put_nowait(seconds)
            await ManualClock.sleep(self.clock, seconds)

        self.clock.sleep = noted_sleep
        await self.prices.open()
        try:
            self.pause_s = await self._pauses_s.get()
            yield self
        finally:
            await self.prices.close()

    async def next_fetch(self):
        await self.clock.advance(self.pause_s)
        self.pause_s = await self._pauses_s.get()


FAILURES = {
    "slow": (None, "does not answer in time"),
    "empty": (answer(), "empty"),
    "hangs up": ("", "closed connection"),
    "down": (answer(status="503 Busy"), "answers 503"),
    "refuses": (answer(status="401 No"), "answers 401: check prices_url"),
    "cut in a number": (answer("Time,EUR/MWh\n2027-01-15 19:00,140")[:-2], "cut off"),
    "too large": (answer("0" * 2_000_001), "more than 2,000,000 bytes"),
    "no HTTP": (f"what is {PATH}\r\n", "damaged"),
    "repeats the request": (answer(f"time,bad key {KEY}\nnever,x\n"), "bad key ***"),
    "has no data": (answer("<Doc><Reason><text>No data</text></Reason></Doc>"), "'No data'"),
    "explains": (answer(f'{{"detail": "No {KEY} here"}}', "404 No"), "404 with 'No *** here'"),
    "explains with 200": (answer('{"errors": [{"message": "Expired"}]}'), "'Expired'"),
    "is maintained": (answer("<html><title>Back soon</title>", "503 Busy"), "'Back soon'"),
    "redirects forever": (answer(status=f"302 Found\r\nLocation: {PATH}"), "answers 302"),
}


@pytest.mark.parametrize("name", FAILURES)
async def test_failed_fetch_keeps_the_known_prices_and_does_not_leak_the_api_key(
    server, monkeypatch, name
):
    good, (bad, cause) = server.usual, FAILURES[name]
    with structlog.testing.capture_logs() as log:
        async with FedSite(prices_url=server.url + PATH).running() as site:
            assert (site.alert, site.pause_s) == ("", 3600)
            with monkeypatch.context() as patch:
                patch.setattr(price_feed, "FETCH_TIMEOUT_S", 0.1 if bad is None else 10)
                server.usual = bad
                await site.next_fetch()
            site.check()
            assert cause in site.alert
            assert (len(log), site.pause_s) == (1, 300)
            assert KEY[:8] not in f"{site.alert} {log} {site.pricing.moves}"

            server.usual = good
            await site.next_fetch()
            assert not site.alert


async def test_per_day_feed_raises_no_alert_for_tomorrows_missing_prices_until_the_evening(server):
    server.usual = answer(status="404 Not Found")
    server.by_path["/2027-01-15"] = answer(layouts.plain(DAY, 1))
    async with FedSite(prices_url=server.url + "/{date}").running() as site:
        await site.next_fetch()
        assert not site.alert
        await site.next_fetch()
        assert "for tomorrow, it answers 404" in site.alert

        server.by_path["/2027-01-16"] = answer(status="302 Found\r\nLocation: /new")
        server.by_path["/new"] = answer(layouts.plain(NEXT_DAY, 1))
        await site.next_fetch()
        site.check()
        assert not site.alert


async def test_any_feed_raises_an_alert_if_tomorrows_prices_are_missing_in_the_evening(server):
    good, server.usual = server.usual, answer(layouts.plain(DAY, 1))
    async with FedSite(prices_url=server.url).running() as site:
        await site.next_fetch()
        assert not site.alert
        await site.next_fetch()
        assert "for tomorrow from 00:00, so the list price" in site.alert

        server.usual = good
        await site.next_fetch()
        assert not site.alert


async def test_url_that_requests_the_secondary_auction_gets_its_prices_without_an_alert(server):
    server.usual = answer(layouts.entsoe_xml(DAY, [("A01", 2)]))
    url = f"{server.url}/?classificationSequence_AttributeInstanceComponent.position=2"
    async with FedSite(prices_url=url).running() as site:
        site.check(market(plus=0.009))
        assert not site.alert


@pytest.mark.parametrize(
    ("header", "pause_s"),
    [("900", 900), ("Fri, 15 Jan 2027 15:20:00 GMT", 1200), ("soon", 300), ("9" * 400, 3600)],
)
async def test_retry_after_is_respected(server, header, pause_s):
    server.usual = answer(status=f"429 Slow down\r\nRetry-After: {header}")
    async with FedSite(prices_url=server.url).running() as site:
        assert site.pause_s == pause_s


def test_any_error_page_is_reduced_to_one_printable_line():
    chance = Random(1)
    pieces = [*'{}[]<>":,\n\x1b\xff', '{"error":', '"a\\n"', "<text>", "&#27;", "null"]
    for _ in range(3000):
        content = "".join(chance.choices(pieces, k=chance.randrange(7))).encode("latin-1")
        assert stated_error(content, has_failed=chance.random() < 0.5).isprintable()


async def test_cached_prices_survive_a_restart_but_not_a_change_of_the_unit_setting(
    server, tmp_path
):
    for unit, true in (("", market()), ("", market()), ("ct/kWh", notified)):
        journal = await SqlJournal.open(tmp_path / "journal.db")
        site = FedSite(prices_url=server.url + PATH, prices_unit=unit, journal=journal)
        async with site.running():
            site.check(true)
            server.usual = answer(status="503 Busy")
            await site.next_fetch()
        await journal.close()
    assert KEY.encode() not in (tmp_path / "journal.db").read_bytes()


@pytest.mark.parametrize(
    ("host", "layout", "currency", "true", "request_part"),
    [
        ("entsoe", layouts.entsoe_xml, "EUR", market(factor=1.19), "periodEnd=202701162200"),
        ("octopus", layouts.octopus, "GBP", market(step_s=1800), "period_from=2027-01-15T00:00"),
        ("hvakoster", layouts.swedish, "NOK", market(factor=13.75), "/2027/01-16_NO1.json"),
    ],
)
async def test_feed_settings_from_the_manual_give_the_right_prices(
    server, *, host, layout, currency, true, request_part
):
    page = (ROOT / "docs/charging/smart-charging.md").read_text("utf-8")
    keys = tomllib.loads(re.search(rf"```toml\n([^`]*{host}[^`]*)```", page)[1])
    keys["prices_url"] = f"{server.url}/{keys['prices_url'].split('/', 3)[3]}"
    del keys["prices_plus"]
    server.usual = answer(layout(DAY).replace("SEK", "NOK"))

    async with FedSite(currency=currency, **keys).running() as site:
        site.check(true)
        assert not site.alert
    assert request_part in server.requests[-1]


def test_date_placeholders_in_the_url_use_the_sites_time_zone():
    address = FeedAddress("http://127.0.0.1/{today:%s}000/{after_tomorrow:%d%z}")
    now = dt.datetime(2027, 3, 27, 0, 30, tzinfo=layouts.ZONE)
    assert address.urls(now) == [f"http://127.0.0.1/{layouts.times(now.date())[0]}000/29%2B0200"]


def test_api_token_quoted_in_an_error_is_masked_even_if_truncated_or_url_encoded():
    chance = Random(1)
    for _ in range(200):
        key = "".join(chance.choices("abcXYZ019-_+/=", k=chance.randint(8, 90)))
        address = FeedAddress(f"http://127.0.0.1/{chance.choice(['', '?k='])}{quote(key)}")
        quoted = chance.choice([key, quote(key), key[:60]])
        assert address.without_token(f"it has 'bad {quoted}'") == "it has 'bad ***'"


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"prices_url": f"127.0.0.1/{KEY}"}, "must be an address"),
        ({"prices_url": f"http://me:{KEY}@127.0.0.1/"}, "user name"),
        ({"prices_url": "http://127.0.0.1/{year}"}, "unknown placeholder"),
        ({"prices_url": "http://127.0.0.1/", "prices_file": "p.csv"}, "delete one"),
        ({"prices_file": "p.csv", "prices_unit": "cnt/kWh"}, "prices_unit must be"),
        ({"prices_file": "p.csv", "prices_unit": "EUR"}, "prices_unit must be"),
    ],
)
async def test_invalid_feed_setting_is_explained_without_revealing_the_api_key(keys, words):
    with pytest.raises(ValueError, match=words) as refusal:
        PricedSite(**keys)
    assert KEY not in str(refusal.value)
