"""The requests of one connection that wait for their answers, and their repetition.

Each request has a number, which its answer repeats, and one timer. Without an answer, the request
is sent again after half a second, then each time after twice as long; repetitions are harmless.
"Too many questions" is not an answer: it only sets the timer again.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from tangleway.node.errors import (
    NodeClosedError,
    NodeOverloadedError,
    NodeSilentError,
    PrivateError,
    PrunedError,
    RequestRefusedError,
)
from tangleway.node.protocol import Refused, Reply, Request, RequestRefusal, decode_reply, encode

RESEND_FIRST_S = 0.5
"""How long to wait for an answer before the request is repeated: even a busy node is faster. [s]"""

RESEND_FACTOR = 2.0
"""Each further wait for an answer is longer by this factor, so that a busy node does not get even
more requests."""

TIMER_EARLY_S = 0.001
"""How much too early a timer may end: uvloop counts in whole milliseconds. [s]"""

RETRY_AFTER_S = 1.0
"""Recommended wait before trying again after a node has not answered. [s]"""

BUSY_WAIT_S = 0.1
"""How long to wait before asking a busy node again. Each further wait is twice as long, up to
`RETRY_AFTER_S`. [s]"""

Answered = tuple[Reply, list[bytes]]
"""A reply and the frames after its header."""


@dataclass(slots=True)
class _Pending:
    """A request that is not answered yet."""

    message: list[bytes]
    answer: "asyncio.Future[Answered]"
    deadline_s: float
    wait_s: float
    busy_wait_s: float = BUSY_WAIT_S
    was_refused: bool = False
    """Whether the node was too busy for it at least once."""
    timer: asyncio.TimerHandle | None = None


class PendingRequests:
    """Numbers requests, and repeats each one until its answer or its time limit.

    Args:
        send: Sends the frames of a request; they may get lost.
        describe_silence: Returns the sentence for a request that has reached its time limit.
        resend_first_s: How long to wait for an answer before the request is repeated. [s]
    """

    def __init__(
        self,
        send: Callable[[list[bytes]], None],
        describe_silence: Callable[[], str],
        *,
        resend_first_s: float = RESEND_FIRST_S,
    ) -> None:
        self._send = send
        self._describe_silence = describe_silence
        self._resend_first_s = resend_first_s
        self._pending: dict[int, _Pending] = {}
        self._last_number = 0

    async def ask(
        self, make: Callable[[int], Request], frames: Sequence[bytes] = (), *, timeout_s: float
    ) -> Answered:
        """Send a request and return its reply.

        Args:
            make: Creates the request's header, given its number.
            frames: The frames after the header.
            timeout_s: Time limit. [s]

        Raises:
            NodeSilentError: The node did not answer in time.
            NodeOverloadedError: The node answered only that it is busy.
            NodeClosedError: The connection was closed in the meantime.
            RequestRefusedError: The node refused the request.
            PrunedError: The node has pruned the requested data.
        """
        self._last_number += 1
        number = self._last_number
        loop = asyncio.get_running_loop()
        pending = _Pending(
            [encode(make(number)), *frames],
            loop.create_future(),
            loop.time() + timeout_s,
            self._resend_first_s,
        )
        self._pending[number] = pending

        try:
            self._send_and_wait(pending)
            reply, further = await pending.answer
        finally:
            del self._pending[number]
            if pending.timer is not None:
                pending.timer.cancel()

        if isinstance(reply, Refused) and reply.name == RequestRefusal.PRUNED:
            raise PrunedError(reply.text, first=reply.first)
        if isinstance(reply, Refused) and reply.name == RequestRefusal.PRIVATE:
            raise PrivateError(reply.text)
        if isinstance(reply, Refused):
            raise RequestRefusedError(reply.name, reply.text)
        return reply, further

    def receive(self, frames: list[bytes]) -> None:
        """Pass a message from the node to the request that it answers, if there is one."""
        reply = decode_reply(frames[0])
        pending = None if reply is None else self._pending.get(reply.request)
        if reply is None or pending is None or pending.answer.done():
            return

        if isinstance(reply, Refused) and reply.name == RequestRefusal.TOO_MANY_QUESTIONS:
            pending.was_refused = True
            self._set_timer(pending, pending.busy_wait_s)
            pending.busy_wait_s = min(RESEND_FACTOR * pending.busy_wait_s, RETRY_AFTER_S)
        else:
            pending.answer.set_result((reply, frames[1:]))

    def send_all_again(self) -> None:
        """Repeat all requests at once, because there is a new connection."""
        for pending in self._pending.values():
            if not pending.answer.done():
                self._send(pending.message)

    def close(self, sentence: str) -> None:
        """Fail all requests with a `NodeClosedError`."""
        for pending in self._pending.values():
            if not pending.answer.done():
                pending.answer.set_exception(NodeClosedError(sentence))
                pending.answer.exception()  # The caller may have ended and never read it.

    def _send_and_wait(self, pending: _Pending) -> None:
        self._send(pending.message)
        self._set_timer(pending, pending.wait_s)
        pending.wait_s *= RESEND_FACTOR

    def _set_timer(self, pending: _Pending, wait_s: float) -> None:
        """Replace a request's timer. When it ends, the request is repeated or fails."""
        if pending.timer is not None:
            pending.timer.cancel()
        loop = asyncio.get_running_loop()
        left_s = max(pending.deadline_s - loop.time(), 0.0)
        pending.timer = loop.call_later(min(wait_s, left_s), self._resend_or_fail, pending)

    def _resend_or_fail(self, pending: _Pending) -> None:
        if pending.answer.done():
            return
        if asyncio.get_running_loop().time() + TIMER_EARLY_S < pending.deadline_s:
            self._send_and_wait(pending)
            return
        kind = NodeOverloadedError if pending.was_refused else NodeSilentError
        pending.answer.set_exception(kind(self._describe_silence(), retry_after_s=RETRY_AFTER_S))
