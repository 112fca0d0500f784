"""Serves a kiosk's pages, and keeps a place for visitors if somebody holds many connections.

All visitors of a car park's Wi-Fi or of a mobile network may share one address. So no client is
refused. If there are too many connections, the client with the most of them loses the one that has
waited longest for its request. A phone sends its request at once, and so gets its page. If that
request proves a *payer*, such as a prepaid card, the payer counts as the connection's client.

Clients take turns, so one with many requests delays only itself, and new phones at its address.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import ExitStack, asynccontextmanager
from functools import partial
from http import HTTPStatus
from ipaddress import ip_address
from typing import Protocol, cast

from aiohttp import web
from aiohttp.http import HttpProcessingError

from tangleway.basics.connections import (
    allow_many_files,
    allowed_files,
    lengthen_queue,
    listen_advice,
    network_of,
    surplus,
)
from tangleway.basics.limits import KIOSK_CONNECTIONS, KIOSK_REQUESTS
from tangleway.basics.turns import QueueFullError, Turns
from tangleway.runtime import EndpointInUseError

HEADERS_S = 10.0
"""How long a new connection may take to send the headers of its first request. Phones with a bad
connection repeat a lost packet within a few seconds. [real s]"""

FORM_S = 20.0
"""How long a form may take to arrive. The largest one has 16 kB. [real s]"""

KEEP_ALIVE_S = 150.0
"""How long an answered connection stays open for the next request. Web servers in front of the
kiosk close theirs before that, after two minutes at most. Otherwise a form could arrive at a
connection that is just being closed. [real s]"""

CONNECTIONS_MAX = KIOSK_CONNECTIONS.most
"""Maximum number of open connections. Each visitor needs one or two."""

FILES_SHARE = 4
"""The part of the files that the process may open which connections may use: one in four. The
journal, the ledger and the sellers need some, too."""

NEWEST_SHARE = 8
"""The newest connections, one in so many, are their client's last ones to be closed: their requests
may not have been read yet."""

ACCEPTED_AT_ONCE = 16
"""Number of connections that are accepted before any other task runs. That is quick, because their
requests then wait for their turns."""

ANSWERED_AT_ONCE = 2
"""Number of answers that are made at the same time. More would only delay the running sales."""

TURN_S = 0.005
"""How long one answer keeps others waiting. If it takes longer, it is waiting itself. [real s]"""

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

PayerOf = Callable[[web.Request], str]
"""Returns the payer that a request's headers prove; empty for a stranger."""

PAYER_OF = web.AppKey[PayerOf]("payer_of")
"""The key under which an application may store its `PayerOf`."""


class WebPages(Protocol):
    """Pages that `serve_pages` can serve."""

    def application(self) -> web.Application:
        """Return the web application."""


@asynccontextmanager
async def serve_pages(pages: WebPages, listen: str) -> AsyncIterator[None]:
    """Serve a kiosk's pages during a `with` block.

    Args:
        listen: The host and port.

    Raises:
        EndpointInUseError: Another program uses the port.
    """
    allow_many_files()
    limit = min(CONNECTIONS_MAX, max(1, allowed_files() // FILES_SHARE))
    application = pages.application()
    connections = PageConnections(limit, application.get(PAYER_OF, lambda _: ""))
    application.middlewares.insert(0, connections.answer)
    runner = web.AppRunner(
        application,
        handle_signals=False,
        access_log=None,
        tcp_keepalive=False,  # `KEEP_ALIVE_S` ends an idle connection long before its first probe.
        keepalive_timeout=KEEP_ALIVE_S,
        logger=private_log(),
    )
    await runner.setup()
    assert runner.server is not None
    accept = runner.server

    try:
        async with accept_connections(listen, lambda: PageConnection(accept(), connections)):
            yield
    finally:
        await runner.cleanup()


@asynccontextmanager
async def accept_connections(
    listen: str, new_connection: Callable[[], asyncio.Protocol]
) -> AsyncIterator[None]:
    """Accept connections during a `with` block, up to `ACCEPTED_AT_ONCE` at a time.

    A server of uvloop accepts only one connection in each round of the event loop. A crowd would
    then wait in the system's queue, which has no lanes. So several servers share each socket.

    Raises:
        EndpointInUseError: Another program uses the port.
    """
    host, _, port = listen.rpartition(":")
    create_server = partial(asyncio.get_running_loop().create_server, new_connection, backlog=1)
    try:
        first = await create_server(host.strip("[]"), int(port))
    except OSError as error:
        raise EndpointInUseError(
            f"no page can be served at {listen}: {listen_advice(host, error)}"
        ) from error

    with ExitStack() as servers:
        servers.callback(first.close)
        for listening in [*first.sockets] * (ACCEPTED_AT_ONCE - 1):
            servers.callback((await create_server(sock=listening.dup())).close)
        lengthen_queue(first)
        yield


def private_log() -> logging.Logger:
    """Return a log for aiohttp that contains no phone's address, and no malformed requests."""

    def clean(record: logging.LogRecord) -> bool:
        record.msg = "a request to the kiosk's pages has failed"
        record.args = ()
        error = record.exc_info[1] if record.exc_info else None
        return not isinstance(error, HttpProcessingError)

    log = logging.getLogger("tangleway.kiosk.web.server")
    log.filters = [clean]  # Instead of adding another one at each start.
    return log


class PageConnection(asyncio.Protocol):
    """A connection to the kiosk's pages.

    Args:
        served: aiohttp's part.
        others: All open connections.
    """

    def __init__(self, served: asyncio.Protocol, others: "PageConnections") -> None:
        self._served = served
        self._others = others
        self._transport: asyncio.Transport
        self._loop = asyncio.get_running_loop()  # Each look-up costs a system call.
        self._header_timeout: asyncio.TimerHandle | None = None
        self._peer = ""
        self.client = ""
        """Who uses it. A web server in front of the kiosk names another one with each request."""
        self.payer = ""
        """The payer of the request that is being received or answered; empty if there is none."""
        self.since_s = 0.0
        """Since when it waits for a request, or for its answer. [s of the event loop]"""
        self.is_answering = False
        """Whether a request has arrived completely, and waits for its answer."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)  # uvloop's are no subclass of it.
        host, *_ = transport.get_extra_info("peername") or ("",)  # It may have gone again.
        self._peer = network_of(host)
        self._header_timeout = self._loop.call_later(HEADERS_S, self.close)
        self.note_waiting()
        self._served.connection_made(transport)
        self._others.add(transport, self)

    def connection_lost(self, exc: Exception | None) -> None:
        self.stop_header_timeout()
        self._others.remove(self._transport)
        self._served.connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        self._served.data_received(data)

    def eof_received(self) -> bool | None:
        return self._served.eof_received()

    def pause_writing(self) -> None:
        self._served.pause_writing()

    def resume_writing(self) -> None:
        self._served.resume_writing()

    def stop_header_timeout(self) -> None:
        """Wait no longer for the first headers. From then on, aiohttp limits the time."""
        if self._header_timeout is not None:
            self._header_timeout.cancel()
            self._header_timeout = None

    def note_waiting(
        self, client: str = "", *, payer: str = "", is_answering: bool = False
    ) -> None:
        """Record that it waits from now on: for a request, the rest of a form, or the answer."""
        self.client = payer or client or self._peer
        self.payer = payer
        self.is_answering = is_answering
        self.since_s = self._loop.time()

    def close(self) -> None:
        """Close the connection at once."""
        self._others.remove(self._transport)
        self._transport.abort()


class PageConnections:
    """The open connections to the kiosk's pages.

    Args:
        limit: How many stay open.
    """

    def __init__(self, limit: int, payer_of: PayerOf) -> None:
        self._limit = limit
        self._payer_of = payer_of
        self._open: dict[asyncio.BaseTransport | None, PageConnection] = {}
        self._turns = Turns(ANSWERED_AT_ONCE, room=KIOSK_REQUESTS.most)

    def add(self, transport: asyncio.BaseTransport, connection: PageConnection) -> None:
        """Add a new connection, and close others if there are too many."""
        if len(self._open) >= self._limit:
            clients = [(each.client, each) for each in self._least_needed_first()]
            for other in surplus(clients, self._limit - 1):
                other.close()
        self._open[transport] = connection

    def _least_needed_first(self) -> list[PageConnection]:
        oldest_first = list(self._open.values())
        newest = set(oldest_first[-self._limit // NEWEST_SHARE :])
        return sorted(
            oldest_first,
            key=lambda each: (bool(each.payer), each in newest, each.is_answering, each.since_s),
        )

    def remove(self, transport: asyncio.BaseTransport | None) -> None:
        """Remove a connection that is closed."""
        self._open.pop(transport, None)

    @web.middleware
    async def answer(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Answer a request in its turn, once it has arrived completely."""
        if (connection := self._open.get(request.transport)) is None:
            return incomplete_form_response()
        connection.stop_header_timeout()
        client = client_of(request)
        payer = self._payer_of(request)
        connection.note_waiting(client, payer=payer)
        try:
            if request.can_read_body:
                async with asyncio.timeout(FORM_S):
                    await request.read()  # It stays read.
        except (OSError, web.RequestPayloadError):  # aiohttp would log it with the phone's address.
            return incomplete_form_response()

        connection.note_waiting(client, payer=payer, is_answering=True)
        try:
            async with self._turns.turn(connection.client):
                if request.method == "GET" and request.transport is None:  # Its phone is gone.
                    return incomplete_form_response()
                answering = asyncio.ensure_future(handler(request))
                await asyncio.wait({answering}, timeout=TURN_S)
            return await answering
        except QueueFullError as error:
            return web.Response(status=HTTPStatus.SERVICE_UNAVAILABLE, text=str(error))
        finally:
            connection.note_waiting()


def incomplete_form_response() -> web.Response:
    """Return the answer to a form that did not arrive in time, or not completely."""
    response = web.Response(
        status=HTTPStatus.REQUEST_TIMEOUT, text="This form did not arrive completely: send it again"
    )
    response.force_close()
    return response


def client_of(request: web.Request) -> str:
    """Return the network from which a request comes, so that all clients get their turn.

    It is neither stored nor logged. A proxy on the same machine names it in the header.
    """
    remote = request.remote or ""
    forwarded = request.headers.getall("X-Forwarded-For", [])
    if forwarded and remote and ip_address(remote).is_loopback:
        remote = forwarded[-1].rpartition(",")[2].strip()
    return network_of(remote) or "unknown"
