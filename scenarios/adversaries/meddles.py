"""An attacker that sends, repeats and changes messages on every socket that it finds.

It subscribes to the broker, connects to every seller, and queries the node. In a simulation it also
reads all journals, so it knows every message ever sent. It only lacks other agents' private keys.
So nobody may lose money or crash because of it, and a disturbed dialogue must still end properly.
"""

import asyncio
import contextlib
import sys
from collections.abc import Awaitable, Callable, Sequence

import msgspec
import numpy as np

from ledger_core import (
    ID_SIZE,
    RECORD_SIZE,
    TanglewayError,
    parse_records,
)
from scenarios.schema.behaviours import StrangerSettings
from tangleway.negotiation import (
    DIALOGUE_SIZE,
    FRAME_SIZE_MAX,
    SELLERS,
    Body,
    Cancel,
    Cfp,
    Envelope,
    Failure,
    FrameError,
    Needs,
    Reject,
    Service,
    Start,
    Stop,
    Voucher,
    seal,
    unseal,
)
from tangleway.runtime import (
    AgentKind,
    Connection,
    EndpointError,
    Runtime,
    TopicKind,
    subscription,
)

ROLES = (*SELLERS, "vehicle")
"""Roles of the agents whose topics the attacker reads and publishes on."""

SEEK_S = 1.0
"""How long the attacker searches for sellers of a role. [real s]"""

RECEIVED_MAX = 500
"""Maximum number of other agents' messages that the attacker stores."""

PATIENCE_US = 10_000_000
"""Time limit for an answer, as stated in the attacker's messages. [µs]"""

GARBAGE_SIZE_MAX = FRAME_SIZE_MAX + 100
"""Maximum size of the attacker's messages. This is more than the limit for frames. [bytes]"""

NOBODY = "tcp://127.0.0.1:9"
"""The address that the attacker gives as its own: nothing listens there, so it receives no
calls."""

REASON = "so says a stranger"


async def nothing_overheard() -> Sequence[bytes]:
    """Return no messages, for an attacker that cannot read other agents' messages."""
    return ()


class ProtocolFuzzer:
    """An attacker that sends false, repeated and changed messages to other agents.

    Args:
        settings: How many attacks it makes.
        runtime: The agent's connections, journal and clock.
    """

    def __init__(self, settings: StrangerSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime
        self._chance = runtime.random
        self._key_pair = runtime.key_pair
        self._connections: list[tuple[Connection, Service]] = []
        self._broker_messages: list[tuple[str, bytes]] = []
        self._received_frames: list[bytes] = []
        self.overheard: Callable[[], Awaitable[Sequence[bytes]]] = nothing_overheard
        """Returns messages between other agents; none, unless the attacker can read them."""

    async def run(self) -> None:
        """Attack for the time in the settings."""
        clock = self._runtime.clock
        await clock.sleep_story(-clock.story_s())  # The time is negative until the scenario begins.
        until_us = clock.now_us() + int(self._settings.lasts_s * 1_000_000)
        link = self._runtime.discovery._link  # noqa: SLF001 (a stranger takes what is there)
        for role in ROLES:
            for kind in TopicKind:
                link.listen(subscription(self._settings.network, kind, role=role), self._receive)
        async with contextlib.AsyncExitStack() as stack:
            await self._connect(stack)
            while clock.now_us() < until_us:
                await self._chance.choice(ACTS)(self)
                await clock.sleep(1 / self._settings.rate_hz)

    def _receive(self, topic: str, payload: bytes) -> None:
        """Keep a message from the broker."""
        if len(self._broker_messages) < RECEIVED_MAX:
            self._broker_messages.append((topic, payload))

    async def _connect(self, stack: contextlib.AsyncExitStack) -> None:
        """Connect to every seller, and read its messages."""
        for role in ROLES:
            for advert in await self._runtime.discovery.find(role, within_s=SEEK_S):
                with contextlib.suppress(EndpointError):
                    to = self._runtime.transport.connect(advert.endpoint, advert.public_key)
                    stack.push_async_callback(to.close)
                    self._connections.append((to, Service(advert.services[0])))
                    reading = asyncio.create_task(self._read(to))
                    stack.callback(reading.cancel)

    async def _read(self, connection: Connection) -> None:
        while True:
            frame = await connection.receive()
            if len(self._received_frames) < RECEIVED_MAX:
                self._received_frames.append(frame)

    async def inject(self) -> None:
        """Send random bytes."""
        await self._send(self._chance.randbytes(self._chance.randrange(GARBAGE_SIZE_MAX)))

    async def call(self) -> None:
        """Ask for an offer, and never accept it."""
        await self._send(
            self._seal_message(self._call_body(), self._chance.randbytes(DIALOGUE_SIZE))
        )

    async def mutate(self) -> None:
        """Take a message of any agent, change some of its bytes, and send it."""
        frame = await self._random_frame()
        await self._send(self._damage(frame))

    async def replay(self) -> None:
        """Repeat another agent's message, to its original receiver or to a different agent."""
        await self._send(await self._random_frame())

    async def interfere(self) -> None:
        """Send a message into a dialogue between other agents.

        The attacker signs it with its own key, or adds a false signature.
        """
        try:
            known = unseal(await self._random_frame())
        except FrameError:
            return
        body = self._interfering_body()
        if self._chance.random() < 0.5:
            frame = self._seal_message(body, known.dialogue, number=known.number + 1)
        else:
            false = msgspec.structs.replace(known, number=known.number + 1, body=body)
            frame = self._chance.randbytes(64) + msgspec.msgpack.encode(false)
        await self._send(frame)

    async def gossip(self) -> None:
        """Publish messages of other agents again on their topics, changed or unchanged."""
        if not self._broker_messages:
            return
        topic, payload = self._chance.choice(self._broker_messages)
        other, _ = self._chance.choice(self._broker_messages)
        message = self._chance.choice((payload, self._damage(payload), self._chance.randbytes(300)))
        to = self._chance.choice((topic, other))
        if message:  # An empty one would only hide an agent until it publishes its state again.
            self._runtime.discovery._link.publish(to, message)  # noqa: SLF001

    async def pretend(self) -> None:
        """Publish a false advert with another agent's name, signed with the attacker's key."""
        adverts = [
            (topic, payload)
            for topic, payload in self._broker_messages
            if topic.endswith(TopicKind.ADVERT) and payload
        ]
        if not adverts:
            return
        topic, payload = self._chance.choice(adverts)
        try:
            fields = msgspec.json.decode(msgspec.json.decode(payload)["advert"])
        except (msgspec.DecodeError, UnicodeDecodeError, TypeError, KeyError):
            return  # It was one of its own repeated messages.
        own = self._key_pair.public_key.hex()
        advert = msgspec.json.encode(fields | {"public_key": own, "endpoint": NOBODY})
        signed = {
            "advert": advert.decode(),
            "key": own,
            "signature": self._key_pair.sign(advert).hex(),
        }
        self._runtime.discovery._link.publish(topic, msgspec.json.encode(signed))  # noqa: SLF001

    async def submit(self) -> None:
        """Submit changed, old or empty records."""
        ledger = self._runtime.ledger
        with contextlib.suppress(TanglewayError):
            tip, _ = await ledger.tips()
            found = await ledger.transaction(tip)
            record = self._chance.randbytes(RECORD_SIZE)
            if found is not None and self._chance.random() < 0.8:
                record = found.record.tobytes()
                if self._chance.random() < 0.7:
                    record = self._damage(record)
            content = record[:RECORD_SIZE].ljust(RECORD_SIZE, b"\0")
            await ledger.submit(np.ascontiguousarray(parse_records(content)))

    async def ask(self) -> None:
        """Ask the node for things that do not exist."""
        ledger = self._runtime.ledger
        with contextlib.suppress(TanglewayError):
            await ledger.hold(self._chance.randbytes(ID_SIZE))
            await ledger.transaction(self._chance.randbytes(ID_SIZE))
            await ledger.account(self._chance.randbytes(ID_SIZE))

    async def _send(self, frame: bytes) -> None:
        if self._connections:
            connection, _ = self._chance.choice(self._connections)
            await connection.send(frame)

    async def _random_frame(self) -> bytes:
        known = [*self._received_frames, *await self.overheard()]
        if not known or self._chance.random() < 0.1:
            return self._seal_message(self._call_body(), self._chance.randbytes(DIALOGUE_SIZE))
        return self._chance.choice(known)

    def _call_body(self) -> Cfp:
        needs = Needs(energy_wh=1_000, power_w_max=11_000, time_s=600, vehicle_class="car")
        return Cfp(service=self._chance.choice(list(Service)), needs=needs)

    def _interfering_body(self) -> Body:
        chance = self._chance
        return chance.choice(
            (
                Stop(reason=REASON),
                Cancel(reason=REASON, hold=chance.randbytes(ID_SIZE)),
                Failure(reason=REASON),
                Reject(reason=REASON),
                Start(hold=chance.randbytes(ID_SIZE), demand_w=10**6),
                Voucher(index=chance.randrange(5), record=chance.randbytes(RECORD_SIZE)),
            )
        )

    def _seal_message(self, body: Body, dialogue: bytes, *, number: int = 0) -> bytes:
        return seal(
            self._key_pair,
            Envelope(
                dialogue=dialogue,
                number=number,
                sender=self._key_pair.public_key,
                reply_by_us=self._runtime.clock.now_us() + PATIENCE_US,
                body=body,
            ),
        )

    def _damage(self, content: bytes) -> bytes:
        """Return bytes with some changed, removed or added."""
        spoilt = bytearray(content or b"{}")
        for _ in range(self._chance.randrange(1, 4)):
            spoilt[self._chance.randrange(len(spoilt))] = self._chance.randrange(256)
        match self._chance.randrange(4):
            case 0:
                del spoilt[self._chance.randrange(len(spoilt)) :]
            case 1:
                spoilt += self._chance.randbytes(self._chance.randrange(1, 20))
        return bytes(spoilt)


ACTS: tuple[Callable[[ProtocolFuzzer], Awaitable[None]], ...] = (
    ProtocolFuzzer.inject,
    ProtocolFuzzer.call,
    ProtocolFuzzer.mutate,
    ProtocolFuzzer.replay,
    ProtocolFuzzer.interfere,
    ProtocolFuzzer.gossip,
    ProtocolFuzzer.pretend,
    ProtocolFuzzer.submit,
    ProtocolFuzzer.ask,
)
"""All attacks; each is chosen with the same probability."""

KIND = AgentKind(
    role="stranger",
    settings_type=StrangerSettings,
    agent_type=ProtocolFuzzer,
    ends_by_itself=True,
)

if __name__ == "__main__":
    sys.exit(KIND.run())
