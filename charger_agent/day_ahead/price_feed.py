"""Day-ahead prices from a web address, which is fetched each hour."""

import asyncio
import datetime as dt
import threading
from concurrent.futures import Future
from dataclasses import replace
from http import HTTPStatus
from urllib.error import URLError

from charger_agent.day_ahead.error_pages import stated_error
from charger_agent.day_ahead.feed_address import FeedAddress
from charger_agent.day_ahead.known_prices import KnownPrices
from charger_agent.day_ahead.reading import PriceDelivery, PriceReader
from ledger_core import InputError, UnavailableError
from ledger_core.units import S_PER_HOUR
from tangleway.basics.http_requests import HttpAnswer, HttpRequester
from tangleway.capacity import QUARTER_S, QuarterClock
from tangleway.runtime import DevicePorts

# The time until the next request, after a success and after a failure. [real s]
FETCH_INTERVAL_S = S_PER_HOUR
RETRY_INTERVAL_S = 300

FETCH_TIMEOUT_S = 120
"""The limit for a whole request; on busy days, ENTSO-E takes up to 90 s. [real s]"""

ANSWER_BYTES_MAX = 2_000_000
"""Enough for a month of quarter hours in the wordiest format. [bytes]"""

PUBLISHED_BY_HOUR = 18
"""Until this hour of the day, tomorrow's prices may be missing without an alert."""

COVERED_UNTIL = dt.time(12)
"""Tomorrow counts as published if prices reach this far: a market's day may not be the site's."""


class PriceFeed(KnownPrices):
    """The prices at `prices_url`."""

    advice = "check the dates in prices_url"

    def __init__(
        self, url: str, quarters: QuarterClock, ports: DevicePorts, *, reader: PriceReader
    ) -> None:
        self._address = FeedAddress(url)
        super().__init__(f"the feed at {self._address.host}", quarters, ports.log, reader=reader)
        self._clock = ports.clock
        self._has_tried = False
        self._retry_after_s = 0.0
        self._gap = ""
        """Which coming prices were missing after the last fetch, although they were due."""

    async def run(self) -> None:
        while True:
            await self._fetch_all()
            pause_s = RETRY_INTERVAL_S if self._problem or self._gap else FETCH_INTERVAL_S
            await self._clock.sleep(min(max(pause_s, self._retry_after_s), FETCH_INTERVAL_S))

    @property
    def awaits_first_fetch(self) -> bool:
        return not self._has_tried

    @property
    def alert(self) -> str:
        if not self._has_tried:
            return ""
        # A guess may stay for long, and must not hide a gap.
        return self._present_fault or "; ".join(filter(None, (self._gap, super().alert)))

    async def _fetch_all(self) -> None:
        now = self._now()
        self._retry_after_s = 0
        today, *tomorrow = [await self._fetch(url, now) for url in self._address.urls(now)]
        is_overdue = any(tomorrow) and now.hour >= PUBLISHED_BY_HOUR
        self._set_problem(today or (f"for tomorrow, {tomorrow[0]}" if is_overdue else ""))
        self._gap = self._find_gap(now)
        self._has_tried = True

    def _find_gap(self, now: dt.datetime) -> str:
        """Return an alert if the coming prices have a hole, or end too early in the evening."""
        known = self.confirmed
        until = dt.datetime.combine(now.date() + dt.timedelta(days=1), COVERED_UNTIL, now.tzinfo)
        coming_s = range(round(now.timestamp()), round(until.timestamp()), QUARTER_S)
        first_s = next((each for each in coming_s if each not in known), None)
        if first_s is None or (now.hour < PUBLISHED_BY_HOUR and first_s > max(known, default=0)):
            return ""

        first = dt.datetime.fromtimestamp(first_s, now.tzinfo)
        day = "today" if first.date() == now.date() else "tomorrow"
        instead = "a secondary auction's price" if first_s in self.latest else "the list price"
        return (
            f"{self._name} has no day-ahead price for {day} from {first:%H:%M}, so {instead} will"
            f" apply: if the feed is not just late, {self.advice}"
        )

    async def _fetch(self, url: str, now: dt.datetime) -> str:
        """Add the prices at an address; return why that has failed, or an empty text."""
        hide_token = self._address.without_token
        try:
            async with self._clock.timeout(FETCH_TIMEOUT_S):
                delivery = await asyncio.wrap_future(self._start_download(url, now))
        except InputError as error:
            return hide_token(str(error))
        except UnavailableError as error:
            return str(error)
        except OSError as error:
            return hide_token(_network_problem(error))
        except Exception:  # noqa: BLE001 (no answer may end the fetching, or be quoted in a log)
            return "its answer is damaged"

        notes = tuple(map(hide_token, delivery.notes))
        secondary_s = frozenset() if self._address.chooses_auction else delivery.secondary_s
        warning = hide_token(delivery.warning)
        self._add(replace(delivery, notes=notes, warning=warning, secondary_s=secondary_s))
        return ""

    def _start_download(self, url: str, now: dt.datetime) -> Future[PriceDelivery]:
        """Download in a daemon thread, so that a slow server does not delay the site's shutdown."""
        result = Future[PriceDelivery]()
        result.set_running_or_notify_cancel()

        def download() -> None:
            try:
                result.set_result(self._download(url, now))
            except Exception as error:  # noqa: BLE001 (the waiting task handles it)
                result.set_exception(error)

        threading.Thread(target=download, name="price feed", daemon=True).start()
        return result

    def _download(self, url: str, now: dt.datetime) -> PriceDelivery:
        client = HttpRequester(
            self._clock.now_us,
            bytes_max=ANSWER_BYTES_MAX,
            follows_redirects=True,
            timeout_s=FETCH_TIMEOUT_S,
        )
        answer = client.request(url)
        if not answer.is_success:
            self._retry_after_s = answer.retry_after_s
            raise UnavailableError(self._http_problem(answer))
        return self._reader.read(answer.body, name="its answer", now=now)

    def _http_problem(self, answer: HttpAnswer) -> str:
        stated = self._address.without_token(stated_error(answer.body, has_failed=True))
        is_temporary = answer.is_server_error or answer.status == HTTPStatus.TOO_MANY_REQUESTS
        problem = f"it answers {answer.status}" + (f" with '{stated}'" if stated else "")
        return problem if is_temporary else f"{problem}: check prices_url"


def _network_problem(error: OSError) -> str:
    cause = error.reason if isinstance(error, URLError) else error
    if isinstance(cause, TimeoutError):
        return "it does not answer in time"
    return f"{getattr(cause, 'strerror', None) or cause}: check the network and prices_url"
