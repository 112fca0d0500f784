"""An agent's two retained topics: its state and its advert.

The state topic shows whether the agent is online, and is its last will. The advert topic contains
its offer. The broker retains one message on each topic, and this message may be overwritten: by a
late last will of the agent's own earlier connection, by an attacker, or by a second agent with the
same name. So the agent subscribes to its own topics and publishes again whatever was overwritten.
"""

from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from ledger_core import KeyPair
from ledger_core.units import US_PER_S
from tangleway.runtime.clock import Clock
from tangleway.runtime.discovery.advert_files import write_advert
from tangleway.runtime.discovery.adverts import Advert, seal, unseal
from tangleway.runtime.errors import AdvertError
from tangleway.runtime.links import PUBLISH_OPTIONS, Address, Link, TopicKind

if TYPE_CHECKING:  # programs that only watch need no log
    from structlog.typing import FilteringBoundLogger

RESTORE_INTERVAL_S = 1.0
"""Shortest interval for repeating a message, so that two agents with one name do not overwrite each
other faster. [s]"""

FOREIGN_MESSAGES_MAX = 3
"""Number of messages from others on an agent's own topics after which it warns that another program
uses its name. One or two may be its own, from an earlier start. [messages]"""

RIVAL_S = 30.0
"""Another program may use this agent's name. It counts as running until this long after its last
message. If two programs have the same name, each publishes at least every 10 s. [s]"""

RIVAL = (
    "another program uses this agent's name on the broker, so customers reach only one of them:"
    " stop it, or give it its own name and key"
)
"""The warning if another program uses this agent's name."""

STATUS_LENGTH_MAX = 200
"""Maximum length of a status text. [characters]"""


class AgentState(msgspec.Struct, frozen=True, kw_only=True):
    """The content of an agent's state topic, from the agent or its last will."""

    online: bool
    boot: int
    """Number of the agent's start to which this state belongs. It identifies an old last will that
    arrives after the next start."""
    status: str = ""
    """A short text about the agent's current activity."""
    ended: bool = False
    """Whether the agent has ended normally. Always false in a last will."""
    position_m: tuple[float, float] | msgspec.UnsetType = msgspec.UNSET
    """A seller's position, so that buyers need not read the adverts of sellers far away. It is
    optional, and a shop without a place has none. [m]"""


def read_state(payload: bytes) -> AgentState | None:
    """Return the state in a message, or None if the message contains no state."""
    if len(payload) > PUBLISH_OPTIONS[TopicKind.STATE].payload_size_max:
        return None
    try:
        return msgspec.json.decode(payload, type=AgentState)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError):
        return None


class Presence:
    """Publishes an agent's state and advert.

    Args:
        link: The connection to the broker; its last will is set here.
        address: The agent's address in topics.
        boot: Number of this start.
        key_pair: Signs the adverts.
        clock: For the interval of repetitions.
        log: Logs when another program publishes on these topics.
        is_hidden: Whether to publish nothing, so that readers of the broker do not learn that the
            agent exists.
    """

    def __init__(
        self,
        link: Link,
        *,
        address: Address,
        boot: int,
        key_pair: KeyPair,
        clock: Clock,
        log: "FilteringBoundLogger",
        is_hidden: bool = False,
    ) -> None:
        self._link = link
        self._is_hidden = is_hidden
        self.address = address
        """The agent's address in topics."""
        self.boot = boot
        """Number of this start."""
        self._key_pair = key_pair
        self._clock = clock
        self._log = log
        self.is_overwritten = False
        """Whether another program has overwritten this agent's state or advert, so that it must be
        published again."""
        self.advert_folder: Path | None = None
        """Where the advert is also written, for the kiosk of the same site."""

        self._status = ""
        self._advert: Advert | None = None
        self._position_m: tuple[float, float] | msgspec.UnsetType = msgspec.UNSET
        self._restored_us: dict[TopicKind, int] = {}
        self._is_online = False
        self._foreign_messages = 0

        if is_hidden:
            return
        link.leave_will(address.topic(TopicKind.STATE), self._state_payload(online=False))
        for kind in (TopicKind.STATE, TopicKind.ADVERT):
            link.listen(address.topic(kind), self._restore_overwritten)

    @property
    def public_key(self) -> bytes:
        """The key that signs the adverts."""
        return self._key_pair.public_key

    @property
    def has_rival(self) -> bool:
        """Whether another program publishes under this agent's name."""
        return self._foreign_messages >= FOREIGN_MESSAGES_MAX and self._was_overwritten_lately()

    def _was_overwritten_lately(self) -> bool:
        seen_us = max(self._restored_us.values(), default=0)
        return self._clock.now_us() - seen_us < RIVAL_S * US_PER_S

    def come(self) -> None:
        """Publish that the agent is online."""
        self._is_online = True
        self.is_overwritten = False
        self._publish_retained(TopicKind.STATE, self._state_payload(online=True))

    def state(self, status: str) -> None:
        """Publish what the agent is doing.

        Args:
            status: A short text for people.
        """
        self._status = status[:STATUS_LENGTH_MAX]
        if self._is_online:
            self.come()

    def show(self, advert: Advert) -> None:
        """Publish the agent's advert; it replaces the earlier advert.

        Args:
            advert: The advert, with this agent's address, key and boot number.
        """
        self._advert = advert
        self._publish_retained(TopicKind.ADVERT, seal(advert, self._key_pair))
        position_m = msgspec.UNSET if advert.sells_anywhere else advert.position_m
        if self._position_m != position_m:
            self._position_m = position_m
            if self._is_online:
                self.come()

    def hide(self) -> None:
        """Withdraw the advert."""
        if self._advert is not None:
            self._advert = None
            self._publish_retained(TopicKind.ADVERT, b"")

    def leave(self, *, is_orderly: bool = True) -> None:
        """Publish that the agent goes offline, and withdraw its advert.

        Args:
            is_orderly: Whether the agent has ended normally; if not, it counts as missing, as after
                a last will.
        """
        self.hide()
        self._is_online = False
        self._publish_retained(TopicKind.STATE, self._state_payload(online=False, ended=is_orderly))

    def _publish_retained(self, kind: TopicKind, payload: bytes) -> None:
        if not self._is_hidden:
            self._link.retain(self.address.topic(kind), payload)
        if self.advert_folder is not None and kind is TopicKind.ADVERT:
            write_advert(self.advert_folder, self.address, payload)

    def _state_payload(self, *, online: bool, ended: bool = False) -> bytes:
        """Return the payload of the state topic."""
        status = self._status if online else ""
        state = AgentState(
            online=online,
            boot=self.boot,
            status=status,
            ended=ended,
            position_m=self._position_m if online else msgspec.UNSET,
        )
        return msgspec.json.encode(state)

    def _restore_overwritten(self, topic: str, payload: bytes) -> None:
        """Publish again what another program has overwritten."""
        kind = TopicKind(topic.rsplit("/", 1)[1])
        if not self._is_online or self._is_own_message(kind, payload):
            return

        now_us = self._clock.now_us()
        if now_us - self._restored_us.get(kind, 0) < RESTORE_INTERVAL_S * US_PER_S:
            self.is_overwritten = True
            return  # the next renewal publishes it
        if not self._was_overwritten_lately():
            self._foreign_messages = 0  # its own last wills of earlier outages must not add up
        self._restored_us[kind] = now_us
        self._log.debug(
            "another client has changed this agent's messages; publishing them again", topic=topic
        )

        self._foreign_messages += 1
        if self._foreign_messages == FOREIGN_MESSAGES_MAX:
            self._log.warning(RIVAL)

        if kind is TopicKind.STATE:
            self.come()
        elif self._advert is not None:
            self.show(self._advert)
        else:
            self._link.retain(topic, b"")

    def _is_own_message(self, kind: TopicKind, payload: bytes) -> bool:
        """Return whether a message on this agent's topic may be from the agent itself.

        It must have been sent since the agent's last start.
        """
        if kind is TopicKind.STATE:
            state = read_state(payload)
            return (
                state is not None
                and state.online
                and state.boot == self.boot
                and state.position_m in (msgspec.UNSET, self._position_m)
            )

        if not payload:
            return self._advert is None
        if self._advert is None:
            return False

        try:
            advert = unseal(payload, self.address)
        except AdvertError:
            return False
        own = (self._key_pair.public_key, self.boot, self._advert.endpoint)
        return (advert.public_key, advert.boot, advert.endpoint) == own
