"""Reads messages and pays for those that have arrived; stops if the publisher cheats."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from tangleway.extras.channels.commitments import COMMIT_EVERY_S
from tangleway.extras.channels.evidence import EvidenceFile
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.subscriber import ChannelMessage, Subscriber
from tangleway.negotiation import DialogueState
from tangleway.runtime import Advert, BuyerSession, Link, Runtime, ZmqSubscriber, end_tasks

LATE_S = 2.0
"""How long to wait for the last messages after the publisher has reported that it has sent them
all. [real s]"""


WITNESS_S = COMMIT_EVERY_S + 30.0
"""How long a subscriber that saves evidence waits for the ledger's proof: longer than a minute,
because publishers only record once a minute. [real s]"""


async def read_and_pay(
    runtime: Runtime,
    advert: Advert,
    deal: BuyerSession,
    *,
    heard: Callable[[ChannelMessage], None],
    keep: EvidenceFile | None = None,
) -> DialogueState:
    """Accept a publisher's offer, then read and pay until all agreed messages have arrived.

    If the publisher's own signature proves that it cheats, the purchase ends with this reason. If
    evidence is saved, this waits for the ledger's proof, up to a time limit.

    Args:
        runtime: The agent's connections, journal and clock.
        advert: The publisher's advert.
        deal: The dialogue with the publisher's offer.
        heard: Receives each message.
        keep: File for the evidence.
    """
    count = 0
    has_arrived = asyncio.Event()

    def receive(message: ChannelMessage) -> None:
        nonlocal count
        count += 1
        deal.heard(count)
        heard(message)
        has_arrived.set()

    subscriber = Subscriber(
        Channel(advert.network, advert.agent, advert.public_key),
        heard=receive,
        told=lambda sentence: runtime.log.warning("a problem on the channel", reason=sentence),
        reader=runtime.key_pair,
        keep=keep,
    )
    async with _connect(runtime, advert) as link:
        subscriber.listen(link)
        deal.heard(0)  # From now on, only messages that have arrived are paid.
        watching = asyncio.create_task(_stop_when_convicted(subscriber, deal))
        try:
            if await deal.accept() and await deal.begin(0):  # Messages need no power.
                memory = await deal.result()
                with suppress(TimeoutError):
                    async with runtime.clock.timeout(LATE_S):
                        while count < memory.bill.usage.messages and not subscriber.conviction:
                            has_arrived.clear()
                            await has_arrived.wait()
                with suppress(TimeoutError):
                    async with runtime.clock.timeout(WITNESS_S):
                        await subscriber.witnessed()
            return await deal.result()
        finally:
            await end_tasks(watching)


async def _stop_when_convicted(subscriber: Subscriber, session: BuyerSession) -> None:
    await session.stop(await subscriber.convicted())


def _connect(runtime: Runtime, advert: Advert) -> Link | ZmqSubscriber:
    """Connect to the publisher's own socket if it has one, or else to the broker."""
    endpoint = advert.details.get("publish")
    if isinstance(endpoint, str):
        return ZmqSubscriber(endpoint, advert.public_key)
    return runtime.further_link()
