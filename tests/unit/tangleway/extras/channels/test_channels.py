"""What a channel promises its readers, over a broker in memory."""

import asyncio
from hashlib import sha256
from pathlib import Path

import pytest
from nacl import bindings, public

from tangleway.extras.channels import (
    Channel,
    EvidenceFile,
    KeyReader,
    ReadersKey,
    SliceKey,
    SliceNumbers,
)
from tangleway.extras.channels.errors import ChannelError, MessageTooLargeError
from tangleway.extras.channels.evidence import read_evidence
from tangleway.extras.channels.frames import seal_message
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


async def test_first_message_is_sent_at_once_and_those_right_after_it_are_bundled() -> None:
    """The first message is sent at once."""
    frames = []
    async with MemoryLink(MemoryBroker()) as link:
        link.listen("tangleway/1/berlin/data/air/message", lambda _, frame: frames.append(frame))
        ear = Ear(link)
        async with publisher(link, gather_s=3_600) as channel:
            for content in (b"1", b"2", b"3"):
                channel.publish(content)
                await asyncio.sleep(0)
                assert ear.contents == [b"1"]
    assert (ear.contents, len(frames)) == ([b"1", b"2", b"3"], 2)


async def test_public_channel_can_be_read_by_anyone_from_when_they_subscribe() -> None:
    async with MemoryLink(MemoryBroker()) as link, publisher(link) as channel:
        ear = Ear(link)
        channel.publish(b"one")
        await asyncio.sleep(0)
        late = Ear(link)
        channel.publish(b"two")
    assert (ear.contents, ear.told) == ([b"one", b"two"], [])
    assert (late.contents, late.told) == ([b"two"], [])


async def test_only_authorised_readers_can_decrypt_and_others_are_warned_once() -> None:
    async with (
        MemoryLink(MemoryBroker()) as link,
        publisher(link, readers=only(CITY), messages_max=1) as channel,
    ):
        city, stranger, nobody = Ear(link, CITY), Ear(link, STRANGER), Ear(link)
        for number in range(3):
            channel.publish(b"%d" % number)
    assert city.contents == [b"0", b"1", b"2"]
    assert (stranger.contents, len(stranger.told)) == ([], 1)
    assert "give its publisher your public key" in stranger.told[0]
    assert (nobody.contents, len(nobody.told)) == ([], 1)


async def test_revoked_reader_can_read_only_until_the_current_message_segment_ends() -> None:
    readers = [CITY]
    async with MemoryLink(MemoryBroker()) as link:
        may_read = lambda now_us: only(*readers)(now_us)  # noqa: E731
        async with publisher(link, readers=may_read, messages_max=2) as channel:
            city = Ear(link, CITY)
            channel.publish(b"1")
            readers.clear()
            for content in (b"2", b"3", b"4"):
                channel.publish(content)
    assert city.contents == [b"1", b"2"]


async def test_lost_message_does_not_affect_reading_or_verifying_the_others(tmp_path: Path) -> None:
    """The others are read and proved, and the evidence counts the missing one."""
    broker, kept = MemoryBroker(), tmp_path / "air.jsonl"
    async with MemoryLink(broker) as link:
        ear = Ear(link, keep=EvidenceFile(kept))
        sealed = []
        async with publisher(link) as channel:
            publish = link.publish
            link.publish = lambda topic, payload: sealed.append((topic, payload))
            for content in (b"1", b"2", b"3"):
                channel.publish(content)
                await asyncio.sleep(0)  # else they go out together
            link.publish = publish
            keys, first, _, third = sealed
            for topic, payload in (keys, first, third):
                link.publish(topic, payload)
    assert ear.contents == [b"1", b"3"]
    found = verify_evidence(CHANNEL, read_evidence(kept))
    assert (found.messages, found.missing, found.faults) == (2, 1, [])
    assert kept.stat().st_mode & 0o077 == 0


async def test_forged_repeated_and_garbled_frames_are_dropped_and_reported_once() -> None:
    broker = MemoryBroker()
    async with MemoryLink(broker) as link:
        ear = Ear(link, CITY)
        async with publisher(link, readers=only(CITY)) as channel:
            genuine = channel.publish(b"7")
            topic = "tangleway/1/berlin/data/air/message"
            altered = genuine.data[:-1] + bytes([genuine.data[-1] ^ 1])
            other = genuine.data[:8] + bytes([0, 0, 0, 1]) + genuine.data[12:]
            for data in (genuine.data, altered, other, other, b"short"):
                link.publish(topic, len(data).to_bytes(4, "big") + data)
            for payload in (b"", b"x" * 100_000, bytes(7)):
                link.publish(topic, payload)
            for said in ("keys", "slice", "receipt"):
                link.publish(
                    f"tangleway/1/berlin/data/air/{said}", b"noise, not from the publisher"
                )
    assert ear.contents == [b"7"]
    assert len(ear.told) == len(set(ear.told)) <= 6


async def test_verification_detects_altered_reordered_and_forged_evidence(tmp_path: Path) -> None:
    kept = tmp_path / "air.jsonl"
    async with MemoryLink(MemoryBroker()) as link:
        Ear(link, keep=EvidenceFile(kept))
        async with publisher(link, messages_max=2) as channel:
            for number in range(6):
                channel.publish(b"PM2.5 %d" % number)
    pieces = list(read_evidence(kept))
    assert verify_evidence(CHANNEL, pieces).faults == []
    first = pieces[0]
    spoilt = type(first)(
        note=first.note, key=first.key, messages=(first.messages[1], first.messages[0])
    )
    faults = verify_evidence(CHANNEL, [spoilt, *pieces[1:]]).faults
    assert faults == ["message 0.0 was changed", "message 0.1 was changed"]
    assert verify_evidence(CHANNEL, pieces[::-1]).faults == [
        "slice 1 is out of order, after slice 2",
        "slice 0 is out of order, after slice 2",
    ]
    gap = verify_evidence(CHANNEL, [first, *pieces[2:]])
    assert (gap.missing_slices, gap.missing, gap.faults) == (1, 0, [])
    forged = type(first)(
        note=first.note.replace("slice 0", "slice 9"), key=first.key, messages=first.messages
    )
    assert "is not signed by the publisher" in verify_evidence(CHANNEL, [forged]).faults[0]


async def test_verification_detects_a_signed_message_that_cannot_be_decrypted(
    tmp_path: Path,
) -> None:
    kept = tmp_path / "air.jsonl"
    async with MemoryLink(MemoryBroker()) as link:
        Ear(link, keep=EvidenceFile(kept))
        async with publisher(link) as channel:
            message = channel.publish(b"7")
            garbage = message.data[:12] + bytes(len(message.data) - 12)
            channel._digests[0] = sha256(garbage).digest()
    (piece,) = read_evidence(kept)
    cheat = type(piece)(note=piece.note, key=piece.key, messages=(garbage,))
    (fault,) = verify_evidence(CHANNEL, [cheat]).faults
    assert "cannot be decrypted" in fault


async def test_verification_detects_two_different_signed_message_segments_with_one_number(
    tmp_path: Path,
) -> None:
    pieces = []
    for content in (b"7", b"70"):
        kept = tmp_path / content.decode()
        async with MemoryLink(MemoryBroker()) as link:
            Ear(link, keep=EvidenceFile(kept))
            async with publisher(link) as channel:
                channel.publish(content)
        pieces += read_evidence(kept)
    faults = verify_evidence(CHANNEL, pieces).faults
    assert faults == ["the publisher has signed two different slices 0"]


async def test_publisher_signs_pending_messages_after_a_timeout_if_no_more_follow() -> None:
    over = asyncio.Event()
    async with MemoryLink(MemoryBroker()) as link, publisher(link, slice_s=0.01) as channel:
        channel.signed = lambda _text: over.set()
        channel.publish(b"7")
        await over.wait()


def test_publisher_continues_numbering_its_message_segments_after_a_restart(tmp_path: Path) -> None:
    path = tmp_path / "air.next"
    assert [SliceNumbers(path).take() for _ in range(3)] == [0, 1, 2]


async def test_oversized_message_is_refused_and_the_next_is_delivered() -> None:
    async with MemoryLink(MemoryBroker()) as link, publisher(link) as channel:
        ear = Ear(link)
        with pytest.raises(MessageTooLargeError):
            channel.publish(bytes(40_000))
        channel.publish(b"7")
    assert ear.contents == [b"7"]


def test_channel_key_round_trips_as_text_and_other_keys_are_refused() -> None:
    assert Channel.parse(f" {CHANNEL.encode()}\n") == CHANNEL
    ledger = Channel("berlin", "air", TOWN.public_key).key
    with pytest.raises(ChannelError, match="is not a channel key"):
        Channel.parse(type(ledger)("tangleway/berlin", TOWN.public_key).encode())


def test_message_decrypts_with_plain_xchacha20_poly1305_as_documented() -> None:
    key = SliceKey.draw(CHANNEL, 5, TOWN)
    sealed = seal_message(CHANNEL, key, b"PM2.5 7", place=3).data
    place, rest = sealed[:12], sealed[12:]
    assert place == (5).to_bytes(8, "big") + (3).to_bytes(4, "big")
    opened = bindings.crypto_aead_xchacha20poly1305_ietf_decrypt(
        rest, b"tangleway/berlin/data/air", bytes(12) + place, key.key
    )
    assert opened == b"PM2.5 7"


class Recorder:
    """Somebody who notes all that is said on the broker."""

    def __init__(self, link) -> None:
        self.heard: list[tuple[str, bytes]] = []
        link.listen("tangleway/1/berlin/data/air/+", lambda *said: self.heard.append(said))

    def payloads(self, said: str) -> list[bytes]:
        """Return what was said on a topic, each once."""
        return list(
            dict.fromkeys(payload for topic, payload in self.heard if topic.endswith(f"/{said}"))
        )


async def test_shared_key_is_rotated_when_the_set_of_readers_changes() -> None:
    """A new reader cannot decrypt earlier slices, nor a removed reader later ones."""
    readers = [CITY]
    async with MemoryLink(MemoryBroker()) as link:
        recorder = Recorder(link)
        may_read = lambda now_us: only(*readers)(now_us)  # noqa: E731
        async with publisher(link, readers=may_read, messages_max=1) as channel:
            channel.publish(b"0")
            channel.publish(b"1")
            readers[:] = [STRANGER]
            channel.publish(b"2")
            channel.publish(b"3")
    shared, keys = recorder.payloads("readers"), recorder.payloads("keys")
    assert (len(shared), len(keys)) == (2, 4)
    for reader, opened in ((CITY, {0, 1}), (STRANGER, {2, 3})):
        own = [ReadersKey.parse(CHANNEL, each, KeyReader(reader)) for each in shared]
        found = {
            key.number
            for payload in keys
            for one in own
            if (key := SliceKey.parse(CHANNEL, payload, one)) is not None
        }
        assert found == opened


async def test_reader_that_missed_the_shared_key_recovers_with_the_next_one(monkeypatch) -> None:
    """A slow reader may lose any frame; a new key is drawn in time, for the same readers too."""
    monkeypatch.setattr("tangleway.extras.channels.publisher.SHARED_S", 0)
    broker = MemoryBroker()
    async with (
        MemoryLink(broker) as ours,
        MemoryLink(broker) as theirs,
        publisher(ours, readers=only(CITY), messages_max=1) as channel,
    ):
        channel.publish(b"0")
        ear = Ear(theirs, CITY)
        ear.subscriber._shared_key = None  # as if it had never come
        channel.publish(b"1")
    assert (ear.contents, ear.told) == ([b"1"], [])


async def test_replayed_or_forged_shared_key_does_not_lock_out_a_reader() -> None:
    async with MemoryLink(MemoryBroker()) as link:
        recorder, readers = Recorder(link), [STRANGER]
        may_read = lambda now_us: only(*readers)(now_us)  # noqa: E731
        async with publisher(link, readers=may_read, messages_max=1) as channel:
            channel.publish(b"0")
            readers[:] = [CITY]
            ear = Ear(link, CITY)
            ear.told.clear()
            channel.publish(b"1")
            old = recorder.payloads("readers")[0]
            foreign = ReadersKey.draw(9).encode(CHANNEL, STRANGER, [CITY.public_key])
            for payload in (old, foreign, old[:20]):
                link.publish("tangleway/1/berlin/data/air/readers", payload)
            channel.publish(b"2")
    assert ear.contents == [b"1", b"2"]
    assert len(ear.told) == 1


async def test_message_is_decrypted_even_if_it_arrives_before_its_keys() -> None:
    """A broker sends retained messages in any order."""
    said = []
    async with MemoryLink(MemoryBroker()) as link:
        recorder = Recorder(link)
        async with publisher(link, readers=only(CITY)) as channel:
            channel.publish(b"7")
        said = recorder.heard
    async with MemoryLink(MemoryBroker()) as link:
        ear = Ear(link, CITY)
        for name in ("message", "keys", "readers"):
            for topic, payload in said:
                if topic.endswith(f"/{name}"):
                    link.publish(topic, payload)
    assert (ear.contents, ear.told) == ([b"7"], [])


async def test_keys_and_message_decrypt_with_plain_libsodium_as_documented() -> None:
    async with MemoryLink(MemoryBroker()) as link:
        recorder = Recorder(link)
        async with publisher(link, readers=only(STRANGER, CITY)) as channel:
            channel.publish(b"PM2.5 7")
    (shared,), (key,) = recorder.payloads("readers"), recorder.payloads("keys")
    box = public.SealedBox(public.PrivateKey(CITY.curve_secret_key()))
    common = box.decrypt(shared[72 + 80 : 72 + 160])
    decrypt = bindings.crypto_aead_xchacha20poly1305_ietf_decrypt
    grant = decrypt(key[8:], b"", bytes(12) + key[:8] + bytes(4), common)
    frame = recorder.payloads("message")[0]
    origin = b"tangleway/berlin/data/air"
    assert decrypt(frame[16:], origin, bytes(12) + frame[4:16], grant[:32]) == b"PM2.5 7"
