"""`python -m tangleway.lab.benchmarks.channel_process TRAFFIC`: one side of the channel benchmark.

One process publishes messages, another one reads them. Both use the product's own `Publisher` and
`Subscriber` over ZeroMQ, and each reader has its own key and connection. The readers'
process prints one line when all readers are connected, and one with their results. The publisher
reads both lines, and prints the results when it ends.
"""

import asyncio
import gc
import sys
import time
from bisect import bisect_left
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager

import msgspec

from ledger_core import KeyPair
from tangleway.extras.channels import Channel, Publisher, Reader, Subscriber
from tangleway.lab.benchmarks.channel_tape import Tape
from tangleway.lab.benchmarks.channel_traffic import ChannelTraffic, TrafficResults
from tangleway.runtime import (
    SubscribeLink,
    SystemClock,
    ZmqPublisher,
    ZmqSubscriber,
    end_tasks,
)

# Network and channel name of the messages.
NETWORK = "bench"
NAME = "air"

TICK_S = 0.002
"""Minimum pause between two messages. A message may be published late by up to this time. [s]"""

PADDING = b"x" * 80
"""Padding that makes a message as long as a sensor reading in JSON."""

RATE_BEFORE = 10
"""Number of messages a second while readers connect; a low rate lets them join one by one."""

# How long readers may take to connect, the interval between checks, and the pause after the last
# one has connected. [s]
COME_S = 60.0
CHECK_INTERVAL_S = 0.1
CALM_S = 1.0

NS_PER_S = 1_000_000_000
NS_PER_MS = 1_000_000


def key_of(number: int) -> KeyPair:
    """Return the key pair with this number; readers are numbered from 0."""
    return KeyPair.from_seed(number.to_bytes(32, "big"))


PUBLISHER = key_of(1 << 32)


@asynccontextmanager
async def _opened_publisher(traffic: ChannelTraffic) -> AsyncIterator[Callable[[bytes], object]]:
    """Yield the function that publishes a message."""
    readers = tuple(
        Reader(name=str(number), key=key_of(number).public_key.hex())
        for number in range(traffic.readers)
    )
    async with ZmqPublisher(traffic.place, PUBLISHER) as speaker:
        publisher = Publisher(
            NAME,
            network=NETWORK,
            key_pair=PUBLISHER,
            link=speaker,
            clock=SystemClock(),
            readers=lambda _now_us: readers,
        )
        async with publisher:
            yield publisher.publish


async def _publish_messages(traffic: ChannelTraffic) -> bytes:
    """Publish messages until the readers report their results, and return these results."""
    results = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(results), sys.stdin
    )
    async with _opened_publisher(traffic) as publish:
        gc.freeze()
        for rate in (RATE_BEFORE, traffic.rate):
            publishing = asyncio.create_task(_publish_on_time(publish, rate))
            result = await results.readline()
            await end_tasks(publishing)
    return result


async def _publish_on_time(publish: Callable[[bytes], object], rate: int) -> None:
    """Publish messages, each when it is due."""
    began_ns = time.monotonic_ns()
    number = 0
    while True:
        while (due_ns := began_ns + number * NS_PER_S // rate) <= time.monotonic_ns():
            publish(b"%d %d %s" % (number, due_ns, PADDING))
            number += 1
        await asyncio.sleep(max(TICK_S, (due_ns - time.monotonic_ns()) / NS_PER_S))


class _Ear:
    """One reader and the messages it received: numbers, arrival times, and delays.

    Args:
        tape: Records the messages, which the reader decodes after the measurement; None: the reader
            decodes each message when it arrives.
    """

    def __init__(self, tape: Tape | None) -> None:
        self.tape = tape
        self.numbers: list[int] = []
        self._at_ns: list[int] = []
        self._late_ns: list[int] = []
        self._now_ns = time.monotonic_ns if tape is None else tape.now_ns

    def record(self, content: bytes) -> None:
        """Record a message."""
        now_ns = self._now_ns()
        number, due_ns, _ = content.split(b" ", 2)
        self.numbers.append(int(number))
        self._at_ns.append(now_ns)
        self._late_ns.append(now_ns - int(due_ns))

    def since(self, began_ns: int, *, expected: int) -> tuple[list[int], int]:
        """Return the delays of messages since a given time, and the number of missing ones. [ns]

        Args:
            began_ns: The given time.
            expected: How many messages were sent. If none has arrived, this many are missing.
        """
        first = bisect_left(self._at_ns, began_ns)
        numbers = self.numbers[first:]
        lost = numbers[-1] - numbers[0] + 1 - len(numbers) if numbers else expected
        return self._late_ns[first:], lost

    def listen(self, number: int, link: SubscribeLink) -> None:
        """Subscribe a reader."""
        Subscriber(
            Channel(NETWORK, NAME, PUBLISHER.public_key),
            heard=lambda message: self.record(message.content),
            told=lambda _sentence: None,
            reader=key_of(number),
        ).listen(link)


async def _measure_readers(traffic: ChannelTraffic) -> None:
    """Connect all readers, then report which messages they receive."""
    clock = SystemClock()
    readers = []
    async with AsyncExitStack() as stack:
        for number in range(traffic.readers):
            link: SubscribeLink = await stack.enter_async_context(
                ZmqSubscriber(traffic.place, PUBLISHER.public_key)
            )
            reader = _Ear(None if number < traffic.reading else Tape(link))
            reader.listen(number, reader.tape or link)
            readers.append(reader)

        async with clock.timeout(COME_S):
            while not all(reader.numbers for reader in readers):
                await clock.sleep(CHECK_INTERVAL_S)
                _read_tapes(readers)
        # Otherwise garbage collection would scan all imported modules and delay messages.
        gc.freeze()
        _write_line(b"all are there")
        await clock.sleep(CALM_S)

        began_ns = time.monotonic_ns()
        await clock.sleep(traffic.seconds)
        _read_tapes(readers)
        # Report before closing connections, which takes long under load.
        expected = int(traffic.rate * traffic.seconds)
        results = [reader.since(began_ns, expected=expected) for reader in readers]
        _write_line(msgspec.json.encode(_summarize(results, traffic)))


def _read_tapes(ears: list[_Ear]) -> None:
    for ear in ears:
        if ear.tape is not None:
            ear.tape.read()


def _summarize(results: list[tuple[list[int], int]], traffic: ChannelTraffic) -> TrafficResults:
    """Return the delays and losses of all readers. [ns]"""
    lost = sum(missing for _, missing in results)
    late_ms = sorted(late / NS_PER_MS for late_ns, _ in results for late in late_ns)
    late_ms += [traffic.seconds * 1_000] * lost  # a lost message counts as the slowest
    count = len(late_ms)
    return TrafficResults(
        messages=count - lost,
        lost=lost,
        p50_ms=round(late_ms[count // 2], 3),
        p99_ms=round(late_ms[count * 99 // 100], 3),
    )


def _write_line(line: bytes) -> None:
    sys.stdout.buffer.write(line + b"\n")
    sys.stdout.buffer.flush()


if __name__ == "__main__":
    wanted = msgspec.json.decode(sys.argv[1], type=ChannelTraffic)
    if wanted.end == "say":
        _write_line(asyncio.run(_publish_messages(wanted)).strip())
    else:
        asyncio.run(_measure_readers(wanted))
