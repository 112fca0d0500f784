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
def test_kills_lose_nothing(tmp_path: Path, rounds: int, validators: int, engine: str) -> None:
    """Node and validator are killed and come back, and everything that was told is still true."""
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


def test_the_short_seed_is_worth_it() -> None:
    """The few rounds kill the node and a validator, and wait for no index."""
    kills = list(islice(planned_kills(SHORT_SEED, ["city", "operator"]), ROUNDS))
    assert len({kill.victim == "node" for kill in kills}) == 2
    assert len({kill.moment for kill in kills} - {Moment.INDEX}) == ROUNDS
