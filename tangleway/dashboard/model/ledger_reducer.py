"""Updates the model with observations of the ledger."""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from tangleway.dashboard.model.logbook import Level
from tangleway.dashboard.model.model import Model
from tangleway.dashboard.model.tangle import CLOSING, Tx
from tangleway.dashboard.observed import (
    AccountSeen,
    AlarmRaised,
    CheckpointSigned,
    EventsLost,
    LedgerState,
    MetricsReported,
    Record,
    RecordsAccepted,
    RecordsFinal,
    RecordsRefused,
)
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain

NODE = "node"
"""Name under which the node itself reports alarms; validators report them under their own names."""

FALSE_BOOKS = "its ledger differs: ask its operator why; payments continue"
"""Message to car owners if a validator has signed a different ledger. The log also contains the
node's own message."""


def apply_state(model: Model, state: LedgerState) -> None:
    """Update the ledger's state with the node's answer."""
    is_back = bool(model.ledger.supply)  # known from before the connection was lost
    missed = state.size - model.tangle.next_position
    model.ledger.update_state(state)
    _outdate_balances(model, None)
    if state.quorum:
        model.tangle.has_quorum = True
    else:
        model.tangle.call_nothing_final()

    pairs = zip(state.records, state.records_at_us, strict=False)
    received = len(model.tangle.accept(pairs, state.at_us))
    if is_back and missed > received and not state.is_restricted:
        model.tangle.evicted += missed - received
        model.add_log_line(
            "ledger", f"{missed - received} transactions were missed, but they are on the ledger"
        )
    if state.final_size > model.tangle.final_size:
        model.tangle.final_size = state.final_size
        model.tangle.final_root = state.final_root
        model.ledger.unsigned_us = 0


def apply_records(model: Model, accepted: RecordsAccepted) -> None:
    """Add accepted records to the model."""
    pairs = ((record, accepted.ledger_at_us) for record in accepted.records)
    model.tangle.accept(pairs, accepted.at_us)
    _outdate_balances(model, accepted.records if accepted.count == len(accepted.records) else None)
    model.tangle.evicted += max(0, accepted.count - len(accepted.records))
    model.ledger.size = max(model.ledger.size, accepted.first + accepted.count)


def apply_refusals(model: Model, refused: RecordsRefused) -> None:
    """Add refused records to the model, and report them in the log."""
    model.tangle.refuse(refused.records, refused.ledger_at_us, refused.at_us)
    model.ledger.count_refusals((record.verdict for record in refused.records), refused.count)
    counts = Counter((record.issuer, record.verdict) for record in refused.records)
    for (issuer, verdict), count in counts.items():
        name = model.name_of(issuer)
        reason = plain(verdict, NAME_LENGTH_MAX)
        times = "" if count == 1 else f", {count} times"
        model.add_log_line(name, f"sends a refused transaction: {reason}{times}", Level.WARN)


def apply_finality(model: Model, final: RecordsFinal) -> None:
    """Mark the records that a quorum has signed as final; do nothing if there are no validators."""
    if model.ledger.network and not model.ledger.quorum:
        return
    names = tuple(plain(name, NAME_LENGTH_MAX) for name in final.names)
    before = model.tangle.final_size
    new = model.tangle.finalize(
        final.size, at_us=final.ledger_at_us, seen_us=final.at_us, names=names
    )
    if final.size > before:
        model.tangle.final_root = final.root
        model.ledger.unsigned_us = 0
    model.ledger.record_signatures(names, final.size, final.at_us)
    has_waited_for_start = not before and any(name in model.run.processes for name in names)
    if not has_waited_for_start:  # A run stores its first records before its validators are up.
        model.ledger.record_waits(_waits_us(new, final.ledger_at_us))


def apply_signers(model: Model, signed: CheckpointSigned) -> None:
    """Record who has signed the latest checkpoint."""
    ledger = model.ledger
    if ledger.watched_from is None:
        ledger.watched_from = max(0, model.tangle.final_size - 1)
    names = (plain(name, NAME_LENGTH_MAX) for name in signed.names)
    ledger.record_signers(names, signed.size, signed.at_us)
    ledger.silent_validators = tuple(plain(name, NAME_LENGTH_MAX) for name in signed.silent)


def date_unsigned_records(model: Model) -> None:
    """Record since when the quorum and each validator owe a signature."""
    ledger = model.ledger
    if not ledger.quorum:
        return
    ledger.unsigned_us = ledger.unsigned_us or _accepted_us(model, model.tangle.final_size)
    if ledger.watched_from is not None:
        for each in ledger.validators.values():
            position = max(each.size, ledger.watched_from)
            each.unsigned_us = each.unsigned_us or _accepted_us(model, position)


def _accepted_us(model: Model, position: int) -> int:
    """Return when the first known record from a position on was accepted; 0 if there is none."""
    first = None
    for tx in reversed(model.tangle.transactions.values()):
        if 0 <= tx.position < position:
            break
        first = tx if tx.position >= 0 else first
    return (first.at_us or first.heard_us) - round(model.ledger.skew_s * 1e6) if first else 0


def apply_alarm(model: Model, alarm: AlarmRaised) -> None:
    """Record an alarm: a validator has signed a different ledger, or the node reports a fault."""
    about = plain(alarm.about, NAME_LENGTH_MAX)
    text = plain(alarm.reason)
    liars = [name for name in about.replace(",", " ").split() if name in model.ledger.validators]
    for name in liars:
        model.ledger.validators[name].alarms += 1
    problem = FALSE_BOOKS if liars or (about and alarm.by == NODE) else ""
    if model.alerts.add_evidence(about or NODE, problem or text, model.now_us):
        by = plain(alarm.by, NAME_LENGTH_MAX)
        message = f"alarm by {by}: {text}"
        model.add_log_line(about, f"{problem} ({message})" if problem else message, Level.ERROR)


def apply_metrics(model: Model, metrics: MetricsReported) -> None:
    """Update the node's metrics."""
    if model.ledger.update_metrics(metrics):
        model.add_log_line("ledger", "the node has restarted", Level.WARN)
    model.charts.accepted.add(model.now_s, metrics.accepted_per_s)


def apply_lost_events(model: Model, lost: EventsLost) -> None:
    """Record that events were missed."""
    model.ledger.gaps += 1
    model.ledger.lost += lost.count or 0
    if lost.count:
        topic = plain(lost.topic, NAME_LENGTH_MAX)
        text = f"{lost.count} events of the topic {topic} were missed"
        model.add_log_line("ledger", text, Level.WARN)


def apply_account(model: Model, seen: AccountSeen) -> None:
    """Update the balance of an account."""
    agent = model.agents.get(model.names.get(seen.key, ""))
    if agent is not None:
        agent.record_balance(seen.balance, seen.at_us)


def _outdate_balances(model: Model, records: Iterable[Record] | None) -> None:
    """Mark the balances that some records may have changed; None marks all."""
    known = model.tangle.transactions
    moves = [known.get(it.target) if it.kind in CLOSING else it for it in records or ()]
    names: Iterable[str] = model.agents
    if records is not None and all(moves):  # Otherwise, a closed hold's parties are unknown.
        names = (model.names.get(key, "") for it in moves if it for key in (it.issuer, it.target))

    for name in names:
        if agent := model.agents.get(name):
            agent.is_balance_current = False
            agent.balance_changes += 1


def _waits_us(new: Iterable[Tx], at_us: int) -> list[int]:
    """Return how long each record waited until it became final, oldest first. [µs]

    The ledger's first record does not count: it is older than all validators.

    Args:
        new: The records that have just become final, newest first.
        at_us: When they became final. [µs]
    """
    return [at_us - tx.at_us for tx in new if tx.at_us and tx.kind != "genesis"][::-1]


HEARTBEATS = frozenset({MetricsReported, AccountSeen})
"""Observations that arrive regularly, even if nothing has changed. So they do not count as news."""

REDUCERS: dict[type, Callable[[Model, Any], None]] = {
    LedgerState: apply_state,
    RecordsAccepted: apply_records,
    RecordsRefused: apply_refusals,
    RecordsFinal: apply_finality,
    CheckpointSigned: apply_signers,
    AlarmRaised: apply_alarm,
    MetricsReported: apply_metrics,
    EventsLost: apply_lost_events,
    AccountSeen: apply_account,
}
"""The function for each kind of observation."""
