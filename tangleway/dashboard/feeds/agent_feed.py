"""The feed from the broker: telemetry and adverts of agents, and whether the broker is online."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from ledger_core import Currency, KeyPair
from tangleway.dashboard.model import BROKER, Owner
from tangleway.dashboard.observed import (
    AdvertSeen,
    AgentNews,
    AgentStateSeen,
    Observation,
    SourceBeat,
    SourceDown,
    SourceUp,
)
from tangleway.node.operators import NetworkFollower
from tangleway.runtime import (
    Advert,
    BrokerNews,
    BrokerSettings,
    Clock,
    News,
    run_until_first_done,
    watch_network,
)
from tangleway.runtime.links import BrokerLink

Reporter = Callable[[Observation], None]
"""Receives an observation, and must return at once."""

BEAT_S = 1.0
"""Interval at which the feed reports that the broker is still connected. [s]"""

RETAINED_MAX = 20_000
"""Maximum number of adverts and states that are remembered, so that only changes are reported."""

TURN_NEWS = 64
"""Number of messages after which the feed lets other tasks run, above all the screen."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerTarget:
    """The address of a broker."""

    url: str
    """The broker's URL; if it contains a password, that is never shown."""
    network: str
    """The ledger's network, which is part of the topics."""
    receives_telemetry: bool = True
    """Whether to subscribe to telemetry; a run's own process already receives it."""
    receives_findings: bool = True
    """Whether to subscribe to the alerts of `ledger run`."""
    keys: tuple[KeyPair, ...] = ()
    """The keys that open the telemetry of agents on a private ledger."""


class AgentFeed:
    """Reports what agents publish, forever.

    Raises:
        ValueError: The URL is invalid.
    """

    def __init__(
        self,
        target: BrokerTarget,
        *,
        report: Reporter,
        clock: Clock,
        follower: NetworkFollower | None = None,
        owner: Owner | None = None,
    ) -> None:
        self._place = BrokerSettings(url=target.url).place
        self._follower = follower
        self._owner = owner
        self._target = target
        self._report = report
        self._clock = clock
        self._link: BrokerLink | None = None
        self._has_received = False
        """Whether a message has arrived since the last heartbeat."""
        self._retained: dict[tuple[type, str, str], AdvertSeen | AgentStateSeen] = {}

    async def run(self) -> None:
        """Listen until cancelled."""
        await run_until_first_done(self._report_heartbeats(), self._follow_messages())

    async def _report_heartbeats(self) -> None:
        """Report periodically that the broker is online, if it sends messages or answers."""
        while True:
            await self._clock.sleep(BEAT_S)
            has_received, self._has_received = self._has_received, False
            if self._link and self._link.is_up and (has_received or await self._link.answers()):
                self._report(SourceBeat(at_us=self._clock.now_us(), source=BROKER))

    async def _follow_messages(self) -> None:
        """Pass on messages forever."""
        count = 0
        messages = watch_network(
            self._target.url,
            network=self._target.network,
            clock=self._clock,
            hears_telemetry=self._target.receives_telemetry,
            hears_findings=self._target.receives_findings,
            keys=self._target.keys,
            follower=self._follower,
            on_link=partial(setattr, self, "_link"),
        )

        async for message in messages:
            self._has_received = True
            if isinstance(message, BrokerNews):
                self._retained.clear()
                if self._follower is not None and message.is_up:
                    self._place = BrokerSettings(url=self._follower.broker(self._target.url)).place
            elif self._owner is not None and not self._owner.sees(message.role, message.agent):
                continue
            observation = observe(message, self._clock.now_us(), place=self._place)
            if self._record_if_new(observation):
                self._report(observation)

            # Let the screen be updated, too.
            count += 1
            if count % TURN_NEWS == 0:
                await asyncio.sleep(0)

    def _record_if_new(self, observation: Observation) -> bool:
        """Return whether a message is new; remember retained ones, which arrive repeatedly."""
        if not isinstance(observation, AdvertSeen | AgentStateSeen):
            return True

        key = (type(observation), observation.role, observation.agent)
        before = self._retained.get(key)
        now = replace(observation, at_us=0)
        if len(self._retained) < RETAINED_MAX or before is not None:
            self._retained[key] = now
        return before != now


def observe(news: News | Advert | BrokerNews, at_us: int, *, place: str) -> Observation:
    """Convert a message to an observation.

    Args:
        news: The message.
        at_us: The viewer's time. [µs]
        place: The broker's address, without any password.
    """
    match news:
        case BrokerNews(is_up=True):
            return SourceUp(at_us=at_us, source=BROKER, place=place)
        case BrokerNews():
            return SourceDown(at_us=at_us, source=BROKER, reason=news.reason)
        case Advert():
            return AdvertSeen(
                at_us=at_us,
                role=news.role,
                agent=news.agent,
                key=news.public_key.hex(),
                endpoint=news.endpoint,
                services=news.services,
                currency=Currency.announced(news.details.get("currency")).code or "",
                position_m=None if news.sells_anywhere else news.position_m,
                location=news.location,
            )
        case _ if news.kind == "state":
            return AgentStateSeen(
                at_us=at_us,
                role=news.role,
                agent=news.agent,
                online=news.fields.get("online") is True,
                boot=int(news.fields.get("boot", 0)),
                status=str(news.fields.get("status", "")),
                ended=news.fields.get("ended") is True,
            )
        case _:
            return AgentNews(
                at_us=at_us, role=news.role, agent=news.agent, kind=news.kind, fields=news.fields
            )
