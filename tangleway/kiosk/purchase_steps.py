"""Divides a kiosk's time between running purchases and a crowd that waits for its first pages.

The *first pages* of a connection are those while it is young, see `YOUNG_GROUP_MAX`.
"""

import asyncio
from typing import NamedTuple

from aiohttp import web

from tangleway.limits import KIOSK_PAYERS_PASSES, KIOSK_PURCHASE_PAUSES

FIRST_ANSWERED_AT_ONCE = 16
"""Number of a crowd's pages that are made at the same time. A new visitor waits for all of them,
and they take less time in groups. During a purchase they are made singly and with pauses, because
each of its many steps would wait for a group."""

PAGES_PER_PAUSE = 6
"""Number of first pages that give back one of the `KIOSK_PURCHASE_PAUSES`. A round through a
thousand connections then gives back all."""

PAGES_PER_PASS = 4
"""The same for `KIOSK_PAYERS_PASSES`, so that they take at most a fifth of the turns."""

PURCHASE_STEP_S = 0.1
"""How long a purchase counts as going on after a payer's request was answered. [real s]"""


class Pace(NamedTuple):
    """How many of a crowd's requests are answered at once, and whether a pause follows each."""

    at_once: int
    pauses: bool


class Quota:
    """An allowance that is full at first, and is refilled in small parts."""

    def __init__(self, most: int) -> None:
        self.most = most
        self.left = float(most)

    def take(self) -> bool:
        """Take one from the quota, and return whether one was left."""
        if self.left < 1:
            return False
        self.left -= 1
        return True

    def refill(self, part: float) -> None:
        self.left = min(self.left + part, self.most)


class PurchaseSteps:
    """The steps of purchases that are being answered: payers' requests, and forms after a page."""

    def __init__(self) -> None:
        self._payers_steps: set[asyncio.Future[web.StreamResponse]] = set()
        self._other_steps: set[asyncio.Future[web.StreamResponse]] = set()
        self._until_s = 0.0
        self._pauses = Quota(KIOSK_PURCHASE_PAUSES.most)
        self.passes = Quota(KIOSK_PAYERS_PASSES.most)
        """For payers' requests that go before a crowd."""

    def next_pace(self) -> Pace:
        """Count one of a crowd's pages, and return how the crowd is answered from now on."""
        self.passes.refill(1 / PAGES_PER_PASS)
        has_payer = self._payers_steps or asyncio.get_running_loop().time() < self._until_s
        if has_payer or (self._other_steps and self._pauses.left > self._pauses.most / 2):
            return Pace(at_once=1, pauses=self._pauses.take())

        self._pauses.refill(1 / PAGES_PER_PAUSE)
        return Pace(at_once=FIRST_ANSWERED_AT_ONCE, pauses=False)

    def add(self, answering: asyncio.Future[web.StreamResponse], *, has_payer: bool) -> None:
        """Add a step, which counts until its answer is made."""
        steps = self._payers_steps if has_payer else self._other_steps

        def end(_: object) -> None:
            steps.remove(answering)
            if has_payer:
                self._until_s = asyncio.get_running_loop().time() + PURCHASE_STEP_S

        steps.add(answering)
        answering.add_done_callback(end)
