"""A simulated network that delays, drops, repeats and reorders messages, and may be cut.

All messages between simulated processes go through `SimulatedNetwork.carry`: those between agents,
and those between an agent and the node. The random seed decides what happens to each. Messages from
one sender to one receiver normally stay in order, as with ZeroMQ, unless `reorder` is set.
"""

import asyncio
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from tangleway.runtime import MemoryNetwork

GAP_S = 1e-6
"""Shortest time between two messages on one connection. It keeps them in order, because timers for
the same moment run in any order. [s]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Weather:
    """The current quality of the network."""

    delay_s: tuple[float, float] = (0.0002, 0.002)
    """Shortest and longest delay. [s]"""
    loss: float = 0.0
    """Share of lost messages."""
    repeat: float = 0.0
    """Share of messages that arrive twice."""
    reorder: bool = False
    """Whether messages may overtake each other."""


FAIR = Weather()
"""The network quality at a site with a cable connection."""

STORMY = Weather(delay_s=(0.001, 0.3), loss=0.15, repeat=0.1, reorder=True)
"""The network quality during a storm."""


class SimulatedNetwork(MemoryNetwork):
    """The network of a simulation.

    Args:
        loop: Virtual time.
        chance: Random generator for all faults.
        saw: Is called with the sender and receiver of each delivered message.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        chance: Random,
        saw: Callable[[str, str], None],
    ) -> None:
        super().__init__()
        self._loop = loop
        self._chance = chance
        self._saw = saw

        self._arrivals: dict[tuple[str, str], float] = {}
        self._cut: dict[str, int] = {}
        self._parted: Counter[frozenset[str]] = Counter()
        self._delay_s: dict[str, float] = {}
        self.owners: dict[str, str] = {}
        """The process to which each endpoint and each connection belongs, by name."""
        self.own_chance: dict[str, Random] = {}
        """Separate random generators for the messages of some processes, so that adding such a
        process does not change the faults of others."""
        self.weather = FAIR
        """The current quality of the network."""
        self.lost = 0
        """Number of lost messages."""

    def cut_off(self, owner: str) -> None:
        """Disconnect a process.

        After several calls, `connect_again` must be called as often.
        """
        self._cut[owner] = self._cut.get(owner, 0) + 1

    def connect_again(self, owner: str) -> None:
        """Undo one call of `cut_off`."""
        self._cut[owner] -= 1
        if not self._cut[owner]:
            del self._cut[owner]

    def part(self, process: str, other: str) -> None:
        """Disconnect two processes from each other.

        After several calls, `join` must be called the same number of times to connect them again.
        """
        self._parted[frozenset((process, other))] += 1

    def join(self, process: str, other: str) -> None:
        """Undo one call of `part`."""
        self._parted[frozenset((process, other))] -= 1

    def _is_cut(self, sender: str, receiver: str) -> bool:
        """Return whether these two processes are disconnected now."""
        parted = self._parted[frozenset((sender, receiver))] if self._parted else 0
        return sender in self._cut or receiver in self._cut or parted > 0

    def clog(self, owner: str, delay_s: float) -> None:
        """Delay all messages to and from a process; a delay of 0 restores normal speed. [s]"""
        self._delay_s[owner] = delay_s

    def carry(self, deliver: Callable[[], None], *, source: str, target: str) -> None:
        """Deliver one message: later, twice or never.

        Args:
            deliver: Delivers the message.
            source: Name of the sender: an endpoint, a connection, or a process.
            target: Name of the receiver.
        """
        sender = self.owners.get(source, source)
        receiver = self.owners.get(target, target)
        weather = self.weather
        chance = self._chance
        if self.own_chance:
            chance = self.own_chance.get(sender) or self.own_chance.get(receiver) or chance
        if self._is_cut(sender, receiver) or chance.random() < weather.loss:
            self.lost += 1
            return
        extra_s = self._delay_s.get(sender, 0.0) + self._delay_s.get(receiver, 0.0)
        ends = (sender, receiver)
        self._send(deliver, ends, extra_s, chance=chance)
        if chance.random() < weather.repeat:
            self._send(deliver, ends, extra_s, chance=chance)

    def _send(
        self, deliver: Callable[[], None], ends: tuple[str, str], extra_s: float, *, chance: Random
    ) -> None:
        at_s = self._loop.time() + chance.uniform(*self.weather.delay_s) + extra_s
        if not self.weather.reorder:
            at_s = max(at_s, self._arrivals.get(ends, 0.0) + GAP_S)
            self._arrivals[ends] = at_s
        self._loop.call_at(at_s, self._arrive, deliver, *ends)

    def _arrive(self, deliver: Callable[[], None], sender: str, receiver: str) -> None:
        if self._is_cut(sender, receiver):
            self.lost += 1
            return
        self._saw(sender, receiver)
        deliver()
