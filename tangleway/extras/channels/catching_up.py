"""Notices that a reader has missed slices, and asks the publisher for them, page by page."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from nacl import bindings

from ledger_core import KeyPair
from tangleway.extras.channels.checked_slices import check_slice
from tangleway.extras.channels.errors import ForgedFrameError
from tangleway.extras.channels.evidence import ReceiptEvidence, decode_line
from tangleway.extras.channels.frames import Channel, KeyReader
from tangleway.extras.channels.history_pages import NAME_SIZE, NO_KEY, HistoryPage, HistoryRequest
from tangleway.extras.channels.slice_order import SliceOrder
from tangleway.extras.channels.topics import ChannelTopic, topic_of
from tangleway.runtime import Clock, Link

ANSWER_S = 2.0
"""How long a reader waits for a page before it asks again. [s]"""

UNANSWERED_MAX = 5
"""Number of requests without an answer after a new slice has shown that the publisher is online.
After that, the reader reports the gap and continues. An offline publisher is waited for without a
limit."""


class CatchUp:
    """Fetches missed slices and receipts for a reader.

    Args:
        reader: The reader's keys; None can only read public channels.
        save_receipt: Is called with each resent receipt.
        on_problem: Is called with a sentence if the publisher does not answer.
    """

    def __init__(
        self,
        channel: Channel,
        order: SliceOrder,
        *,
        reader: KeyPair | None,
        link: Link,
        clock: Clock,
        save_receipt: Callable[[ReceiptEvidence], None],
        on_problem: Callable[[str], None],
    ) -> None:
        self._channel = channel
        self._order = order
        self._link = link
        self._clock = clock
        self._save_receipt = save_receipt
        self._on_problem = on_problem
        self._key_reader = KeyReader(reader)
        key = NO_KEY if reader is None else reader.public_key
        self._request = HistoryRequest(bindings.randombytes(NAME_SIZE), key, 0)
        self._page: HistoryPage | None = None
        self._has_page = asyncio.Event()
        self._timeouts = 0
        self._ignored = 0

    def listen(self) -> None:
        """Subscribe to the publisher's answers."""
        self._link.listen(self._request.answer_topic(self._channel), self._receive)

    async def fetch(self, pause: Callable[[], Awaitable[None]]) -> None:
        """Ask for everything that is missing; return early if a request gets no answer.

        Args:
            pause: Is awaited after each page.
        """
        order = self._order
        start = order.start
        while page := await self._ask(start):
            self._timeouts = 0
            self._ignored = 0
            self._pass_on(page)
            if not page.has_more:
                order.release(through=page.latest)
                if order.head and order.head.number <= page.latest and not page.is_withheld:
                    order.skip_through(order.head)
                return
            start = page.next_start
            await pause()
        self._record_timeout()

    async def _ask(self, start: int) -> HistoryPage | None:
        if self._request.start != start:
            self._request = self._request._replace(start=start)
            self._has_page.clear()
        # The answer to the same request may have arrived after its time was over.
        if not self._has_page.is_set():
            self._page = None
            if self._link.is_up:
                topic = topic_of(self._channel, ChannelTopic.REQUEST)
                self._link.publish(topic, self._request.encode())
            with suppress(TimeoutError):
                async with self._clock.timeout(ANSWER_S):
                    await self._has_page.wait()
        self._has_page.clear()
        return self._page

    def _receive(self, _topic: str, payload: bytes) -> None:
        if payload.startswith(self._request.encode()):
            with suppress(ForgedFrameError):
                self._page = HistoryPage.parse(self._channel, payload, self._key_reader)
                self._has_page.set()

    def _pass_on(self, page: HistoryPage) -> None:
        for line in page.lines.splitlines():
            for item in decode_line(line)[0]:
                if isinstance(item, ReceiptEvidence):
                    self._save_receipt(item)
                    continue
                with suppress(ForgedFrameError):  # A damaged line shows as a gap.
                    checked = check_slice(self._channel, item)
                    if not checked.faults:
                        self._order.release(through=checked.signed.number - 1)
                        self._order.pass_on(checked)

    def _record_timeout(self) -> None:
        order = self._order
        if not self._link.is_up:
            return
        self._timeouts += 1
        self._ignored = self._ignored + 1 if order.held else 0
        request = topic_of(self._channel, ChannelTopic.REQUEST)
        if self._ignored >= UNANSWERED_MAX:
            self._ignored = 0
            self._on_problem(
                "this reader cannot ask for missed messages, and continues without them: check"
                f" that the broker allows it to publish on {request} and to read …/history/+"
            )
            order.head = None
            order.release(through=max(order.held))
        elif self._timeouts == UNANSWERED_MAX and not order.held:
            self._on_problem(
                "waiting for missed messages: the publisher is offline, or the broker does not let"
                f" this reader publish on {request}"
            )
