"""Crash safety, tried on real processes: nothing is lost, nothing stands twice."""

from itertools import islice
from pathlib import Path

import pytest

from tangleway.lab.benchmarks.crash import run
from tangleway.lab.benchmarks.crash.kills import Moment, planned_kills
from tangleway.lab.benchmarks.crash.trial import VALIDATORS
from tests.support.shares import slow_after

SHORT_SEED = 59
"""A seed whose first rounds kill both sides in the middle of something else each."""

ROUNDS = 2


@pytest.mark.timeout(1_800)
@pytest.mark.parametrize(
    ("rounds", "validators", "engine"), slow_after(1, [(ROUNDS, 2, "sodium"), (30, 3, "auto")])
)
def test_killing_node_and_validators_loses_no_acknowledged_transaction(
    tmp_path: Path, rounds: int, validators: int, engine: str
) -> None:
    received = []
    report = run(
        rounds=rounds,
        seed=SHORT_SEED,
        validators=validators,
        engine=engine,
        folder=tmp_path / "kept",
        progress=lambda *step: received.append(step),
    )
    assert report.findings == []
    assert (report.ok, report.rounds) == (True, rounds)
    assert sum(sum(moments.values()) for moments in report.kills.values()) == rounds
    assert report.audited == ["node", *VALIDATORS[:validators]]
    assert report.records > rounds
    assert report.signatures >= 3 * rounds, "the node and two validators, in each round"
    assert report.data == str(tmp_path / "kept")
    assert received[-1] == (rounds, rounds, "done")


def test_seed_of_the_short_crash_test_kills_both_node_and_validator() -> None:
    """Each round has a different moment, and none waits for the index."""
    kills = list(islice(planned_kills(SHORT_SEED, ["city", "operator"]), ROUNDS))
    assert len({kill.victim == "node" for kill in kills}) == 2
    assert len({kill.moment for kill in kills} - {Moment.INDEX}) == ROUNDS
