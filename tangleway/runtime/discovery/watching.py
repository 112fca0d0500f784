"""Subscribes to all agents of a network: their telemetry and their adverts.

This publishes nothing. It reconnects to the broker forever, and reports connections and failures.
"""

import asyncio
import random
from collections.abc import AsyncGenerator, Callable, Sequence

import msgspec

from ledger_core import KeyPair
from tangleway.node.operators import NetworkFollower
from tangleway.runtime.clock import Clock, SystemClock
from tangleway.runtime.discovery.adverts import Advert, is_live, unseal
from tangleway.runtime.discovery.telemetry import News, read_news
from tangleway.runtime.errors import AdvertError
from tangleway.runtime.links import (
    PUBLISH_OPTIONS,
    BrokerLink,
    TopicKind,
    parse_topic,
    subscription,
)
from tangleway.runtime.settings import BrokerSettings

NEWS_MAX = 10_000
"""Maximum number of messages that wait to be read; the oldest are dropped."""


class BrokerNews(msgspec.Struct, frozen=True, kw_only=True):
    """A message that the broker is connected, or that an attempt to connect has failed."""

    is_up: bool
    """Whether the broker is connected."""
    reason: str = ""
    """The reason why the broker is not connected."""


async def watch_network(
    url: str,
    *,
    network: str,
    clock: Clock | None = None,
    hears_telemetry: bool = True,
    hears_findings: bool = False,
    keys: Sequence[KeyPair] = (),
    follower: NetworkFollower | None = None,
    on_link: Callable[[BrokerLink], None] = lambda _: None,
) -> AsyncGenerator[News | Advert | BrokerNews, None]:
    """Yield the telemetry and adverts of all agents of a network, and the broker's state, forever.

    Only signed and valid adverts are included; an unchanged advert is repeated whenever its agent
    renews it.

    Args:
        url: The broker's address.
        network: The ledger's network.
        clock: The clock for pauses; by default the machine's clock.
        hears_telemetry: Whether to include telemetry, which is most of the traffic.
        hears_findings: Whether to include the alerts that `ledger run` publishes.
        keys: The keys that open encrypted telemetry; see `read_news`.
        follower: Names the next broker after a takeover.
        on_link: Receives the connection to the broker, before it is opened.
    """
    queue: asyncio.Queue[News | Advert | BrokerNews] = asyncio.Queue(NEWS_MAX)
    used_clock = clock or SystemClock()

    def put(news: News | Advert | BrokerNews | None) -> None:
        if news is not None:
            if queue.full():
                queue.get_nowait()
            queue.put_nowait(news)

    link = BrokerLink(
        BrokerSettings(url=url),
        clock=used_clock,
        chance=random.Random(url),  # noqa: S311 (it spreads waits)
        log=None,  # the caller is told; a log line would interrupt its output
        follower=follower,
    )
    on_link(link)
    link.on_change = lambda is_up, reason: put(BrokerNews(is_up=is_up, reason=reason))
    kinds = (TopicKind.STATE, TopicKind.TELEMETRY) if hears_telemetry else (TopicKind.STATE,)
    for kind in (*kinds, TopicKind.FINDINGS) if hears_findings else kinds:
        link.listen(
            subscription(network, kind), lambda *message: put(read_news(*message, keys=keys))
        )
    adverts = subscription(network, TopicKind.ADVERT)
    link.listen(adverts, lambda *message: put(read_advert(*message, now_us=used_clock.now_us())))
    async with link:
        while True:
            yield await queue.get()


async def watch_telemetry(
    url: str, *, network: str, clock: Clock | None = None, keys: Sequence[KeyPair] = ()
) -> AsyncGenerator[News, None]:
    """Yield the telemetry of all agents in a network. This never ends; it reconnects if necessary.

    Args:
        url: The broker's address.
        network: The ledger's network.
        clock: The clock for pauses; by default the machine's clock.
        keys: On a private ledger: the keys of the agents whose whole telemetry is wanted.
    """
    async for news in watch_network(url, network=network, clock=clock, keys=keys):
        if isinstance(news, News):
            yield news


def read_advert(topic: str, payload: bytes, *, now_us: int) -> Advert | None:
    """Return an agent's advert, None if the message is not a valid one.

    Args:
        topic: The message's topic.
        now_us: The current time. [µs since 1970]
    """
    found = parse_topic(topic)
    if (
        found is None
        or not payload
        or len(payload) > PUBLISH_OPTIONS[TopicKind.ADVERT].payload_size_max
    ):
        return None
    try:
        advert = unseal(payload, found[0])
    except AdvertError:
        return None
    return advert if is_live(advert, now_us) else None
