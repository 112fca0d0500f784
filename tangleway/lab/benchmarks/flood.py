"""Floods a node: one issuer sends a hundred times as much as another, in different ways.

A flood has its own process and several connections, and sends as fast as the machine allows. It
reads answers when they arrive, but does not wait for them. Real floods come from other machines, so
this process gets the lowest priority (`nice`).
"""

import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from hashlib import sha256
from itertools import cycle
from multiprocessing.connection import Connection
from typing import Any

import msgspec
import zmq

from ledger_core import KeyPair, Records, data, transfer
from tangleway.lab.benchmarks.traffic import NETWORK
from tangleway.node.protocol import client_socket

CONNECTIONS = 4
"""Number of connections of a flood, to see whether several give it a larger share of the node's
time."""

SILENCE_MS = 250
"""The node has worked off a flood if each connection in turn gets no answer for this long. [ms]"""

TOGETHER = 64
"""Number of records in a submission, except in floods that send them singly or with payloads."""

PAYLOADS = 16
"""Number of DATA records in one submission with large payloads; together they have half a
mebibyte."""

PAYLOAD_SIZE = 32 * 1_024
"""Maximum size of a payload that a node accepts. [bytes]"""

QUESTIONS_FIRST = 4
"""Number of prepared requests for the log's entries; a flood sends them repeatedly."""

QUEUED_MAX = 64
"""Maximum number of messages queued for each connection when the node accepts no more."""

NICE = 19
"""Lowest priority: the flood only gets processor time that nothing else needs."""

_VALID_FOR_S = 3_600
_PAUSE_S = 0.0005


class FloodKind(StrEnum):
    """The content of a flood."""

    VALID = "valid"
    """Valid transfers, 64 at a time."""
    SINGLES = "singles"
    """Valid transfers, one by one."""
    FORGED = "forged"
    """Transfers with invalid signatures in the name of an account."""
    STRANGERS = "strangers"
    """Signed transfers from keys without an account."""
    ORPHANS = "orphans"
    """Transfers with unknown parents."""
    REPEATED = "repeated"
    """One accepted submission, repeated."""
    PAYLOADS = "payloads"
    """DATA records with the largest payloads."""
    LOG_READERS = "log_readers"
    """Repeated `ask_log` requests for the first part of the log."""
    DEAF_READERS = "deaf_readers"
    """Repeated `ask_log` requests whose answers are never read."""


class FloodOrder(msgspec.Struct, frozen=True, kw_only=True):
    """Instructions for a flood."""

    kind: FloodKind
    """The kind of messages in the flood."""
    endpoint: str
    """The node's address for requests."""
    node_key: bytes
    """The node's public key."""
    seed: bytes
    """Seed of the flooding account, which has sent nothing yet."""
    parents: tuple[bytes, bytes]
    """Parents of the flood's records."""
    rate: float
    """The highest rate of records or requests; a slow machine sends fewer. [1/s]"""
    seconds: float
    """Maximum duration of the flood. Enough records for this time are signed in advance. [s]"""


@dataclass(frozen=True, slots=True)
class FloodMessage:
    """A request without its number, and its size in records."""

    header: dict[str, object]
    """The header without the request's number."""
    frames: list[bytes]
    """The frames after the header."""
    records: int
    """How many records the message counts as: the number of records in it, or 1 if it has none."""


def flood(order: FloodOrder, pipe: "Connection[Any, Any]") -> None:
    """Flood a node with requests until a message says to stop.

    This function runs in its own process.

    Args:
        order: The instructions.
        pipe: Sends ``"ready"`` when everything is signed. Receives one message to begin, and
            another one to stop. Finally sends how many records or requests were sent.
    """
    os.nice(NICE)
    prepared = messages(order)
    pipe.send("ready")
    pipe.recv()

    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    sockets = [_connect(context, order) for _ in range(CONNECTIONS)]
    try:
        sent = _send_flood(prepared, sockets, order, stopped=pipe.poll)
        # What a slow node has queued would otherwise count for the next measurement.
        while order.kind is not FloodKind.DEAF_READERS and any(
            socket.poll(SILENCE_MS) for socket in sockets
        ):
            _discard_answers(sockets)
        pipe.send(sent)
    finally:
        for socket in sockets:
            socket.close(linger=0)
        context.term()


def _send_flood(
    messages: Iterator[FloodMessage],
    sockets: Sequence["zmq.Socket[bytes]"],
    order: FloodOrder,
    *,
    stopped: Callable[[], bool],
) -> int:
    """Send messages at the given rate; return how many records or requests they had."""
    encoder = msgspec.msgpack.Encoder()
    begin = time.perf_counter()
    sent = 0
    number = 0
    reads_nothing = order.kind is FloodKind.DEAF_READERS
    while not stopped():
        if not reads_nothing:
            _discard_answers(sockets)

        due = (time.perf_counter() - begin) * order.rate
        has_sent = False
        while sent < due and (message := next(messages, None)) is not None:
            number += 1
            header = encoder.encode({**message.header, "request": number})
            try:
                sockets[number % len(sockets)].send_multipart(
                    [header, *message.frames], zmq.NOBLOCK
                )
            except zmq.Again:
                break  # the node accepts no more on this connection
            sent += message.records
            has_sent = True

        if not has_sent:
            time.sleep(_PAUSE_S)
    return sent


def _discard_answers(sockets: Sequence["zmq.Socket[bytes]"]) -> None:
    """Discard all answers that have arrived."""
    for socket in sockets:
        while True:
            try:
                socket.recv_multipart(zmq.NOBLOCK)
            except zmq.Again:
                break


def messages(order: FloodOrder) -> Iterator[FloodMessage]:
    """Prepare the messages of a flood; those that cannot be repeated are signed beforehand."""
    pair = KeyPair.from_seed(order.seed)
    count = int(order.rate * order.seconds)
    match order.kind:
        case FloodKind.VALID:
            return iter(
                _group_into_submissions(
                    [_sign_payment(order, pair, number) for number in range(count)]
                )
            )
        case FloodKind.SINGLES:
            singles = [_sign_payment(order, pair, number) for number in range(count)]
            return iter(_group_into_submissions(singles, together=1))
        case FloodKind.FORGED:
            good = [_sign_payment(order, pair, number).copy() for number in range(TOGETHER)]
            for record in good:
                record["signature"][5] ^= 1
            return cycle(_group_into_submissions(good))
        case FloodKind.STRANGERS:
            strangers = [KeyPair.generate() for _ in range(TOGETHER)]
            return cycle(
                _group_into_submissions(
                    [_sign_payment(order, stranger, 0) for stranger in strangers]
                )
            )
        case FloodKind.ORPHANS:
            records = [
                _sign_payment(order, pair, 0, parents=(os.urandom(32), os.urandom(32)))
                for _ in range(min(count, 64 * TOGETHER))
            ]
            return cycle(_group_into_submissions(records))
        case FloodKind.REPEATED:
            return cycle(
                _group_into_submissions(
                    [_sign_payment(order, pair, number) for number in range(TOGETHER)]
                )
            )
        case FloodKind.PAYLOADS:
            return iter(
                [_sign_large_submission(order, pair, first) for first in range(0, count, PAYLOADS)]
            )
        case FloodKind.LOG_READERS | FloodKind.DEAF_READERS:
            header = {"type": "ask_log", "version": 1, "first": 1}
            return cycle([FloodMessage(header, [], 1) for _ in range(QUESTIONS_FIRST)])


def _group_into_submissions(
    records: Sequence[Records], *, together: int = TOGETHER
) -> list[FloodMessage]:
    """Divide records into submissions."""
    header: dict[str, object] = {"type": "submit", "version": 1}
    return [
        FloodMessage(header, [b"".join(record.tobytes() for record in part)], len(part))
        for part in (records[at : at + together] for at in range(0, len(records), together))
    ]


def _sign_large_submission(order: FloodOrder, pair: KeyPair, first: int) -> FloodMessage:
    """Return a submission of DATA records that share one large payload."""
    payloads = _joined_payloads()
    digest = sha256(payloads[:PAYLOAD_SIZE]).digest()
    records = [
        data(
            pair,
            network=NETWORK,
            parents=order.parents,
            sequence=number,
            issued_at=_now_us(),
            valid_for=_VALID_FOR_S,
            digest=digest,
        )
        for number in range(first, first + PAYLOADS)
    ]
    sizes = [(index, PAYLOAD_SIZE) for index in range(PAYLOADS)]
    header = {"type": "submit", "version": 1, "payloads": sizes}
    joined = b"".join(record.tobytes() for record in records)
    return FloodMessage(header, [joined, payloads], PAYLOADS)


@cache
def _joined_payloads() -> bytes:
    """Return the payloads that all submissions share; separate ones would take two gigabytes."""
    return b"p" * (PAYLOAD_SIZE * PAYLOADS)


def _sign_payment(
    order: FloodOrder,
    pair: KeyPair,
    sequence: int,
    *,
    parents: tuple[bytes, bytes] | None = None,
) -> Records:
    return transfer(
        pair,
        network=NETWORK,
        parents=parents or order.parents,
        target=KeyPair.from_seed(order.seed).public_key,
        amount=1,
        sequence=sequence,
        issued_at=_now_us(),
        valid_for=_VALID_FOR_S,
    )


def _connect(context: "zmq.Context[zmq.Socket[bytes]]", order: FloodOrder) -> "zmq.Socket[bytes]":
    socket = client_socket(context, zmq.DEALER, node_key=order.node_key)
    socket.setsockopt(zmq.SNDHWM, QUEUED_MAX)
    socket.connect(order.endpoint)
    return socket


def _now_us() -> int:
    return time.time_ns() // 1_000
