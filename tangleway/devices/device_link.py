"""The connection to one device through an MQTT broker: commands, answers and other messages.

Unlike the agents' own `BrokerLink`, it never delays a command, since a late command would be
dangerous. So nothing is queued: while the broker is offline, sending fails at once. Commands are
never retained, and with MQTT 5 each expires by itself if the device does not receive it in time.
After a lost connection, it tries to reconnect until it succeeds.
"""

import asyncio
import contextlib
import random
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import Self

import aiomqtt
from aiomqtt.exceptions import MqttConnectError
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from structlog.typing import FilteringBoundLogger

from ledger_core import TanglewayError
from tangleway.runtime import (
    BROKER_OFFLINE_ERRORS,
    BrokerSettings,
    DeviceUnansweredError,
    LinkDownError,
    WaitingClock,
    client_of,
    cut_client,
    end_tasks,
    matches,
    run_until_first_done,
    stay_connected,
)
from tangleway.runtime.links import RETRY_S, BrokerRefusals, lacks_mqtt5


@dataclass(frozen=True, slots=True)
class DeviceMessage:
    """A received message."""

    topic: str
    """The message's topic."""
    payload: bytes
    """The message's content."""
    is_retained: bool
    """Whether the broker had retained the message. If so, it may be old."""


Fits = Callable[[DeviceMessage], bool]
"""Returns whether a message is the expected one; it must not raise an error."""


class Expectations:
    """Tasks that each wait for a certain message."""

    def __init__(self) -> None:
        self._waiting: list[tuple[Fits, asyncio.Future[DeviceMessage]]] = []

    @contextlib.contextmanager
    def of(self, fits: Fits) -> Iterator[asyncio.Future[DeviceMessage]]:
        """Wait for a certain message during a `with` block; yield a future for it.

        Args:
            fits: Returns whether a message is the expected one.
        """
        message: asyncio.Future[DeviceMessage] = asyncio.get_running_loop().create_future()
        entry = (fits, message)
        self._waiting.append(entry)
        try:
            yield message
        finally:
            self._waiting.remove(entry)
            if message.done() and not message.cancelled():
                message.exception()  # nobody may have asked for it
            message.cancel()

    def fulfil(self, message: DeviceMessage) -> None:
        """Pass a message on to all tasks that expect it."""
        for fits, waiting in list(self._waiting):
            if not waiting.done() and fits(message):
                waiting.set_result(message)

    def fail(self, error: Exception) -> None:
        """Tell all waiting tasks that no message will come."""
        for _, waiting in self._waiting:
            if not waiting.done():
                waiting.set_exception(error)


EXPIRES_S = 5.0
"""How long the broker keeps a command for a device that is offline. If the command arrived later,
it could be dangerous. [s]"""


def _ignore(message: DeviceMessage) -> None:
    """Do nothing: the default for topics whose messages only waiting tasks need."""


async def _send_nothing() -> None:
    """Do nothing.

    This is the default for devices that need no message after the broker is connected.
    """


class DeviceLink:
    """A driver's connection to its device.

    Args:
        broker: The broker's address and login.
        clock: The clock for time limits.
        chance: The random generator that varies the delay before each attempt to reconnect.
        log: Gets one message when the broker goes offline, and one when it returns.
    """

    def __init__(
        self,
        broker: BrokerSettings,
        *,
        clock: WaitingClock,
        chance: random.Random,
        log: FilteringBoundLogger,
    ) -> None:
        self._broker = broker
        self._clock = clock
        self._chance = chance
        self._log = log.bind(broker=broker.place)
        self._handlers: list[tuple[str, Callable[[DeviceMessage], None]]] = []
        self._expected = Expectations()
        self._refusals = BrokerRefusals(broker, self._log)
        self._connected = asyncio.Event()
        self._login_refusal = ""
        self._was_connected: bool | None = None
        self._protocol = aiomqtt.ProtocolVersion.V5
        self._task: asyncio.Task[None] | None = None
        self.greet: Callable[[], Awaitable[None]] = _send_nothing
        """Called each time the broker is connected; it may send messages, and must handle its own
        errors."""
        self.lost: Callable[[], None] = lambda: None
        """Called each time the connection to the broker is lost."""
        self.client: aiomqtt.Client | None = None
        """The current connection, for tests that interrupt it."""

    @property
    def is_up(self) -> bool:
        """Whether the broker is connected, with all subscriptions."""
        return self._connected.is_set()

    @property
    def expires(self) -> bool:
        """Whether the broker lets old commands expire (MQTT 5)."""
        return self._protocol is aiomqtt.ProtocolVersion.V5

    def listen(self, topics: str, receive: Callable[[DeviceMessage], None] = _ignore) -> None:
        """Subscribe to topics at each connection. Call this before entering the `async with` block.

        Args:
            topics: One topic, or several with `+` for any one level.
            receive: Called with each message; it must not wait or raise errors. Without it, only
                `ask` and the method `receive` get the messages.
        """
        self._handlers.append((topics, receive))

    async def __aenter__(self) -> Self:
        """Start to connect to the broker, without waiting for it."""
        self._task = asyncio.create_task(self._keep_connected())
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Close the connection."""
        assert self._task is not None, "left without having been entered"
        await end_tasks(self._task)
        if not self._task.cancelled():
            self._task.result()

    async def wait_up(self, timeout_s: float) -> None:
        """Wait until the broker is connected.

        Raises:
            LinkDownError: The broker is still offline after this time.
        """
        try:
            async with self._clock.timeout(timeout_s):
                await self._connected.wait()
        except TimeoutError as error:
            raise self._offline_error() from error

    def cut(self) -> None:
        """Interrupt the connection as a lost network does, to test the reconnection."""
        cut_client(self.client)

    async def send(
        self, topic: str, payload: bytes | str, *, qos: int = 1, expires_s: float = EXPIRES_S
    ) -> None:
        """Send a command and wait until the broker has received it.

        Args:
            qos: MQTT's quality of service. With 1, the command is repeated until it arrives, so it
                may arrive twice.
            expires_s: The time after which the broker drops the command, with MQTT 5. [s]

        Raises:
            LinkDownError: The broker was offline, or went offline after it may have received the
                command, or it forbids the topic.
        """
        client = self.client
        if client is None or not self.is_up:
            raise self._offline_error()
        properties = _expiry_property(expires_s) if self.expires else None
        try:
            refusal = await self._refusals.publish(
                client, topic, payload, qos=qos, properties=properties
            )
        except BROKER_OFFLINE_ERRORS as error:
            # Tasks that wait for the broker now must wait for the next connection.
            if client is self.client:
                self._connected.clear()
                cut_client(client)
            raise self._offline_error() from error
        if refusal:
            raise LinkDownError(refusal)

    async def ask(
        self, topic: str, payload: bytes | str, fits: Fits, *, timeout_s: float
    ) -> DeviceMessage:
        """Send a command and wait for its answer.

        Args:
            fits: Returns whether a message is the answer. The answer's topic must be subscribed to.
            timeout_s: Maximum time until the answer arrives. After that, the command also expires.
                [s]

        Raises:
            LinkDownError: The broker is offline, or went offline in the meantime.
            DeviceUnansweredError: No answer arrived.
        """
        with self._expected.of(fits) as answer:
            try:
                async with self._clock.timeout(timeout_s):
                    await self.send(topic, payload, expires_s=timeout_s)
                    return await answer
            except TimeoutError as error:
                raise self._silence_error(
                    f"no answer on {topic!r} within {timeout_s:g} s: check that the device is on"
                    " and connected to the broker"
                ) from error

    async def receive(self, fits: Fits, *, timeout_s: float) -> DeviceMessage:
        """Wait for a message.

        Args:
            fits: Returns whether a message is the expected one.

        Raises:
            LinkDownError: The broker is or went offline.
            DeviceUnansweredError: No such message arrived.
        """
        if not self.is_up:
            raise self._offline_error()
        with self._expected.of(fits) as message:
            try:
                async with self._clock.timeout(timeout_s):
                    return await message
            except TimeoutError as error:
                raise self._silence_error(
                    f"the device at {self._broker.place} has sent nothing for {timeout_s:g} s:"
                    " check that it is on and connected to the broker"
                ) from error

    async def _keep_connected(self) -> None:
        """Keep the connection open; after each loss, reconnect."""
        await stay_connected(
            lambda: client_of(self._broker, protocol=self._protocol),
            self._run_connection,
            self._record_disconnected,
            clock=self._clock,
            chance=self._chance,
        )

    async def _run_connection(self, client: aiomqtt.Client) -> None:
        """Subscribe, then process messages until the connection is lost."""
        for topics in dict.fromkeys(topics for topics, _ in self._handlers):
            await self._refusals.subscribe(client, topics)
        self.client = client
        self._record_connected()
        try:
            await run_until_first_done(
                self._dispatch_messages(client), self._greet_and_retry_refused(client)
            )
        finally:
            self.client = None
            self._connected.clear()
            self._expected.fail(self._offline_error())
            self.lost()

    async def _greet_and_retry_refused(self, client: aiomqtt.Client) -> None:
        """Call `greet`, then repeat refused subscriptions until the end of the connection."""
        with contextlib.suppress(TanglewayError):
            await self.greet()
        while refused := [topic for action, topic in self._refusals.refused if action != "publish"]:
            await asyncio.sleep(RETRY_S)
            for topics in refused:
                await self._refusals.subscribe(client, topics)
        await asyncio.Event().wait()

    async def _dispatch_messages(self, client: aiomqtt.Client) -> None:
        """Pass on the broker's messages."""
        async for received in client.messages:
            if not isinstance(received.payload, bytes):
                continue
            message = DeviceMessage(received.topic.value, received.payload, bool(received.retain))
            for topics, handle in self._handlers:
                if matches(topics, message.topic):
                    handle(message)
            self._expected.fulfil(message)

    def _record_connected(self) -> None:
        """Record that the broker is connected."""
        self._connected.set()
        self._login_refusal = ""
        if self._was_connected is not True:
            self._log.info("connected to the MQTT broker")
        self._was_connected = True

    def _record_disconnected(self, error: Exception) -> None:
        """Record that the broker is offline, or does not support MQTT 5."""
        if self.expires and lacks_mqtt5(error):
            self._protocol = aiomqtt.ProtocolVersion.V311
            return
        self._refusals.record_break()
        self._login_refusal = ""
        if isinstance(error, MqttConnectError):
            self._login_refusal = (
                f"the broker {self._broker.place} refuses user {self._refusals.user!r} ({error}):"
                " check the name and the password"
            )
        if self._was_connected is not False:
            self._log.warning(
                "lost the MQTT broker; reconnecting", user=self._refusals.user, reason=str(error)
            )
        self._was_connected = False

    def _silence_error(self, sentence: str) -> DeviceUnansweredError:
        """Return the error for a silent device; name the broker's rules if they may cause it."""
        if self._broker.user:  # Some brokers accept a subscription, and then deliver nothing.
            topics = ", ".join(dict.fromkeys(repr(topics) for topics, _ in self._handlers[:2]))
            sentence += f", and that user {self._broker.user!r} may read topics such as {topics}"
        return DeviceUnansweredError(self._refusals.latest or sentence)

    def _offline_error(self) -> LinkDownError:
        if refusal := self._login_refusal or self._refusals.latest:
            return LinkDownError(refusal)
        return LinkDownError(
            f"the broker {self._broker.place} is offline, so the device gets no commands: start"
            " it, or check the network"
        )


def _expiry_property(expires_s: float) -> Properties:
    """Return the MQTT property that tells the broker to delete a message after a given time. [s]"""
    properties = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call] # so in paho
    properties.MessageExpiryInterval = max(1, round(expires_s))
    return properties
