"""Gives the town a primary that has the ledger's head, and a replica on this machine that follows.

The *head* is the end of the ledger, which the node records in etcd. A database that lacks it lacks
acknowledged payments. Patroni chooses the primary, and its choice stands if that database has the
head. Each second, the keeper checks for a problem, a *trouble*. It acts only when the trouble has
lasted for a set time, its *patience*.

The keeper only makes the town recover. No payment is lost if it fails, because the node itself
serves only from a database that has the head.
"""

import json
import threading
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import NamedTuple, Self

from ledger_core import UnavailableError
from tangleway.node.log import FIRST_DIGEST
from tangleway.node.store import Etcd, EtcdKey, HeadWriter, LedgerHead, first_line, has_ledger
from tangleway.operations.machines.database_roles import create_roles
from tangleway.operations.machines.database_servers import Boundary, DatabaseServers, ServerState
from tangleway.operations.machines.first_head import UNCOMPARED, choose_first_head, diverged_problem
from tangleway.operations.machines.repeating import repeat
from tangleway.operations.machines.replica_copy import ReplicaCopy
from tangleway.operations.processes.part_runner import emit, warn

LEADER, INITIALIZE, MEMBERS = (
    f"/service/tangleway/{each}" for each in ("leader", "initialize", "members")
)
"""Patroni's keys."""

POLL_INTERVAL_S = 1.0

ALERT_S = 20.0
"""How long a problem must last before it raises an alert. [s]"""

RESTART_S = 45.0
"""The pause between two copies, in which the first can begin to follow. [s]"""

UNFINISHED_S = 45.0
"""How long a new town may have no primary before its database is created again. [s]"""

FAILED_LEADER_S = 45.0
"""How long after its first attempt a leader without a primary is replaced; it has restarted its
Patroni by then. [s]"""

UNPROMOTED_S = 30.0
"""How long a leader may remain unpromoted before it raises an alert. [s]"""

NO_PRIMARY_S = 100.0
"""How long a town may have no primary before it raises an alert, even without such a leader. [s]"""

NOT_PROMOTED = (
    "its database has all payments, but does not become the primary, so the town has stopped: read"
    " logs/patroni.log there, and restart its ledger run"
)
STALE_PATRONI = "restarting Patroni; versions before 3.3.8 and 4.0.7 can miss a change of leader"
BRING_BACK = (
    "no other machine has all payments, so the town has stopped: bring this one back, and read"
    " logs/patroni.log there"
)
ALL_LACK = "no database has all acknowledged payments: restore the town from a backup"


class DatabaseTrouble(NamedTuple):
    name: str
    patience_s: float


LACKS_HEAD = DatabaseTrouble("lacks acknowledged transactions", 2.0)
IS_MISSING = DatabaseTrouble("is missing", 8.0)
IS_SILENT = DatabaseTrouble("is silent", 40.0)
IS_NOT_PROMOTED = DatabaseTrouble("is not promoted", 15.0)
"""The troubles of the primary. Patroni is quicker if it can solve the last three."""

FOLLOWS_ANOTHER = DatabaseTrouble("does not know the new primary", 6.0)
NOT_FOLLOWING = DatabaseTrouble("cannot follow the primary", 8.0)
NOT_RUNNING = DatabaseTrouble("does not start", 20.0)
"""The troubles of this machine's replica."""


class HeadKeeper:
    """Acts for one machine during a `with` block, and then closes its two connections.

    Args:
        while_stopped: Calls a function while this machine's Patroni is stopped.
        data: The node's data directory.
        clock: Returns the monotonic time. [s]
    """

    def __init__(
        self,
        etcd: Etcd,
        servers: DatabaseServers,
        copy: ReplicaCopy,
        *,
        while_stopped: Callable[[Callable[[], None]], None],
        data: Path,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._etcd = etcd
        self._servers = servers
        self._copy = copy
        self._own = servers.own
        self._while_stopped = while_stopped
        self._data = data
        self._clock = clock
        self._seen: dict[object, float] = {}
        self._seen_before: dict[object, float] = {}
        self._replayed: int | None = None
        self._next_copy_s = 0.0
        self._next_restart_s = 0.0
        self._candidates: dict[str, float] = {}  # Since when each has led without being promoted.
        self._restarted_for = ""  # The leader for whose sake the replica's Patroni was restarted.
        self._is_stopped = threading.Event()
        self.is_etcd_ready = False
        """Whether etcd names its real version. An earlier Patroni would use a wrong API forever."""
        self.knows_database = False
        """Whether etcd shows that the town has a database, so that Patroni creates none."""
        self.problems: dict[tuple[str, ...], str] = {}
        """Why the town stands still, by the members that a person must look after."""

    def __enter__(self) -> Self:
        threading.Thread(target=self._run, name="head keeper", daemon=True).start()
        return self

    def __exit__(self, *reason: object) -> None:
        self._is_stopped.set()

    def _run(self) -> None:
        with closing(self._etcd), closing(self._servers):
            repeat(self.look, POLL_INTERVAL_S, until=self._is_stopped)

    @property
    def awaits_promotion(self) -> bool:
        """Whether a new leader may still become the primary; if it does not, it is reported."""
        since_s = list(self._candidates.values())  # Another thread changes them.
        return bool(since_s) and self._clock() - min(since_s) < FAILED_LEADER_S

    def look(self) -> None:
        """Look at the town once, and act if it is time to.

        Raises:
            UnavailableError: etcd does not answer.
        """
        self._seen_before, self._seen = self._seen, {}
        head = LedgerHead.read(self._etcd)
        leader = self._etcd.get(LEADER)
        self.is_etcd_ready = self.is_etcd_ready or self._etcd.has_met_all()
        if not self.is_etcd_ready:
            members = self._servers.members
            started = self._etcd.started_members()
            self._report(tuple(sorted(set(members) - started)) or members, UNCOMPARED)
            return
        self.knows_database = bool(head.revision or self._etcd.get(INITIALIZE).value)
        if not head.revision:
            self._write_first_head(head, leader)
            return

        primary = self._servers.state(leader.value) if leader.value else None
        has_head = self._servers.has(leader.value, head) if primary else None
        if not (primary and primary.is_primary and has_head):
            self._find_primary(head, leader, has_head=has_head)
            return
        self.problems = {}
        self._candidates = {}
        self._next_restart_s = 0.0
        if leader.value == self._own:
            create_roles(self._servers)
        else:
            self._keep_following(leader.value, primary, head)

    def _find_primary(self, head: LedgerHead, leader: EtcdKey, *, has_head: bool | None) -> None:
        """Act in a town without a primary that has the head.

        Args:
            has_head: Whether the leader's database has it; None if that does not answer.
        """
        if has_head is None:
            trouble = IS_SILENT if leader.value else IS_MISSING
        else:
            trouble = IS_NOT_PROMOTED if has_head else LACKS_HEAD
        is_due = self._has_lasted((trouble, leader.value), trouble.patience_s)
        if has_head:
            self._candidates.setdefault(leader.value, self._clock())
        self._name_cause(head)

        if leader.value == self._own:
            if trouble is IS_NOT_PROMOTED and is_due and self._clock() >= self._next_restart_s:
                self._restart_patroni(f"this machine's database {trouble.name}")
        elif self._servers.has(self._own, head):
            # A leader that fails may also give up its key and take it again, time after time.
            last_s = max(self._candidates.values(), default=self._clock())
            if self._clock() - last_s >= FAILED_LEADER_S and self._own not in self._candidates:
                self._take_over(head, leader, IS_NOT_PROMOTED)
            elif is_due and trouble is not IS_NOT_PROMOTED:
                self._take_over(head, leader, trouble)

    def _restart_patroni(self, problem: str) -> None:
        warn(f"{problem}: {STALE_PATRONI}")
        self._while_stopped(lambda: None)
        self._next_restart_s = self._clock() + RESTART_S

    def _has_lasted(self, fact: object, patience_s: float) -> bool:
        """Record that a fact is true now; return whether every check for `patience_s` found it."""
        self._seen[fact] = self._seen_before.get(fact, self._clock())
        return self._clock() - self._seen[fact] >= patience_s

    def _report(self, members: tuple[str, ...], problem: str, *, after_s: float = ALERT_S) -> None:
        is_due = self._has_lasted((members, problem), after_s)
        self.problems = {members: problem} if is_due else {}

    def _take_over(self, head: LedgerHead, leader: EtcdKey, trouble: DatabaseTrouble) -> None:
        """Make this machine Patroni's leader, by writing the leader's key in etcd directly.

        Patroni's own election would not do, because it considers only the members that are listed
        in its `sync` key.

        `head` and `leader` may be seconds old, and a leader that fails keeps rewriting both. So
        their values are compared, not their revisions.
        """
        latest = LedgerHead.read(self._etcd)
        key = self._etcd.get(LEADER)
        if (latest.size, latest.digest, key.value) != (head.size, head.digest, leader.value):
            return
        member = self._etcd.get(f"{MEMBERS}/{self._own}")
        if not member.value:
            return
        is_leader = self._etcd.swap(
            LEADER, self._own, unchanged={LEADER: key.revision}, lease=member.lease
        )
        if is_leader:
            warn(f"the primary {trouble.name}: this machine's database takes over")

    def _name_cause(self, head: LedgerHead) -> None:
        """Report the machines because of which the town has no primary."""
        servers = self._servers
        is_long = self._has_lasted("no primary", NO_PRIMARY_S)
        failed = [e for e, at_s in self._candidates.items() if self._clock() - at_s >= UNPROMOTED_S]
        if not (failed or is_long) and servers.has(self._own, head):  # Lost machines answer slowly.
            self.problems = {}
            return
        answers = {member: servers.has(member, head) for member in servers.members}
        complete = [member for member, has in answers.items() if has]
        if complete:
            named = [each for each in complete if each in failed]
            if not named and is_long:
                named = complete
            self.problems = {tuple(named): NOT_PROMOTED} if named else {}
            return

        silent = tuple(
            member for member, has in answers.items() if has is None and not self._is_empty(member)
        )
        if silent:
            self._report(silent, BRING_BACK)
        else:
            self._report(self._servers.members, ALL_LACK)

    def _keep_following(self, leader: str, primary: ServerState, head: LedgerHead) -> None:
        if self._is_following(primary):
            self._next_copy_s = 0.0
            self._restarted_for = ""
            return
        own = self._servers.state(self._own)
        follows_another = own is not None and own.upstream not in {leader, None}
        if follows_another and self._restarted_for != leader:
            if self._has_lasted((FOLLOWS_ANOTHER, leader), FOLLOWS_ANOTHER.patience_s):
                self._restarted_for = leader  # If that does not help, a copy will.
                self._restart_patroni(f"this machine's replica {FOLLOWS_ANOTHER.name}")
            return
        end = self._servers.end(self._own)
        if end is None and self._is_empty(self._own):  # Patroni makes the first copy.
            return
        trouble = NOT_RUNNING if end is None else NOT_FOLLOWING
        is_due = self._has_lasted((trouble, leader, end), trouble.patience_s)
        if not is_due or self._clock() < self._next_copy_s:
            return

        warn(f"this machine's replica {trouble.name}: copying it again")
        try:
            self._copy.make(leader, head, is_urgent=not primary.replicas)
            self._adopt_copy(leader, end)
        except (UnavailableError, OSError) as error:
            warn(f"the replica was not replaced: {first_line(error)}")
        finally:
            self._next_copy_s = self._clock() + RESTART_S
            self._seen = {}
            self._copy.tidy()

    def _is_following(self, primary: ServerState) -> bool:
        """Return whether the replica is current or advances; a broken one may also connect."""
        replayed = primary.replicas.get(self._own)
        before = self._replayed
        if replayed is None:
            return False
        self._replayed = replayed
        return replayed == primary.position or replayed != before

    def _adopt_copy(self, leader: str, end: Boundary | None) -> None:
        """Replace this machine's database by the new copy of the primary's.

        Nothing is replaced if the primary has changed, or if the old database has advanced since
        the copy was begun. It might then have payments that the copy lacks.
        """

        def check_primary() -> ServerState:
            self._etcd.catch_up()
            head = LedgerHead.read(self._etcd)
            state = self._servers.state(leader)
            is_leader = self._etcd.get(LEADER).value == leader
            primary = state if state and state.is_primary else None
            if is_leader and primary and self._servers.has(leader, head):
                return primary
            raise UnavailableError("the primary has changed")

        def adopt() -> None:
            check_primary()
            self._copy.adopt()
            emit("the replica was replaced by its new copy")

        if self._is_following(check_primary()) or self._servers.end(self._own) not in {end, None}:
            raise UnavailableError("it follows again")
        self._while_stopped(adopt)

    def _write_first_head(self, absent: LedgerHead, leader: EtcdKey) -> None:
        servers = self._servers
        ends: dict[str, Boundary | None] = {}
        for member in servers.members:
            ends[member] = servers.end(member)
            if ends[member] is None and self._is_empty(member):
                ends[member] = Boundary(0, FIRST_DIGEST)
        is_new = not (has_ledger(self._data) or any(end and end.size for end in ends.values()))
        # An old database may still replay its own log, and a new one is not ready without a leader.
        states = [] if is_new else [servers.state(member) for member in servers.members]
        positions = tuple(each.position for each in states if each and not each.is_primary)
        is_settled = self._has_lasted((*ends.values(), *positions), 0 if is_new else 3)

        head, members, has_diverged = choose_first_head(ends, servers.has, is_new=is_new)
        if is_new and not leader.value:
            self._restart_founding()
        elif has_diverged:
            self._report(members, diverged_problem(ends), after_s=5)
        elif head is None:
            self._report(members, UNCOMPARED, after_s=ALERT_S)
        elif is_settled:
            HeadWriter(self._etcd, absent).write(*head)
            self.problems = {}
            if head.size:
                emit(f"the databases agree: the ledger has {head.size} transactions")

    def _restart_founding(self) -> None:
        """Let Patroni create the first database again, if a power cut has interrupted that."""
        claim = self._etcd.get(INITIALIZE)
        states = [self._member(each).get("state") for each in self._servers.members]
        if "initializing new cluster" not in states and self._has_lasted(claim, UNFINISHED_S):
            warn("the town's first start was interrupted: repeating it")

            def begin_again() -> None:
                self._copy.set_aside()
                self._etcd.delete(INITIALIZE, revision=claim.revision)

            self._while_stopped(begin_again)
            self._seen = {}

    def _is_empty(self, member: str) -> bool:
        """Return whether a member's Patroni runs, and has no database yet."""
        return self._member(member).get("role") == "uninitialized"

    def _member(self, member: str) -> dict[str, object]:
        return dict(json.loads(self._etcd.get(f"{MEMBERS}/{member}").value or "{}"))
