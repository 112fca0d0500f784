"""Many clients of a node, each with a connection of its own, as cars have.

They are used in two ways. Either each client sends a payment as soon as its last payment has a
verdict. Or all clients reconnect after a restart of the node.
"""

import selectors
import time
from collections.abc import Iterator, Sequence
from types import TracebackType
from typing import Self

import msgspec
import zmq

from ledger_core import Verdict
from tangleway.lab.benchmarks.load import ANSWER_S, UnexpectedVerdictError
from tangleway.node.protocol import AskInfo, client_socket, encode, has_message

CONNECTIONS = 300
"""Number of connections: how many cars of a large town may pay at the same moment."""

LOOK_S = 0.01
"""Interval for checking whether clients are still connected. [s]"""

_QUESTION = encode(AskInfo(request=1, knows_privacy=True))
_SUBMISSION = msgspec.msgpack.encode({"type": "submit", "request": 1, "version": 1})

_MORE = int(zmq.SNDMORE)
"""Frames are sent and received one by one. PyZMQ's methods for whole messages are slow, and these
clients share the cores with the node that they measure."""


class ManyConnections:
    """Many clients of a node, each with its own connection. Use it as a context manager.

    Args:
        endpoint: The node's address for requests.
        node_key: The node's Ed25519 public key, 32 bytes.
        count: The number of clients.
    """

    def __init__(self, endpoint: str, *, node_key: bytes, count: int = CONNECTIONS) -> None:
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._context.set(zmq.MAX_SOCKETS, count)
        self._sockets = [
            client_socket(self._context, zmq.DEALER, node_key=node_key) for _ in range(count)
        ]
        self._selector = selectors.DefaultSelector()
        for socket in self._sockets:
            socket.setsockopt(zmq.IMMEDIATE, 1)  # Nothing is sent to a node that has ended.
            socket.connect(endpoint)
            self._selector.register(int(socket.getsockopt(zmq.FD)), selectors.EVENT_READ, socket)

    def pay(self, payments: Sequence[bytes]) -> float:
        """Send payments, one at a time on each connection.

        Args:
            payments: Signed records, which are accepted in whatever order they arrive.

        Returns:
            Time from the first sending to the last verdict. [s]

        Raises:
            UnexpectedVerdictError: A payment was not accepted, or no verdict came.
        """
        unsent = iter(payments)
        begin_s = time.perf_counter()
        answered = sum(
            self._continue_paying(socket, unsent, is_free=True) for socket in self._sockets
        )

        while answered < len(payments):
            ready = self._selector.select(ANSWER_S)
            if not ready:
                raise UnexpectedVerdictError("The node no longer answers.")
            answered += sum(self._continue_paying(key.data, unsent) for key, _ in ready)
        return time.perf_counter() - begin_s

    def _continue_paying(
        self, socket: "zmq.Socket[bytes]", unsent: Iterator[bytes], *, is_free: bool = False
    ) -> int:
        """Take the answers of a connection, send its next payments, and count the answers."""
        answered = 0
        while True:
            if is_free and (payment := next(unsent, None)) is not None:
                socket.send(_SUBMISSION, _MORE)
                socket.send(payment)
            # Asked after each sending, too: the descriptor tells of changes only.
            if not has_message(socket):
                return answered
            _check_accepted(socket)
            answered += 1
            is_free = True

    def wait_lost(self) -> None:
        """Wait until every client has noticed that the node is no longer running."""
        connected = set(self._sockets)
        while connected := {socket for socket in connected if _ready_flags(socket) & zmq.POLLOUT}:
            self._selector.select(LOOK_S)

    def first_answers(self) -> list[float]:
        """Ask the node one question on each connection, as soon as it is established.

        Returns:
            When each answer came, in order. [s on the performance counter]

        Raises:
            UnexpectedVerdictError: No answer came for a long time.
        """
        asked = set[zmq.Socket[bytes]]()
        answered_s = list[float]()
        ready = self._sockets
        while ready:
            for socket in ready:
                if socket not in asked and _ready_flags(socket) & zmq.POLLOUT:
                    socket.send(_QUESTION)
                    asked.add(socket)
                while _ready_flags(socket) & zmq.POLLIN:
                    socket.recv_multipart()
                    answered_s.append(time.perf_counter())

            if len(answered_s) == len(self._sockets):
                return answered_s
            ready = [key.data for key, _ in self._selector.select(ANSWER_S)]
        raise UnexpectedVerdictError(
            f"The node has answered only {len(answered_s)} of {len(self._sockets)} clients."
        )

    def close(self) -> None:
        """Disconnect all clients."""
        self._selector.close()
        for socket in self._sockets:
            socket.close()
        self._context.term()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()


def _ready_flags(socket: "zmq.Socket[bytes]") -> int:
    """Return whether a socket can send or receive, as ZeroMQ's flags."""
    return int(socket.getsockopt(zmq.EVENTS))


def _check_accepted(socket: "zmq.Socket[bytes]") -> None:
    """Receive an answer, and make sure that its payment was accepted.

    Raises:
        UnexpectedVerdictError: The payment was refused.
    """
    header = msgspec.msgpack.decode(socket.recv())
    if header["type"] != "verdicts":
        raise UnexpectedVerdictError(f"The node refused a request: {header.get('text')}")
    if (code := socket.recv()[0]) != Verdict.ACCEPTED:
        raise UnexpectedVerdictError(f"The node refused a payment ({Verdict(code).name}).")
