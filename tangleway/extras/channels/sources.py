"""The sources of messages: lines of standard input, or a topic on a broker."""

import asyncio
import os
import sys
import threading
from collections.abc import AsyncIterator
from concurrent.futures import CancelledError
from contextlib import suppress

from tangleway.basics.old_names.renamed import with_new_names
from tangleway.extras.channels.errors import ChannelError
from tangleway.runtime import Link, ZmqPublisher

AT_ONCE = 128
"""Number of messages after which a source pauses until the broker has accepted all of them: half of
the broker's queue."""

WAITING_MAX = 1_000
"""Maximum number of messages of a topic that wait while the subscribers' connection is slow or
offline. Beyond that the oldest are dropped, because the latest reading matters most."""

BLOCK_SIZE = 1_024 * 1_024
"""Maximum size of data read from standard input at a time, and of a line. [bytes]"""


async def messages_from(
    topic: str | None, link: Link | None, *, speaker: ZmqPublisher | None = None
) -> AsyncIterator[bytes]:
    """Yield messages as they arrive; pause regularly until the earlier ones were sent.

    Args:
        topic: Their topic on the broker; None: each line of standard input, to its end.
        link: The connection to the broker; None if it is not needed.
        speaker: The publisher's own socket for subscribers; None if they use the broker.

    Raises:
        ChannelError: A line is too long.
    """
    count = 0
    carrier = with_new_names(speaker or link)
    assert carrier is not None, "messages go somewhere"
    assert topic is None or link is not None, "a topic is on a broker"
    messages = _input_lines() if topic is None or link is None else _topic_messages(topic, link)
    async for message in messages:
        yield message
        count += 1
        if count % AT_ONCE == 0:
            await carrier.flush()


async def _topic_messages(topic: str, link: Link) -> AsyncIterator[bytes]:
    waiting: asyncio.Queue[bytes] = asyncio.Queue(WAITING_MAX)

    def add(_topic: str, payload: bytes) -> None:
        if waiting.full():
            waiting.get_nowait()
        waiting.put_nowait(payload)

    link.listen(topic, add)
    while True:
        yield await waiting.get()


async def _input_lines() -> AsyncIterator[bytes]:
    """Yield the lines of standard input."""
    rest = b""
    async for block in _input_blocks():
        *lines, rest = (rest + block).split(b"\n")
        if len(rest) > BLOCK_SIZE:
            raise ChannelError(f"a line has more than {BLOCK_SIZE} bytes: send shorter lines")
        for line in lines:
            yield line.removesuffix(b"\r")
    if rest:
        yield rest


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
