"""Checks at the end of a simulation that no buyer received more from a till than it had paid in.

Checks:

- `tokens_covered`: tills paid nobody more than that person had paid for trip tokens.
"""

from collections import Counter
from collections.abc import Iterable

from ledger_core import Kind, format_amount
from scenarios.checks.evidence import RunEvidence
from scenarios.checks.gathering import timed_records
from scenarios.checks.invariants import Finding, finding_of
from tangleway.extras.till import TillAgent
from tangleway.node.log import LogEntry


def tokens_covered(evidence: RunEvidence, log: Iterable[LogEntry]) -> Finding:
    """Check that tills have paid no agent more than they received from it, over all its accounts.

    Args:
        evidence: The evidence of the run, with the accounts' owners.
        log: The whole ledger.
    """
    owners = {bytes.fromhex(account.key): account.agent for account in evidence.accounts}
    paid = Counter[str]()
    got = Counter[str]()

    for _, record in timed_records(log):
        if record["kind"] == Kind.TRANSFER:
            payer = owners.get(record["issuer"].tobytes(), "")
            payee = owners.get(record["target"].tobytes(), "")
            if payee in evidence.tills and payer:
                paid[payer] += int(record["amount"])
            elif payer in evidence.tills:
                got[payee] += int(record["amount"])

    faults = [
        f"{name} paid {format_amount(paid[name])} for trip tokens and got {format_amount(amount)}"
        for name, amount in got.items()
        if amount > paid[name]
    ]
    return finding_of("tokens_covered", faults, f"{format_amount(sum(paid.values()))} were paid")


def reports_old_copy(agent: object) -> bool:
    """Return whether a running agent is a till that has found its journal to be an old copy."""
    return isinstance(agent, TillAgent) and bool(agent.is_old_copy)
