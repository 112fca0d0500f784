"""Crash safety, tried on real processes: nothing is lost, nothing stands twice."""

from itertools import islice
from pathlib import Path

import pytest

from tangleway.lab.benchmarks.crash import run
from tangleway.lab.benchmarks.crash.kills import Moment, planned_kills

SHORT_SEED = 59
"""A seed whose first rounds kill both sides in the middle of something else each."""

ROUNDS = 2


def test_a_few_rounds(tmp_path: Path) -> None:
    """Node and validator are killed and come back, and everything that was told is still true."""
    received = []
    report = run(
        rounds=ROUNDS,
        seed=SHORT_SEED,
        validators=2,
        engine="sodium",
        folder=tmp_path / "kept",
        progress=lambda *step: received.append(step),
    )
    assert report.findings == []
    assert (report.ok, report.rounds) == (True, ROUNDS)
    assert sum(sum(moments.values()) for moments in report.kills.values()) == ROUNDS
    assert report.audited == ["node", "city", "operator"]
    assert report.records > ROUNDS
    assert report.signatures >= 3 * ROUNDS, "the node and both validators, in each round"
    assert report.data == str(tmp_path / "kept")
    assert received[-1] == (ROUNDS, ROUNDS, "done")


def test_the_short_seed_is_worth_it() -> None:
    """The few rounds kill the node and a validator, and wait for no index."""
    kills = list(islice(planned_kills(SHORT_SEED, ["city", "operator"]), ROUNDS))
    assert len({kill.victim == "node" for kill in kills}) == 2
    assert len({kill.moment for kill in kills} - {Moment.INDEX}) == ROUNDS


@pytest.mark.slow
@pytest.mark.timeout(7_200)
def test_hundreds_of_rounds() -> None:
    """Two hundred kills of a ledger under load leave nothing to be found."""
    report = run(rounds=200, seed=1)
    assert report.findings == []
    assert report.rounds == 200
