"""The order and the pace in which a kiosk makes the pages for a crowd."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from tangleway.kiosk import page_turns
from tangleway.kiosk.page_server import PageConnection
from tangleway.kiosk.purchase_steps import FIRST_ANSWERED_AT_ONCE
from tangleway.kiosk.quick_pages import QuickRequest
from tests.patience import PATIENCE_S, until


async def test_a_floods_later_requests_do_not_overtake_a_visitor_at_its_address() -> None:
    """Each connection sends one request, and the address passes its 1,024th one meanwhile."""
    server, answered = page_turns.PageTurns(), []
    may_answer = asyncio.Event()
    visitor, count = 1_020, 1_900

    async def ask(number: int) -> None:
        connection = page_turns.Asker()
        async with server._turns.turn(server._lane_of(connection, page_turns.RequestKind.PAGE, "")):
            await may_answer.wait()
            answered.append(number)

    asking = asyncio.gather(*map(ask, range(count)))
    await until(lambda: server._turns.waiting == count - page_turns.ANSWERED_AT_ONCE, "the queue")
    may_answer.set()
    await asking
    assert answered.index(visitor) < 1.2 * visitor


@pytest.mark.parametrize(
    ("earlier_requests", "payer", "at_once"),
    [
        (0, "", FIRST_ANSWERED_AT_ONCE),
        (0, "card", 1),
        (7, "", page_turns.ANSWERED_AT_ONCE),
    ],
    ids=["new connections", "beside a purchase", "older connections"],
)
async def test_a_crowd_of_first_requests_is_answered_in_groups_unless_somebody_buys(
    earlier_requests: int, payer: str, at_once: int
) -> None:
    server, crowd_is_served = page_turns.PageTurns(), asyncio.Event()
    sizes = []

    async def page(_: web.Request) -> web.Response:
        sizes.append(server._turns.at_once)
        return web.Response()

    async def step(_: web.Request) -> web.Response:
        await crowd_is_served.wait()
        return web.Response()

    def ask(handler, payer: str = "") -> asyncio.Task[web.StreamResponse]:
        connection = page_turns.Asker()
        connection.requests, connection.payer = earlier_requests, payer
        return asyncio.create_task(server.answer(request, handler, connection))

    request = make_mocked_request("GET", "/")
    visitor = ask(step, payer)
    await asyncio.gather(*[ask(page) for _ in range(200)])
    crowd_is_served.set()
    await visitor

    assert set(sizes[10:100]) == {at_once}
    assert sizes[-1] == page_turns.ANSWERED_AT_ONCE


async def test_pages_that_wait_for_nothing_still_take_turns() -> None:
    """A visitor's second request arrives behind a hundred first ones."""
    server, answered = page_turns.PageTurns(), []
    request = make_mocked_request("GET", "/")

    async def ask(number: int, earlier_requests: int) -> None:
        async def page(_: web.Request) -> web.Response:
            answered.append(number)
            return web.Response()

        connection = page_turns.Asker()
        connection.requests = earlier_requests
        await server.answer(request, page, connection)

    await asyncio.gather(*(ask(number, 0) for number in range(100)), ask(100, 1))
    assert answered.index(100) < 80


async def test_a_page_that_waits_keeps_no_other_one_waiting() -> None:
    server, all_have_begun = page_turns.PageTurns(), asyncio.Barrier(10)

    async def page(_: web.Request) -> web.Response:
        await all_have_begun.wait()
        return web.Response()

    def ask():
        connection = page_turns.Asker()
        return server.answer(make_mocked_request("GET", "/"), page, connection)

    async with asyncio.timeout(PATIENCE_S):
        answers = await asyncio.gather(*(ask() for _ in range(10)))
    assert [each.status for each in answers] == [200] * 10


@pytest.mark.parametrize(("method", "is_handled"), [("GET", False), ("POST", True)])
async def test_only_a_form_counts_after_its_connection_has_closed(method, is_handled) -> None:
    """A tap on Stop must work even if the phone loses its network while the form waits."""
    server, page = page_turns.PageTurns(), AsyncMock()
    connection = PageConnection(asyncio.Protocol, Mock())
    connection.connection_made(Mock(get_extra_info=lambda _: None))
    request, server._turns.at_once = make_mocked_request(method, "/"), 1

    async with server._turns.turn((1,)):
        asking = asyncio.create_task(server.answer(request, page, connection))
        await until(lambda: server._turns.waiting == 1, "the queue")
        connection.connection_lost(None)
    await asyncio.wait({asking})

    assert page.called == is_handled


async def place_in_crowd(before, visitor, after=()) -> int:
    """Return how many requests of new connections are answered before the visitor's."""
    server, answered = page_turns.PageTurns(), []

    async def ask(request, *, is_visitor=False) -> None:
        async def page(_: web.Request) -> None:
            answered.append(is_visitor)

        connection = page_turns.Asker()
        connection.payer = request.cookies.get("card", "")
        connection.client = request.headers.get("X-Forwarded-For", "")
        await server.answer(request, page, connection)

    await asyncio.gather(*map(ask, before), ask(visitor, is_visitor=True), *map(ask, after))
    return answered.index(True)


async def test_a_floods_other_lanes_do_not_multiply_the_wait_in_its_longest() -> None:
    alike = make_mocked_request("GET", "/")
    others = [
        make_mocked_request(method, "/", headers={"X-Forwarded-For": "198.51.100.1"})
        for method in ("GET", "POST")
    ]
    assert await place_in_crowd([alike] * 500, alike, others * 700) <= 500 * 8 / 7


async def test_a_visitor_with_another_browser_passes_a_flood_at_its_address() -> None:
    phone = make_mocked_request("GET", "/", headers={"User-Agent": "Phone"})
    assert await place_in_crowd([make_mocked_request("GET", "/")] * 1_000, phone) < 100


async def test_a_payer_passes_a_crowd() -> None:
    alike = make_mocked_request("GET", "/")
    paying = make_mocked_request("GET", "/", headers={"Cookie": "card=1"})
    assert await place_in_crowd([alike] * 200, paying) < 5


async def test_quick_pages_pass_only_half_of_the_slower_pages() -> None:
    server, page = page_turns.PageTurns(), AsyncMock()
    slower, quick = make_mocked_request("GET", "/"), QuickRequest("/", "", "", {}, keep_alive=True)

    before = asyncio.gather(*(server.answer(slower, page, page_turns.Asker()) for _ in range(800)))
    await asyncio.gather(
        *(server.wait_for_quick_page(quick, page_turns.Asker()) for _ in range(200))
    )

    assert 400 <= page.call_count < 600
    await before
