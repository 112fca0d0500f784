"""The sockets of a seller whose address may change, or that sells on two ledgers.

The *network's socket* follows the machine's address, and is missing while there is none. A site
that has joined a network has a second socket on loopback, for its kiosk. A buyer pays on the ledger
at whose socket it asks. Its key could not decide that, because each stay has a new one.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from urllib.parse import urlsplit

from tangleway.alerts.kinds.network import SELLER_UNREACHABLE
from tangleway.runtime.endpoint_exposure import advertised_endpoint, is_loopback
from tangleway.runtime.errors import EndpointError, EndpointInUseError
from tangleway.runtime.last_port import listen_as_before
from tangleway.runtime.links import (
    Listener,
    SupportsAddresses,
    SupportsSparing,
    check_endpoint,
    host_towards,
    is_own_address,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.tasks import end_tasks

# The first byte of a peer's name, which tells its socket.
OWN = b"o"
NETWORK = b"n"

ALL_ADDRESSES = frozenset({"0.0.0.0", "::"})  # noqa: S104 (only compared)

ADDRESS_INTERVAL_S = 5.0
"""Interval for checking the machine's address. [real s]"""

Advertise = Callable[[Runtime, str], Awaitable[None]]
"""Publishes an endpoint on the broker of one ledger."""


def needs_seller_sockets(runtime: Runtime) -> bool:
    """Return whether a seller needs more than one socket at a fixed address."""
    check_endpoint(runtime.settings.listen, any_port=True)
    host = _host_of(runtime.settings.listen)
    may_move = _joined_node(runtime) is not None and not is_loopback(host)
    return runtime.own is not None or may_move or host in ALL_ADDRESSES


class SellerSockets:
    """One `Listener` for all sockets of a seller. It keeps their adverts up to date."""

    def __init__(self, runtime: Runtime, advertise: Advertise) -> None:
        self._runtime = runtime
        self._advertise = advertise
        self._sockets: dict[bytes, Listener] = {}
        self._readers: dict[bytes, asyncio.Task[None]] = {}
        self._frames: asyncio.Queue[tuple[bytes, bytes, str]] = asyncio.Queue(1)
        self._last_address = ""
        self._spared: Callable[[], Iterable[bytes]] = tuple
        self.endpoint = ""
        """The address in the network's advert; empty until there is one."""
        self.fault = ""
        """Why the network's buyers cannot connect, one sentence; empty if they can."""

    async def open(self) -> None:
        """Listen and advertise. A seller that starts offline also starts without its address.

        Raises:
            EndpointInUseError: Another program uses the address.
            EndpointError: The address is invalid, or this machine does not have it.
        """
        runtime = self._runtime
        settings = self._runtime.settings
        advertised_endpoint(settings, settings.listen)  # A mistake in the settings stops the start.
        if runtime.own is not None:
            self._add(OWN, runtime.transport.listen("tcp://127.0.0.1:*", runtime.key_pair))
            await self._advertise(runtime.own, self._sockets[OWN].endpoint)
            return  # The kiosk must not wait for a name server: `follow_address` does the rest.
        try:
            await self._update_address()
        except EndpointError:
            if not settings.starts_offline:
                raise

    async def follow_address(self) -> None:
        """Keep the network's socket and advert at the machine's address, until cancelled."""
        while True:
            earlier_fault = self.fault
            try:
                await self._update_address()
                self.fault = ""
            except (EndpointError, EndpointInUseError) as error:
                self.fault = f"the network's cars cannot connect: {error}"
            self._runtime.faults.replace("listen", SELLER_UNREACHABLE.quoting_any(self.fault))
            if self.fault and self.fault != earlier_fault:
                self._runtime.log.warning(self.fault)
            await self._runtime.clock.sleep(ADDRESS_INTERVAL_S)

    async def _update_address(self) -> None:
        runtime = self._runtime
        socket = self._sockets.get(NETWORK)
        if socket is None or not is_own_address(_host_of(socket.endpoint)):
            await self._close_socket(NETWORK)
            await self._listen_for_network()

        endpoint = advertised_endpoint(runtime.settings, self._sockets[NETWORK].endpoint)
        if _host_of(endpoint) in ALL_ADDRESSES:
            endpoint = await self._at_present_address(endpoint)
        if endpoint != self.endpoint:
            self.endpoint = endpoint
            runtime.log.info("advertising an address", endpoint=endpoint)
            await self._advertise(runtime, endpoint)

    async def _listen_for_network(self) -> None:
        settings = self._runtime.settings
        try:
            socket = await listen_as_before(self._runtime, settings.listen)
        except EndpointError:
            if settings.public_endpoint or _joined_node(self._runtime) is None:
                raise
            # The settings may name an address that this machine no longer has.
            endpoint = await self._at_present_address(settings.listen)
            socket = await listen_as_before(self._runtime, endpoint)
        self._add(NETWORK, socket)

    async def _at_present_address(self, endpoint: str) -> str:
        node = _joined_node(self._runtime) or self._runtime.settings.ledger.endpoint
        host = await asyncio.to_thread(host_towards, node)
        if host is None:
            raise EndpointError(f"this machine has no route to {node}: check its connection")
        return f"tcp://{host}:{endpoint.rpartition(':')[2]}"

    def _add(self, side: bytes, socket: Listener) -> None:
        if isinstance(socket, SupportsSparing):
            socket.spare(lambda: [peer[1:] for peer in self._spared() if peer[:1] == side])
        self._sockets[side] = socket
        self._readers[side] = asyncio.create_task(self._read(side, socket))

    async def _read(self, side: bytes, socket: Listener) -> None:
        address_of = socket.address_of if isinstance(socket, SupportsAddresses) else bytes.hex
        while True:
            peer, frame = await socket.receive()
            await self._frames.put((side + peer, frame, address_of(peer)))

    async def _close_socket(self, side: bytes) -> None:
        if socket := self._sockets.pop(side, None):
            await end_tasks(self._readers.pop(side))
            await socket.close()

    # The members of a `Listener`.

    async def receive(self) -> tuple[bytes, bytes]:
        peer, frame, self._last_address = await self._frames.get()
        return peer, frame

    async def send(self, peer: bytes, frame: bytes) -> None:
        if socket := self._sockets.get(peer[:1]):
            await socket.send(peer[1:], frame)

    def address_of(self, _peer: bytes) -> str:
        return self._last_address

    def spare(self, peers: Callable[[], Iterable[bytes]]) -> None:
        self._spared = peers

    async def close(self) -> None:
        for side in (NETWORK, OWN):
            await self._close_socket(side)


def _joined_node(runtime: Runtime) -> str | None:
    """Return the present node of a seller that has joined with an invitation; else None."""
    return runtime.follower.node if runtime.follower else None


def _host_of(endpoint: str) -> str:
    return urlsplit(endpoint).hostname or ""
