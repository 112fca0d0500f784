"""Peers do the work that they are measured by, and one that is not installed is left out."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.peers import AbsentError, PeerSystem, postgresql, run
from tangleway.lab.benchmarks.peers.anvil import Anvil
from tangleway.lab.benchmarks.peers.comparing import OURS
from tangleway.lab.benchmarks.peers.contract import Paying, program
from tangleway.lab.benchmarks.peers.node_on_postgresql import NodeOnPostgresql
from tangleway.lab.benchmarks.peers.payments import check_signature, payments
from tangleway.lab.benchmarks.peers.postgresql import Postgresql, SignedPostgresql
from tangleway.lab.benchmarks.peers.redis import Redis
from tangleway.lab.benchmarks.peers.sqlite import Sqlite
from tangleway.lab.benchmarks.traffic import ACCOUNTS, Traffic


class Absent:
    """Be installed nowhere."""

    name = "absent"

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        raise AbsentError("it is not installed")
        yield float


def test_payments_given_to_comparison_systems_are_sequenced_and_validly_signed() -> None:
    given = list(payments(Traffic(), ACCOUNTS + 2))
    assert [one.payer for one in given] == [*range(ACCOUNTS), 0, 1]
    assert [one.sequence for one in given[-3:]] == [0, 1, 1]
    check_signature(given[-1])


@pytest.mark.slow
@pytest.mark.parametrize(
    "peer",
    [NodeOnPostgresql(), Postgresql(), SignedPostgresql(), Sqlite(), Redis(), Anvil()],
    ids=lambda one: one.name,
)
def test_each_installed_comparison_system_processes_payments(
    peer: PeerSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgresql, "PAYMENTS_EACH", 8)
    try:
        # Not pytest's folder: a server that root may not run has to come through.
        with tempfile.TemporaryDirectory() as name, peer.running(Path(name)) as pay:
            assert pay(0.1) > 0
    except AbsentError as error:
        pytest.skip(f"{peer.name}: {error}")


@pytest.mark.slow
def test_benchmark_compares_each_system_with_our_node_and_skips_missing_ones(
    tmp_path: Path,
) -> None:
    received: list[str] = []
    options = Options(
        runs=1,
        is_quick=True,
        engine="sodium",
        folder=tmp_path,
        progress=lambda done, total, what: received.append(what),
    )
    [result] = run(options, peers=[Absent(), Sqlite()])
    assert result.name == "peers.sqlite"
    assert result.peer is not None
    assert result.peer.name == OURS
    assert "absent is left out: it is not installed" in received
    assert list(tmp_path.iterdir()) == []


def test_program_lookup_searches_extra_folders_and_raises_if_not_installed(tmp_path: Path) -> None:
    """A program is looked for in the path, then where distributions hide it."""
    hidden = tmp_path / "9" / "tangleway-nothing"
    hidden.parent.mkdir()
    hidden.touch()
    pattern = str(tmp_path / "*").removeprefix("/")
    assert program("tangleway-nothing", folders=(pattern,)) == str(hidden)
    with pytest.raises(AbsentError, match="tangleway-nothing is not installed"):
        program("tangleway-nothing")
