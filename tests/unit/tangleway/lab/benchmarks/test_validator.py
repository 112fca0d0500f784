"""The validator's benchmark measures what it says, on a workload that is all accepted."""

import pytest

from ledger_core import PlainLedger, Records, Verdict, apply_one, parse_records
from tangleway.lab.benchmarks.building_blocks import PEER
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.validator import INDEPENDENT, UNSIGNED, run, run_rules
from tangleway.lab.benchmarks.workload import AT_US, BusyTown


@pytest.mark.heavy
def test_every_result_is_positive_and_compared_with_a_baseline(monkeypatch) -> None:
    monkeypatch.setattr("tangleway.lab.benchmarks.validator.SECONDS_QUICK", 0)  # one attempt each
    steps = []
    options = Options(runs=2, is_quick=True, progress=lambda *step: steps.append(step))
    results = run(options, size=32)
    assert (steps[0], steps[-1]) == ((0, 2, "signing transactions"), (2, 2, "done"))
    assert (1, 2, "validator.rules") in steps
    assert [result.name for result in results] == [
        "validator.signed",
        "validator.rules",
        "validator.contended",
        "rules.reference",
    ]
    for result in results:
        assert result.runs == 2
        assert 0 < result.min <= result.median <= result.max
        assert result.peer is not None
        assert result.ratio is not None
        assert result.ratio > 0
    beside = [result.peer.name for result in results if result.peer is not None]
    assert beside == [PEER, UNSIGNED, INDEPENDENT, PEER]


@pytest.mark.heavy
def test_reference_ledger_rules_run_within_a_factor_of_20_of_a_bare_signature_check() -> None:
    [result] = run_rules(Options(runs=2, is_quick=True))
    assert result.name == "rules.reference"
    assert result.ratio is not None
    assert 0.05 < result.ratio < 20


def test_generated_workload_is_deterministic() -> None:
    assert BusyTown(5).independent(8).tobytes() == BusyTown(5).independent(8).tobytes()
    assert parse_records(BusyTown(3).contended(4).tobytes()).shape == (4,)


def _refusals(town: BusyTown, records: Records) -> list[Verdict]:
    state = PlainLedger(town.genesis)
    verdicts = [apply_one(state, record, AT_US) for record in [*town.funding(), *records]]
    return [verdict for verdict in verdicts if verdict != Verdict.ACCEPTED]


def test_independent_and_contended_workloads_are_fully_accepted() -> None:
    town, hub_town = BusyTown(20), BusyTown(20)
    assert _refusals(town, town.independent(64)) == []
    contended = hub_town.contended(64)
    assert _refusals(hub_town, contended) == []
    assert not hub_town.ledger().apply(contended, at=AT_US).any()


def test_hub_account_in_the_contended_workload_spends_only_what_it_just_received() -> None:
    """The hub has no account before its first income, and is empty after every payment."""
    town = BusyTown(20)
    contended = town.contended(8)
    ledger = town.ledger()
    assert ledger.apply(contended[1:2], at=AT_US).tolist() == [Verdict.UNKNOWN_ISSUER]
    assert ledger.apply(contended, at=AT_US).tolist() == [Verdict.ACCEPTED] * 8
    assert ledger.balance(contended[1]["issuer"].tobytes()) == 0
