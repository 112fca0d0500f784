"""Headers: whatever comes from outside ends in a header or in a named refusal."""

import msgspec
import pytest

from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol.codec import decode_reply, decode_request, encode, request_number
from tangleway.node.protocol.limits import HEADER_SIZE_MAX
from tangleway.node.protocol.messages import (
    AskAccount,
    AskHistory,
    AskInfo,
    Info,
    PayloadPlace,
    Reply,
    Request,
    RequestRefusal,
    SubmitRecords,
    Verdicts,
)

KEY = bytes(range(32))


@pytest.mark.parametrize(
    "request_header",
    [
        SubmitRecords(request=1, payloads=(PayloadPlace(0, 5),)),
        AskInfo(request=2),
        AskHistory(request=3, public_key=KEY, after=7, limit=2),
    ],
)
def test_request_survives_encoding_and_decoding(request_header: Request) -> None:
    assert decode_request(encode(request_header)) == request_header


@pytest.mark.parametrize(
    "reply",
    [
        Verdicts(request=1, retry_after_s=0.5),
        Info(
            request=2,
            network="street",
            network_number=7,
            genesis_id=KEY,
            size=1,
            supply=2,
            balances=2,
            holds=0,
            at_us=5,
            publish="tcp://127.0.0.1:1",
        ),
    ],
)
def test_reply_survives_encoding_and_decoding(reply: Reply) -> None:
    assert decode_reply(encode(reply)) == reply


BROKEN = {
    "nothing": b"",
    "noise": b"\xc1\xff\x00",
    "another type": msgspec.msgpack.encode({"type": "steal", "request": 4}),
    "no number": msgspec.msgpack.encode({"type": "ask_info"}),
    "a key too short": msgspec.msgpack.encode(
        {"type": "ask_account", "request": 4, "public_key": b"short"}
    ),
    "a text that is none": b"\x82\xa4type\xa1\xff\xa7request\x04",
    "a deep nest": b"\x82\xa7request\x04\xa1x" + b"\x91" * (HEADER_SIZE_MAX - 20) + b"\x01",
    "a number beyond all numbers": msgspec.msgpack.encode(
        {"type": "ask_info", "request": (1 << 64) - 1}
    ),
}


@pytest.mark.parametrize("frame", BROKEN.values(), ids=BROKEN.keys())
def test_malformed_frame_is_refused_as_a_request_and_ignored_as_a_reply(frame: bytes) -> None:
    with pytest.raises(RequestRefusedError) as refusal:
        decode_request(frame)
    assert refusal.value.name == RequestRefusal.MALFORMED_REQUEST
    assert decode_reply(frame) is None


def test_oversized_header_is_refused_as_too_large() -> None:
    with pytest.raises(RequestRefusedError) as refusal:
        decode_request(bytes(HEADER_SIZE_MAX + 1))
    assert refusal.value.name == RequestRefusal.MESSAGE_TOO_LARGE


@pytest.mark.parametrize("header", [{"type": "ask_info"}, {"type": "ask_the_future", "x": 1}])
def test_other_protocol_version_is_refused_even_for_an_unknown_request_type(
    header: dict[str, object],
) -> None:
    frame = msgspec.msgpack.encode({**header, "request": 3, "version": 2})
    with pytest.raises(RequestRefusedError) as refusal:
        decode_request(frame)
    assert refusal.value.name == RequestRefusal.FOREIGN_VERSION


def test_unknown_fields_are_tolerated() -> None:
    """A newer client may say more than this node understands."""
    frame = msgspec.msgpack.encode(
        {"type": "ask_account", "request": 4, "public_key": KEY, "colour": ["red"]}
    )
    assert decode_request(frame) == AskAccount(request=4, public_key=KEY)


def test_request_number_is_recovered_from_an_invalid_request() -> None:
    """The sender can then tell which request failed."""
    assert request_number(msgspec.msgpack.encode({"type": "steal", "request": 4})) == 4
    assert request_number(b"\xc1") == 0
