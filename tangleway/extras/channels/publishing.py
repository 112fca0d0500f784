"""Common parts of all publishers: connections, ledger records, and the source of messages."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from typing import NamedTuple

from ledger_core import KeyPair
from tangleway.extras.channels.commitments import Commitments
from tangleway.extras.channels.errors import ChannelError, MessageTooLargeError
from tangleway.extras.channels.evidence import ReceiptEvidence
from tangleway.extras.channels.history import SliceHistory
from tangleway.extras.channels.publisher import Publisher
from tangleway.extras.channels.sources import SourceMessage
from tangleway.node import LedgerClient
from tangleway.runtime import Clock, Link, PublishLink, ZmqPublisher, end_tasks


class PublishingLinks(NamedTuple):
    """The connections of a publisher."""

    carrier: PublishLink
    """The connection to the subscribers."""
    link: Link | None
    """The connection to the broker; None if it is not needed."""
    speaker: ZmqPublisher | None
    """The publisher's own socket, if subscribers connect to it directly; None if they use the
    broker."""


@asynccontextmanager
async def ways_to_readers(
    endpoint: str | None,
    key_pair: KeyPair,
    *,
    broker: Callable[[], AbstractAsyncContextManager[Link]],
    hears_broker: bool,
) -> AsyncIterator[PublishingLinks]:
    """Open a publisher's connections during a `with` block.

    Args:
        endpoint: The address to which subscribers connect; None: they use the broker.
        key_pair: The publisher's keys.
        broker: Connects to the broker.
        hears_broker: Whether the messages to publish are read from the broker.
    """
    async with AsyncExitStack() as stack:
        if endpoint is None:
            link = await stack.enter_async_context(broker())
            yield PublishingLinks(link, link, None)
            return
        speaker = await stack.enter_async_context(ZmqPublisher(endpoint, key_pair))
        yield PublishingLinks(
            speaker, await stack.enter_async_context(broker()) if hears_broker else None, speaker
        )


@asynccontextmanager
async def witnessed(
    publisher: Publisher,
    ledger: LedgerClient,
    *,
    key_pair: KeyPair,
    link: PublishLink,
    clock: Clock,
    leave_s: float,
    told: Callable[[str], None],
) -> AsyncIterator[Commitments]:
    """Record a publisher's segments on the ledger during a `with` block.

    At the end of the block, the last segments are recorded too.

    Args:
        publisher: The publisher; its own block must end within this one.
        ledger: The node.
        key_pair: The publisher's keys.
        link: The connection to the subscribers.
        clock: Gives the time of the records.
        leave_s: How long the ledger may take for the last segments. [s]
        told: Is called with the reason for each delay.
    """
    commitments = Commitments(
        (publisher.channel,), key_pair=key_pair, ledger=ledger, link=link, clock=clock
    )
    publisher.signed = commitments.add
    commitments.told = told
    if (history := publisher.history) is not None:
        _keep_receipts(commitments, history)
    committing = asyncio.create_task(commitments.run())
    try:
        yield commitments
    finally:
        await end_tasks(committing)
        try:
            async with clock.timeout(leave_s):
                await commitments.commit()
        except TimeoutError:
            commitments.complaint = f"the ledger has not answered for {leave_s:g} s"


def _keep_receipts(commitments: Commitments, history: SliceHistory) -> None:
    """Store receipts in the history, and fetch those that a crash or an outage has prevented."""

    def store(payload: bytes) -> None:
        if receipt := ReceiptEvidence.parse(payload):
            history.add(receipt)

    commitments.recorded = store
    for text in history.unwitnessed():
        commitments.add(text)


async def publish_each(
    messages: AsyncIterator[SourceMessage],
    publish: Callable[[bytes, str], object],
    *,
    left_out: Callable[[str], None],
) -> None:
    """Publish all messages of a source; skip those that are too large or do not fit on the disk.

    Args:
        messages: The source.
        publish: Publishes one message, given its content and its topic.
        left_out: Is called with the reason for a skipped message; for a full disk, only once until
            a message was published again.
    """
    reason = ""
    async for content, topic in messages:
        try:
            publish(content, topic)
            reason = ""
        except MessageTooLargeError as error:
            left_out(str(error))
        except ChannelError as error:  # the next one may succeed
            if str(error) != reason:
                reason = str(error)
                left_out(reason)
