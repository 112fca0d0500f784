"""Questions to the queue of a scenario's toll gate: one frame each way, outside any dialogue.

A wait promises nothing, so these frames are neither signed nor saved. The connection proves the
gate's key. Only a gate whose advert has `ADVERT_KEY` answers them.
"""

import contextlib
from typing import Annotated

import msgspec

from tangleway.runtime import Advert, Runtime
from tangleway.runtime.errors import ConnectionClosedError, EndpointError

ADVERT_KEY = "queue_questions"

QUESTION_MARK = b"tangleway queue"
"""Begins a question. Other frames begin with a signature or with the mark of a ticket."""

SENDS_MAX = 3
"""How often a question is sent, because frames may get lost."""

ANSWER_TIMEOUT_S = 0.8
"""How long a car waits for the answer each time. [real s]"""

_MALFORMED = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)

_Milliseconds = Annotated[int, msgspec.Meta(ge=0, le=10**13)]


class QueueQuestion(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A car's request for its expected wait, or for its turn. Repeating it changes nothing."""

    car: Annotated[bytes, msgspec.Meta(max_length=32)]
    """The account from which the car pays."""
    arrival_ms: _Milliseconds
    """When it reaches the gate. [simulated ms]"""
    joins: bool = False
    """Whether it takes a turn. Otherwise it only compares routes."""
    vehicle_class: Annotated[str, msgspec.Meta(max_length=256)] = ""

    def encode(self) -> bytes:
        return QUESTION_MARK + msgspec.msgpack.encode(self)


class QueueAnswer(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A gate's answer; its times are simulated milliseconds."""

    wait_ms: _Milliseconds = 0
    undecided_ms: _Milliseconds = 0
    """Without a turn: the further wait if all cars come that have just asked."""
    service_ms: _Milliseconds = 0
    """With a turn: the time in which the car itself passes."""


def read_question(frame: bytes) -> QueueQuestion | None:
    """Return the question in a frame; None if it is another or a malformed frame."""
    if not frame.startswith(QUESTION_MARK):
        return None
    try:
        return msgspec.msgpack.decode(frame[len(QUESTION_MARK) :], type=QueueQuestion)
    except _MALFORMED:
        return None


def answers_questions(gate: Advert) -> bool:
    return gate.details.get(ADVERT_KEY) is True


async def ask_queue(gate: Advert, question: QueueQuestion, runtime: Runtime) -> QueueAnswer | None:
    """Return a gate's answer; None if it gives no valid one."""
    try:
        connection = runtime.transport.connect(gate.endpoint, gate.public_key)
    except EndpointError:
        return None
    try:
        for _ in range(SENDS_MAX):
            await connection.send(question.encode())
            with contextlib.suppress(TimeoutError):
                async with runtime.clock.timeout(ANSWER_TIMEOUT_S):
                    return msgspec.msgpack.decode(await connection.receive(), type=QueueAnswer)
    except (*_MALFORMED, ConnectionClosedError):
        pass
    finally:
        await connection.close()
    return None
