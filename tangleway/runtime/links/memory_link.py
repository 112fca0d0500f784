"""A broker within one process, for tests and simulations."""

from typing import Self

from tangleway.runtime.links.link import Receiver, matches


class MemoryBroker:
    """An MQTT broker in memory. It retains messages, and delivers them at once and in order."""

    def __init__(self) -> None:
        self.kept: dict[str, bytes] = {}
        """The retained messages by topic."""
        self._links: list[MemoryLink] = []

    def join(self, link: "MemoryLink") -> None:
        """Connect a link, and send it the retained messages."""
        self._links.append(link)
        for topic, payload in list(self.kept.items()):
            link.receive(topic, payload)

    def part(self, link: "MemoryLink") -> None:
        """Disconnect a link."""
        if link in self._links:
            self._links.remove(link)

    def kept_in(self, topics: str) -> list[tuple[str, bytes]]:
        """Return the retained messages that match a filter.

        Args:
            topics: The filter.
        """
        return [(topic, kept) for topic, kept in self.kept.items() if matches(topics, topic)]

    def publish(self, topic: str, payload: bytes, *, retained: bool) -> None:
        """Deliver a message to all subscribers.

        Args:
            retained: Whether the message is retained; an empty payload deletes the retained one.
        """
        if retained and payload:
            self.kept[topic] = payload
        elif retained:
            self.kept.pop(topic, None)
        for link in list(self._links):
            link.receive(topic, payload)


class MemoryLink:
    """An agent's connection to a `MemoryBroker`."""

    def __init__(self, broker: MemoryBroker) -> None:
        self._broker = broker
        self._will: tuple[str, bytes] | None = None
        self._kept: dict[str, bytes] = {}
        self._receivers: list[tuple[str, Receiver]] = []
        self._is_up = False

    @property
    def is_up(self) -> bool:
        """Whether the broker is connected."""
        return self._is_up

    def leave_will(self, topic: str, payload: bytes) -> None:
        """Set the last will, which the broker publishes if the connection breaks."""
        self._will = (topic, payload)

    def retain(self, topic: str, payload: bytes) -> None:
        """Publish a retained message."""
        self._kept[topic] = payload
        if self._is_up:
            self._broker.publish(topic, payload, retained=True)

    def publish(self, topic: str, payload: bytes) -> None:
        """Publish a message that is not retained: only current subscribers receive it."""
        if self._is_up:
            self._broker.publish(topic, payload, retained=False)

    async def flush(self) -> None:
        """Return at once: this link has no queue."""

    def listen(self, topics: str, receive: Receiver) -> None:
        """Subscribe to retained and future messages."""
        self._receivers.append((topics, receive))
        if self._is_up:
            for topic, payload in self._broker.kept_in(topics):
                receive(topic, payload)

    def stop_listening(self, topics: str, receive: Receiver) -> None:
        """End a subscription."""
        self._receivers.remove((topics, receive))

    def receive(self, topic: str, payload: bytes) -> None:
        """Process a message from the broker."""
        for topics, receive in list(self._receivers):
            if matches(topics, topic):
                receive(topic, payload)

    def lose(self) -> None:
        """Simulate a lost connection; the broker then publishes the last will."""
        self._broker.part(self)
        self._is_up = False
        if self._will is not None:
            self._broker.publish(*self._will, retained=True)

    def find_again(self) -> None:
        """Reconnect, and publish the retained messages again."""
        self._is_up = True
        self._broker.join(self)
        for topic, payload in list(self._kept.items()):
            self._broker.publish(topic, payload, retained=True)

    async def __aenter__(self) -> Self:
        """Connect to the broker."""
        self.find_again()
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Disconnect without a last will."""
        self._broker.part(self)
        self._is_up = False
