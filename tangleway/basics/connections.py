"""Limits the connections that strangers keep open, so that a process never runs out of files.

No new connection is refused, since it may be a customer's. If there are too many, the *client* with
the most loses its oldest ones. A client is an IPv4 address or an IPv6 network. Agents and stations
reconnect by themselves, and repeat their requests.

Customers may share an address with a flood. So a connection with a *stake*, such as a sale with
money on hold, is a client of its own, and goes last among clients with equally many.
"""

import asyncio
import errno
import socket
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Any, TypeVar

import zmq
from zmq.utils.monitor import parse_monitor_message

FILES_MAX = 65_536
"""How many files and sockets a process may open, if the system lets it: as many as the shipped
service allows. Each connection needs one."""

FILES_ON_WINDOWS = 512
"""Windows has no such limit, but its `select` watches no more sockets."""

PREFIX_LENGTHS = {4: 32, 6: 64}
"""The length of the network prefix that belongs to one client, by IP version. [bits]"""

CLOSED_SHARE = 32
"""One in so many connections is closed at once, because the choice looks at all of them."""

CONNECTING_MAX = 4_096
"""Maximum number of clients that may wait to be accepted, as many as Linux allows. With the usual
100, a crowd makes the kernel drop attempts, which are only repeated after a second."""

ACCEPTED_AT_ONCE = 2
"""The `backlog` for asyncio's servers. They accept this many connections before any other task
runs; `lengthen_queue` sets how many may wait."""

NETWORK_THREADS = 2
"""Number of ZeroMQ's threads for encryption. After a restart, or when a flood begins, thousands of
clients shake hands at once, and a customer waits behind them."""

ZERO_COPY_RECV = 10
"""The context option `ZMQ_ZERO_COPY_RECV` of libzmq 4.3, for which PyZMQ has no name."""

SOCKETS_PER_AGENT = 1_023
"""ZeroMQ's usual limit for a whole context. A buyer needs three for each seller that it asks."""

_ConnectionT = TypeVar("_ConnectionT")


def allow_many_files() -> None:
    """Raise this process's own limit for open files and sockets as far as the system allows.

    Most shells start programs with a limit of 1,024.
    """
    if sys.platform != "win32":
        with suppress(ImportError, ValueError, OSError):  # macOS allows fewer than it reports
            import resource

            soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
            wanted = FILES_MAX if hard == resource.RLIM_INFINITY else min(hard, FILES_MAX)
            if soft != resource.RLIM_INFINITY and soft < wanted:
                resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def allowed_files() -> int:
    """Return how many files and sockets this process may open."""
    if sys.platform != "win32":
        with suppress(ImportError):
            import resource

            files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
            return FILES_MAX if files == resource.RLIM_INFINITY else files
    return FILES_ON_WINDOWS


def allow_sockets(context: "zmq.Context[Any]", count: int) -> None:
    """Let a context have `count` sockets, if ZeroMQ can; call this before sockets are created."""
    context.set(zmq.MAX_SOCKETS, min(count, int(context.get(zmq.SOCKET_LIMIT))))


def is_out_of_files(error: BaseException) -> bool:
    """Return whether an error means that no further file or socket could be opened."""
    return isinstance(error, OSError | zmq.ZMQError) and error.errno in {errno.EMFILE, errno.ENFILE}


def copy_small_messages(context: "zmq.Context[Any]") -> None:
    """Let waiting messages take only their own size; call this before sockets are created.

    Otherwise each keeps the 8 kB buffer into which it was read. The full queues of a crowd then
    take hundreds of megabytes, and are slow to read.
    """
    with suppress(zmq.ZMQError):  # The option is a draft, so a later libzmq may lack it.
        context.set(ZERO_COPY_RECV, 0)


@lru_cache(maxsize=4_096)
def network_of(host: str) -> str:
    """Return the client to which an IP address belongs; empty if it is no address."""
    try:
        address = ip_address(host)
    except ValueError:
        return ""
    address = getattr(address, "ipv4_mapped", None) or address
    return str(ip_network((address, PREFIX_LENGTHS[address.version]), strict=False))


def surplus(connections: Sequence[tuple[str, _ConnectionT]], limit: int) -> list[_ConnectionT]:
    """Return the connections to close; none unless there are more than `limit`.

    Args:
        connections: Each with its client; of one client's, the first ones are closed first.
    """
    if len(connections) <= limit:
        return []

    remaining = Counter(client for client, _ in connections)
    ranked = []
    for client, connection in connections:
        ranked.append((remaining[client], connection))
        remaining[client] -= 1

    ranked.sort(key=lambda each: -each[0])
    count = len(connections) - limit + limit // CLOSED_SHARE
    return [connection for _, connection in ranked[:count]]


def lengthen_queue(server: asyncio.Server) -> None:
    """Let `CONNECTING_MAX` clients wait for a server that accepts only a few at once."""
    for listening in server.sockets:
        with _borrowed(listening.fileno()) as same:
            same.listen(CONNECTING_MAX)


class StrangersLimit:
    """Limits the connections of an asyncio server whose clients have not identified themselves.

    It counts from the moment of accepting, because asyncio reports a connection only after its TLS
    handshake, which a stranger need never begin.

    Args:
        limit: Maximum number of such connections.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._strangers: dict[int, tuple[str, socket.socket]] = {}  # by descriptor, oldest first

    def listen(self, host: str | None, port: int) -> list[socket.socket]:
        """Return a listening socket for each address of a host.

        Raises:
            OSError: The host is unknown, or the port is in use.
        """
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        with ExitStack() as opened:
            sockets: list[socket.socket] = []
            for family, *_, address in dict.fromkeys(found):
                try:
                    bound = socket.create_server(address, family=family)
                except OSError as error:
                    if error.errno not in {errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT}:
                        raise
                    missing = error  # Often IPv6, on machines that have switched it off.
                    continue
                sockets.append(opened.enter_context(_ReportingSocket(bound, self._add)))
            if not sockets:
                raise missing
            opened.pop_all()
        return sockets

    def admit(self, transport: asyncio.BaseTransport) -> None:
        """Stop counting a connection, because its client is known."""
        if (connection := transport.get_extra_info("socket")) is not None:
            self._strangers.pop(connection.fileno(), None)

    def _add(self, connection: socket.socket, host: str) -> None:
        self._strangers.pop(connection.fileno(), None)
        self._strangers[connection.fileno()] = network_of(host), connection
        if len(self._strangers) <= self._limit:
            return

        still_open = [each for each in self._strangers.values() if each[1].fileno() >= 0]
        self._strangers = {each[1].fileno(): each for each in still_open}
        for stranger in surplus(still_open, self._limit):
            del self._strangers[stranger.fileno()]
            with suppress(OSError):
                stranger.shutdown(socket.SHUT_RDWR)  # The server notices it, and closes it.


class _ReportingSocket(socket.socket):
    """A listening socket that passes each accepted connection, with its host, to `report`."""

    def __init__(self, bound: socket.socket, report: Callable[[socket.socket, str], None]) -> None:
        super().__init__(fileno=bound.detach())
        self._report = report

    def accept(self) -> tuple[socket.socket, Any]:
        connection, address = super().accept()
        self._report(connection, address[0])
        return connection, address


@dataclass(slots=True)
class _ZmqConnection:
    address: tuple[Any, ...]
    """Its host and port."""
    peer: bytes = b""
    """Its name at the listening socket; empty until `note_peer`."""


class ZmqConnectionLimit:
    """Limits the connections of listening ZeroMQ sockets, which have no such option.

    ZeroMQ reports the file descriptor of each connection that it accepts. Shutting that down ends
    the connection, and ZeroMQ then closes the descriptor.

    Args:
        limit: Maximum number of connections of all watched sockets together.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._monitors: dict[zmq.Socket[Any], zmq.Socket[bytes]] = {}
        self._open: dict[int, _ZmqConnection] = {}  # by descriptor, the oldest first
        self._stakes: dict[zmq.Socket[Any], Callable[[], Iterable[bytes]]] = {}

    def __len__(self) -> int:
        """Return the number of connections."""
        return len(self._open)

    def watch(self, listening: "zmq.Socket[Any]") -> None:
        """Count the connections that a socket accepts from now on; call this in the event loop."""
        address = f"inproc://connections-{id(listening)}-{listening.FD}"
        monitor: zmq.Socket[bytes] = zmq.Socket(listening.context, zmq.PAIR)
        monitor.rcvhwm = 0  # A full queue would block the thread that transmits all messages.
        try:
            listening.monitor(address, zmq.EVENT_ACCEPTED | zmq.EVENT_DISCONNECTED)
        except zmq.ZMQError:
            monitor.close(linger=0)  # The context does not know this socket, and would wait for it.
            raise
        monitor.connect(address)

        self._monitors[listening] = monitor
        asyncio.get_running_loop().add_reader(monitor.FD, self._read_events)
        self._read_events()  # The descriptor only signals changes since the last look.

    def spare(self, listening: "zmq.Socket[Any]", peers: Callable[[], Iterable[bytes]]) -> None:
        """Ask `peers` for a socket's connections with a stake, whenever some must be closed."""
        self._stakes[listening] = peers

    def note_peer(self, descriptor: int, peer: bytes) -> str:
        """Record the name under which a connection's message has arrived; return its network."""
        if descriptor not in self._open:  # Its first message can be read before its event.
            self._read_events()
        if (connection := self._open.get(descriptor)) is None:
            return ""
        connection.peer = peer
        return network_of(connection.address[0])

    def release(self, listening: "zmq.Socket[Any]") -> None:
        """Stop watching a socket, before it is closed."""
        self._stakes.pop(listening, None)
        if (monitor := self._monitors.pop(listening, None)) is not None:
            listening.monitor(None, 0)
            asyncio.get_running_loop().remove_reader(monitor.FD)
            monitor.close(linger=0)

    def _read_events(self) -> None:
        for monitor in self._monitors.values():
            while int(monitor.get(zmq.EVENTS)) & zmq.POLLIN:
                event = parse_monitor_message(monitor.recv_multipart())
                descriptor = event["value"]
                self._open.pop(descriptor, None)
                if event["event"] == zmq.EVENT_ACCEPTED:
                    self._add(descriptor)

        if len(self._open) > self._limit:
            for descriptor in surplus(self._clients(), self._limit):
                self._disconnect(descriptor)

    def _clients(self) -> list[tuple[str, int]]:
        """Return the client and descriptor of each connection; those with a stake come last."""
        with_stake = {peer for peers in self._stakes.values() for peer in peers() if peer}
        strangers = []
        customers = []
        for descriptor, connection in self._open.items():
            if connection.peer in with_stake:
                customers.append((connection.peer.hex(), descriptor))
            else:
                strangers.append((network_of(connection.address[0]), descriptor))
        return strangers + customers

    def _add(self, descriptor: int) -> None:
        with suppress(OSError), _borrowed(descriptor) as connection:  # It may have ended again.
            if connection.family in {socket.AF_INET, socket.AF_INET6}:
                self._open[descriptor] = _ZmqConnection(connection.getpeername())

    def _disconnect(self, descriptor: int) -> None:
        address = self._open.pop(descriptor).address
        with suppress(OSError), _borrowed(descriptor) as connection:
            if connection.getpeername() == address:  # Otherwise the descriptor was reused.
                connection.shutdown(socket.SHUT_RDWR)


def disconnect_all(listening: "zmq.Socket[Any]") -> None:
    """End all connections that a ZeroMQ socket has accepted, before it can send anything else.

    ZeroMQ has no such call, and its monitor misses the connections that came before it. So they are
    found among the process's open files.
    """
    scheme, _, place = listening.get_string(zmq.LAST_ENDPOINT).rstrip("\0").partition("://")
    for file in list(Path("/dev/fd").iterdir()):
        with suppress(OSError), _borrowed(int(file.name)) as connection:
            connection.getpeername()  # This fails for the listening socket itself.
            if _is_accepted_at(connection, scheme, place):
                connection.shutdown(socket.SHUT_RDWR)


def _is_accepted_at(connection: socket.socket, scheme: str, place: str) -> bool:
    own = connection.getsockname()
    if connection.family not in {socket.AF_INET, socket.AF_INET6}:
        return scheme == "ipc" and own in {place, place.replace("@", "\0", 1).encode()}
    host, _, port = place.rpartition(":")
    if scheme != "tcp" or own[1] != int(port):
        return False
    bound = ip_address(host.strip("[]"))
    return bound.is_unspecified or bound.packed == ip_address(own[0]).packed


@contextmanager
def _borrowed(descriptor: int) -> Iterator[socket.socket]:
    """Yield the socket of a descriptor that belongs to a library, and leave it open."""
    connection = socket.socket(fileno=descriptor)
    try:
        yield connection
    finally:
        connection.detach()


def listen_advice(host: str, error: OSError) -> str:
    """Return what to do if a server cannot listen at the address in its setting `listen`."""
    if error.errno == errno.EADDRINUSE:
        return "stop the program that uses this port, or choose another port for listen"
    if error.errno == errno.EACCES:
        return "only root may use this port, so choose one above 1023 for listen"
    return f"this machine has no address {host}, so choose 0.0.0.0 (all its addresses) for listen"
