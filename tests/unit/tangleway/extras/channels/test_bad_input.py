"""Bad input and bad luck: each is named once and left out, and the channel goes on."""

import asyncio
import resource
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tangleway.extras.channels import EvidenceFile, SliceKey, SliceNumbers
from tangleway.extras.channels.errors import ChannelError, MessageTooLargeError
from tangleway.extras.channels.evidence import read_evidence
from tangleway.extras.channels.frames import joined_messages, seal_message
from tangleway.extras.channels.verification import verify_evidence
from tangleway.runtime import MemoryBroker, MemoryLink
from tests.unit.tangleway.extras.channels.channel_bench import (
    CHANNEL,
    CITY,
    STRANGER,
    TOWN,
    Ear,
    only,
    publisher,
)

MESSAGE = "tangleway/1/berlin/data/air/message"


@contextmanager
def no_room_behind(size: int) -> Iterator[None]:
    """Let no file grow beyond a size, as on a full disk. [bytes]"""
    usual = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, usual[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, usual)


@pytest.mark.parametrize(
    ("kind", "words"),
    [
        ("altered", "cannot be decrypted with the key of its slice"),
        ("foreign", "cannot be decrypted with the key of its slice"),
        ("repeated", "arrived twice"),
        ("late", "arrived after its slice was signed"),
        ("cut short", "a frame of messages is incomplete"),
    ],
)
async def test_invalid_message_is_dropped_and_reported_once(kind: str, words: str) -> None:
    async with MemoryLink(MemoryBroker()) as link:
        ear = Ear(link, CITY)
        async with publisher(link, readers=only(CITY), messages_max=2) as channel:
            genuine = channel.publish(b"1")
            await asyncio.sleep(0)
            foreign = SliceKey.draw(CHANNEL, genuine.slice, STRANGER)
            frames = {
                "altered": joined_messages([genuine._replace(data=genuine.data[:-1] + b"?")]),
                "foreign": joined_messages([seal_message(CHANNEL, foreign, b"lies", place=1)]),
                "repeated": joined_messages([genuine]),
                "late": joined_messages([genuine]),
                "cut short": joined_messages([genuine])[:-1],
            }
            if kind == "altered":  # at a place where nothing was heard yet
                changed = genuine.data[:11] + b"\1" + genuine.data[12:]
                frames[kind] = joined_messages([genuine._replace(data=changed)])
            if kind == "late":
                channel.publish(b"2")
            for _ in range(3):
                link.publish(MESSAGE, frames[kind])
            if kind != "late":
                channel.publish(b"2")
            channel.publish(b"3")
    assert ear.contents == [b"1", b"2", b"3"]
    (reported,) = ear.told
    assert words in reported


async def test_oversized_message_raises_and_the_channel_continues() -> None:
    async with MemoryLink(MemoryBroker()) as link:
        ear = Ear(link)
        async with publisher(link) as channel:
            channel.publish(b"1")
            with pytest.raises(MessageTooLargeError, match="keep it under 32768"):
                channel.publish(bytes(32_769))
            channel.publish(b"2")
    assert (ear.contents, ear.told) == ([b"1", b"2"], [])


async def test_readers_file_of_signed_messages_is_complete_after_its_disk_was_briefly_full(
    tmp_path: Path,
) -> None:
    kept = tmp_path / "air.jsonl"
    async with MemoryLink(MemoryBroker()) as link:
        file = EvidenceFile(kept)
        ear = Ear(link, CITY, keep=file)
        async with publisher(link, readers=only(CITY), messages_max=1) as channel:
            channel.publish(b"0")
            with no_room_behind(kept.stat().st_size + 100):
                for number in (1, 2, 3):
                    channel.publish(b"%d" % number)
                with pytest.raises(ChannelError, match="free some space"):
                    file.finish()
            channel.publish(b"4")
    assert ear.contents == [b"0", b"1", b"2", b"3", b"4"]
    (reported,) = ear.told
    assert "free some space" in reported
    found = verify_evidence(CHANNEL, read_evidence(kept))
    assert (found.messages, found.slices, found.faults) == (5, 5, [])


async def test_publishing_fails_on_a_full_disk_and_works_again_with_free_space(
    tmp_path: Path,
) -> None:
    async with MemoryLink(MemoryBroker()) as link:
        ear = Ear(link)
        numbers = SliceNumbers(tmp_path / "air.next")
        async with publisher(link, numbers=numbers, messages_max=1) as channel:
            channel.publish(b"1")
            with no_room_behind(0), pytest.raises(ChannelError, match="free some space"):
                channel.publish(b"2")
            channel.publish(b"3")
    assert (ear.contents, ear.told) == ([b"1", b"3"], [])


async def test_reader_keeps_decrypting_after_a_broker_outage() -> None:
    broker = MemoryBroker()
    async with MemoryLink(broker) as ours, MemoryLink(broker) as theirs:
        ear = Ear(theirs, CITY)
        async with publisher(ours, readers=only(CITY), messages_max=4) as channel:
            channel.publish(b"1")
            await asyncio.sleep(0)
            theirs.lose()
            ours.lose()
            channel.publish(b"lost")
            await asyncio.sleep(0)
            ours.find_again()
            theirs.find_again()
            for content in (b"3", b"4", b"5"):
                channel.publish(content)
    assert ear.contents == [b"1", b"3", b"4", b"5"]
    (gap,) = ear.told
    assert gap.startswith("1 message of slice 0")
    assert channel.channel.publisher == TOWN.public_key
