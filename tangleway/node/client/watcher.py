"""A read-only client of a node that works without NumPy.

Programs that only read a ledger use this, which saves half of the client's memory. The caller
converts the events.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Self, TypeVar
from urllib.parse import urlsplit

import msgspec
import zmq
from msgspec import UNSET

from ledger_core import RECORD_SIZE, KeyPair, Policy, TanglewayError, UnavailableError
from tangleway.node.client.connection import NodeConnection
from tangleway.node.client.host_names import end_context
from tangleway.node.client.keyring import OwnKeys
from tangleway.node.client.pending import RETRY_AFTER_S
from tangleway.node.client.replies import Account, Finality, LostEvents, NodeInfo
from tangleway.node.client.subscription import ReadBody, Subscription
from tangleway.node.errors import (
    ForgedRecordError,
    NodeClosedError,
    NodeOverloadedError,
    NodeSilentError,
    PrivateError,
    RequestRefusedError,
)
from tangleway.node.log import LogEntry
from tangleway.node.protocol import (
    KEYRING_MAX,
    PROOFS_MAX,
    AccountState,
    AskAccount,
    AskCheckpoint,
    AskHistory,
    AskHold,
    AskInfo,
    AskLog,
    AskOperators,
    AskOwnLog,
    AskReceipt,
    AskTransaction,
    CheckpointState,
    Info,
    KeysProved,
    LogPart,
    OperatorAddress,
    Operators,
    Reply,
    Request,
    RequestRefusal,
    Socket,
    endpoints_of,
)

TIMEOUT_S = 5.0
"""Time limit of a request: a thousand times its usual duration, enough for a node's restart. [s]"""

LOOK_S = 0.5
"""Interval for checking whether another node has taken over. [s]"""

_R = TypeVar("_R", bound=Reply)


NOTES = 2
"""The number of frames after the header of a reply about checkpoints: the latest note, and the
latest final one."""


ABOUT_ACCOUNTS = (AskAccount, AskHistory, AskHold, AskOwnLog, AskReceipt, AskTransaction)
"""The questions whose answers depend on the keys that a client has proved."""

PRIVATE_EVENTS = "This ledger's events are private: connect with the key of its node or treasury."

PROOF_ROUNDS_MAX = 4
"""How often the keys are proved for one question: the client may get new ones meanwhile."""

_T = TypeVar("_T")


class Watcher:
    """A read-only client of one node; an asynchronous context manager.

    Args:
        endpoint: The node's address for requests, like ``tcp://127.0.0.1:5600``; if several nodes
            replace each other, their addresses are separated by commas.
        publish: The node's address for events; None to ask the node.
        node_key: The node's Ed25519 public key, 32 bytes.
        timeout_s: Time limit for a request. [s]
        context: A ZeroMQ context that several clients share; None for a new one.
        key_pair: The account whose CURVE key the connection uses; None for a new key.
    """

    def __init__(
        self,
        endpoint: str,
        *,
        publish: str | None = None,
        node_key: bytes,
        timeout_s: float = TIMEOUT_S,
        context: "zmq.Context[Socket] | None" = None,
        key_pair: KeyPair | None = None,
    ) -> None:
        self._endpoint = endpoint
        self._given_endpoint = endpoint
        self._publish = publish
        self._node_key = node_key
        self._timeout_s = timeout_s
        self._key_pair = key_pair or KeyPair.generate()
        self._own_keys = OwnKeys(self._key_pair)
        self._batch: tuple[tuple[KeyPair, ...], OwnKeys] | None = None
        self._proving = asyncio.Lock()
        self._is_private = True
        self._is_restricted = False
        self._connections_at_info = -1
        self._asking_info: asyncio.Task[None] | None = None
        self._shared_context = context
        self._context: zmq.Context[Socket] | None = None
        self._connection: NodeConnection | None = None
        self._subscriptions: set[Subscription] = set()
        self._has_timed_out = False
        self.silence_advice = ""
        """A further sentence for the error if the node has never answered."""

    @property
    def trouble(self) -> str:
        """The problem with the connection, as a part of a sentence; empty if it works.

        This sends no request: ZeroMQ reports when a connection breaks and when it returns.
        """
        return "the client is closed" if self._connection is None else self._connection.trouble

    @property
    def is_silent(self) -> bool:
        """Whether the node is disconnected, or has not answered the latest request in time."""
        return bool(self.trouble) or self._has_timed_out

    @property
    def endpoint(self) -> str:
        """The current node's address; several are separated by commas."""
        return self._endpoint

    @property
    def node_key(self) -> bytes:
        """The current node's public key."""
        return self._node_key

    @property
    def connections(self) -> int:
        """The number of connections so far. Each new connection may be to a different node."""
        return 0 if self._connection is None else self._connection.connections

    @property
    def place(self) -> str:
        """The endpoint of the node that answered last, if there are several."""
        return "" if self._connection is None else self._connection.place

    @property
    def is_private(self) -> bool:
        """Whether the ledger is private, or the node has never said.

        After a reconnection, reading this asks the node again in the background.
        """
        is_idle = self._asking_info is None or self._asking_info.done()
        if self._connections_at_info != self.connections and is_idle and not self.trouble:
            self._asking_info = asyncio.create_task(self._try_info())
        return self._is_private

    def prove(self, key_pair: KeyPair) -> None:
        """Read another account of a private ledger, too. The proof is sent when it is needed."""
        self._own_keys.add(key_pair)

    async def __aenter__(self) -> Self:
        """Open the connection, without checking whether the node is online.

        Raises:
            KeyFormatError: The node's key is invalid.
            EndpointError: The endpoint is invalid.
        """
        context = self._shared_context or zmq.Context(len(endpoints_of(self._endpoint)))
        try:
            self._connection = NodeConnection(
                context, self._endpoint, node_key=self._node_key, key_pair=self._key_pair
            )
        except BaseException:
            if self._shared_context is None:
                context.destroy()
            raise
        self._context = context
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Close the connection. Open requests and subscriptions end."""
        if self._asking_info is not None:
            self._asking_info.cancel()
        for subscription in self._subscriptions:
            subscription.close()
        if self._connection is not None:
            self._connection.close()
        if self._context is not None and self._shared_context is None:
            end_context(self._context, self._endpoint)
        self._connection = None
        self._context = None

    def follow(self, policy: Policy, endpoint: str | None) -> None:
        """Adopt a later policy. Open requests and subscriptions move to the node that it names.

        Args:
            endpoint: That node's address; None if it is the same.
        """
        if policy.log.public_key == self._node_key:
            return
        self._node_key = policy.log.public_key
        self._given_endpoint = endpoint or self._given_endpoint
        self._move(endpoint or self._endpoint)

    def use_machines(self, endpoints: str) -> None:
        """Connect to all of a node's machines, if the client was given only some of them."""
        if endpoints != self._endpoint and has_more_machines(endpoints, than=self._given_endpoint):
            self._move(endpoints)

    def _move(self, endpoint: str) -> None:
        self._endpoint = endpoint
        self._publish = None
        for subscription in self._subscriptions:
            subscription.close()
        if self._connection is not None:
            self._connection.move(self._endpoint, node_key=self._node_key)

    async def operators(self) -> tuple[tuple[OperatorAddress, ...], bytes]:
        """Return the network's operators, the node's own first, and its packed changes of policy.

        Raises:
            NodeSilentError: The node did not answer in time.
            RequestRefusedError: The node is too busy.
        """
        reply, frames = await self._ask(Operators, lambda number: AskOperators(request=number))
        return reply.operators, b"".join(frames)

    async def info(self) -> NodeInfo:
        """Return the node's ledger and its size.

        Raises:
            NodeSilentError: The node did not answer in time.
        """
        info, _ = await self._ask(Info, lambda number: AskInfo(request=number, knows_privacy=True))
        self._is_private = bool(info.is_private)
        self._is_restricted = bool(info.is_restricted)
        self._connections_at_info = self.connections
        return NodeInfo(**_fields_of(info))

    async def _try_info(self) -> None:
        with suppress(TanglewayError):
            await self.info()

    async def account(self, public_key: bytes) -> Account:
        """Return the state of an account.

        Raises:
            NodeSilentError: The node did not answer in time.
        """
        return await self.partner_account(public_key)

    async def partner_account(
        self, public_key: bytes, *, permit: bytes = b"", payment: bytes = b""
    ) -> Account:
        """Return the state of a buyer's account, as far as a private ledger shows it to a seller.

        Args:
            permit: The buyer's permit to ask for its balance.
            payment: A TRANSFER or HOLD that it has signed for this client. Then the balance is at
                most what that payment could take.

        Raises:
            NodeSilentError: The node did not answer in time.
            PrivateError: Neither entitles this client.
        """
        state, _ = await self._ask(
            AccountState,
            lambda number: AskAccount(
                request=number,
                public_key=public_key,
                permit=permit or UNSET,
                payment=payment or UNSET,
            ),
        )
        return Account(**_fields_of(state))

    async def is_treasury(self, public_key: bytes) -> bool:
        """Return whether an account has at least half of all money, which everybody may ask.

        Raises:
            NodeSilentError: The node did not answer in time.
        """
        supply = (await self.info()).supply
        state, _ = await self._ask(
            AccountState,
            lambda number: AskAccount(request=number, public_key=public_key, has_half=True),
        )
        return 2 * state.balance >= supply

    async def checkpoint(self) -> Finality:
        """Return the latest checkpoint and the latest final one, without checking signatures.

        Raises:
            NodeSilentError: The node did not answer in time.
        """
        state, frames = await self._ask(
            CheckpointState, lambda number: AskCheckpoint(request=number)
        )
        return finality(state, frames)

    async def log(self, first: int) -> list[LogEntry]:
        """Return the log's batches from a position on; only their size is checked.

        Args:
            first: Begin with the batch that contains this position.

        Returns:
            The batches; empty at the log's end.

        Raises:
            NodeSilentError: The node did not answer in time.
            PrunedError: The node has pruned this batch.
            ForgedRecordError: The batches are incomplete.
        """
        part, frames = await self._ask(LogPart, lambda number: AskLog(request=number, first=first))
        records = b"".join(frames)
        is_consistent = len(part.counts) == len(part.at_us) and min(part.counts, default=1) > 0
        if not is_consistent or len(records) != sum(part.counts) * RECORD_SIZE:
            raise ForgedRecordError("The node sent incomplete batches: ask another node.")
        entries: list[LogEntry] = []
        position = part.first
        for count, at_us in zip(part.counts, part.at_us, strict=True):
            start = (position - part.first) * RECORD_SIZE
            content = records[start : start + count * RECORD_SIZE]
            entries.append(LogEntry(first=position, at_us=at_us, records=content))
            position += count
        return entries

    async def receive(self, read: ReadBody[_T]) -> AsyncGenerator[_T | LostEvents, None]:
        """Yield the node's new events, until the client is closed or follows another node.

        Args:
            read: Converts an event's header and buffer to a value.

        Raises:
            NodeSilentError: The node did not return its address for events in time.
            PrivateError: The ledger is private, and the connection's key is no auditor's.
        """
        publish = self._publish or await self._event_addresses()
        if self._context is None:
            raise self._closed_error()
        is_silent = asyncio.Event()
        subscription = Subscription(
            self._context,
            publish,
            node_key=self._node_key,
            key_pair=self._key_pair,
            on_silence=is_silent.set,
        )
        checking = asyncio.create_task(self._ask_after_silence(is_silent, subscription))
        self._subscriptions.add(subscription)
        takeovers = None
        if self._publish is None and len(endpoints_of(self._endpoint)) > 1:
            takeovers = asyncio.create_task(self._follow_takeovers(subscription, publish))
        try:
            async for event in subscription.events(read):
                yield event
            if checking.done():
                raise PrivateError(PRIVATE_EVENTS)
        finally:
            checking.cancel()
            if takeovers is not None:
                takeovers.cancel()
            subscription.close()
            self._subscriptions.discard(subscription)

    async def _ask_after_silence(
        self, is_silent: asyncio.Event, subscription: Subscription
    ) -> None:
        """Test the connection for requests whenever the events stop, so that `trouble` is true.

        If the node keeps its events from this client, end the subscription, and return.
        """
        while True:
            if self._connections_at_info == self.connections and not self._is_restricted:
                await is_silent.wait()
            else:  # Whether this connection gets events is unknown, and a refused one is silent.
                await asyncio.sleep(LOOK_S)
            is_silent.clear()
            with suppress(TanglewayError):
                if (await self.info()).is_restricted:
                    subscription.close()
                    return

    async def _event_addresses(self) -> str:
        """Return the possible addresses for events, as seen from this machine."""
        info = await self.info()
        if info.is_restricted:
            raise PrivateError(PRIVATE_EVENTS)
        return ",".join(
            {reachable(info.publish, endpoint): 0 for endpoint in endpoints_of(self._endpoint)}
        )

    async def _follow_takeovers(self, subscription: Subscription, known: str) -> None:
        """Subscribe to the events of other nodes, too, when they take over."""
        connections = self.connections
        while True:
            await asyncio.sleep(LOOK_S)
            if self.connections == connections:
                continue
            with suppress(UnavailableError, PrivateError):
                publish = await self._event_addresses()
                connections = self.connections
                if publish not in known:
                    subscription.connect(publish)
                    known += f",{publish}"

    def _keys_of(self, batch: tuple[KeyPair, ...]) -> OwnKeys:
        """Return a keyring with only these keys. The latest is kept, so it is proved only once."""
        if self._batch is None or self._batch[0] != batch:
            keys = OwnKeys(self._key_pair)
            for each in batch:
                keys.add(each)
            self._batch = batch, keys
        return self._batch[1]

    async def _ask(
        self,
        kind: type[_R],
        make: Callable[[int], Request],
        frames: Sequence[bytes] = (),
        *,
        batch: tuple[KeyPair, ...] = (),
    ) -> tuple[_R, list[bytes]]:
        """Send a request, and return the reply's header and further frames.

        Args:
            kind: The type that the reply must have.
            make: Creates the request's header from the request's number.
            frames: The frames after the request's header.
            batch: Keys that replace those of `prove` for this request.
        """
        keys = self._keys_of(batch) if batch else self._own_keys
        if not keys:
            return await self._ask_once(kind, make, frames)
        for _ in range(PROOF_ROUNDS_MAX):
            try:
                return await self._ask_once(kind, partial(self._with_keyring, keys, make), frames)
            except RequestRefusedError as error:
                if error.name != RequestRefusal.KEYS_UNPROVED:
                    raise
            await self._prove_keys(keys)
        raise self._busy_error()

    def _with_keyring(self, keys: OwnKeys, make: Callable[[int], Request], number: int) -> Request:
        request = make(number)
        if not isinstance(request, ABOUT_ACCOUNTS):
            return request
        return msgspec.structs.replace(request, keyring=keys.keyring)

    async def _prove_keys(self, keys: OwnKeys) -> None:
        """Send the proofs that the node lacks. Usually that is only the latest one."""
        async with self._proving:
            start = len(keys) - 1
            for _ in range(2 * KEYRING_MAX // PROOFS_MAX):
                reply, _ = await self._ask_once(KeysProved, partial(keys.proofs, start=start))
                if (start := reply.size) >= len(keys):
                    return

    async def _ask_once(
        self, kind: type[_R], make: Callable[[int], Request], frames: Sequence[bytes] = ()
    ) -> tuple[_R, list[bytes]]:
        if self._connection is None:
            raise self._closed_error()
        try:
            reply, further = await self._connection.ask(make, frames, timeout_s=self._timeout_s)
        except NodeOverloadedError as error:
            raise self._busy_error() from error
        except NodeSilentError as error:
            self._has_timed_out = True
            if self.silence_advice and not self.connections:
                advised = f"{error} {self.silence_advice}"
                raise NodeSilentError(advised, retry_after_s=RETRY_AFTER_S) from error
            raise
        self._has_timed_out = False

        if not isinstance(reply, kind):
            raise ForgedRecordError(
                f"The node at {self._endpoint} answered with {type(reply).__name__} instead of "
                f"{kind.__name__}; ask another node."
            )
        return reply, further

    def _busy_error(self) -> NodeOverloadedError:
        return NodeOverloadedError(
            f"The node at {self._endpoint} is too busy to answer: try again later.",
            retry_after_s=RETRY_AFTER_S,
        )

    def _closed_error(self) -> NodeClosedError:
        return NodeClosedError(
            f"The client of {self._endpoint} is not open; use it within `async with`."
        )


def _fields_of(reply: Reply) -> dict[str, Any]:
    """Return the fields that a node has sent, without the request's number."""
    fields = msgspec.structs.asdict(reply)
    return {name: it for name, it in fields.items() if name != "request" and it is not UNSET}


def has_more_machines(endpoints: str, *, than: str) -> bool:
    """Return whether a list of addresses contains another list, and more."""
    return set(endpoints_of(than)) < set(endpoints_of(endpoints))


def reachable(publish: str, endpoint: str) -> str:
    """Return a publisher's address that clients can connect to.

    If the publisher listens on all addresses of its machine, the host name of `endpoint` is used.
    """
    host = urlsplit(endpoint).hostname
    for everywhere in ("//0.0.0.0:", "//[::]:", "//*:"):
        publish = publish.replace(everywhere, f"//{host}:")
    return publish


def finality(state: CheckpointState, frames: list[bytes]) -> Finality:
    """Return a node's information about its checkpoints.

    Args:
        state: The reply's header.
        frames: The notes after it.

    Raises:
        ForgedRecordError: The notes are missing.
    """
    if len(frames) != NOTES:
        raise ForgedRecordError("The node sent no checkpoint; ask another node.")
    return Finality(
        size=state.size,
        final_size=state.final_size,
        signatures=state.signatures,
        quorum=state.quorum,
        note=frames[0],
        final_note=frames[1],
        start_id=state.start_id,
        silent=state.silent,
    )
