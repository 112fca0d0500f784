"""Decides when a kiosk makes which page.

Requests take turns in lanes, see `PageLane`. So a visitor waits beside a flood, not behind it. If a
flood asks exactly like the visitor, they share a lane. Most turns go in the order of arrival, so
the visitor then waits for about one request of each connection.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Hashable
from enum import IntEnum, auto
from operator import attrgetter
from typing import NamedTuple

from aiohttp import web

from tangleway.kiosk.purchase_steps import PurchaseSteps
from tangleway.kiosk.quick_pages import QuickRequest
from tangleway.limits import KIOSK_REQUESTS
from tangleway.runtime import SystemClock
from tangleway.turns import CROWD, REST_FACTOR, YOUNG_GROUP_MAX, RequestCounts, Turns

ANSWERED_AT_ONCE = 2
"""Number of requests whose answers are being made at the same time. More would only wait for the
processor and the journal, and delay the running sales there."""

PAYERS_RANK = 0
"""The rank of a payer's request that passes a crowd of first pages."""

QUICK_PASSES_SHARE = 0.5
"""The part of the waiting requests that a `QuickRequest` passes: its page takes half of their time.
A flood then gains hardly anything by mixing both kinds, whichever of them the visitor sends."""

TURN_S = 0.005
"""How long one answer keeps others waiting. If it takes longer, it is waiting itself, for example
for a seller. [real s]"""

CLIENT_GROUP_MAX = 9
"""The last group of clients that depends on their requests: up to 511. A new group is a new lane,
so whenever a flood reached one, its later requests would overtake a visitor at the same address."""

BUSY_CLIENT_GROUPS = 8
"""The number of groups for busier clients, in which they stay. Most are then apart from a flood."""

RECENT_REQUESTS = 256
"""Number of the latest requests among which those that are alike are counted."""

FREQUENT_MIN = 4
"""With this many among them, such requests are frequent. A new visitor has sent fewer."""

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class RequestKind(IntEnum):
    """The kinds of requests that never share a lane."""

    QUICK = auto()
    """See `quick_pages`."""
    PAGE = auto()
    FORM = auto()


class PageLane(NamedTuple):
    """What the requests of a lane have in common. A flood can open only a few lanes."""

    rank: int
    connection_group: int
    client_group: int
    kind: RequestKind
    is_frequent: bool
    """Whether the client has just sent many requests for such a page, with the same browser."""


class Asker:
    """What decides the turns of a connection."""

    def __init__(self) -> None:
        self.client = ""
        """The client that uses it. A web server in front of the kiosk names another one with each
        request."""
        self.payer = ""
        """The payer of the request that is being received or answered; empty if there is none."""
        self.requests = 0
        """The number of its requests so far."""
        self.waiting_for_page: asyncio.Task[object] | None = None
        """The task of a request without a form, until its turn. It ends with the connection."""


class PageTurns:
    """The requests that wait for their pages."""

    def __init__(self) -> None:
        self._clock = SystemClock()
        self._turns = Turns(ANSWERED_AT_ONCE, room=KIOSK_REQUESTS.most, rank=attrgetter("rank"))
        self._requests_of_clients = RequestCounts()
        self._recent_habits = deque[int](maxlen=RECENT_REQUESTS)
        self._purchases = PurchaseSteps()
        self._newcomers: set[Asker] = set()  # Young ones that wait for a turn.

    async def answer(
        self, request: web.Request, handler: Handler, connection: Asker
    ) -> web.StreamResponse:
        """Answer a request in its turn.

        Raises:
            QueueFullError: There is no room to wait.
        """
        try:
            return await self._answer_in_turn(request, handler, connection)
        finally:
            self._end_wait(connection)

    async def wait_for_quick_page(self, request: QuickRequest, connection: Asker) -> None:
        """Wait until a quick page may be made. That needs little time, so its turn ends before.

        Raises:
            QueueFullError: There is no room to wait.
        """
        habit = request.keep_alive, request.headers.get("user-agent")
        lane = self._lane_of(connection, RequestKind.QUICK, habit)
        self._newcomers.add(connection)
        connection.waiting_for_page = asyncio.current_task()

        head_start = int(QUICK_PASSES_SHARE * self._turns.waiting)
        try:
            async with self._turns.turn(lane, head_start=head_start):
                must_pause = self._set_pace(is_first_page=True)
                await self._clock.sleep(TURN_S if must_pause else 0)
        finally:
            self._end_wait(connection)

    async def _answer_in_turn(
        self, request: web.Request, handler: Handler, connection: Asker
    ) -> web.StreamResponse:
        loop = asyncio.get_running_loop()
        kind = RequestKind.FORM if request.method == "POST" else RequestKind.PAGE
        page = id(request.match_info.route) if request.match_info.route.resource else 0
        habit = page, request.keep_alive, request.headers.get("User-Agent")
        lane = self._lane_of(connection, kind, habit)
        if is_young := lane.connection_group <= YOUNG_GROUP_MAX:
            self._newcomers.add(connection)
        if request.method == "GET":
            connection.waiting_for_page = asyncio.current_task(loop)

        async with self._turns.turn(lane):
            self._end_wait(connection)
            began_s = loop.time()
            answering = asyncio.ensure_future(handler(request), loop=loop)
            is_step = connection.payer or (kind is RequestKind.FORM and connection.requests > 1)
            if is_step:
                self._purchases.add(answering, has_payer=bool(connection.payer))
            must_pause = self._set_pace(is_first_page=is_young and not is_step)

            await self._clock.sleep(0)  # Most pages wait for nothing, and so need no timer.
            if not answering.done():
                await asyncio.wait({answering}, timeout=TURN_S)

            if must_pause:
                await self._clock.sleep(TURN_S)
            elif lane.rank > YOUNG_GROUP_MAX and self._turns.waiting > CROWD:
                await self._clock.sleep(min(REST_FACTOR * (loop.time() - began_s), TURN_S))
        return await answering

    def _end_wait(self, connection: Asker) -> None:
        self._newcomers.discard(connection)
        connection.waiting_for_page = None

    def _set_pace(self, *, is_first_page: bool) -> bool:
        """Set how many requests are answered at once; return whether to pause after this one."""
        must_pause = False
        if len(self._newcomers) <= CROWD:
            self._turns.at_once = ANSWERED_AT_ONCE
        elif is_first_page:
            self._turns.at_once, must_pause = self._purchases.next_pace()
        return must_pause

    def _lane_of(self, connection: Asker, kind: RequestKind, habit: Hashable) -> PageLane:
        """Count a connection's request, and return its lane.

        Args:
            habit: What else is equal in requests that are alike: the page and the browser.
        """
        connection.requests += 1
        of_connection = connection.requests.bit_length()
        client = hash(connection.client)  # No address is kept.
        if (of_client := self._requests_of_clients.add(client)) > CLIENT_GROUP_MAX:
            of_client = CLIENT_GROUP_MAX + 1 + client % BUSY_CLIENT_GROUPS

        rank = max(of_connection, YOUNG_GROUP_MAX)
        if connection.payer and len(self._newcomers) > CROWD and self._purchases.passes.take():
            rank = PAYERS_RANK

        clients_habit = hash((client, habit))
        is_frequent = self._recent_habits.count(clients_habit) >= FREQUENT_MIN
        self._recent_habits.append(clients_habit)
        return PageLane(rank, of_connection, of_client, kind, is_frequent)
