"""A load generator for a node: sends signed records over its real, encrypted socket.

It implements the node's protocol itself (``docs/formats/node-protocol.md``). It only sends
prepared records and counts verdicts, because it shares the cores with the node that it measures.
"""

import gc
import select
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Self

import msgspec
import zmq

from ledger_core import CheckFailedError, Verdict
from tangleway.node.protocol import client_socket

ANSWER_S = 30.0
"""Time after which a silent node counts as failed, which ends the measurement. [s]"""

IN_FLIGHT = 128
"""Number of submissions that may be unanswered at a time. They fill two batches of the node: it
processes one batch while the next one waits."""

_MILLISECONDS = 1_000

_ANSWER_SIZE = 9
"""Size of a record's part of an answer: its verdict and position. [bytes]"""


class UnexpectedVerdictError(CheckFailedError):
    """The node refused a record of the benchmark."""


@dataclass(frozen=True, slots=True)
class TimedSubmission:
    """Times and position of a submission with one record."""

    due_s: float
    """When the submission was due. [s on the performance counter]"""
    answered_s: float
    """When the verdict arrived. [s on the performance counter]"""
    position: int
    """The record's position in the ledger."""


class LoadGenerator:
    """Sends submissions to a node and times the verdicts; use it as a context manager.

    Args:
        endpoint: The node's address for requests.
        node_key: The node's Ed25519 public key, 32 bytes.
    """

    def __init__(self, endpoint: str, *, node_key: bytes) -> None:
        self.endpoint = endpoint
        """The node's address for requests."""
        self.node_key = node_key
        """The node's public key."""
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._socket = client_socket(self._context, zmq.DEALER, node_key=node_key)
        self._socket.setsockopt(zmq.SNDHWM, 0)
        self._socket.setsockopt(zmq.RCVHWM, 0)
        self._socket.setsockopt(zmq.RCVTIMEO, int(ANSWER_S * _MILLISECONDS))
        self._socket.connect(endpoint)
        self._descriptor = int(self._socket.getsockopt(zmq.FD))
        self._number = 0

    def one_at_a_time(self, submissions: Sequence[bytes]) -> list[float]:
        """Send each submission after the previous one was answered.

        Returns:
            The time from sending to the verdict, for each submission. [s]

        Raises:
            UnexpectedVerdictError: A record was not accepted, or no verdict came.
        """
        times = []
        for records in submissions:
            begin = time.perf_counter()
            self._send(records)
            self._receive_accepted()
            times.append(time.perf_counter() - begin)
        return times

    def send_all(self, submissions: Iterable[bytes], *, in_flight: int = IN_FLIGHT) -> float:
        """Send submissions as fast as they are answered.

        Args:
            submissions: Submissions of concatenated records.
            in_flight: How many may be unanswered at a time.

        Returns:
            Time from the first sending to the last verdict. [s]

        Raises:
            UnexpectedVerdictError: A record was not accepted, or no verdict came.
        """
        begin = time.perf_counter()
        waiting = 0

        for records in submissions:
            if waiting == in_flight:
                self._receive_accepted()
                waiting -= 1
            self._send(records)
            waiting += 1

        for _ in range(waiting):
            self._receive_accepted()
        return time.perf_counter() - begin

    def hand_in(self, submissions: Iterable[bytes]) -> None:
        """Send submissions, and return after the first answer.

        The node still processes the others then.

        Args:
            submissions: Submissions of concatenated records; their verdicts are ignored.

        Raises:
            UnexpectedVerdictError: No answer came.
        """
        for records in submissions:
            self._send(records)
        self._receive_any()

    def ask_size(self) -> int:
        """Ask the node how many records it has.

        Raises:
            UnexpectedVerdictError: No answer came.
        """
        self._ask({"type": "ask_info", "knows_privacy": True})
        while (header := self._receive_any()[0])["type"] != "info":
            pass  # an answer to an earlier submission
        size: int = header["size"]
        return size

    def offered(self, submissions: Sequence[bytes], *, rate: float) -> list[float]:
        """Send submissions at a steady rate, whether or not the node keeps up.

        Returns:
            The time from each submission's due time to its verdict. [s]

        Raises:
            UnexpectedVerdictError: A record was not accepted, or no verdict came.
        """
        return [
            submission.answered_s - submission.due_s
            for submission in self.offered_each(submissions, rate=rate)
        ]

    def offered_each(self, submissions: Sequence[bytes], *, rate: float) -> list[TimedSubmission]:
        """Send records at a steady rate, whether or not the node keeps up.

        Returns:
            The times and the position of each submission, in the order of the answers.

        Raises:
            UnexpectedVerdictError: A record was not accepted, or no verdict came.
        """
        begin_s = time.perf_counter()
        first = self._number + 1
        sent = 0
        times: list[TimedSubmission] = []

        while len(times) < len(submissions):
            now_s = time.perf_counter()
            while sent < len(submissions) and begin_s + sent / rate <= now_s:
                self._send(submissions[sent])
                sent += 1

            for number, position in self._receive_waiting():
                due_s = begin_s + (number - first) / rate
                times.append(TimedSubmission(due_s, time.perf_counter(), position))

            next_s = begin_s + sent / rate if sent < len(submissions) else now_s + ANSWER_S
            is_answered = len(times) == len(submissions) or self._wait_for_answer(next_s)
            if not is_answered and sent == len(submissions):
                raise UnexpectedVerdictError("The node no longer answers.")
        return times

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()
        self._context.term()

    def __enter__(self) -> Self:
        gc.collect()
        # Otherwise garbage collection would scan all imported modules, 40 ms of a measurement.
        gc.freeze()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        gc.unfreeze()
        self.close()

    def _send(self, records: bytes) -> None:
        self._ask({"type": "submit"}, records)

    def _ask(self, header: dict[str, Any], *further: bytes) -> None:
        self._number += 1
        request = {**header, "request": self._number, "version": 1}
        self._socket.send_multipart([msgspec.msgpack.encode(request), *further])

    def _wait_for_answer(self, until_s: float) -> bool:
        """Sleep until an answer may have arrived, or until a given time.

        Return whether an answer may have arrived. Polling ZeroMQ instead would occupy a core that
        the node needs.
        """
        left_s = max(until_s - time.perf_counter(), 0.0)
        return bool(select.select([self._descriptor], [], [], left_s)[0])

    def _receive_waiting(self) -> Iterator[tuple[int, int]]:
        """Yield all answers that have arrived.

        They must all be read: the socket's file descriptor only reports answers that arrive later.
        """
        while int(self._socket.getsockopt(zmq.EVENTS)) & zmq.POLLIN:
            yield self._receive_accepted()

    def _receive_any(self) -> tuple[dict[str, Any], list[bytes]]:
        try:
            first, *further = self._socket.recv_multipart()
        except zmq.Again as error:
            raise UnexpectedVerdictError("The node no longer answers.") from error
        header: dict[str, Any] = msgspec.msgpack.decode(first)
        return header, further

    def _receive_accepted(self) -> tuple[int, int]:
        """Wait for an answer that accepts all records of a request.

        Return the request's number, and the position of its first record in the log.
        """
        header, further = self._receive_any()
        if header["type"] != "verdicts":
            raise UnexpectedVerdictError(f"The node refused a request: {header.get('text')}")
        count = len(further[0]) // _ANSWER_SIZE
        codes = further[0][:count]
        positions = further[0][count:]
        if codes.count(Verdict.ACCEPTED) != len(codes):
            refused = Verdict(next(code for code in codes if code != Verdict.ACCEPTED))
            raise UnexpectedVerdictError(f"The node refused a transaction ({refused.name}).")
        number: int = header["request"]
        return number, int.from_bytes(positions[:8], "little", signed=True)
