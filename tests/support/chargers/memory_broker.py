"""An MQTT broker in memory, in virtual time: retained messages, wills, and links that are cut.

`client_of` stands where a driver's link and a fake's connection ask for a client of aiomqtt.
"""

import asyncio
from functools import lru_cache
from types import SimpleNamespace

import aiomqtt

LATENCY_S = 0.02
"""How long a message is on its way between a client and the broker: a Wi-Fi at home. [s]"""


async def on_the_way():
    """Let pass what a message takes. [virtual s]"""
    loop = asyncio.get_running_loop()
    has_come = loop.create_future()
    loop.call_later(LATENCY_S, lambda: has_come.done() or has_come.set_result(None))
    await has_come


@lru_cache(maxsize=100_000)
def _matches(topic, topics):
    """Remember each result: validating both anew would take most of a long play."""
    return aiomqtt.Topic(topic).matches(topics)


class MemoryBroker:
    """Where drivers and devices meet."""

    def __init__(self):
        self.is_up = True
        self.kept = {}
        """Retained payloads by topic."""
        self.clients = []

    def client_of(self, _settings, *, will=None, protocol=None):
        """Return what dials once."""
        return MemoryClient(self, will)

    def stop(self):
        """Lose all connections; what is retained stays on disk."""
        self.is_up = False
        for client in list(self.clients):
            client.cut()

    def start(self):
        """Let clients in again."""
        self.is_up = True

    def take(self, topic, payload, *, retain=False):
        """Take a message and pass it on."""
        if retain and payload:
            self.kept[topic] = payload
        elif retain:
            self.kept.pop(topic, None)
        for client in self.clients:
            if any(_matches(topic, topics) for topics in client.topics):
                client.receive(topic, payload, is_kept=False)


class MemoryClient:
    """One connection: the part of `aiomqtt.Client` that is used."""

    def __init__(self, broker, will):
        self._broker, self._will = broker, will
        self._received = asyncio.Queue()
        self._disconnected = asyncio.get_running_loop().create_future()
        self.topics = []
        self.is_up = False

    async def __aenter__(self):
        await on_the_way()
        if not self._broker.is_up:
            raise aiomqtt.MqttError("Connection refused")
        self.is_up = True
        self._broker.clients.append(self)
        return self

    async def __aexit__(self, *_reason):
        if self.is_up:
            self.is_up = False
            self._broker.clients.remove(self)

    async def subscribe(self, topics, qos=0):
        self._check_up()
        self.topics.append(topics)
        for topic, payload in list(self._broker.kept.items()):
            if _matches(topic, topics):
                self.receive(topic, payload, is_kept=True)

    async def unsubscribe(self, topics):
        self._check_up()
        self.topics[:] = [each for each in self.topics if each != topics]

    async def publish(self, topic, payload, *, retain=False, **_options):
        self._check_up()
        said = payload.encode() if isinstance(payload, str) else bytes(payload)
        await on_the_way()
        self._check_up()
        self._broker.take(topic, said, retain=retain)

    @property
    async def messages(self):
        """Yield what is heard, until the connection breaks."""
        while (message := await self._received.get()) is not None:
            yield message
        self._check_up()

    def receive(self, topic, payload, *, is_kept):
        """Take a message from the broker; it is there a moment later."""
        message = SimpleNamespace(
            topic=SimpleNamespace(value=topic), payload=payload, retain=is_kept
        )
        asyncio.get_running_loop().call_later(LATENCY_S, self._received.put_nowait, message)

    def cut(self):
        """Lose the connection without a farewell: the broker publishes the will."""
        if not self.is_up:
            return
        self.is_up = False
        self._broker.clients.remove(self)
        self._received.put_nowait(None)
        if self._will is not None:
            self._broker.take(self._will.topic, self._will.payload, retain=self._will.retain)

    def _check_up(self):
        if not self.is_up:
            raise aiomqtt.MqttError("the connection was lost")


def cut_client(client):
    """Cut a connection, where there is one."""
    if client is not None:
        client.cut()


def delayed(link, clock, late_s):
    """Return a `publish` whose messages are on their way for a while, in order. [s]"""
    publish, notified = link.publish, set()

    async def later(topic, payload, options):
        await clock.sleep(late_s)
        if link.is_up:
            await publish(topic, payload, **options)

    async def post(topic, payload, **options):
        task = asyncio.create_task(later(topic, payload, options))
        notified.add(task)
        task.add_done_callback(notified.discard)

    return post
