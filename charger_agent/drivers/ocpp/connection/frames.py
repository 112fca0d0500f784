"""Reads and writes the frames of OCPP over JSON. All functions are pure.

A request is `[2, id, action, payload]`, an answer `[3, id, payload]`, and a refusal `[4, id, code,
text, details]`. OCPP 2.1 adds two frames that get no answer: 5 refuses an answer, and 6 reports
something. Fractions are read as `Decimal`, so that 21.4 A are a multiple of 0.1 A.
"""

import json
import re
from collections.abc import Mapping
from decimal import Decimal
from enum import IntEnum
from typing import Any, NamedTuple, NoReturn

from charger_agent.drivers.ocpp.connection.dialects import TRANSACTION_ACTIONS, Fault
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.schemas import DEPTH_MAX
from charger_agent.drivers.ocpp.connection.tolerant_reading import (
    INTEGER_MAX,
    is_exact,
)
from charger_agent.errors import CallRefusedError

ID_LENGTH_MAX = 36
"""Maximum length of a message's id. [characters]"""

UNREADABLE_ID = "-1"
"""Replaces the id of a message whose own id cannot be read."""

TEXT_LENGTH_MAX = 255
"""Maximum length of an error's description. [characters]"""


class MessageType(IntEnum):
    """The kind of a message, which is its first element."""

    CALL = 2
    RESULT = 3
    ERROR = 4
    RESULT_ERROR = 5
    SEND = 6


class Call(NamedTuple):
    """A request."""

    id: str | int
    """The message's id, which the answer repeats."""
    action: str
    """The requested action."""
    payload: Payload
    """The request's data."""


class CallResult(NamedTuple):
    """An answer."""

    id: str
    """The id of the request."""
    payload: Payload
    """The answer's data."""


class CallError(NamedTuple):
    """A refusal, or the answer to an unreadable message."""

    id: str
    """The id of the request."""
    code: str
    """The error code from the OCPP specification; empty if it cannot be read."""
    text: str
    """The reason in words."""


class OneWayFrame(NamedTuple):
    """A SEND or CALLRESULTERROR of OCPP 2.1."""

    kind: MessageType
    subject: str
    """The action of a SEND, or the error code of a CALLRESULTERROR."""


def parse(
    frame: str | bytes, *, has_one_way_frames: bool = False
) -> Call | CallResult | CallError | OneWayFrame | None:
    """Return the message in a frame, or None for an answer that cannot belong to a request.

    An empty payload may be written as `null`. A message about a transaction is accepted even with
    faults outside its payload, since it must be answered.

    Args:
        frame: The WebSocket message.
        has_one_way_frames: Whether the connection's version knows SEND and CALLRESULTERROR.

    Raises:
        CallRefusedError: The frame is not a message, and must be answered with this error.
    """
    message = _decode(frame)
    is_storable = _is_storable(message, DEPTH_MAX)
    match message:
        case [MessageType.CALL, *rest]:
            return _read_call(rest, is_storable=is_storable)
        case [MessageType.RESULT, str(number), dict() | None as payload] if is_storable:
            return CallResult(number, payload or {})
        case [MessageType.RESULT, str(number), *_]:
            return CallError(number, "", "cannot read the answer")
        case [MessageType.ERROR, str(number), *rest]:
            code = str(rest[0]) if rest else ""
            text = str(rest[1]) if len(rest) > 1 else ""
            return CallError(number, code, text[:TEXT_LENGTH_MAX])
        case [MessageType.RESULT | MessageType.ERROR, *_]:
            return None  # An answer without a request must not be answered itself.
        case [MessageType.RESULT_ERROR | MessageType.SEND as kind, *rest] if has_one_way_frames:
            subject = str(rest[1]) if is_storable and len(rest) > 1 else ""
            return OneWayFrame(MessageType(kind), subject[:50])
        case [int(), *_] if has_one_way_frames:
            return None  # OCPP 2.1 ignores unknown types, by its errata.
        case [int(), *rest]:
            reason = "a message must be a call, an answer or an error"
            raise CallRefusedError(reason, fault=Fault.KIND, message=_answer_id(rest))
        case [_, *rest]:
            reason = "a message must begin with its type number"
            raise CallRefusedError(reason, fault=Fault.FRAME, message=_answer_id(rest))
    raise _unreadable_error("the frame is not an array with a message")


def _read_call(rest: list[Any], *, is_storable: bool) -> Call:
    answer_id = _answer_id(rest)
    match rest:
        case [_, str(action), *_] if action in TRANSACTION_ACTIONS and answer_id != UNREADABLE_ID:
            payload = _without_invalid_values(rest[2], DEPTH_MAX) if len(rest) > 2 else {}
            return Call(answer_id, action, payload if isinstance(payload, dict) else {})
        case [str() | int() as number, str(action), payload] if _is_valid_id(number):
            if not is_storable:
                reason = "it contains text, numbers or nesting that many JSON programs cannot read"
                raise CallRefusedError(reason, fault=Fault.VALUE, message=answer_id)
            if not isinstance(payload, dict | None):
                reason = "the payload is not an object"
                raise CallRefusedError(reason, fault=Fault.TYPE, message=answer_id)
            return Call(number, action, payload or {})
    reason = (
        f"a call must be [2, id, action, payload], with an id of 1 to {ID_LENGTH_MAX} characters"
    )
    raise CallRefusedError(reason, fault=Fault.FRAME, message=answer_id)


def _is_valid_id(value: str | int) -> bool:
    """Return whether a value can be the id of a request; some stations use numbers."""
    if isinstance(value, str):
        return 0 < len(value) <= ID_LENGTH_MAX
    return not isinstance(value, bool) and abs(value) <= INTEGER_MAX


def _answer_id(rest: list[Any]) -> str | int:
    """Return the id for the answer to an invalid request: the request's own id, if possible.

    The request's id is also used if it is a number, or somewhat longer than allowed.
    """
    match rest:
        case [bool(), *_]:
            return UNREADABLE_ID
        case [int(number), *_] if _is_storable(number, 0):
            return number
        case [str(number), *_] if 0 < len(number) <= TEXT_LENGTH_MAX and _is_storable(number, 0):
            return number
    return UNREADABLE_ID


def call_frame(message: str, action: str, payload: Mapping[str, Any]) -> str:
    """Return the frame of a request."""
    return _encode([MessageType.CALL, message, action, payload])


def result_frame(message: str | int, payload: Mapping[str, Any]) -> str:
    """Return the frame of an answer."""
    return _encode([MessageType.RESULT, message, payload])


def error_frame(
    message: str | int, code: str, text: str, *, kind: MessageType = MessageType.ERROR
) -> str:
    """Return the frame of a refusal."""
    return _encode([kind, message, code, text[:TEXT_LENGTH_MAX], {}])


def _decode(frame: str | bytes) -> Any:  # noqa: ANN401 (whatever JSON holds)
    """Return a frame's data, without additions such as null characters or byte order marks."""
    try:
        text = frame.decode("utf-8") if isinstance(frame, bytes) else frame
        text = text.replace("\0", "").strip("\ufeff \t\r\n")
        return json.loads(text, parse_float=Decimal, parse_constant=_refuse_constant, strict=False)
    except UnicodeDecodeError as error:
        raise _unreadable_error("the frame is binary: send text") from error
    except (ValueError, RecursionError) as error:
        if (read := _decode_invalid_json(text)) is not None:
            return read
        raise _unreadable_error("the frame is not JSON") from error


_COMMAS = re.compile(r'("(?:[^"\\]|\\.)*")|(?<=[\[{]),+|,(?=[,\]}])')
"""Matches superfluous commas, which are removed, and quoted texts, which remain unchanged."""


def _decode_invalid_json(frame: str) -> list[Any] | None:
    """Read an answer, or a message about a transaction, despite `NaN` or superfluous commas.

    Return None for any other message; its sender learns that it is not valid JSON.
    """
    try:
        text = _COMMAS.sub(lambda match: match[1] or "", frame)
        read = json.loads(text, parse_float=Decimal, parse_constant=lambda _: None, strict=False)
    except (ValueError, RecursionError):
        return None
    match read:
        case [MessageType.CALL, _, str(action), *_] if action in TRANSACTION_ACTIONS:
            return list(read)
        case [MessageType.RESULT, *_]:
            return list(read)
    return None


def _without_invalid_values(value: Any, depth: int) -> Any:  # noqa: ANN401 (whatever JSON holds)
    """Return a value that can be stored and sent on, without invalid characters and numbers."""
    match value:
        case str():
            return value.encode("utf-8", "replace").decode("utf-8")
        case dict() if depth:
            parts = value.items()
            return {
                _without_invalid_values(key, 0): _without_invalid_values(each, depth - 1)
                for key, each in parts
            }
        case list() if depth:
            return [_without_invalid_values(each, depth - 1) for each in value]
    return value if _is_storable(value, 0) else None


def _is_storable(value: object, depth: int) -> bool:
    """Return whether a value can be stored and sent on: no invalid characters or numbers."""
    match value:
        case bool() | None:
            return True
        case int():
            return abs(value) <= INTEGER_MAX
        case Decimal():
            return is_exact(value)
        case str():
            return not any("\ud800" <= character <= "\udfff" for character in value)
        case list():
            return depth > 0 and all(_is_storable(each, depth - 1) for each in value)
        case dict():
            parts = (*value.keys(), *value.values())
            return depth > 0 and all(_is_storable(each, depth - 1) for each in parts)
    return False


def _encode(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), default=float, allow_nan=False)


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a JSON number")


def _unreadable_error(reason: str) -> CallRefusedError:
    return CallRefusedError(reason, fault=Fault.UNREADABLE, message=UNREADABLE_ID)
