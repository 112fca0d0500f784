"""Answers readers' requests for missed slices from the publisher's history, at a limited rate."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

import msgspec

from ledger_core import KeyPair
from tangleway.extras.channels.errors import ForgedFrameError
from tangleway.extras.channels.evidence import SliceEvidence, encode_line
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.history import SliceHistory
from tangleway.extras.channels.history_pages import HistoryPage, HistoryRequest
from tangleway.extras.channels.readers import AccessLog
from tangleway.extras.channels.topics import ChannelTopic, topic_of
from tangleway.runtime import Clock, Link

PAGE_SIZE = 100_000
"""Size of the lines in a page, unless it has a single larger slice. [bytes]"""

LINE_SIZE_MAX = 900_000
"""Size of the largest line that is resent, because brokers limit the size of messages. [bytes]"""

PAUSE_S = 0.02
"""Pause after a page, for each `PAGE_SIZE` that it has begun. This limits resending to 5 MB a
second for all readers together. [s]"""

WAITING_MAX = 1_000
"""Maximum number of readers whose requests wait; further ones ask again."""

QUIET_S = 1.0
"""How long a publisher that ends waits for a further request. [s]"""


class Resender:
    """Sends each reader the slices that it asks for, if it was allowed to read them.

    Args:
        key_pair: The publisher's keys.
        access: Who could read which slices.
        latest: Returns the number of the latest signed slice.
    """

    def __init__(
        self,
        channel: Channel,
        history: SliceHistory,
        *,
        key_pair: KeyPair,
        access: AccessLog,
        latest: Callable[[], int],
        clock: Clock,
    ) -> None:
        self._channel = channel
        self._history = history
        self._key_pair = key_pair
        self._access = access
        self._latest = latest
        self._clock = clock
        self._waiting: dict[tuple[bytes, bytes], HistoryRequest] = {}
        self._has_request = asyncio.Event()
        self._is_in_demand = True

    async def run(self, link: Link) -> None:
        """Answer requests in turn, until cancelled."""
        topic = topic_of(self._channel, ChannelTopic.REQUEST)
        link.listen(topic, self._add_request)
        try:
            while True:
                await self._has_request.wait()
                request = self._waiting.pop(next(iter(self._waiting)))
                if not self._waiting:
                    self._has_request.clear()

                page = self._page(request)
                self._is_in_demand = self._is_in_demand or bool(page.lines)
                answer = page.sign(self._channel, self._key_pair)
                link.publish(request.answer_topic(self._channel), answer)
                await link.flush()
                await self._clock.sleep(PAUSE_S * max(1, len(page.lines) / PAGE_SIZE))
        finally:
            link.stop_listening(topic, self._add_request)

    async def until_quiet(self) -> None:
        """Wait until no reader has got a slice for `QUIET_S`."""
        self._is_in_demand = True
        while self._is_in_demand:
            self._is_in_demand = False
            await self._clock.sleep(QUIET_S)

    def _add_request(self, _topic: str, payload: bytes) -> None:
        with suppress(ForgedFrameError):
            request = HistoryRequest.parse(payload)
            if len(self._waiting) < WAITING_MAX:
                self._waiting[request.name, request.reader] = request
                self._has_request.set()

    def _page(self, request: HistoryRequest) -> HistoryPage:
        reader = request.reader.hex()
        lines = bytearray()
        start = request.start
        has_more = False
        is_withheld = False
        entries = self._history.read_from(start)
        while entry := next(entries, None):
            number, item = entry
            if number is not None and isinstance(item, SliceEvidence):
                is_withheld = not self._access.allows(reader, number, logged_as=item.access)
                if is_withheld:
                    if (allowed := self._access.next_allowed(reader, number)) is None:
                        break
                    entries = self._history.read_from(allowed)
                    continue
                item = msgspec.structs.replace(item, access=None)

            line = encode_line(item)
            # A page ends only before a slice, and after another, so that the next one moves on.
            is_full = start > request.start and len(lines) + len(line) > PAGE_SIZE
            if is_full and number is not None:
                has_more = True
                break
            if len(lines) + len(line) <= LINE_SIZE_MAX:
                lines += line
            start = start if number is None else number + 1
        return HistoryPage(
            request=request,
            lines=bytes(lines),
            next_start=start,
            latest=self._latest(),
            has_more=has_more,
            is_withheld=is_withheld,
        )
