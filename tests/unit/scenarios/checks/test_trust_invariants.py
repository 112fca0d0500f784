"""The checks of a scenario with operators: what holds is said, and each planted fault is found."""

from dataclasses import replace
from typing import Any

import pytest

from scenarios.checks.finality import FinalityDelay
from scenarios.checks.trust_evidence import JudgedStore, ReceiptTrial, TrustEvidence
from scenarios.checks.trust_invariants import TRUST_CHECKS, check_trust
from scenarios.run.event_log import Alarm, Outage

SECOND_US = 1_000_000
ROOT = "ab" * 32

ALARM = Alarm(by="node", about="toll", position=6, reason="another tree", count=4)


def books(name: str, **more: Any) -> JudgedStore:
    """Return a party's sound books."""
    fields: dict[str, Any] = {
        "name": name,
        "is_right": True,
        "reason": "9 transactions are right",
        "root": ROOT,
        "signed_size": 0 if name == "node" else 9,
    }
    return JudgedStore(**(fields | more))


@pytest.fixture
def evidence() -> TrustEvidence:
    """Return what a run leaves in which the operator was killed and the toll operator lied."""
    return TrustEvidence(
        quorum=3,
        within_s=5.0,
        size=9,
        final_size=9,
        root=ROOT,
        signers=("city", "operator", "auditor"),
        signed_last={"city": 9, "operator": 9, "auditor": 9, "toll": 5},
        waits=tuple(FinalityDelay(place, place * SECOND_US, SECOND_US // 10) for place in range(9)),
        books=(
            books("node"),
            books("city"),
            books("operator"),
            books("toll", lies=True, signed_size=5),
            books("auditor"),
        ),
        outages=(
            Outage(name="operator", from_us=2 * SECOND_US, until_us=4 * SECOND_US, wanted=True),
        ),
        lies_from_us={"toll": 6 * SECOND_US},
        alarms=(ALARM,),
        receipt=ReceiptTrial(
            transaction="cd" * 32,
            proved=True,
            reason="the record stands at position 8",
            altered_refused=True,
        ),
    )


def test_healthy_run_passes_every_trust_check(evidence: TrustEvidence) -> None:
    """Each check reports what it has seen."""
    findings = {finding.name: finding for finding in check_trust(evidence)}
    assert list(findings) == [check.__name__ for check in TRUST_CHECKS]
    assert [finding.detail for finding in findings.values() if not finding.ok] == []
    went_on = findings["finality_went_on"].detail
    assert "all 9 transactions are final, in 0.10 s (median, 0.10 s at most)" in went_on
    assert "2 while operator was offline; 3 while toll lied" in went_on
    assert "city, operator and auditor" in findings["final_is_true"].detail
    assert "4 false signatures by toll refused" in findings["lies_are_refused"].detail
    assert "operator restarted and caught up" in findings["validators_caught_up"].detail


def test_finality_check_passes_as_untested_if_nobody_paid_during_a_validators_outage(
    evidence: TrustEvidence,
) -> None:
    """That can happen on a busy machine."""
    late = replace(evidence, waits=(FinalityDelay(5, 5 * SECOND_US, 10),))
    found = {finding.name: finding for finding in check_trust(late)}["finality_went_on"]
    assert found.ok
    assert "not tested while operator was offline: there were no payments then" in found.detail


def test_lying_validator_check_passes_as_untested_if_the_run_ended_before_the_lie(
    evidence: TrustEvidence,
) -> None:
    early = replace(evidence, alarms=(), lies_from_us={})
    found = {finding.name: finding for finding in check_trust(early)}["lies_are_refused"]
    assert found.ok
    assert "not tested: the run ended before toll signed a false ledger" in found.detail


def spoilt(evidence: TrustEvidence, name: str, **more: Any) -> TrustEvidence:
    """Return the evidence with one party's books changed."""
    changed = tuple(replace(one, **more) if one.name == name else one for one in evidence.books)
    return replace(evidence, books=changed)


PLANTED: list[tuple[str, str, dict[str, Any]]] = [
    ("finality_went_on", "only 7 of 9 transactions became final: 3 validators", {"final_size": 7}),
    ("finality_went_on", "no quorum", {"faults": ("no quorum",)}),
    (
        "finality_went_on",
        "transaction 8 waited 6.0 s for its quorum, more than 5 s",
        {
            "waits": (
                FinalityDelay(3, 3 * SECOND_US, 10),
                FinalityDelay(8, 8 * SECOND_US, 6 * SECOND_US),
            )
        },
    ),
    (
        "finality_went_on",
        "transactions were accepted while operator was offline, but none became final",
        {"waits": (FinalityDelay(3, 3 * SECOND_US, 2 * SECOND_US),)},
    ),
    ("lies_are_refused", "toll was set to sign a false ledger, but no alarm", {"alarms": ()}),
    (
        "lies_are_refused",
        "toll signed a false ledger of 6 transactions, but its signature is on a later",
        {"signed_last": {"toll": 8}},
    ),
    (
        "lies_are_refused",
        "city raised an alarm about node, which was honest: another root",
        {"alarms": (ALARM, Alarm(by="city", about="node", position=7, reason="another root"))},
    ),
]


@pytest.mark.parametrize(("check", "words", "change"), PLANTED)
def test_each_planted_fault_is_found_and_named_by_its_check(
    evidence: TrustEvidence, check: str, words: str, change: dict[str, Any]
) -> None:
    broken = [one for one in check_trust(replace(evidence, **change)) if not one.ok]
    assert check in [finding.name for finding in broken]
    assert any(words in finding.detail for finding in broken)


def test_several_outages_of_one_validator_are_evaluated_together(evidence: TrustEvidence) -> None:
    """The second outage alone is too brief for any transaction."""
    brief = Outage(name="operator", from_us=100, until_us=200, wanted=True)
    twice = replace(evidence, outages=(*evidence.outages, brief))
    [went_on, *_] = check_trust(twice)
    assert went_on.ok
    assert "2 while operator was offline, 2 times" in went_on.detail
    [alone, *_] = check_trust(replace(evidence, outages=(brief,)))
    assert "not tested while operator was offline" in alone.detail


@pytest.mark.parametrize(
    ("check", "words", "name", "change"),
    [
        ("final_is_true", "the first 9 transactions of city differ", "city", {"root": "00" * 32}),
        ("final_is_true", "auditor has fewer than 9", "auditor", {"root": ""}),
        ("stores_pass_audit", "node: bit", "node", {"is_right": False, "reason": "bit"}),
        ("validators_caught_up", "operator has cosigned 4 of 9", "operator", {"signed_size": 4}),
    ],
)
def test_faulty_store_fails_only_the_matching_check_and_names_its_owner(
    evidence: TrustEvidence, check: str, words: str, name: str, change: dict[str, Any]
) -> None:
    [broken] = [one for one in check_trust(spoilt(evidence, name, **change)) if not one.ok]
    assert broken.name == check
    assert words in broken.detail


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"proved": False, "reason": "no quorum"}, "cdcdcdcd is invalid: no quorum"),
        (
            {"altered_refused": False},
            "the receipt of cdcdcdcd is valid although one bit was changed",
        ),
    ],
)
def test_run_fails_if_a_receipt_is_invalid_or_an_altered_one_is_accepted(
    evidence: TrustEvidence, change: dict[str, Any], words: str
) -> None:
    assert evidence.receipt is not None
    trial = replace(evidence.receipt, **change)
    [broken] = [one for one in check_trust(replace(evidence, receipt=trial)) if not one.ok]
    assert broken.name == "receipt_proves"
    assert words in broken.detail


def test_node_downtime_is_not_counted_as_finality_delay(evidence: TrustEvidence) -> None:
    long = (*evidence.waits, FinalityDelay(8, 8 * SECOND_US, 6 * SECOND_US))
    offline = Outage(name="node", from_us=8 * SECOND_US, until_us=10 * SECOND_US)
    late = replace(evidence, waits=long)
    assert not check_trust(late)[0].ok
    assert check_trust(replace(late, outages=(*evidence.outages, offline)))[0].ok


def test_time_without_an_honest_quorum_is_not_counted_as_finality_delay(
    evidence: TrustEvidence,
) -> None:
    long = (*evidence.waits, FinalityDelay(8, 8 * SECOND_US, 7 * SECOND_US))
    offline = Outage(name="city", from_us=9 * SECOND_US, until_us=14 * SECOND_US)
    both = replace(evidence, waits=long, outages=(*evidence.outages, offline))
    assert check_trust(both)[0].ok
    assert not check_trust(replace(both, lies_from_us={"toll": 13 * SECOND_US}))[0].ok


def test_unplanned_validator_outage_without_traffic_passes(evidence: TrustEvidence) -> None:
    killed = Outage(name="city", from_us=100 * SECOND_US, until_us=101 * SECOND_US)
    assert check_trust(replace(evidence, outages=(*evidence.outages, killed)))[0].ok


def test_run_without_payments_or_dishonest_validators_passes_all_checks(
    evidence: TrustEvidence,
) -> None:
    quiet = replace(evidence, receipt=None, alarms=(), lies_from_us={})
    honest = spoilt(quiet, "toll", lies=False, signed_size=9)
    findings = {finding.name: finding for finding in check_trust(honest)}
    assert all(finding.ok for finding in findings.values())
    assert findings["receipt_proves"].detail == "nothing was paid"
    assert findings["lies_are_refused"].detail == "no lies, no alarms"
