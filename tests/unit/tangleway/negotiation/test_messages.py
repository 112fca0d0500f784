"""Messages that can be, sealed and unsealed alike, and a FrameError for anything else."""

import typing

import msgspec
import pytest
from hypothesis import example, given, settings, strategies as st

from ledger_core import KeyPair
from tangleway.negotiation import (
    FRAME_SIZE_MAX,
    Body,
    Cancel,
    Cfp,
    Envelope,
    ForeignVersionError,
    FrameError,
    Message,
    Needs,
    Performative,
    Propose,
    Refuse,
    Service,
    Start,
    Stop,
    seal,
    unseal,
)
from tangleway.negotiation.messages import VERSION
from tests.support.dialogues.cast import (
    BUYER,
    DIALOGUE,
    NOW_US,
    STRANGER,
    TERMS,
    meter,
    pays,
    reading,
)

KINDS: tuple[type[Message], ...] = typing.get_args(Body)


def test_each_performative_has_exactly_one_message_class() -> None:
    tags = [kind.__struct_config__.tag for kind in KINDS]
    assert tags == [str(performative) for performative in Performative]
    assert [kind.__name__.removesuffix("Message").lower() for kind in KINDS] == tags


def test_message_exposes_its_performative() -> None:
    assert Start().performative is Performative.START
    assert Cancel(reason="").performative is Performative.CANCEL


@pytest.mark.parametrize("size", [1, 31, 33, 10_000])
def test_hold_id_of_the_wrong_length_is_refused(size: int) -> None:
    """A hold's id is absent or whole, also when it comes from the wire."""
    for make in (lambda hold: Start(hold=hold), lambda hold: Cancel(reason="", hold=hold)):
        assert make(bytes(32)).hold
        with pytest.raises(ValueError, match=f"a hold's id must have 32 bytes, not {size}"):
            make(bytes(size))
    encoded = msgspec.msgpack.encode({"performative": "start", "hold": bytes(size)})
    with pytest.raises(msgspec.ValidationError, match="a hold's id must have 32 bytes"):
        msgspec.msgpack.decode(encoded, type=Start)


@pytest.mark.parametrize("size", [1, 255, 257])
def test_transfer_of_the_wrong_length_is_refused(size: int) -> None:
    with pytest.raises(ValueError, match=f"a transfer must have 256 bytes, not {size}"):
        Start(transfer=bytes(size))


def envelope(body: Body, **changes: object) -> Envelope:
    """Return an envelope of the buyer."""
    whole = Envelope(
        dialogue=DIALOGUE, number=3, sender=BUYER.public_key, reply_by_us=NOW_US, body=body
    )
    return msgspec.structs.replace(whole, **changes)


BODIES: list[Body] = [
    Cfp(service=Service.TOLL, needs=Needs()),
    Propose(terms=TERMS),
    Refuse(reason="full"),
    meter(reading(0, 0), reading(500, 150)),
    pays(200_000, 1),
]
FRAMES = [seal(BUYER, envelope(body)) for body in BODIES]


def signed(payload: bytes, key_pair: KeyPair = BUYER) -> bytes:
    """Return a frame with a good signature over anything."""
    return key_pair.sign(payload) + payload


@pytest.mark.parametrize(("body", "frame"), list(zip(BODIES, FRAMES, strict=True)))
def test_signed_frame_decodes_to_the_same_envelope(body: Body, frame: bytes) -> None:
    """A frame gives back the envelope, and its signature covers the exact bytes behind it."""
    assert unseal(frame) == envelope(body)
    assert frame == signed(frame[64:])
    assert envelope(body).version == VERSION


def test_signed_envelope_cannot_be_mistaken_for_a_ledger_record() -> None:
    assert all(frame[64] >= 0x80 for frame in FRAMES)


def test_signing_an_envelope_with_another_key_than_the_senders_fails() -> None:
    with pytest.raises(AssertionError, match="signed by its sender"):
        seal(STRANGER, envelope(Refuse(reason="")))


@pytest.mark.parametrize("size", [0, 1, 64, FRAME_SIZE_MAX + 1])
def test_too_short_or_too_long_frame_is_refused(size: int) -> None:
    with pytest.raises(FrameError, match=f"but needs 65 to {FRAME_SIZE_MAX}"):
        unseal(bytes(size))


def test_frame_of_the_maximum_size_is_accepted() -> None:
    room = FRAME_SIZE_MAX - len(seal(BUYER, envelope(Stop(reason="")))) - 2
    frame = seal(BUYER, envelope(Stop(reason="x" * room)))
    assert len(frame) == FRAME_SIZE_MAX
    assert isinstance(unseal(frame).body, Stop)


@pytest.mark.parametrize(
    "changes", [{"dialogue": bytes(15)}, {"sender": bytes(31)}, {"sender": b""}]
)
def test_envelope_with_a_short_id_or_key_is_refused(changes: dict[str, bytes]) -> None:
    payload = msgspec.msgpack.encode(envelope(Refuse(reason=""), **changes))
    with pytest.raises(FrameError, match="but they need 16 and 32"):
        unseal(signed(payload))


@pytest.mark.parametrize(
    "payload",
    [
        b"\x00",
        b"\xc1",
        b"\x80",
        b"\x90",
        b"\x81\xa7version\xa11",
        b"\x81\xa7version\x01",
        b"\x81\xa7version\xc3",
        b"\x81\xa7version\xc7\x0c\xff" + b"\xff" * 12,
        b"\xdf\xff\xff\xff\xff",
        b"\x81\xa1x" + b"\x91" * 8_000,
        b"\x81\xa1x\xdd\xff\xff\xff\xff",
        b"\x81\xa2\xff\xff\x01",
        b"\x81\xa7version\x01\xc0",
        FRAMES[0][64:] + b"\x00",
        FRAMES[0][64:-1],
    ],
)
def test_signed_but_malformed_payload_raises_frame_error(payload: bytes) -> None:
    with pytest.raises(FrameError, match="the frame is not a valid message"):
        unseal(signed(payload))


def test_frame_not_signed_by_its_named_sender_is_refused() -> None:
    with pytest.raises(FrameError, match="not signed by its sender"):
        unseal(signed(FRAMES[0][64:], STRANGER))


@pytest.mark.heavy
@settings(max_examples=500)
@given(
    frame=st.sampled_from(FRAMES),
    cut=st.integers(0, 700),
    insert=st.binary(max_size=12),
    drop=st.integers(0, 12),
    key_pair=st.sampled_from([None, BUYER]),
)
@example(frame=FRAMES[1], cut=64, insert=b"\xdf\xff\xff\xff\xff", drop=5, key_pair=BUYER)
def test_mutated_frame_is_refused_or_decodes_to_a_valid_envelope(
    frame: bytes, cut: int, insert: bytes, drop: int, key_pair: KeyPair | None
) -> None:
    """Bytes changed, added or taken anywhere: a FrameError, or an envelope that is well-formed.

    With a key the mutant is signed anew, so that the decoder sees it.
    """
    mutant = frame[:cut] + insert + frame[cut + drop :]
    if key_pair is not None:
        mutant = signed(mutant[64:], key_pair)
    try:
        found = unseal(mutant)
    except FrameError:
        return
    assert mutant == frame or key_pair is not None, "a forged frame was believed"
    assert seal(BUYER, found)


@given(st.binary(max_size=300))
def test_random_bytes_are_refused_even_if_signed(noise: bytes) -> None:
    for frame in (noise, signed(noise)):
        with pytest.raises(FrameError):
            unseal(frame)


def test_other_protocol_version_raises_its_own_error() -> None:
    payload = msgspec.msgpack.encode({"version": VERSION + 1})
    with pytest.raises(ForeignVersionError, match="has version 2, not 1"):
        unseal(signed(payload))
