"""The server to which stations connect. It controls access and chooses the version of OCPP.

One listener serves all stations of an agent. An unknown station gets HTTP 404, and a station with a
wrong password gets 401. If a station supports no common version, the handshake is completed without
a subprotocol, and the station is then disconnected, as the specification requires. One that names
no version at all is taken to speak 1.6. TLS is on if the settings name a certificate.

Stations write their address in many ways: with an extra slash, in other letter case, or with their
identity twice. A request is accepted if it can only mean one known station.
"""

import asyncio
import base64
import binascii
import contextlib
import hmac
import socket
from collections.abc import Sequence
from functools import partial
from http import HTTPStatus
from typing import Protocol, cast
from urllib.parse import unquote, urlsplit
from weakref import WeakKeyDictionary

from structlog.typing import FilteringBoundLogger
from websockets.asyncio.connection import Connection
from websockets.asyncio.server import Server, ServerConnection, serve
from websockets.exceptions import ConnectionClosed
from websockets.http11 import Request, Response
from websockets.typing import Subprotocol

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connection.certificate import ServerCertificate
from charger_agent.drivers.ocpp.connection.dialects import DIALECTS, OCPP16, Dialect
from charger_agent.drivers.ocpp.connection.handshakes import (
    HANDSHAKE_S,
    HandshakeLog,
    IncomingConnection,
)
from charger_agent.drivers.ocpp.connection.wire import (
    FRAME_SIZE_MAX,
    UNWANTED,
    StationLink,
    WireClosedError,
)
from ledger_core.units import US_PER_S
from tangleway.alerts.problem import Problem
from tangleway.basics.connections import (
    ACCEPTED_AT_ONCE,
    StrangersLimit,
    allowed_files,
    lengthen_queue,
    listen_advice,
)
from tangleway.basics.limits import STATION_HANDSHAKES
from tangleway.basics.sparse_log import SparseLog
from tangleway.runtime import EndpointInUseError, UnknownDriverError, end_tasks

PING_S = 20.0
"""The interval between two WebSocket pings, which detect half-open connections. [real s]"""

PONG_S = 20.0
"""The time limit for a pong. Without a pong, a station that has answered pings before counts as
offline, unless a different message arrives. [real s]"""

SILENT_S = 900.0
"""Some stations never answer pings. Such a station counts as offline if it sends nothing for this
long, three heartbeats. [real s]"""

STILL_HERE_S = 3.0
"""If a second station connects with the identity of a connected one, the first must answer a ping
within this time to stay connected. [real s]"""

LINGERING_S = 900.0
"""How long a connection may only answer pings, without sending a message: three heartbeats. After
that, the station has probably restarted and left the connection open. [real s]"""

LISTED_MAX = 10
"""If an unknown station connects, the log lists known addresses, but no more than this number."""

GONE = 1011
"""WebSocket code for closing a connection because the other side is silent. Common libraries use
the same code."""

FRAMES_WAITING_MAX = 16
"""Maximum number of frames of one connection that are read in advance."""


class ExpectedStation(Protocol):
    """A station that may connect, as the listener sees it."""

    identity: str
    """The last part of the station's address."""
    passwords: tuple[bytes, ...]
    """The valid passwords for HTTP Basic authentication; none if no password is required."""

    async def choose_dialect(self, offered: Sequence[Dialect]) -> Dialect | None:
        """Return one of the versions that a new connection offers, or None if none fits."""
        ...

    async def serve(self, link: StationLink) -> None:
        """Use a connection until it is closed."""
        ...


class StationListener:
    """A server for stations.

    Args:
        url: `ws://host:port/path`, or `wss://` with a certificate; port 0 selects a free one.
        clock: The real-time clock.
        log: The agent's log.
        tls: The certificate; None for `ws`.
    """

    def __init__(
        self,
        url: str,
        *,
        clock: DriverClock,
        log: FilteringBoundLogger,
        tls: ServerCertificate | None = None,
    ) -> None:
        self._address = urlsplit(url)
        self._clock = clock
        self._log = log
        self._tls = tls
        self._tls_handshakes: dict[asyncio.Task[None], asyncio.Transport] = {}
        self._stations: dict[str, ExpectedStation] = {}
        self._servers: list[Server] = []  # one for each address of the host
        self._strangers = StrangersLimit(min(STATION_HANDSHAKES.most, allowed_files() // 8))
        self._refusals = SparseLog(clock.now_us)
        self._starting = asyncio.Lock()
        self._sockets: dict[str, Socket] = {}
        self._chosen = WeakKeyDictionary[ServerConnection, Dialect]()

    @property
    def url(self) -> str:
        """The address to which stations connect, with the real port; each appends its identity."""
        port = self._address.port
        if self._servers:
            port = next(iter(self._servers[0].sockets)).getsockname()[1]
        return f"{self._address.scheme}://{self._address.hostname}:{port}{self._path_prefix}"

    @property
    def identities(self) -> tuple[str, ...]:
        """The identities of the stations that may connect."""
        return tuple(sorted(self._stations))

    @property
    def has_expired_certificate(self) -> bool:
        return self._tls is not None and self._tls.has_expired(self._clock.now_us())

    def faults(self) -> dict[str, Problem]:
        """Return an alert if the certificate expires soon, or its new files cannot be loaded."""
        alert = self._tls.alert(self._clock.now_us()) if self._tls else None
        return {"certificate": alert} if alert else {}

    async def join(self, station: ExpectedStation) -> None:
        """Accept connections from a station. The first call starts the server.

        Calling this again for the same station changes nothing.

        Raises:
            EndpointInUseError: Another program uses the port.
            UnknownDriverError: Two stations have the same identity.
        """
        if self._stations.setdefault(station.identity, station) is not station:
            raise UnknownDriverError(
                "ocpp",
                reason=f"two stations have the identity {station.identity!r}: give each its own",
                known=(),
            )
        async with self._starting:
            if not self._servers:
                self._servers = [await self._start_server(each) for each in self._listen()]
                self._log.info("ready for stations", url=f"{self.url}<station>")

    async def leave(self, station: ExpectedStation) -> None:
        """Stop accepting a station; close the server if no other station uses it."""
        self._stations.pop(station.identity, None)
        if not self._stations:
            servers, self._servers = self._servers, []
            for server in servers:
                server.close()
            for transport in self._tls_handshakes.values():
                transport.abort()
            await end_tasks(*self._tls_handshakes)
            for server in servers:
                await server.wait_closed()

    def _listen(self) -> list[socket.socket]:
        host = self._address.hostname
        port = self._address.port or 0
        try:
            return self._strangers.listen(host, port)
        except OSError as error:
            raise EndpointInUseError(
                f"cannot listen for stations at {host}:{port}: {listen_advice(host or '', error)}"
            ) from error

    async def _start_server(self, listening: socket.socket) -> Server:
        log = HandshakeLog(self._refusals)
        connection = partial(
            IncomingConnection, certificate=self._tls, log=log, starting=self._tls_handshakes
        )
        server = await serve(
            self._serve,
            sock=listening,
            backlog=ACCEPTED_AT_ONCE,
            process_request=self._process_request,
            select_subprotocol=self._select_version,
            create_connection=cast("type[ServerConnection]", connection),
            max_size=FRAME_SIZE_MAX,
            max_queue=FRAMES_WAITING_MAX,
            open_timeout=HANDSHAKE_S,
            ping_interval=None,  # `Socket.watch` does this, and also notices other messages.
            server_header=None,
            logger=log,
        )
        lengthen_queue(server.server)
        return server

    @property
    def _path_prefix(self) -> str:
        return self._address.path.rstrip("/") + "/"

    def _requested_station(self, request: Request | None) -> ExpectedStation | None:
        """Return the station that an address identifies; None if that is not clear.

        The address ends with the identity, once or several times, perhaps followed by the
        subprotocol. The part before that is this listener's own path, or a part of it.
        """
        path = request.path.partition("?")[0] if request else ""
        steps = [unquote(step, errors="replace").strip() for step in path.split("/")]
        names = [step for step in steps if step]
        if names and names[-1].casefold() in DIALECTS:
            names.pop()
        if not names:
            return None
        own = {step.casefold() for step in self._address.path.split("/") if step}
        others = {name.casefold() for name in names[:-1]} - own - {names[-1].casefold()}
        return None if others else self._find_station(names[-1])

    def _find_station(self, name: str) -> ExpectedStation | None:
        """Return the station with the given name.

        Ignore upper and lower case if only one matches.
        """
        if name in self._stations:
            return self._stations[name]
        alike = [each for key, each in self._stations.items() if key.casefold() == name.casefold()]
        return alike[0] if len(alike) == 1 else None

    async def _process_request(
        self, connection: ServerConnection, request: Request
    ) -> Response | None:
        """Refuse a station, or choose its version: `_select_version` cannot wait for a back end."""
        refusal = await self._find_refusal(connection, request)
        if refusal is None and (station := self._requested_station(request)):
            names = _offered_names(request) or [OCPP16.subprotocol]
            offered = [each for name, each in DIALECTS.items() if name in names]
            if dialect := await station.choose_dialect(offered):
                self._chosen[connection] = dialect
        return refusal

    async def _find_refusal(
        self, connection: ServerConnection, request: Request
    ) -> Response | None:
        """Return a refusal for a station that may not connect, or None if it may."""
        station = self._requested_station(request)
        where = str(connection.remote_address)
        if station is None:
            self._refusals.write(
                self._log.warning,
                "unknown station refused: set its CSMS address to one of those listed, or add it to"
                " the settings and restart",
                path=request.path[:100],
                known=[f"{self.url}{name}" for name in self.identities[:LISTED_MAX]],
                peer=where,
            )
            return connection.respond(HTTPStatus.NOT_FOUND, "There is no such station here.\n")

        if station.passwords and (problem := _login_problem(request, station)):
            self._refusals.write(
                self._log.warning,
                problem,
                station=station.identity,
                peer=where,
            )
            response = connection.respond(HTTPStatus.UNAUTHORIZED, "The password is wrong.\n")
            response.headers["WWW-Authenticate"] = 'Basic realm="stations", charset="UTF-8"'
            return response

        # Without a password, a second machine may use the identity by mistake. A station that
        # reconnects comes from the same machine, or its old connection is no longer in use.
        earlier = self._sockets.get(station.identity)
        is_other_host = earlier is not None and earlier.host != host_of(connection)
        may_be_mistake = is_other_host and not station.passwords
        if earlier and may_be_mistake and await earlier.is_in_use(self._clock):
            self._refusals.write(
                self._log.warning,
                "station refused: its identity is in use; give each station its own, and a"
                " password",
                station=station.identity,
                peer=where,
            )
            return connection.respond(HTTPStatus.CONFLICT, "This station is already connected.\n")
        return None

    def _select_version(
        self, connection: ServerConnection, offered: Sequence[Subprotocol]
    ) -> Subprotocol | None:
        wanted = self._chosen[connection].subprotocol if connection in self._chosen else ""
        # Some write it in capitals; the answer repeats the offered form, which they understand.
        return next((each for each in offered if each.strip().casefold() == wanted), None)

    async def _serve(self, connection: ServerConnection) -> None:
        station = self._requested_station(connection.request)
        if station is None or connection not in self._chosen:
            offered = _offered_names(connection.request)
            self._refusals.write(
                self._log.warning,
                _version_refusal(offered),
                station=station.identity if station else "",
                offered=",".join(offered)[:100],
            )
            await connection.close(UNWANTED, "no subprotocol in common")
            return

        self._strangers.admit(connection.transport)
        log = self._log.bind(station=station.identity)
        opened = Socket(connection, self._clock)
        self._sockets[station.identity] = opened
        link = StationLink(opened, dialect=self._chosen[connection], clock=self._clock, log=log)
        watching = asyncio.create_task(opened.watch(self._clock))
        try:
            await station.serve(link)
        finally:
            if self._sockets.get(station.identity) is opened:
                del self._sockets[station.identity]
            watching.cancel()
            await asyncio.gather(watching, return_exceptions=True)


def host_of(connection: Connection) -> str:
    """Return the address of the machine at the other end, without its port."""
    address = connection.remote_address
    return str(address[0]) if isinstance(address, tuple) else str(address)


class Socket:
    """A WebSocket, as `StationLink` uses it.

    Args:
        connection: The WebSocket, opened by either side.
        clock: The real-time clock; None if no check needs to know whether the socket is in use.
    """

    def __init__(self, connection: Connection, clock: DriverClock | None = None) -> None:
        self._connection = connection
        self._clock = clock
        self._received = asyncio.Event()
        self._received_at_us = clock.now_us() if clock else 0

    @property
    def host(self) -> str:
        """The address of the station's machine, usually the same for each connection."""
        return host_of(self._connection)

    async def receive(self) -> str | bytes:
        """Return the next frame; raise `WireClosedError` if there will be none."""
        try:
            frame = await self._connection.recv()
        except ConnectionClosed as error:
            raise WireClosedError from error
        self._received.set()
        self._received_at_us = self._clock.now_us() if self._clock else 0
        return frame

    async def is_in_use(self, clock: DriverClock) -> bool:
        """Return whether the station is online and has sent messages recently."""
        if clock.now_us() - self._received_at_us > LINGERING_S * US_PER_S:
            return False
        with contextlib.suppress(TimeoutError, ConnectionClosed):
            async with clock.timeout(STILL_HERE_S):
                await (await self._connection.ping())
                return True
        return False

    async def watch(self, clock: DriverClock) -> None:
        """Ping the station until it is offline, and close a half-open connection.

        Many stations do not answer pings, so any other message also shows that they are online.
        """
        silent_s = 0.0
        has_answered = False
        pong: asyncio.Future[float] | None = None
        with contextlib.suppress(ConnectionClosed):
            # Once a station has answered a ping, a single silent round closes its connection.
            while silent_s < (PING_S if has_answered else SILENT_S):
                self._received.clear()
                await clock.sleep(PING_S)
                if pong is not None:  # A message may have ended the last round before it.
                    has_answered |= pong.done()
                    pong.cancel()
                pong = asyncio.ensure_future(await self._connection.ping())
                pong.add_done_callback(lambda done: done.cancelled() or done.exception())
                received = asyncio.create_task(self._received.wait())
                with contextlib.suppress(TimeoutError):
                    async with clock.timeout(PONG_S):
                        await asyncio.wait({pong, received}, return_when=asyncio.FIRST_COMPLETED)
                if pong.done():
                    pong.result()  # This raises an error if the connection was closed meanwhile.
                has_answered = has_answered or pong.done()
                silent_s = 0.0 if pong.done() or received.done() else silent_s + PING_S + PONG_S
                received.cancel()
            await self._connection.close(GONE, "nothing was heard")

    async def send(self, frame: str) -> None:
        """Send a frame; raise `WireClosedError` if that is impossible."""
        try:
            await self._connection.send(frame)
        except ConnectionClosed as error:
            raise WireClosedError from error

    async def close(self, code: int, reason: str) -> None:
        """Close the connection, with a closing handshake if the other side cooperates."""
        await self._connection.close(code, reason)


def good_passwords(password: str) -> tuple[bytes, ...]:
    """Return the forms in which a station may send its password; none if it has no password.

    In OCPP 1.6 the key is configured in hexadecimal digits; some stations send its bytes and some
    the digits themselves.
    """
    if not password:
        return ()
    try:
        return (password.encode(), bytes.fromhex(password))
    except ValueError:
        return (password.encode(),)


def _login_problem(request: Request, station: ExpectedStation) -> str:
    """Return the log line for a request without the station's HTTP Basic login; else nothing.

    The line quotes nothing, since installers also type passwords into the wrong field.
    """
    header = next(iter(request.headers.get_all("Authorization")), "")
    if not header:
        return "station refused: it sends no login; set its security profile and password"
    scheme, _, coded = header.partition(" ")
    try:
        user, colon, password = base64.b64decode(coded.strip(), validate=True).partition(b":")
    except (binascii.Error, ValueError):
        user = b""
        colon = b""
        password = b""

    if scheme.lower() != "basic" or not colon:
        return "station refused: its login is not valid HTTP Basic; check its security profile"
    if not hmac.compare_digest(user.lower(), station.identity.lower().encode()):
        return "station refused: wrong user name; it must be the station's identity"
    if not password:
        return "station refused: it sends no password; enter that of password_file"
    matches = [hmac.compare_digest(password, good) for good in station.passwords]
    return "" if any(matches) else "station refused: wrong password"


def _offered_names(request: Request | None) -> list[str]:
    """Return the subprotocols that a station offers, in lower case."""
    offered = ",".join(request.headers.get_all("Sec-WebSocket-Protocol")) if request else ""
    return [name for each in offered.split(",") if (name := each.strip().casefold())]


def _version_refusal(names: Sequence[str]) -> str:
    """Return why a station is refused that offers these subprotocols, and what helps."""
    if not names:
        return (
            "station refused: it names no OCPP version; choose OCPP-J (JSON) in its settings, or"
            " update its firmware"
        )
    if DIALECTS.keys() & names:
        return "station refused: no common OCPP version; change the outlet's driver"
    return "station refused: its OCPP version is not supported; choose 1.6J, 2.0.1 or 2.1 in it"
