"""Day-ahead prices from a web address, which is fetched each hour."""

import asyncio
import datetime as dt
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from urllib.error import URLError

from charger_agent.day_ahead.feed_address import FeedAddress
from charger_agent.day_ahead.known_prices import KnownPrices
from charger_agent.day_ahead.reading import PriceDelivery, PriceReader
from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import S_PER_HOUR
from tangleway.capacity import QuarterClock
from tangleway.devices import HttpClient
from tangleway.runtime import DevicePorts

FETCH_INTERVAL_S, RETRY_INTERVAL_S = S_PER_HOUR, 300
"""The time until the next request, after a success and after a failure. [real s]"""

FETCH_TIMEOUT_S = 60
"""The limit for all steps of a request, such as the name's lookup and redirects. [real s]"""

ANSWER_BYTES_MAX = 2_000_000
"""Enough for a month of quarter hours in the wordiest format. [bytes]"""

PUBLISHED_BY_HOUR = 18
"""Until this hour of the day, tomorrow's address may fail without an alert."""


class PriceFeed(KnownPrices):
    """The prices at `prices_url`."""

    advice = "check the dates in prices_url"

    def __init__(
        self, url: str, quarters: QuarterClock, ports: DevicePorts, *, reader: PriceReader
    ) -> None:
        self._address = FeedAddress(url)
        super().__init__(f"the feed at {self._address.host}", quarters, ports.log)
        self._clock = ports.clock
        self._reader = reader
        self._client = HttpClient(ports.clock, bytes_max=ANSWER_BYTES_MAX, follows_redirects=True)
        # With a thread of its own, a server that hangs delays nothing else.
        self._executor = ThreadPoolExecutor(1, thread_name_prefix="price feed")
        self._has_tried = False

    async def run(self) -> None:
        try:
            while True:
                await self._fetch_all()
                await self._clock.sleep(RETRY_INTERVAL_S if self._problem else FETCH_INTERVAL_S)
        finally:
            self._executor.shutdown(wait=False, cancel_futures=True)

    @property
    def alert(self) -> str:
        return super().alert if self._has_tried else ""

    async def _fetch_all(self) -> None:
        now = self._now()
        today, *tomorrow = [await self._fetch(url, now) for url in self._address.urls(now)]
        is_overdue = any(tomorrow) and now.hour >= PUBLISHED_BY_HOUR
        self._set_problem(today or (f"for tomorrow, {tomorrow[0]}" if is_overdue else ""))
        self._has_tried = True

    async def _fetch(self, url: str, now: dt.datetime) -> str:
        """Add the prices at an address; return why that has failed, or an empty text."""
        loop, hide_token = asyncio.get_running_loop(), self._address.without_token
        try:
            async with self._clock.timeout(FETCH_TIMEOUT_S):
                delivery = await loop.run_in_executor(self._executor, self._download, url, now)
        except InputError as error:
            return hide_token(str(error))
        except RefusedError as error:
            return f"{str(error).replace(url, 'it')}: check prices_url"
        except UnavailableError as error:
            return str(error).replace(url, "it")
        except OSError as error:
            return hide_token(_network_problem(error))
        except Exception:  # noqa: BLE001 (no answer may end the fetching, or be quoted in a log)
            return "its answer is damaged"
        self._add(replace(delivery, notes=tuple(map(hide_token, delivery.notes))))
        return ""

    def _download(self, url: str, now: dt.datetime) -> PriceDelivery:
        return self._reader.read(self._client.read(url), name="its answer", now=now)


def _network_problem(error: OSError) -> str:
    cause = error.reason if isinstance(error, URLError) else error
    if isinstance(cause, TimeoutError):
        return "it does not answer in time"
    return f"{getattr(cause, 'strerror', None) or cause}: check the network and prices_url"
