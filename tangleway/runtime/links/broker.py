"""An embedded MQTT broker for scenarios and tests: amqtt, inside the calling program.

It runs in one process, speaks MQTT 3.1.1, and saves nothing. Pilot sites use mosquitto or any other
broker. It has its own thread with its own event loop, so that tasks which it leaves unfinished end
there, and delay no other code.
"""

import asyncio
import contextlib
import logging
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any

from tangleway.runtime.errors import BrokerUnavailableError

if TYPE_CHECKING:
    from _collections_abc import dict_items

    from amqtt.broker import Broker
    from amqtt.session import Session

HOST = "127.0.0.1"
"""Address of the embedded broker. It serves trials, so only this machine can reach it."""

CONNECTIONS_MAX = 1_000
"""Maximum number of connections: enough for the agents, dashboards and tools of the largest
scenario on one machine."""

CONNECT_S = 10.0
"""How long a client may take to identify itself; otherwise silent clients would use up all
connections. [s]"""

PACKET_SIZE_MAX = 1 << 20
"""Maximum size of a packet, because each is read into memory completely. Agents send up to 16 KiB,
devices little more. [bytes]"""

LISTENER = "default"
"""The name of the only listener."""

CANCEL_AGAIN_S = 0.1
"""How long to wait before cancelling a task again. [s]"""

_LOGGERS = ("amqtt", "transitions")
"""Loggers that are silenced: their messages are for amqtt's developers, and important errors are
raised anyway."""


@contextlib.asynccontextmanager
async def embedded_broker(port: int = 0, *, password: str | None = None) -> AsyncIterator[str]:
    """Run an MQTT broker during an `async with` block; yield its address, `mqtt://host:port`.

    Args:
        port: The port, 0 for any free one.
        password: The password that all clients need; None admits everybody.

    Raises:
        BrokerUnavailableError: The port is in use.
    """
    thread = _BrokerThread(port, password)
    with _silenced():
        try:
            thread.start()
            port = await asyncio.shield(asyncio.wrap_future(thread.port))
            yield f"mqtt://{HOST}:{port}"
        finally:
            thread.stop()
            await asyncio.shield(asyncio.to_thread(thread.join))


def port_in_use(port: int) -> BrokerUnavailableError:
    """Return the error of a broker whose port is in use."""
    return BrokerUnavailableError(
        f"the broker cannot listen at {HOST}:{port}, because another program does: stop it, choose"
        " another port, or, if it is a broker, name it in the settings"
    )


def pass_over_slow_clients(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Report a failed task, unless a client was too slow to acknowledge a message.

    On a busy machine, many clients are too slow. This does no harm, because the next message of a
    topic replaces the lost one.

    Args:
        loop: The broker's event loop.
        context: asyncio's information about the task.
    """
    if not isinstance(context.get("exception"), TimeoutError):
        loop.default_exception_handler(context)


class _BrokerThread(threading.Thread):
    """A thread that runs a broker until it is stopped."""

    def __init__(self, wanted_port: int, password: str | None = None) -> None:
        super().__init__(name="broker", daemon=True)
        self.port: Future[int] = Future()
        self._wanted_port = wanted_port
        self._password = password
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping = asyncio.Event()
        self._is_stopped = False

    def run(self) -> None:
        asyncio.run(self._serve())

    def stop(self) -> None:
        self._is_stopped = True  # for a thread that has no loop yet
        with contextlib.suppress(RuntimeError):  # it has ended already
            if self._loop is not None:
                self._loop.call_soon_threadsafe(self._stopping.set)

    async def _serve(self) -> None:
        """Serve until stopped."""
        self._loop = asyncio.get_running_loop()
        self._loop.set_exception_handler(pass_over_slow_clients)
        doorkeeper = _Doorkeeper(_new_broker(), self._password)
        await doorkeeper.broker.start()
        try:
            server = await asyncio.start_server(doorkeeper.take, HOST, self._wanted_port)
        except OSError:
            self.port.set_exception(port_in_use(self._wanted_port))
        else:
            self.port.set_result(server.sockets[0].getsockname()[1])
            if not self._is_stopped:
                await self._stopping.wait()
            server.close()
        self._loop.set_exception_handler(lambda *_: None)  # readers that end are normal here
        await _shut_down(doorkeeper.broker)
        doorkeeper.close()


class _Doorkeeper:
    """Passes new connections to a broker, unless they lack its password.

    When the broker ends, it closes the connections that are still open.
    """

    def __init__(self, broker: "Broker", password: str | None) -> None:
        self.broker = broker
        self._password = password
        self._writers: set[asyncio.StreamWriter] = set()

    async def take(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a connection until it ends."""
        from tangleway.runtime.links.broker_login import check_login
        from tangleway.runtime.links.broker_streams import LimitedReader, WelcomingWriter

        self._writers.add(writer)
        welcoming = WelcomingWriter(writer)
        loop = asyncio.get_running_loop()
        waiting = loop.call_later(CONNECT_S, welcoming.give_up)
        try:
            if len(self._writers) <= CONNECTIONS_MAX:
                limited = LimitedReader(reader, writer, size_max=PACKET_SIZE_MAX)
                if not self._password or await check_login(limited, welcoming, self._password):
                    await self.broker.external_connected(limited, welcoming, LISTENER)
        finally:
            waiting.cancel()
            self._writers.discard(writer)
            writer.transport.abort()

    def close(self) -> None:
        """Close the remaining connections."""
        for writer in self._writers:
            writer.transport.abort()


def _new_broker() -> "Broker":
    """Return a broker that gets its connections from the caller."""
    from amqtt.broker import Broker  # a large part of this package's import time, but needed by few
    from amqtt.contexts import BrokerConfig, ListenerConfig, ListenerType

    listeners = {LISTENER: ListenerConfig(type=ListenerType.EXTERNAL, bind=HOST)}
    plugins: dict[str, object] = {"tangleway.runtime.links.broker_login.AdmitChecked": {}}
    broker = Broker(BrokerConfig(listeners=listeners, plugins=plugins))
    # No setting or plugin of amqtt reaches these two faults, so pyproject.toml bounds its version.
    broker._subscriptions = _SteadyDict()  # noqa: SLF001
    _retain_for_subscribers_only(broker)
    return broker


def _retain_for_subscribers_only(broker: "Broker") -> None:
    """Make the broker send retained messages only to their subscribers, and only once.

    amqtt sends all retained messages that have *any* subscriber to each client that connects. So a
    relay would carry out commands that are retained for another relay.
    """
    send_retained = broker._publish_retained_messages_for_subscription  # noqa: SLF001

    async def send_to_subscriber(subscription: tuple[str, int], session: "Session") -> None:
        subscribers = broker.subscriptions.get(subscription[0], [])
        if any(session is subscriber for subscriber, _ in subscribers):
            await send_retained(subscription, session)

    broker._publish_retained_messages_for_subscription = send_to_subscriber  # noqa: SLF001


class _SteadyDict(dict[str, "list[tuple[Session, int]]"]):
    """A dictionary that may change during an iteration.

    amqtt iterates over its subscriptions and waits in between. If a client subscribed in that time,
    another client's connection would end with a `RuntimeError`.
    """

    def __iter__(self) -> Iterator[str]:
        return iter(list(super().__iter__()))

    def items(self) -> "dict_items[str, list[tuple[Session, int]]]":
        return self.copy().items()


async def _shut_down(broker: "Broker") -> None:
    """Shut down a broker. If a task has missed its cancellation, cancel it again.

    Python 3.11's `asyncio.wait_for` loses a cancellation that arrives together with its result.
    amqtt would then wait for that task forever.
    """
    closing = asyncio.create_task(broker.shutdown())
    while not (await asyncio.wait({closing}, timeout=CANCEL_AGAIN_S))[0]:
        for task in asyncio.all_tasks():
            if task.cancelling():
                task.cancel()
    closing.result()


@contextlib.contextmanager
def _silenced() -> Iterator[None]:
    """Silence amqtt's loggers during a block."""
    loggers = [logging.getLogger(name) for name in _LOGGERS]
    before = [logger.level for logger in loggers]
    for logger in loggers:
        logger.setLevel(logging.CRITICAL + 1)
    try:
        yield
    finally:
        for logger, level in zip(loggers, before, strict=True):
            logger.setLevel(level)
