"""Notices a connection that TCP takes for alive, but that delivers nothing.

A tunnel or a port forwarder answers TCP's checks by itself, even if it has lost the far end.
ZeroMQ's heartbeats would notice that, but they can crash a process: see `tangleway.node.protocol`.
"""

import asyncio
from collections.abc import Callable
from random import SystemRandom

QUIET_S = 20.0
"""How long a connection must have delivered nothing before it is replaced. That is longer than a
flooded node takes, and than the interval of a seller's signs of life. [s]"""

ANSWER_S = 4.0
"""How long an answer must have been missing as well. A request that follows a long pause then still
succeeds within its usual time limit. [s]"""

RETRY_S = 80.0
"""How long a connection may be silent if the one before was silent too, or if its handshake is not
over. Then the peer is probably busy, and each handshake would add to its work. [s]"""

JITTER = 0.25
"""Each client extends `QUIET_S` and `RETRY_S` by a random share up to this one, so that the clients
of a stalled peer do not all come at once."""


class SilenceWatch:
    """Decides when a client replaces its connection, within one event loop.

    Args:
        replace: Replaces the connection.
        probe: Asks the peer for a sign of life. It is for clients that only listen; without it, a
            connection on which no answer is due may stay quiet forever.
    """

    def __init__(
        self, replace: Callable[[], None], *, probe: Callable[[], None] | None = None
    ) -> None:
        self._replace = replace
        self._probe = probe
        self._loop = asyncio.get_running_loop()
        self._stretch = 1 + JITTER * SystemRandom().random()
        self._quiet_since_s = self._loop.time()
        self._asked_s: float | None = None
        self._is_patient = False
        self._timer: asyncio.TimerHandle | None = None
        self._is_closed = False
        self._schedule()

    def expect(self) -> None:
        """Record that an answer is due."""
        if self._asked_s is None:
            self._asked_s = self._loop.time()
            self._schedule()

    def record_message(self) -> None:
        """Record that the peer has sent something."""
        self._quiet_since_s = self._loop.time()
        self._asked_s = None
        if self._is_patient:
            self._is_patient = False
            self._cancel_timer()
            self._schedule()

    def record_progress(self) -> None:
        """Record that the connection is new, or has finished its handshake."""
        self._quiet_since_s = self._loop.time()
        self._is_patient = True

    def close(self) -> None:
        self._is_closed = True
        self._cancel_timer()

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _due_s(self) -> float | None:
        """Return when to probe or replace, unless a message comes before; None for never."""
        limit_s = RETRY_S if self._is_patient else QUIET_S
        quiet_until_s = self._quiet_since_s + limit_s * self._stretch
        if self._asked_s is not None:
            return max(quiet_until_s, self._asked_s + ANSWER_S)
        return None if self._probe is None else quiet_until_s

    def _schedule(self) -> None:
        # Messages leave the timer alone, because they come thousands of times a second.
        if self._timer is None and not self._is_closed and (due_s := self._due_s()) is not None:
            self._timer = self._loop.call_at(due_s, self._check, due_s)

    def _check(self, planned_s: float) -> None:
        self._timer = None
        if self._due_s() != planned_s:
            self._schedule()
        elif self._asked_s is None and self._probe is not None:
            self.expect()
            self._probe()
        else:
            self._asked_s = None
            self.record_progress()
            self._schedule()
            self._replace()
