"""Runs `data subscribe`: prints a channel's signed messages, and republishes them if asked to."""

import asyncio
from collections import deque
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass

from ledger_core import KeyPair, UnavailableError
from tangleway.extras.channels.evidence import EvidenceFile
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.running.connections import connect, connect_to_broker
from tangleway.extras.channels.running.terminal import CommandStop, print_notice
from tangleway.extras.channels.sources import AT_ONCE
from tangleway.extras.channels.subscriber import ChannelMessage, StopReading, Subscriber
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.runtime import BrokerLink, SystemClock, end_tasks, run_until_first_done

FORWARDED_MAX = 10_000
"""Maximum number of messages that wait for the broker of `--to-topic`."""

LEAVE_S = 5.0
"""How long these messages may take at the end. [s]"""


@dataclass(frozen=True, kw_only=True)
class SubscribeOptions:
    """The options of `data subscribe`."""

    mqtt: str
    publisher: NodeAddress | None
    reader: KeyPair | None
    evidence: EvidenceFile | None
    to_topic: str | None
    to_mqtt: str | None
    count: int | None
    timeout_s: float | None
    json: bool


async def run_subscriber(channel: Channel, options: SubscribeOptions) -> int:
    """Read until the count or the time is reached, or until a stop; return the exit code."""
    stop = CommandStop()
    received = 0
    forwarder = _Forwarder()

    def handle_message(message: ChannelMessage) -> None:
        nonlocal received
        if received == options.count or stop.output_error is not None:
            raise StopReading
        stop.print_message(message, json=options.json)
        if stop.output_error is not None:
            raise StopReading
        received += 1
        if options.to_topic is not None:
            forwarder.add(message.content)
        if received == options.count:
            subscriber.stop()
            stop.event.set()

    subscriber = Subscriber(
        channel,
        heard=handle_message,
        told=print_notice,
        reader=options.reader,
        keep=options.evidence,
    )
    async with AsyncExitStack() as stack:
        stack.enter_context(stop.on_signals())
        link = await stack.enter_async_context(connect(options.mqtt, options.publisher))
        if options.to_topic is not None:
            target = link
            if options.to_mqtt or not isinstance(target, BrokerLink):
                url = options.to_mqtt or options.mqtt
                target = await stack.enter_async_context(connect_to_broker(url))
            forwarding = asyncio.create_task(forwarder.run(target, options.to_topic))
            stack.push_async_callback(end_tasks, forwarding)
            stack.push_async_callback(forwarder.finish)

        following = subscriber.follow(link, SystemClock(), pause=forwarder.flush)
        with suppress(TimeoutError):
            async with asyncio.timeout(options.timeout_s):
                await run_until_first_done(following, stop.watch_output())
        subscriber.stop()

    if options.evidence is not None:
        options.evidence.finish()
    is_short = options.count is not None and received < options.count
    return stop.exit_code(UnavailableError.exit_code if is_short else 0)


class _Forwarder:
    """Republishes messages on a topic. A slice may have more of them than a link's queue holds."""

    def __init__(self) -> None:
        self._waiting: deque[bytes] = deque(maxlen=FORWARDED_MAX)
        self._has_work = asyncio.Event()
        self._is_done = asyncio.Event()
        self._is_done.set()
        self._is_dropping = False

    def add(self, content: bytes) -> None:
        if len(self._waiting) == FORWARDED_MAX and not self._is_dropping:
            self._is_dropping = True
            print_notice("the broker of --to-topic is too slow: it misses the oldest messages")
        self._waiting.append(content)
        self._is_done.clear()
        self._has_work.set()

    async def run(self, link: BrokerLink, topic: str) -> None:
        while True:
            await self._has_work.wait()
            while self._waiting:
                for _ in range(min(AT_ONCE, len(self._waiting))):
                    link.publish(topic, self._waiting.popleft(), stays=True)
                await link.flush()
            self._is_dropping = False
            self._has_work.clear()
            self._is_done.set()

    async def flush(self) -> None:
        await self._is_done.wait()

    async def finish(self) -> None:
        try:
            async with asyncio.timeout(LEAVE_S):
                await self.flush()
        except TimeoutError:
            print_notice("the last messages have not reached the broker of --to-topic")
