"""A data channel with its publisher and its readers."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

from ledger_core import KeyPair
from tangleway.extras.channels import (
    AccessLog,
    Channel,
    EvidenceFile,
    Publisher,
    Reader,
    SliceNumbers,
    Subscriber,
)
from tangleway.extras.channels.evidence import read_evidence
from tangleway.extras.channels.verification import verify_evidence
from tangleway.runtime import MemoryBroker, MemoryLink, SystemClock
from tangleway.runtime.clock import ManualClock
from tests.support.patience import beside

TOWN, CITY, STRANGER = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2, 3))

CHANNEL = Channel("berlin", "air", TOWN.public_key)


class Ear:
    """A reader, and what he has heard and been told."""

    def __init__(self, link, key_pair=None, keep=None) -> None:
        self.contents, self.told = [], []
        self.subscriber = Subscriber(
            CHANNEL,
            heard=lambda message: self.contents.append(message.content),
            told=self.told.append,
            reader=key_pair,
            keep=keep,
        )
        self.subscriber.listen(link)


def publisher(link, **given) -> Publisher:
    """Return who publishes there, each message as soon as its turn of the loop is over."""
    given = {"gather_s": 0, "numbers": SliceNumbers(), **given}
    return Publisher(
        "air", network="berlin", key_pair=TOWN, link=link, clock=SystemClock(), **given
    )


def only(*readers: KeyPair):
    """Let only these read."""
    named = tuple(Reader(name="one", key=one.public_key.hex()) for one in readers)
    return lambda _now_us: named


class Air:
    """A broker in memory with a manual clock, on which a publisher and readers come and go."""

    def __init__(self, folder) -> None:
        self.folder, self.broker, self.clock = folder, MemoryBroker(), ManualClock()
        self.notices = []

    @asynccontextmanager
    async def publisher(self, *, keep=True, readers=None, **given):
        """Run a publisher with files, as the command does; `readers` is a `ReaderFile`."""
        await self.clock.advance(2)
        suspended = tuple if readers is None else lambda: readers.suspended
        async with MemoryLink(self.broker) as self.link:
            self.channel = Publisher(
                "air",
                network="berlin",
                key_pair=TOWN,
                link=self.link,
                clock=self.clock,
                readers=(lambda _now_us: None) if readers is None else readers.at,
                numbers=SliceNumbers(self.folder / "air.next", first=self.clock.now_us()),
                access=AccessLog(self.folder / "air.access.jsonl", suspended=suspended),
                keep=self.folder / "air.jsonl" if keep else None,
                told=self.notices.append,
                **given,
            )
            async with self.channel:
                yield self.channel

    async def say(self, *readings) -> None:
        """Publish each reading in a slice of its own."""
        for reading in readings:
            self.channel.publish(str(reading).encode())
            await self.clock.advance(0)  # The slice's timer starts.
            await self.clock.advance(1.5)

    @asynccontextmanager
    async def reader(self, key_pair=None, *, keep=None):
        """Run a reader as the command does; yield its `link`, `read` and `told`."""
        async with MemoryLink(self.broker) as link:
            ear = SimpleNamespace(link=link, read=[], told=[])
            subscriber = Subscriber(
                CHANNEL,
                heard=lambda message: ear.read.append(message.content.decode()),
                told=ear.told.append,
                reader=key_pair,
                keep=keep and EvidenceFile(self.folder / keep),
            )
            async with beside(subscriber.follow(link, self.clock)) as following:
                await self.clock.advance(0.1)
                yield ear
                assert not following.done(), following.exception()

    def verified(self, file):
        """Return the findings for a file, and its genuine messages."""
        messages = []
        found = verify_evidence(
            CHANNEL,
            read_evidence(self.folder / file),
            genuine=lambda message, _at_us: messages.append(message.content.decode()),
        )
        assert found.faults == []
        return found, messages
