"""The kiosk's pages stay open for visitors while somebody holds many connections."""

import asyncio
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress

import pytest

from tangleway.kiosk.web import server as page_server
from tangleway.kiosk.web.server import serve_pages
from tests.support.kiosk.one_page import THIEF, VISITOR, OnePage, answer_to, form
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.heavy

MOST = 40
"""How many connections the server keeps here."""


@pytest.fixture
async def page(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[OnePage, int]]:
    """Return a page, and the port at which it is served."""
    monkeypatch.setattr(page_server, "CONNECTIONS_MAX", MOST)
    served, port = OnePage(), free_port()
    async with serve_pages(served, f"127.0.0.1:{port}"):
        yield served, port


@asynccontextmanager
async def connections(
    port: int, count: int, sent: bytes = b""
) -> AsyncIterator[list[asyncio.StreamReader]]:
    """Hold connections for the length of a block, which begin a request and never end it."""
    async with AsyncExitStack() as stack:
        readers = []
        for _ in range(count):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            stack.callback(writer.close)
            writer.write(sent)
            readers.append(reader)
        yield readers


@pytest.mark.parametrize("sent", [b"", b"GET / HTTP/1.1\r\nHost:", form(THIEF)[:-1]])
async def test_visitor_is_served_while_the_same_ip_address_holds_many_connections(
    page: tuple[OnePage, int], sent: bytes
) -> None:
    """A car park's Wi-Fi has one address for all. The server closes what has waited longest."""
    _, port = page
    async with connections(port, 3 * MOST, sent) as held:
        assert await answer_to(port) == "a page"

        def open_ones() -> int:
            return sum(not each.at_eof() and each.exception() is None for each in held)

        await until(lambda: open_ones() <= MOST, "the closed connections")
        assert open_ones() >= MOST - 2


async def test_flood_from_one_client_behind_a_proxy_closes_no_other_clients_connection(
    page: tuple[OnePage, int],
) -> None:
    """A visitor's form is still on its way when somebody else begins many."""
    _, port = page
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(form(VISITOR)[:-1])
    async with connections(port, 3 * MOST, form(THIEF)[:-1]):
        writer.write(form(VISITOR)[-1:])
        async with asyncio.timeout(PATIENCE_S):
            assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    writer.close()


async def test_slow_response_is_delivered_during_a_connection_flood(
    page: tuple[OnePage, int],
) -> None:
    """A site answers slowly; meanwhile, somebody behind the same address opens connections."""
    served, port = page
    served.may_answer.clear()
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(form("127.0.0.1"))
    async with connections(port, 3 * MOST):
        served.may_answer.set()
        async with asyncio.timeout(PATIENCE_S):
            assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    writer.close()


@pytest.mark.parametrize("thiefs_card", ["", "thief"])
async def test_connection_with_a_known_card_survives_a_flood_from_the_same_address(
    page: tuple[OnePage, int], thiefs_card: str
) -> None:
    """Its form has been on its way for longer than all others."""
    _, port = page
    sent = form(THIEF, card="anna")
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(sent[:-1])
    async with connections(port, 3 * MOST, form(THIEF, card=thiefs_card)[:-1]):
        writer.write(sent[-1:])
        async with asyncio.timeout(PATIENCE_S):
            assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    writer.close()


async def test_new_connection_is_not_evicted_before_it_can_send_its_request(
    page: tuple[OnePage, int],
) -> None:
    """All other connections of its address wait for their answers."""
    served, port = page
    served.may_answer.clear()
    sent = form("127.0.0.1")
    async with connections(port, 2 * MOST, sent):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        async with connections(port, 3, sent) as later:
            served.may_answer.set()
            async with asyncio.timeout(PATIENCE_S):
                await later[-1].readline()
                writer.write(sent)
                assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    writer.close()


@pytest.mark.parametrize("sent", [b"", b"GET / HTTP/1.1\r\nHost:"])
async def test_connection_without_complete_headers_times_out(
    page: tuple[OnePage, int], monkeypatch: pytest.MonkeyPatch, sent: bytes
) -> None:
    _, port = page
    monkeypatch.setattr(page_server, "HEADERS_S", 0.1)
    async with connections(port, 1, sent) as [reader], asyncio.timeout(PATIENCE_S):
        with suppress(ConnectionResetError):
            assert await reader.read() == b""


async def test_incomplete_form_body_times_out_with_408(
    page: tuple[OnePage, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    _, port = page
    monkeypatch.setattr(page_server, "FORM_S", 0.1)
    async with connections(port, 1, form(VISITOR)[:-1]) as [reader], asyncio.timeout(PATIENCE_S):
        assert b"408" in await reader.readline()


async def test_connection_is_kept_alive_after_its_response(
    page: tuple[OnePage, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A web server in front of the kiosk uses it again."""
    _, port = page
    monkeypatch.setattr(page_server, "HEADERS_S", 0.1)
    async with connections(port, 1, form(VISITOR)) as [reader], asyncio.timeout(PATIENCE_S):
        assert b"200" in await reader.readline()
        await reader.readuntil(b"7KQM")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.3):
                await reader.read()


async def test_broken_off_and_garbled_requests_leave_nothing_in_the_log(
    page: tuple[OnePage, int], caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    """Their log lines would contain the phone's address."""
    _, port = page
    for sent in (form(VISITOR)[:-1], form(VISITOR)[:90], b"GET / HTTP/1.1\r\nno header\r\n\r\n"):
        with socket.create_connection(("127.0.0.1", port)) as phone:
            phone.sendall(sent)
            assert await answer_to(port) == "a page"
            reset = struct.pack("ii", 1, 0)
            phone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, reset)
        assert await answer_to(port) == "a page"
    assert caplog.text == ""
    assert capfd.readouterr() == ("", "")
