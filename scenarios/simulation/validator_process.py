"""A validator in a simulation: the real code, with a simulated disk and connections that may fail.

It can crash at any time, for example while it writes records, or between saving a signature and
sending it. After a restart, it only has the data that was synced. If it ends because its clock is
wrong, it is restarted until the clock is right.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from random import Random

from ledger_core import Checkpoint, Note, TanglewayError
from scenarios.adversaries.lying_validator import LyingJudge
from scenarios.run.operators import operator_key
from scenarios.schema.trust_tables import ValidatorTable
from scenarios.simulation.client import NODE, SimulatedClient
from scenarios.simulation.disk import Disk
from scenarios.simulation.empty_world import EmptyWorld
from scenarios.simulation.ledger_disk import (
    MemoryCheckpoints,
    SimulatedLog,
    SimulatedStores,
    Storage,
)
from scenarios.simulation.ledger_process import WINDOW, WORK_S
from scenarios.simulation.machine import RESTART_S, LedgerMachine
from scenarios.simulation.pruning import WANTED, Pruning
from tangleway.node import CheckpointEvent, DivergedError, Event, Finality, WrongClockError
from tangleway.node.client import GapWatch, read_event
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.process import LedgerClock, check_time
from tangleway.node.protocol import Message
from tangleway.node.snapshots import SnapshotSigner
from tangleway.node.store import close_state, open_state
from tangleway.node.validator import (
    Follower,
    LedgerJudge,
    ValidatorUpkeep,
    follow_forever,
    follow_until_alarm,
)

NEWS_WITHIN_S = 3.0
"""Longest time for which a simulated crash waits for new records, so that it hits the validator at
work. [s]"""


class ValidatorClient(SimulatedClient):
    """A validator's client of the node, which also receives its events.

    Args:
        world: The simulation.
        owner: The validator's name.
        peer: A unique name for this connection.
        chance: Random generator for the delay of signatures.
        signs: Is called with each signature when it is sent.
        receive: Is called with each event.
    """

    def __init__(
        self,
        world: EmptyWorld,
        *,
        owner: str,
        peer: bytes,
        chance: Random,
        signs: Callable[[Note], None],
        receive: Callable[[Event], None],
    ) -> None:
        key = world.cast.node_key
        super().__init__(
            world.ledger, world.network, owner=owner, peer=peer, curve_key=b"", node_key=key
        )
        self._world = world
        self._chance = chance
        self._signs = signs
        self._receive = receive

    async def events(self) -> AsyncGenerator[Event, None]:
        """Yield the node's new events."""
        received: asyncio.Queue[Message] = asyncio.Queue()
        watch = GapWatch()

        def take(event: Message) -> None:
            put = partial(received.put_nowait, self._world.ledger.shown(event, self.owner))
            self._world.network.carry(put, source=NODE, target=self.owner)

        subscribers = self._world.ledger.subscribers
        subscribers.append(take)
        try:
            while True:
                for event in read_event(await received.get(), watch):
                    self._receive(event)
                    yield event
        finally:
            subscribers.remove(take)

    async def cosign(self, note: Note, *, start_proof: bytes = b"") -> Finality:
        """Submit a signature after a short delay.

        So a crash can happen between saving a signature and sending it.
        """
        await asyncio.sleep(self._chance.uniform(*WORK_S))
        if any(each.name == self.owner for each in note.signatures):  # else only a start proof
            self._signs(note)
        return await super().cosign(note, start_proof=start_proof)


class ValidatorProcess:
    """A validator that can crash and restart.

    Args:
        world: The simulation.
        table: The validator's table in the scenario.
        alarm: Called with the validator's name and the error that it has found in the node.
    """

    def __init__(
        self,
        world: EmptyWorld,
        table: ValidatorTable,
        *,
        alarm: Callable[[str, DivergedError], None],
    ) -> None:
        self._world = world
        self._alarm = alarm
        self.table = table
        """The validator's table in the scenario."""
        checkpoints = MemoryCheckpoints(forgets=world.plant.signs_before_sync)
        self.machine = LedgerMachine(world.new_clock(), Storage(checkpoints=checkpoints))
        self.is_lying = False
        """Whether the validator signs false trees now."""
        self.signed: list[Checkpoint] = []
        """All checkpoints that the validator has ever signed and sent."""
        self.forgotten: list[str] = []
        """Signed checkpoints that the validator did not remember after a restart."""

        self._chance = world.chance(self.name)
        self._starts = 0
        world.network.own_chance[self.name] = world.chance(f"{self.name}/network")
        self._has_news = asyncio.Event()

        self._life: asyncio.Task[None] | None = None
        self._client: ValidatorClient | None = None

    @property
    def name(self) -> str:
        return self.table.name

    @property
    def log(self) -> SimulatedLog:
        """The checked records on the validator's disk."""
        return self.machine.storage.log

    @property
    def is_running(self) -> bool:
        return self._life is not None and not self._life.done()

    @property
    def failure(self) -> BaseException | None:
        """Return the error that ended the validator, if any."""
        life = self._life
        return life.exception() if life and life.done() and not life.cancelled() else None

    @property
    def signed_size(self) -> int:
        """Size of the last checkpoint that the validator has signed, according to its disk."""
        note = self.machine.storage.checkpoints.read(CheckpointRole.COSIGNED)
        return 0 if note is None else Checkpoint.parse(note.text).size

    def start(self) -> None:
        """Start the validator, also after a crash."""
        assert not self.is_running, "a validator lives once at a time"
        self.machine.boot()
        self.log.disk = Disk(Random(self._chance.getrandbits(64)))  # noqa: S311 (no secret)
        self._starts += 1
        self._client = ValidatorClient(
            self._world,
            owner=self.name,
            peer=f"{self.name}/{self._starts}".encode(),
            chance=self._chance,
            signs=self._record_signature,
            receive=self._notice_new_records,
        )

        # Only a liar, or a validator on an old copy of its disk, may forget what it has signed.
        sizes = [checkpoint.size for checkpoint in self.signed]
        must_remember = not (self.table.lies or self.machine.is_copy)
        if self.signed_size < max(sizes, default=0) and must_remember:
            self.forgotten.append(
                f"{self.name} has signed {max(sizes)} transactions, but since its restart it knows"
                f" only {self.signed_size}"
            )

        self._life = asyncio.create_task(self._run(self._client))

    async def crash(self) -> None:
        """Crash the validator: it sends nothing more, and unsynced data is lost."""
        assert self._life is not None, "who lives can crash"
        assert self._client is not None, "who lives has a client"
        assert self.log.disk is not None, "who lives has a disk"
        self.log.disk.lose_power()
        self.machine.storage.checkpoints.lose_power()
        self._client.close()
        while not self._life.done():
            self._life.cancel()
            await asyncio.sleep(0)

    async def until_at_work(self) -> None:
        """Wait until the validator has new records to check, and then for a short random time."""
        self._has_news.clear()
        try:
            async with asyncio.timeout(NEWS_WITHIN_S):
                await self._has_news.wait()
        except TimeoutError:
            return
        await asyncio.sleep(self._chance.uniform(0.0, 5 * WORK_S[1]))

    async def _run(self, client: ValidatorClient) -> None:
        while True:
            try:
                clock = self.machine.ledger_clock()
                await clock.watch(follow_forever(partial(self._follow_node, client, clock)))
            except WrongClockError:
                await asyncio.sleep(RESTART_S)

    async def _follow_node(self, client: ValidatorClient, clock: LedgerClock) -> int:
        """Open the validator's own ledger, and compare the node with it until they differ."""
        pruning = self._new_pruning(clock)
        async with self._open_judge(clock, pruning) as judge:
            upkeep = None
            if pruning is not None:
                upkeep = ValidatorUpkeep(pruning.manager, pruning.pruner(judge.state), WANTED)
            return await follow_until_alarm(
                judge,
                Follower(
                    client, judge, upkeep=upkeep, on_confirmed=self.machine.confirm_latest
                ).follow(),
                self._raise_alarm,
            )

    async def audit(self) -> str:
        """Check the storage of a validator that has ended; return the fault, or an empty text."""
        self.log.disk = Disk(self._chance)
        clock = LedgerClock(self.machine.clock.now_us)
        try:
            async with self._open_judge(clock, self._new_pruning(clock)):
                return ""
        except TanglewayError as error:
            return str(error)

    def _new_pruning(self, clock: LedgerClock) -> Pruning | None:
        """Return the objects that pruning needs; None if the scenario does not prune."""
        world = self._world
        if not world.scenario.trouble.snapshot_every:
            return None
        signer = SnapshotSigner(operator_key(world.scenario, self.table), self.name)
        return Pruning.of(self.machine.storage, world.policy, signer, clock=clock.now_us)

    @asynccontextmanager
    async def _open_judge(
        self, clock: LedgerClock, pruning: Pruning | None
    ) -> AsyncIterator[LedgerJudge]:
        """Open the validator's ledger: apply all records again, and check its own signatures."""
        world = self._world
        stores = SimulatedStores(self.machine.storage)
        state = await open_state(
            stores,
            world.genesis,
            window=WINDOW,
            clock=clock.now_us,
            snapshots=None if pruning is None else pruning.manager,
        )

        try:
            check_time(state.at_us, now_us=clock.now_us())
            yield LyingJudge(  # It is honest as long as `is_lying` is False.
                state,
                stores.checkpoints,
                lies=lambda: self.is_lying,
                name=self.name,
                key_pair=operator_key(world.scenario, self.table),
                log=world.policy.log,
                clock=clock.now_us,
                unsure_of=world.policy if self.machine.is_copy else None,
            )
        finally:
            close_state(state)

    def _record_signature(self, note: Note) -> None:
        self.signed.append(Checkpoint.parse(note.text))

    def _notice_new_records(self, event: Event) -> None:
        if isinstance(event, CheckpointEvent) and event.size > self.log.size:
            self._has_news.set()

    def _raise_alarm(self, error: DivergedError) -> None:
        self._alarm(self.name, error)
