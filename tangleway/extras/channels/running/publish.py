"""Runs `data publish`: publishes a source until it ends, or until a signal arrives."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass

from ledger_core import KeyPair
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.basics.rate_limit import RateLimit
from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.publisher import Publisher
from tangleway.extras.channels.publishing import (
    PublishingLinks,
    publish_each,
    ways_to_readers,
    witnessed,
)
from tangleway.extras.channels.readers import ReaderFile
from tangleway.extras.channels.running.connections import SILENCE_S, connect_to_broker
from tangleway.extras.channels.running.terminal import CommandStop, print_notice
from tangleway.extras.channels.sources import AT_ONCE, SourceMessage, messages_from
from tangleway.node import LedgerClient
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.runtime import SystemClock, run_until_first_done

LEDGER_S = 60.0
"""How long to wait before the program ends, until the ledger has recorded the last segments. Half
of this time is for the validators. [s]"""

LEAVE_S = 10.0
"""How long an ending publisher may take to send its last messages, and to resend missed
ones. [s]"""

IDLE_S = 0.2
"""How long a source must be silent after a signal, until nothing counts as left. [s]"""

DRAIN_S = 2.0
"""How long a source that is never silent is read after a signal. [s]"""

READERS_CHECK_S = 0.5
"""Interval for checking whether the file of readers has changed. [s]"""

OWN_SLICES_PER_MINUTE = 120
"""How many messages get a slice of their own, whose key tells nothing about other messages. The
rest share slices, because each one costs signatures and writes to the disk."""

SLICES_AT_ONCE = AT_ONCE // 4
"""Number of such slices after which the source pauses: key, message, annex and note each take a
place in the broker's queue."""


@dataclass(frozen=True, kw_only=True)
class PublishOptions:
    """Where a publisher takes its messages from, and where it sends them."""

    key_pair: KeyPair
    mqtt: str
    zmq: str | None
    topic: str | None
    node: NodeAddress | None
    readers: ReaderFile | None


async def run_publisher(publisher_on: Callable[..., Publisher], options: PublishOptions) -> int:
    """Publish until the input ends or a signal arrives; return the exit code."""
    stop = CommandStop()
    commitments = None
    async with AsyncExitStack() as stack:
        stack.enter_context(stop.on_signals())
        links = await stack.enter_async_context(
            ways_to_readers(
                options.zmq,
                options.key_pair,
                broker=lambda: connect_to_broker(options.mqtt),
                hears_broker=options.topic is not None,
            )
        )
        publisher = publisher_on(link=links.carrier)
        print_notice(f"publishing on {publisher.channel.encode()}")
        if links.speaker is not None:
            print_notice(f"readers connect with --zmq {links.speaker.endpoint}")
            if publisher.history is not None:
                print_notice("missed messages are not resent with --zmq: use a broker for that")

        await stack.enter_async_context(publisher)
        if (node := options.node) is not None:
            ledger = await stack.enter_async_context(
                LedgerClient(node.endpoint, node_key=node.key, key_pair=options.key_pair)
            )
            commitments = await stack.enter_async_context(
                witnessed(
                    publisher,
                    ledger,
                    key_pair=options.key_pair,
                    link=links.carrier,
                    clock=SystemClock(),
                    leave_s=LEDGER_S,
                    told=lambda reason: print_notice(
                        f"the ledger has not recorded the latest data yet: {reason}"
                    ),
                )
            )
        await _Feed(publisher, links, options, stop=stop).run()

    if commitments is not None and commitments.complaint:
        print_notice(f"the ledger has not recorded the latest data: {commitments.complaint}")
    return stop.exit_code(0)


class _Feed:
    """Passes a source's messages to a publisher, and applies changes of its readers at once."""

    def __init__(
        self,
        publisher: Publisher,
        links: PublishingLinks,
        options: PublishOptions,
        *,
        stop: CommandStop,
    ) -> None:
        self._publisher = publisher
        self._links = links
        self._options = options
        self._stop = stop
        self._has_published = False
        self._connects_by_s = asyncio.get_running_loop().time() + SILENCE_S

    async def run(self) -> None:
        """Publish everything, sign the last slice, and wait until it is sent."""
        links = self._links
        messages = messages_from(
            self._options.topic,
            links.link,
            speaker=links.speaker,
            told=_report_skipped,
            pause=self._pause,
            missed=self._publisher.record_absence,
        )
        try:
            await run_until_first_done(
                publish_each(
                    self._in_own_slices(messages), self._publish, left_out=_report_skipped
                ),
                self._watch_readers(),
                self._until_drained(),
            )
        finally:
            self._publisher.end_slice()

        await run_until_first_done(links.carrier.flush(), self._stop.wait())
        if not self._is_online:
            kept = "readers can ask for them later" if self._publisher.history else "they are lost"
            print_notice(f"signed messages may not have reached the broker: {kept}")
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(LEAVE_S):
                await links.carrier.flush()
                await self._publisher.finish_resending()

    @property
    def _is_online(self) -> bool:
        links = self._links
        return links.speaker is not None or (links.link is not None and links.link.is_up)

    @property
    def _is_in_outage(self) -> bool:
        """Whether the broker is offline, and the first connection has had its time."""
        return not self._is_online and asyncio.get_running_loop().time() > self._connects_by_s

    def _publish(self, content: bytes, topic: str) -> None:
        self._has_published = True
        self._apply_readers()
        self._publisher.publish(content, topic)

    async def _in_own_slices(
        self, messages: AsyncIterator[SourceMessage]
    ) -> AsyncIterator[SourceMessage]:
        """Yield the messages, and end a slice after each one, as far as the limit allows."""
        clock = SystemClock()
        own_slices = RateLimit(OWN_SLICES_PER_MINUTE, per_us=S_PER_MINUTE * US_PER_S)
        count = 0
        async for message in messages:
            yield message
            if own_slices.admit(clock.now_us()):
                self._publisher.end_slice()
                count += 1
                if count % SLICES_AT_ONCE == 0:
                    await self._pause()

    async def _pause(self) -> None:
        """Wait until all is sent, but not for an offline broker if that would lose more."""
        while not (self._is_in_outage and (self._publisher.history or self._stop.event.is_set())):
            with suppress(TimeoutError):
                async with asyncio.timeout(IDLE_S / 2):
                    await self._links.carrier.flush()
                    return
            self._has_published = True
        await asyncio.sleep(0)

    async def _watch_readers(self) -> None:
        while True:
            await asyncio.sleep(READERS_CHECK_S)
            with suppress(ChannelError):  # The next message names a full disk.
                self._apply_readers()

    def _apply_readers(self) -> None:
        if self._options.readers is not None and self._options.readers.refresh():
            self._publisher.review_readers()

    async def _until_drained(self) -> None:
        """Wait for a signal, and then for the messages that were already on their way."""
        await self._stop.wait()
        self._has_published = True
        with suppress(TimeoutError):
            async with asyncio.timeout(DRAIN_S):
                while self._has_published:
                    self._has_published = False
                    await asyncio.sleep(IDLE_S)


def _report_skipped(reason: str) -> None:
    print_notice(f"message skipped: {reason}")
