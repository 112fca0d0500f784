"""The invariants of a scenario with validators, as pure checks of what the run has left behind.

A result lists them after the invariants of every scenario, in the order of `TRUST_CHECKS`.

A record is *final* once a quorum of validators has signed a checkpoint that contains it. A
validator *lies* if it signs a false checkpoint. `evidence.books` describes the stored ledger of
each validator and of the node.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise
from statistics import median
from typing import TypeAlias

from ledger_core.units import US_PER_S
from scenarios.checks.finality import FinalityDelay
from scenarios.checks.invariants import Finding, counted, finding_of
from scenarios.checks.trust_evidence import TrustEvidence
from scenarios.schema.node_names import NODE

TrustCheck: TypeAlias = Callable[[TrustEvidence], Finding]
"""A function that checks one invariant."""


def finality_went_on(evidence: TrustEvidence) -> Finding:
    """Check that every transaction became final in time, despite offline or lying validators."""
    faults = list(evidence.faults)
    if evidence.final_size < evidence.size:
        faults.append(
            f"only {evidence.final_size} of {evidence.size} transactions became final:"
            f" {evidence.quorum} validators must sign, so check that enough of them run"
        )
    faults += [
        f"transaction {wait.position} waited {wait.wait_us / US_PER_S:.1f} s for its quorum, more"
        f" than {evidence.within_s:g} s"
        for wait in evidence.waits
        if wait.wait_us - _time_without_quorum_us(evidence, wait) > evidence.within_s * US_PER_S
    ]

    meanwhile = []
    for disturbance, accepted, final in _count_during_disturbances(evidence):
        meanwhile.append(
            f"{final} while {disturbance}"
            if accepted
            else f"not tested while {disturbance}: there were no payments then"
        )
        if accepted and not final:
            faults.append(f"transactions were accepted while {disturbance}, but none became final")

    figures = ""
    if waits_s := [wait.wait_us / US_PER_S for wait in evidence.waits]:
        figures = f", in {median(waits_s):.2f} s (median, {max(waits_s):.2f} s at most)"
    return finding_of(
        "finality_went_on",
        faults,
        f"all {evidence.size} transactions are final{figures}"
        + "".join(f"; {disturbance}" for disturbance in meanwhile),
    )


def final_is_true(evidence: TrustEvidence) -> Finding:
    """Check that each validator's tree has the root of the final checkpoint."""
    faults = [
        f"the first {evidence.final_size} transactions of {books.name} differ from the final ones"
        if books.root
        else f"{books.name} has fewer than {evidence.final_size} transactions"
        for books in evidence.books
        if books.root != evidence.root
    ]
    return finding_of(
        "final_is_true",
        faults,
        f"{counted(evidence.books, 'store')} agree on {evidence.final_size} transactions, signed by"
        f" {_join_names(evidence.signers)}",
    )


def lies_are_refused(evidence: TrustEvidence) -> Finding:
    """Check that every cheating validator caused an alarm, and no honest validator did.

    After the first alarm about a validator, final checkpoints must not have its signature. Some
    validators would have cheated only after the end of the scenario. These are not tested.
    """
    chosen = {books.name for books in evidence.books if books.lies}
    # Of those that the scenario has set to lie, only these have begun before the run ended.
    liars = chosen & {NODE, *evidence.lies_from_us}
    faults = [
        f"{alarm.by} raised an alarm about {alarm.about}, which was honest: {alarm.reason}"
        for alarm in evidence.alarms
        if alarm.about not in liars
    ]

    late = "".join(
        f"; not tested: the run ended before {name} signed a false ledger"
        for name in sorted(chosen - liars)
    )
    for name in sorted(liars):
        alarms = [alarm for alarm in evidence.alarms if alarm.about == name]
        if not alarms:
            faults.append(
                f"{name} was set to sign a false ledger, but no alarm was raised about it"
            )
        elif evidence.signed_last.get(name, 0) > (size := alarms[0].position):
            faults.append(
                f"{name} signed a false ledger of {size} transactions, but its signature is on a"
                f" later final checkpoint, of {evidence.signed_last[name]}"
            )

    refused = ", ".join(
        f"{sum(alarm.count for alarm in evidence.alarms if alarm.about == name)} false"
        f" signatures by {name} refused"
        for name in sorted(liars)
    )
    return finding_of(
        "lies_are_refused",
        faults,
        (f"{refused}, and none is on a final checkpoint" if refused else "no lies, no alarms")
        + late,
    )


def validators_caught_up(evidence: TrustEvidence) -> Finding:
    """Check that each honest validator has cosigned the last checkpoint.

    This also applies to validators that were killed and restarted during the run.
    """
    honest = [books for books in evidence.books if books.name != NODE and not books.lies]
    faults = [
        f"{books.name} has cosigned {books.signed_size} of {evidence.final_size} transactions"
        for books in honest
        if books.signed_size != evidence.final_size
    ]
    restarted = sorted(
        {outage.name for outage in evidence.outages} & {books.name for books in honest}
    )
    restarts_text = f"; {_join_names(restarted)} restarted and caught up" if restarted else ""
    return finding_of(
        "validators_caught_up",
        faults,
        f"{counted(honest, 'honest validator')} signed the last checkpoint{restarts_text}",
    )


def stores_pass_audit(evidence: TrustEvidence) -> Finding:
    """Check that the stored ledgers of the node and all validators are correct and complete."""
    faults = [f"{books.name}: {books.reason}" for books in evidence.books if not books.is_right]
    return finding_of(
        "stores_pass_audit",
        faults,
        f"{counted(evidence.books, 'store')} checked again, transaction by transaction:"
        f" {_join_names([books.name for books in evidence.books])}",
    )


def receipt_proves(evidence: TrustEvidence) -> Finding:
    """Check that a receipt can be verified with only the policy file.

    A changed receipt must be invalid.
    """
    trial = evidence.receipt
    if trial is None:
        return Finding(name="receipt_proves", ok=True, detail="nothing was paid")

    faults = []
    if not trial.proved:
        faults.append(f"the receipt of {trial.transaction[:8]} is invalid: {trial.reason}")
    if not trial.altered_refused:
        faults.append(
            f"the receipt of {trial.transaction[:8]} is valid although one bit was changed"
        )

    return finding_of(
        "receipt_proves",
        faults,
        f"the receipt of {trial.transaction[:8]} is valid offline, with only the policy:"
        f" {trial.reason}",
    )


TRUST_CHECKS: tuple[TrustCheck, ...] = (
    finality_went_on,
    final_is_true,
    lies_are_refused,
    validators_caught_up,
    stores_pass_audit,
    receipt_proves,
)
"""All invariants of a scenario with validators, in display order."""


def check_trust(evidence: TrustEvidence) -> tuple[Finding, ...]:
    """Return the findings of all invariants."""
    return tuple(check(evidence) for check in TRUST_CHECKS)


def _time_without_quorum_us(evidence: TrustEvidence, wait: FinalityDelay) -> int:
    """Return for how much of a wait no quorum was possible.

    Validators may have been offline, or may have cheated.
    """
    end_us = wait.at_us + wait.wait_us
    outages = [outage for outage in evidence.outages if outage.covers_us(wait.at_us, end_us)]
    lies = {name: since for name, since in evidence.lies_from_us.items() if since < end_us}

    # Cut the wait wherever an outage or a lie begins or ends: between two marks, nothing changes.
    marks = {wait.at_us, end_us}
    marks |= {max(wait.at_us, outage.from_us) for outage in outages}
    marks |= {min(end_us, outage.until_us or end_us) for outage in outages}
    marks |= {max(wait.at_us, since_us) for since_us in lies.values()}

    return sum(
        until_us - from_us
        for from_us, until_us in pairwise(sorted(marks))
        if _is_quorum_impossible(
            evidence,
            {outage.name for outage in outages if outage.covers_us(from_us, until_us)}
            | {name for name, since_us in lies.items() if since_us <= from_us},
        )
    )


def _is_quorum_impossible(evidence: TrustEvidence, useless: set[str]) -> bool:
    """Return whether no quorum is possible without the given validators.

    Args:
        evidence: Everything that the validators have left behind.
        useless: Names of the validators that are offline or cheat.
    """
    useful = {books.name for books in evidence.books} - {NODE} - useless
    return NODE in useless or len(useful) < evidence.quorum


def _count_during_disturbances(evidence: TrustEvidence) -> Iterator[tuple[str, int, int]]:
    """Yield each planned outage or lie of a validator, with two numbers of records.

    These are the records that the ledger accepted during that time, and those that became final.
    Outages of the same validator are added up, because in a short one there may be nothing to sign.
    """
    offline: dict[str, list[tuple[int, int]]] = {}
    for outage in evidence.outages:
        if outage.wanted and outage.name in {books.name for books in evidence.books} - {NODE}:
            numbers = _count_accepted_and_final(evidence.waits, outage.from_us, outage.until_us)
            offline.setdefault(outage.name, []).append(numbers)
    for name, outages in offline.items():
        times = f", {len(outages)} times" if len(outages) > 1 else ""
        accepted, final = (sum(numbers) for numbers in zip(*outages, strict=True))
        yield f"{name} was offline{times}", accepted, final
    for name, from_us in evidence.lies_from_us.items():
        yield f"{name} lied", *_count_accepted_and_final(evidence.waits, from_us, None)


def _count_accepted_and_final(
    waits: Sequence[FinalityDelay], from_us: int, until_us: int | None
) -> tuple[int, int]:
    """Return how many records were accepted between two times, and how many became final."""
    end_us = math.inf if until_us is None else until_us
    accepted = [wait for wait in waits if from_us <= wait.at_us <= end_us]
    return len(accepted), sum(wait.at_us + wait.wait_us <= end_us for wait in accepted)


def _join_names(names: Sequence[str]) -> str:
    """Return names as a list in words: `a`, `a and b`, `a, b and c`."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:]))) or "nobody"
