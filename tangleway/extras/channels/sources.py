"""The sources of messages: lines of standard input, or a topic on a broker."""

import asyncio
import os
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import CancelledError
from contextlib import suppress
from typing import NamedTuple

from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.frames import MESSAGE_SIZE_MAX
from tangleway.runtime import BrokerLink, Link, MemoryLink, ZmqPublisher, matches

AT_ONCE = 128
"""Number of messages after which a source pauses until the broker has accepted all of them: half of
the broker's queue."""

WAITING_MAX = 1_000
"""Maximum number of messages of a topic that wait while the subscribers' connection is slow or
offline. Beyond that the oldest are dropped, because the latest reading matters most."""

BLOCK_SIZE = 1_024 * 1_024
"""Maximum size of data read from standard input at a time, and of a line. [bytes]"""

CHANNEL_TOPICS = "tangleway/+/+/data/#"
"""The topics of all channels. They are no source, or a filter with `#` would feed itself."""


class SourceMessage(NamedTuple):
    """A message that a source has delivered."""

    content: bytes
    topic: str = ""
    """The MQTT topic that it came from, which the publisher signs too."""


def check_filter(topics: str) -> None:
    """Raise `ChannelError` if a text is neither an MQTT topic nor a filter."""
    *levels, last = topics.split("/")
    names = [level for level in (levels if last == "#" else [*levels, last]) if level != "+"]
    is_shared = topics.startswith("$share/")
    if not topics or is_shared or any(set(name) & set("+#\0") for name in names):
        raise ChannelError(
            f"cannot read the topic {topics!r}: + must be a whole level, # only the last one, and"
            " $share is not supported"
        )


async def messages_from(
    topic: str | None,
    link: Link | None,
    *,
    speaker: ZmqPublisher | None = None,
    told: Callable[[str], None] = lambda _reason: None,
    pause: Callable[[], Awaitable[None]] | None = None,
    missed: Callable[[], None] = lambda: None,
) -> AsyncIterator[SourceMessage]:
    """Yield messages as they arrive; pause regularly until the earlier ones were sent.

    Args:
        topic: Their topic or filter on the broker; None: each line of standard input, to its end.
        link: The connection to the broker; None if it is not needed.
        speaker: The publisher's own socket for subscribers; None if they use the broker.
        told: Is called with the reason if messages are skipped.
        pause: Waits until earlier messages were sent; by default, the link's `flush`.
        missed: Is called if messages of the topic may be missing since the last one: when its
            subscription begins, after each reconnection, and after an overload.

    Raises:
        ChannelError: The topic is invalid.
    """
    count = 0
    carrier = speaker or link
    assert carrier is not None, "messages go somewhere"
    assert topic is None or link is not None, "a topic is on a broker"
    if topic is None or link is None:
        messages = _input_lines(told)
    else:
        messages = _live(topic, link, on_skipped=told, missed=missed)
    async for message in messages:
        yield message
        count += 1
        if count % AT_ONCE == 0:
            await (pause or carrier.flush)()


async def _live(
    topics: str, link: Link, *, on_skipped: Callable[[str], None], missed: Callable[[], None]
) -> AsyncIterator[SourceMessage]:
    """Yield the new messages of a filter. A retained one may be days old, so it is not signed."""
    check_filter(topics)
    waiting: asyncio.Queue[SourceMessage] = asyncio.Queue(WAITING_MAX)
    # A link in memory delivers the retained messages while it subscribes. Of a custom link, it is
    # unknown which messages are retained.
    is_live = not isinstance(link, MemoryLink)
    dropped = 0

    def add(topic: str, payload: bytes) -> None:
        nonlocal dropped
        if not is_live or matches(CHANNEL_TOPICS, topic):
            return
        if waiting.full():
            waiting.get_nowait()
            dropped += 1
        waiting.put_nowait(SourceMessage(payload, topic))

    if isinstance(link, BrokerLink):
        link.listen_live(topics, add, began=missed)
    else:
        link.listen(topics, add)
        missed()
    is_live = True
    while True:
        message = await waiting.get()
        if dropped:
            on_skipped(f"{dropped} messages of {topics} came faster than they could be sent")
            dropped = 0
            missed()
        yield message


async def _input_lines(on_skipped: Callable[[str], None]) -> AsyncIterator[SourceMessage]:
    """Yield the lines of standard input, except those that are too long to hold in memory."""
    rest = b""
    is_skipping = False
    async for block in _input_blocks():
        *lines, rest = (rest + block).split(b"\n")
        if is_skipping and lines:
            is_skipping = False
            del lines[0]
        for line in lines:
            yield SourceMessage(line.removesuffix(b"\r"))
        if len(rest) > BLOCK_SIZE and not is_skipping:
            is_skipping = True
            on_skipped(f"a line has more than {BLOCK_SIZE} bytes: keep it under {MESSAGE_SIZE_MAX}")
        if is_skipping:
            rest = b""
    if rest:
        yield SourceMessage(rest)


async def _input_blocks() -> AsyncIterator[bytes]:
    """Yield data from standard input as soon as there is some.

    A read waits for data, so it runs in a thread, which does not keep the process running.
    """
    loop = asyncio.get_running_loop()
    blocks = asyncio.Queue[bytes](maxsize=1)
    source = sys.stdin.fileno()

    def read() -> None:
        with suppress(RuntimeError, CancelledError):  # the reader has stopped
            while True:
                block = os.read(source, BLOCK_SIZE)
                asyncio.run_coroutine_threadsafe(blocks.put(block), loop).result()
                if not block:
                    return

    threading.Thread(target=read, name="standard input", daemon=True).start()
    while block := await blocks.get():
        yield block
