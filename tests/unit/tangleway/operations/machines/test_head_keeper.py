"""What a machine does about the ledger's head, second by second, without real servers."""

import json
import threading
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from tangleway.node.errors import StoreUnavailableError
from tangleway.node.log import FIRST_DIGEST
from tangleway.node.store import EtcdKey, HeadWriter, LedgerHead, claim_head
from tangleway.node.store.head import HEAD
from tangleway.operations.machines import first_head, head_keeper, promotion_gate
from tangleway.operations.machines.database_programs import version_warning
from tangleway.operations.machines.database_servers import Boundary, DatabaseServers, ServerState
from tangleway.operations.machines.head_keeper import INITIALIZE, LEADER, MEMBERS, HeadKeeper
from tangleway.operations.machines.repeating import repeat

A, B, C = "machine-1", "machine-2", "machine-3"

DIVERGED = (
    "their databases contain different transactions (machine-1 has 2, machine-2 has 4, machine-3"
    " has 3), so the town has stopped: move database/postgresql away on each machine whose history"
    " shall not count"
)


def end_of(log):
    """A log is a text with a letter for each transaction, and is its own digest."""
    return Boundary(len(log), log.encode() or FIRST_DIGEST)


class Keys:
    def __init__(self):
        self._keys, self._revision = {}, 0

    def get(self, key):
        return self._keys.get(key, EtcdKey("", 0, 0))

    def swap(self, key, value, *, unchanged, lease=0):
        if any(self.get(each).revision != revision for each, revision in unchanged.items()):
            return 0
        self._revision += 1
        self._keys[key] = EtcdKey(value, self._revision, lease)
        return self._revision

    def put(self, key, value):
        self.swap(key, value, unchanged={})

    def delete(self, key, *, revision):
        assert self._keys.pop(key).revision == revision

    def has_met_all(self):
        return True

    def catch_up(self):
        pass


@dataclass
class Town:
    """Machine 3's view. It also stands in for the copy of its replica, and notes what happens."""

    logs: dict[str, str]
    primary: str = ""
    replicas: dict[str, int] = field(default_factory=dict)
    events: list[str] = field(default_factory=list)
    during_copy: object = lambda: None
    is_promoted: bool = True
    upstream: str | None = None
    restarts_s: list[int] = field(default_factory=list)
    now_s = 0
    own, members, has = C, (A, B, C), DatabaseServers.has

    def state(self, member):
        is_primary = member == self.primary and self.is_promoted
        state = ServerState(is_primary, 9, self.replicas, self.upstream)
        return state if member in self.logs else None

    def while_stopped(self, action):
        self.restarts_s.append(self.now_s)
        action()

    def end(self, member, *, limit=None):
        return end_of(self.logs[member][:limit]) if member in self.logs else None

    def make(self, primary, head, *, is_urgent):
        self.events.append("copy")
        self.during_copy()

    def adopt(self):
        self.events.append("adopt")

    def set_aside(self):
        self.events.append("set aside")

    def tidy(self):
        pass


@pytest.fixture
def play(tmp_path):
    """Return a function that lets a keeper look at a town for some seconds."""

    def run(town, seconds, *, head=None, empty=(), keys=None):
        keys = keys or Keys()
        for member in town.members:
            role = "uninitialized" if member in empty else "replica"
            keys.put(f"{MEMBERS}/{member}", json.dumps({"role": role}))
        if town.primary:
            keys.put(LEADER, town.primary)
        if head is not None:
            HeadWriter(keys, LedgerHead.read(keys)).write(*end_of(head))
        keeper = HeadKeeper(
            keys,
            town,
            town,
            while_stopped=town.while_stopped,
            data=tmp_path,
            clock=lambda: town.now_s,
        )
        for town.now_s in range(seconds):
            keeper.look()
        found = LedgerHead.read(keys)
        head = (found.size, found.digest) if found.revision else None
        return SimpleNamespace(leader=keys.get(LEADER).value, head=head, problems=keeper.problems)

    return run


@pytest.mark.parametrize(
    ("logs", "primary", "patience_s"),
    [
        ({A: "ab", C: "abc"}, A, 2),
        ({A: "abx", C: "abc"}, A, 2),
        ({C: "abc"}, "", 8),
        ({C: "abcd"}, A, 40),
    ],
)
def test_up_to_date_database_replaces_a_primary_that_lacks_acknowledged_transactions(
    play, logs, primary, patience_s
):
    assert play(Town(logs, primary), patience_s, head="abc").leader == primary
    town = Town(logs, primary)
    assert play(town, patience_s + 1, head="abc").leader == C
    assert town.events == []


def test_leader_stuck_before_promotion_restarts_patroni_and_is_reported(play):
    logs = {B: "abc", C: "abc"}
    assert play(Town(logs, C, is_promoted=False), 30, head="abc").problems == {}
    town = Town(logs, C, is_promoted=False)
    assert play(town, 120, head="abc").problems == {(C,): head_keeper.NOT_PROMOTED}
    assert (town.restarts_s, town.events) == ([15, 60, 105], [])


@pytest.mark.parametrize(("own", "leader"), [("abc", C), ("ab", B)])
def test_only_an_up_to_date_database_replaces_a_leader_stuck_before_promotion(play, own, leader):
    town = Town({B: "abc", C: own}, B, is_promoted=False)
    assert play(town, 45, head="abc").leader == B
    found = play(town, 46, head="abc")
    assert (found.leader, found.problems) == (leader, {(B,): head_keeper.NOT_PROMOTED})
    assert town.restarts_s == []


class BusyTown(Town):
    """Something happens while the keeper waits for the answer of machine 1, which is lost."""

    meanwhile = None

    def end(self, member, *, limit=None):
        if member == A:
            self.meanwhile()
        return super().end(member, limit=limit)


@pytest.mark.parametrize("takes_key_again", [False, True])
def test_leader_that_keeps_failing_its_promotion_is_replaced(play, takes_key_again):
    keys, town = Keys(), BusyTown({B: "abc", C: "abc"}, B, is_promoted=False)

    def try_again():
        assert promotion_gate.may_promote(keys, Town(town.logs))
        if takes_key_again:
            keys.put(LEADER, B)

    town.meanwhile = try_again
    assert play(town, 46, head="abc", keys=keys).leader == C


def test_a_primary_that_has_just_stored_a_payment_is_not_replaced(play):
    keys, town = Keys(), BusyTown({B: "abc", C: "abc"}, B, is_promoted=False)

    def pay():
        if town.now_s == 45:
            HeadWriter(keys, LedgerHead.read(keys)).write(*end_of("abcd"))

    town.meanwhile = pay
    assert play(town, 46, head="abc", keys=keys).leader == B


def test_up_to_date_database_that_never_becomes_leader_is_reported(play):
    found = play(Town({B: "abc", C: "ab"}), 101, head="abc")
    assert found.problems == {(B,): head_keeper.NOT_PROMOTED}


@pytest.mark.parametrize(("upstream", "restarts_s"), [(B, [6, 15]), ("", [6, 15]), (A, [8])])
def test_stuck_replica_gets_patroni_restarted_before_its_database_is_cloned_again(
    play, upstream, restarts_s
):
    town = Town({A: "abc", C: "abc"}, A, upstream=upstream)
    play(town, 50, head="abc")
    assert (town.restarts_s, town.events) == (restarts_s, ["copy", "adopt"])


@pytest.mark.parametrize(
    ("logs", "problems"),
    [
        ({A: "ab", C: "a"}, {(B,): head_keeper.BRING_BACK}),
        ({A: "ab", B: "abx", C: "a"}, {(A, B, C): head_keeper.ALL_LACK}),
        ({A: "ab", B: "abc", C: "a"}, {}),
    ],
)
def test_outdated_database_waits_and_reports_which_machine_to_bring_back(play, logs, problems):
    town = Town(logs, A)
    found = play(town, 90, head="abc")
    assert (found.leader, found.problems, town.events) == (A, problems, [])


@pytest.mark.parametrize(
    ("own", "replicas", "events"),
    [
        ("abc", {C: 9}, []),
        ("abx", {}, ["copy", "adopt"]),
        ("abx", {C: 5}, ["copy", "adopt"]),  # It connects, but replays nothing.
        (None, {}, ["copy", "adopt"]),
    ],
)
def test_replica_that_cannot_replicate_is_recloned_once(play, own, replicas, events):
    town = Town({A: "abc"} | ({C: own} if own else {}), A, replicas)
    play(town, 50, head="abc")
    assert town.events == events


@pytest.mark.parametrize(
    "mishap",
    [
        lambda town: town.logs.pop(A),
        lambda town: town.logs.update({A: "ab"}),
        lambda town: town.logs.update({C: "abcd"}),
        lambda town: town.replicas.update({C: 9}),
    ],
)
def test_replica_does_not_switch_to_its_new_clone_if_the_cluster_changed_while_cloning(
    play, mishap
):
    town = Town({A: "abc", C: "abc"}, A)
    town.during_copy = lambda: mishap(town)
    play(town, 12, head="abc")
    assert town.events == ["copy"]


@pytest.mark.parametrize(
    ("logs", "empty", "head", "problems"),
    [
        ({A: "ab", B: "abcd", C: "abc"}, (), "abcd", {}),
        ({A: "ab", C: "abc"}, (), None, {(B,): first_head.UNCOMPARED}),
        ({A: "ab", B: "abcd", C: "abx"}, (), None, {(B, C): DIVERGED}),
        ({A: "ab", B: "abcd"}, (C,), "abcd", {}),  # as the remedy says
    ],
)
def test_upgraded_cluster_compares_all_three_databases_to_find_the_latest_ledger_entry(
    play, logs, empty, head, problems
):
    town = Town(logs)
    found = play(town, 100, empty=empty)
    assert found.head == (head and end_of(head))
    assert (found.problems, town.events) == (problems, [])


def test_machine_that_never_joined_etcd_is_reported(play):
    keys = Keys()
    keys.has_met_all, keys.started_members = lambda: False, lambda: {A, C}
    assert play(Town({}), 60, keys=keys).problems == {(B,): first_head.UNCOMPARED}


def test_only_a_new_cluster_records_its_latest_ledger_entry_while_a_database_is_offline(
    play, tmp_path
):
    assert play(Town({A: ""}, A), 1).head is None
    assert play(Town({A: ""}, A), 1, empty=[C]).head == end_of("")
    (tmp_path / "store.url").touch()
    assert play(Town({A: ""}, A), 30, empty=[C]).head is None


@pytest.mark.parametrize(("has_served", "events"), [(False, ["set aside"]), (True, [])])
def test_interrupted_cluster_bootstrap_is_reset_only_if_the_node_never_served(
    play, tmp_path, has_served, events
):
    keys, town = Keys(), Town({})
    keys.put(INITIALIZE, "")
    if has_served:
        (tmp_path / "store.url").touch()
    play(town, 50, keys=keys, empty=(A, B))
    assert town.events == events
    assert bool(keys.get(INITIALIZE).revision) == has_served


def test_guard_loop_survives_any_error_and_logs_an_unexpected_one_once(capsys):
    errors, stopped = [OSError("offline"), KeyError("odd"), KeyError("odd")], threading.Event()

    def step():
        if errors:
            raise errors.pop()
        stopped.set()

    repeat(step, 0, until=stopped)
    [line] = capsys.readouterr().out.splitlines()
    assert "KeyError('odd')" in line


def log_of(text):
    return SimpleNamespace(
        refresh=lambda: None,
        digest_before=lambda size: end_of(text[:size]).digest,
        **end_of(text)._asdict(),
    )


def test_takeover_needs_all_acknowledged_commits_keeps_later_ones_and_fences_the_old_node():
    keys = Keys()
    with pytest.raises(StoreUnavailableError, match="has not compared"):
        claim_head(keys, log_of("ab"), place="one")
    former = HeadWriter(keys, LedgerHead.read(keys))
    former.write(*end_of("ab"))
    for lacking in ("a", "axc"):
        with pytest.raises(StoreUnavailableError, match="lacks acknowledged"):
            claim_head(keys, log_of(lacking), place="one")

    claim_head(keys, log_of("abc"), place="one")
    with pytest.raises(StoreUnavailableError, match="has taken over"):
        former.write(*end_of("abx"))
    assert LedgerHead.read(keys)[:2] == end_of("abc")


@pytest.mark.parametrize(("own", "may"), [("ab", False), ("abx", False), ("abcd", True)])
def test_only_a_database_with_all_acknowledged_transactions_is_promoted(monkeypatch, own, may):
    monkeypatch.setattr(promotion_gate, "REPLAY_S", 0.05)
    monkeypatch.setattr(promotion_gate, "POLL_INTERVAL_S", 0.05)
    keys, town = Keys(), Town({C: own})
    assert not promotion_gate.may_promote(keys, town)
    HeadWriter(keys, LedgerHead.read(keys)).write(*end_of("abc"))
    before = keys.get(HEAD)
    assert promotion_gate.may_promote(keys, town) == may
    assert (keys.get(HEAD) != before) == may  # The former node can no longer write.


@pytest.mark.parametrize(
    ("name", "said", "needed"),
    [
        ("etcd", "etcd Version: 3.4.16\nGo Version: go1.15.8", "3.4.23"),
        ("etcd", "etcd Version: 3.4.23\nGo Version: go1.19.8", ""),
        ("etcd", "etcd Version: 3.5.5", "3.5.6"),
        ("etcd", "etcd Version: 3.5.16", ""),
        ("patroni", "patroni 2.1.7", "3.0.2"),
        ("patroni", "patroni 3.0.2", ""),
        ("patroni", "", ""),
    ],
)
def test_outdated_etcd_or_patroni_version_gets_a_warning(name, said, needed):
    warning = version_warning(name, said)
    assert f"install {needed} or later" in warning if needed else not warning
