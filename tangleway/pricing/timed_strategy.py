"""Limits how long a live site waits for its own `negotiate`.

Offers are made in the event loop that also keeps the site within its power limit, and any stranger
can send a counter-offer. So neither one call nor many calls may block that loop for long.
"""

import math
import time
from collections.abc import Callable
from concurrent.futures import Future, wait

from tangleway.basics.daemon_executor import DaemonExecutor
from tangleway.basics.own_code import name_in_messages
from tangleway.pricing.bidding import Negotiate, Negotiation

ANSWER_TIMEOUT_S = 1.0
"""How long a site waits for one answer. [real s]"""

WINDOW_S = 10.0
"""The period to which `WAITING_MAX_S` applies. [real s]"""

WAITING_MAX_S = 3.0
"""After so much waiting, the function is not called for the rest of the period. [real s]"""


class TimedStrategy:
    """Calls a strategy in a thread, and raises a `TimeoutError` if it is too slow."""

    def __init__(self, strategy: Negotiate, now_s: Callable[[], float] = time.monotonic) -> None:
        self.__name__ = name_in_messages(strategy)
        self._strategy = strategy
        self._now_s = now_s
        self._call: Future[object] | None = None
        self._window_ends_s = -math.inf
        self._waited_s = 0.0

    def __call__(self, negotiation: Negotiation) -> object:
        """Return the strategy's answer."""
        if self._call is not None and not self._call.done():
            raise TimeoutError("an earlier call has not returned")
        began_s = self._now_s()
        if began_s >= self._window_ends_s:
            self._window_ends_s, self._waited_s = began_s + WINDOW_S, 0.0
        if self._waited_s >= WAITING_MAX_S:
            raise TimeoutError(f"its calls took {WAITING_MAX_S:g} s of the last {WINDOW_S:g} s")

        self._call = call = DaemonExecutor().submit(self._strategy, negotiation)
        wait([call], ANSWER_TIMEOUT_S)
        self._waited_s += self._now_s() - began_s
        if not call.done():
            raise TimeoutError(f"no answer within {ANSWER_TIMEOUT_S:g} s")
        return call.result()
