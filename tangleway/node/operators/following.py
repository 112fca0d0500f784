"""Follows a network to its next operator, once a quorum has signed the change.

A device learns the operators' addresses from its invitation and from the node. It asks them for
changes of policy, which prove themselves, so anybody may deliver them. It moves when the node that
a change names has answered with its key. Only that node says where it and its broker are.

In the same way, a device that knows one machine of a town learns the others.

All of this is saved beside the device's policy file, which itself stays unchanged.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from ledger_core import Note, TanglewayError, UnavailableError
from tangleway.basics.broker_addresses import OR
from tangleway.basics.whole_files import write_whole
from tangleway.node.client import Watcher, has_more_machines
from tangleway.node.cosigning import (
    PACKED_SIZE_MAX,
    follow_changes,
    pack_changes,
    read_policy,
    save_change,
    unpack_changes,
)
from tangleway.node.errors import RequestRefusedError
from tangleway.node.operators.invitation import Invitation, broker_place, with_login
from tangleway.node.operators.machine_list import fetch_machines
from tangleway.node.protocol import OPERATORS_MAX, OperatorAddress

SAVED_NETWORK = "network.json"

NO_SUCCESSOR_KNOWN = (
    "If another operator has taken over, get its invitation; a card needs tangleway ledger renew"
    " INVITATION CARD."
)

CONNECT_S = 0.5
"""How long a starting device leaves its own node before it asks the other operators. [s]"""

TROUBLE_INTERVAL_S = 2.0
"""Interval for asking the operators while the node or the broker does not answer. [s]"""

CALM_INTERVAL_S = 60.0
"""The same interval otherwise: a replaced node may still run. [s]"""

ANSWER_TIMEOUT_S = 3.0
"""How long an operator may take to deliver its changes. [s]"""

MACHINES_TIMEOUT_S = 1.0
"""How long a machine may take to name the others. A firewall often drops that request. [s]"""


class SavedNetwork(msgspec.Struct, frozen=True, kw_only=True):
    """What a device or validator has learned about its network."""

    node_key: str = ""
    """The key of the node that has reported this, hexadecimal."""
    ordering: OperatorAddress | None = None
    """That node's operator."""
    operators: tuple[OperatorAddress, ...] = ()
    changes: bytes = b""
    """Changes of policy, from `pack_changes`."""
    currency: str = ""

    @classmethod
    def read(cls, folder: Path) -> "SavedNetwork":
        """Return what is saved in a folder; nothing if that is missing or damaged."""
        try:
            return msgspec.json.decode((folder / SAVED_NETWORK).read_bytes(), type=cls)
        except (OSError, ValueError, msgspec.DecodeError):
            return cls()

    def save(self, folder: Path) -> None:
        if self != self.read(folder):
            write_whole(folder / SAVED_NETWORK, msgspec.json.encode(self))


def joined_operators(*lists: Iterable[OperatorAddress]) -> tuple[OperatorAddress, ...]:
    """Return each address once. Earlier ones stay, so a node cannot hide its successors."""
    return tuple(dict.fromkeys(each for found in lists for each in found))[:OPERATORS_MAX]


class NetworkFollower:
    """Knows a network's current policy, node and broker.

    Args:
        policy_file: The policy that the device's owner trusts.
        spare_folder: Where to save if the policy's folder is read-only.

    Raises:
        InputError: The policy is invalid.
    """

    def __init__(self, policy_file: Path, *, spare_folder: Path | None = None) -> None:
        folder = policy_file.parent
        self._folder = folder if os.access(folder, os.W_OK) else spare_folder or folder
        self._trusted = read_policy(policy_file)
        self.policy = self._trusted
        self._followed: list[Note] = []
        self._operators: tuple[OperatorAddress, ...] = ()
        self._clients: list[Watcher] = []
        self.ordering: OperatorAddress | None = None
        """The operator of the current node, if it is known."""
        self.on_change: list[Callable[[], None]] = []
        """Called after each change of policy."""
        self.on_addresses: list[Callable[[], None]] = []
        """Called whenever `broker` may return another address."""
        self.is_broker_up: Callable[[], bool] = lambda: True
        self.warn: Callable[[str], object] = lambda _: None

        with suppress(TanglewayError):  # The node knows the addresses, too.
            if invitation := Invitation.in_folder(folder):
                self._operators = invitation.public_operators
        saved = SavedNetwork.read(self._folder)
        self._operators = joined_operators(self._operators, saved.operators)
        policy, followed = follow_changes(self.policy, unpack_changes(saved.changes))
        if policy.log.public_key.hex() == saved.node_key:  # Otherwise the owner's policy is newer.
            self.policy = policy
            self._followed = followed
            self.ordering = saved.ordering

    @property
    def successor(self) -> OperatorAddress | None:
        """The current operator, if its node has replaced the one in the policy file."""
        return None if self.policy.log == self._trusted.log else self.ordering

    @property
    def node(self) -> str | None:
        """The current node's address; None if neither it nor an invitation has named operators."""
        operator = self.ordering or next(iter(self._operators), None)
        return operator.node if operator else None

    def broker(self, url: str) -> str:
        """Return the broker that replaces the one in a device's settings, or else that one."""
        places = {broker_place(each.broker) for each in self._operators}
        if self.successor is not None and broker_place(url) in places:  # A private broker stays.
            return with_login(self.successor, of=url).broker
        if self.ordering and _broker_places(url) < _broker_places(self.ordering.broker):
            return with_login(self.ordering, of=url).broker
        return url

    def with_all_machines(self, endpoint: str) -> str:
        """Return the addresses of all machines of the node at an address, if they are known."""
        known = self.ordering.node if self.ordering else endpoint
        return known if has_more_machines(known, than=endpoint) else endpoint

    @asynccontextmanager
    async def leading(self, *clients: Watcher) -> AsyncIterator[None]:
        """Keep open clients at the current node during a block. The first one asks the node."""
        self._clients = list(clients)
        if self.policy.validators and not any(each.changes for each in self._operators):
            clients[0].silence_advice = NO_SUCCESSOR_KNOWN
        self._move_clients()
        works = (
            _keep_asking(clients[0], self._learn_from),
            _search_machines(clients[0], self._learn_from),
            self._ask_operators(),
        )
        tasks = [asyncio.create_task(work) for work in works]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    @asynccontextmanager
    async def asking(self, endpoint: str) -> AsyncIterator[None]:
        """Follow during a block, for a program without a client of the policy file's node."""
        async with (
            Watcher(endpoint, node_key=self._trusted.log.public_key) as node,
            self.leading(node),
        ):
            yield

    async def ask_known_operators(self) -> None:
        """Follow a takeover by one of the known operators, if there was one."""
        await asyncio.gather(*map(self._ask_operator, self._operators))

    async def look_now(self) -> None:
        """Look for a takeover within `leading`: a short command would end before the first look.

        Raises:
            UnavailableError: The current node is offline.
        """
        known = self._operators
        await self.ask_known_operators()
        await _ask_other_machines(self._clients[0], self._learn_from)
        with suppress(RequestRefusedError):  # The command's own request will report that.
            await self._learn_from(self._clients[0])
        await asyncio.gather(
            *(self._ask_operator(each) for each in self._operators if each not in known)
        )

    async def _ask_operators(self) -> None:
        client = self._clients[0]
        await asyncio.sleep(CONNECT_S)
        while True:
            await asyncio.gather(
                self.ask_known_operators(),
                _pause(unless=lambda: client.is_silent or not self.is_broker_up()),
            )

    async def _ask_operator(self, operator: OperatorAddress) -> None:
        offered = await fetch_changes(operator.changes) if operator.changes else []
        policy, _ = follow_changes(self.policy, offered, followed=self._followed)
        if policy.log != self.policy.log:
            with suppress(TanglewayError):
                key = policy.log.public_key
                async with Watcher(operator.node, node_key=key, timeout_s=ANSWER_TIMEOUT_S) as node:
                    await self._learn_from(node, found_at=operator)

    async def _learn_from(self, node: Watcher, *, found_at: OperatorAddress | None = None) -> None:
        """Adopt a node's operators and changes, if the latest policy names that node."""
        asked_key = node.node_key
        operators, packed = await node.operators()
        offered = unpack_changes(packed)
        policy, followed = follow_changes(self.policy, offered, followed=self._followed)
        if policy.log.public_key != asked_key:
            return

        added = followed[len(self._followed) :]
        self.policy = policy
        self._followed = followed
        self.ordering = operators[0] if operators else found_at or self.ordering
        chosen_by_quorum = operators if found_at else ()  # They find room even in a full list.
        self._operators = joined_operators(chosen_by_quorum, self._operators, operators)
        if operators or added:
            self._save(added)
        self._move_clients()
        for notify in (*self.on_addresses, *(self.on_change if added else ())):
            notify()

    def _move_clients(self) -> None:
        for client in self._clients:
            if self._followed:
                client.follow(self.policy, self.successor.node if self.successor else None)
            if self.ordering is not None:
                client.use_machines(self.ordering.node)

    def _save(self, added: Sequence[Note]) -> None:
        saved = SavedNetwork(
            node_key=self.policy.log.public_key.hex(),
            ordering=self.ordering,
            operators=self._operators,
            changes=pack_changes(self._followed),
        )
        try:
            saved.save(self._folder)
            for note in added:  # `receipt verify` looks for these files.
                save_change(self._folder, note)
        except (OSError, TanglewayError) as error:
            self.warn(f"cannot save the network's operators ({error}): check {self._folder}")


async def remember_network(client: Watcher, folder: Path) -> None:
    """Save all that a validator needs for a takeover besides its ledger, until cancelled."""

    async def learn(node: Watcher) -> None:
        saved = SavedNetwork.read(folder)
        currency = saved.currency or (await node.info()).currency
        operators = saved.operators
        changes = saved.changes
        with suppress(RequestRefusedError):
            reported, packed = await node.operators()
            if reported:
                client.use_machines(reported[0].node)
            operators = joined_operators(operators, reported)
            changes = max(changes, packed, key=len)
        with suppress(OSError):  # The validator's ledger reports a full disk.
            SavedNetwork(operators=operators, changes=changes, currency=currency).save(folder)

    for operator in SavedNetwork.read(folder).operators:
        client.use_machines(operator.node)
    await asyncio.gather(_keep_asking(client, learn), _search_machines(client, learn))


def _broker_places(url: str) -> set[str]:
    return set(broker_place(url).split(OR))


async def _search_machines(client: Watcher, ask: Callable[[Watcher], Awaitable[None]]) -> None:
    """Look for a client's node on other machines while it is disconnected, until cancelled."""
    await asyncio.sleep(CONNECT_S)
    while True:
        await _ask_other_machines(client, ask)
        await asyncio.sleep(TROUBLE_INTERVAL_S)


async def _ask_other_machines(client: Watcher, ask: Callable[[Watcher], Awaitable[None]]) -> None:
    """If a client's only machine is on standby, ask the node on the machines that it names."""
    if not client.trouble or "," in client.endpoint:
        return
    machines = await fetch_machines(client.endpoint, timeout_s=MACHINES_TIMEOUT_S)
    if has_more_machines(machines, than=client.endpoint):
        with suppress(TanglewayError):
            key = client.node_key
            async with Watcher(machines, node_key=key, timeout_s=ANSWER_TIMEOUT_S) as node:
                await ask(node)


async def _keep_asking(client: Watcher, ask: Callable[[Watcher], Awaitable[None]]) -> None:
    """Ask a node after each new connection, and at intervals."""
    connections = 0

    def has_reconnected() -> bool:
        return client.connections != connections

    while True:
        try:
            await ask(client)
        except UnavailableError:
            await asyncio.sleep(TROUBLE_INTERVAL_S)
            continue
        except TanglewayError:
            pass  # A refusal or an invalid answer must not end the watch.
        connections = client.connections
        await _pause(unless=has_reconnected)


async def _pause(*, unless: Callable[[], bool]) -> None:
    """Wait for the long interval, or only for the short one while a condition holds."""
    for _ in range(round(CALM_INTERVAL_S / TROUBLE_INTERVAL_S)):
        await asyncio.sleep(TROUBLE_INTERVAL_S)
        if unless():
            return


async def fetch_changes(address: str) -> list[Note]:
    """Return the changes of policy that an address serves; none if anything fails."""
    message = b""
    try:
        place = urlsplit(address)
        async with asyncio.timeout(ANSWER_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(place.hostname, place.port)
            with closing(writer):
                while part := await reader.read(PACKED_SIZE_MAX + 1 - len(message)):
                    message += part
    except (OSError, ValueError):
        return []
    return unpack_changes(message)
