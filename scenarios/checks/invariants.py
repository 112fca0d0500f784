"""The invariants of every scenario, as pure checks of what the run has left behind.

Each check receives all evidence and returns one finding: its name, whether it holds, and a sentence
that helps to find the cause. The checks trust nobody: they compare the journals of both sides with
each other and with the ledger's records, and the node's totals with a replay.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import TypeAlias

import msgspec

from ledger_core import Kind, currency_in_use, format_amount, format_sum
from scenarios.checks.discrepancies import (
    balance_faults,
    bill_faults,
    delivery_faults,
    prepaid_faults,
    record_faults,
    repeated_records,
    short_id,
    side_faults,
    sold_energy_faults,
    unknown_payments,
    who,
)
from scenarios.checks.evidence import RunEvidence, Side
from tangleway.negotiation import Role, State

EXAMPLES_MAX = 3
"""Maximum number of faults that a finding describes; the others are only counted."""


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one check."""

    name: str
    """The invariant's name."""
    ok: bool
    """Whether the invariant holds."""
    detail: str
    """A sentence on what was checked, or what is wrong."""


Check: TypeAlias = Callable[[RunEvidence], Finding]
"""A function that checks one invariant."""


def supply_conserved(evidence: RunEvidence) -> Finding:
    """Check that balances and open holds add up to the initial supply.

    This must be true for the node's own totals, and for those of a replay of all transactions.
    """
    stated = evidence.told
    replayed = evidence.replayed
    faults = [
        f"{source}: {format_amount(sums.balances)} on accounts and {format_amount(sums.holds)} on"
        f" hold do not add up to the {format_amount(sums.minted)} minted"
        for source, sums in (("the node says", stated), ("a replay gives", replayed))
        if sums.balances + sums.holds != sums.minted
    ]

    if stated != replayed:
        faults.append("the node's sums differ from a replay of its transactions")
    faults += [
        f"transaction {short_id(id_)} breaks the rules" for id_ in evidence.refused_by_replay
    ]

    return finding_of(
        "supply_conserved",
        faults,
        f"{format_sum(stated.balances)} on accounts + {format_sum(stated.holds)} on hold ="
        f" {format_sum(stated.minted)} minted, also after a replay of all"
        f" {len(evidence.records)} transactions",
    )


def paid_is_billed(evidence: RunEvidence) -> Finding:
    """Check that both sides have the same bill, its chunks add up, and it was paid."""
    settled = [side for side in evidence.sides if side.state is State.SETTLED]
    faults = [fault for side in settled for fault in bill_faults(side)]
    cheats = evidence.cheats
    for sides in evidence.dialogues.values():
        faults += side_faults(sides, cheats)
    total = sum(currency_in_use().round(side.paid) for side in settled if side.role is Role.SELLER)
    return finding_of(
        "paid_is_billed",
        faults,
        f"{counted({side.dialogue for side in settled}, 'session')} settled, each paid as billed on"
        f" both sides: {format_sum(total)}",
    )


def delivery_within_one_slice(evidence: RunEvidence) -> Finding:
    """Check that payment and delivery never differ by more than one slice.

    A slice is the part that a seller delivers before it is paid. The delivery is taken from the
    seller's meter and the agreed tariff. Even to an adversary, a buyer must not pay more than one
    slice in advance.

    There are exceptions. A flat fee is due when the service begins, and a deposit if nobody comes.
    Time in which a car park was down is billed when it is back. A seller that is down until its
    holds have expired loses their vouchers. Without `settle_by_payee`, a payer can close its own
    hold before the seller does.
    """
    sellers = [side for side in evidence.sides if side.role is Role.SELLER]
    checked = [_as_vouched(side) if side.agent in evidence.absent else side for side in sellers]
    faults = [fault for side in checked for fault in delivery_faults(side)]

    confessed = {side.dialogue: side for side in evidence.confessed if side.role is Role.SELLER}
    cheats = evidence.cheats
    for side in evidence.sides:
        if side.role is Role.BUYER and side.partner in cheats:
            faults += prepaid_faults(side, confessed.get(side.dialogue))

    delivered = [side for side in sellers if side.quantity]
    lost = max((side.delivered_cost - side.paid for side in sellers), default=0)
    waiting = max((side.open_max for side in sellers), default=0)
    return finding_of(
        "delivery_within_one_slice",
        faults,
        f"{counted(delivered, 'delivery', 'deliveries')}, none overpaid; of those paid in"
        f" slices, at most {format_sum(max(0, lost))} remained unpaid and at most"
        f" {format_sum(waiting)} waited for a voucher",
    )


def every_dialogue_ended(evidence: RunEvidence) -> Finding:
    """Check that each negotiation has a final state in both journals."""
    balances = {account.key: account.balance for account in evidence.accounts}
    faults = [
        f"{who(side)} is still {side.state}{_unpaid_refund(side, balances.get(side.account))}"
        for side in evidence.sides
        if not side.ended
    ]
    ends = Counter(str(side.state) for side in evidence.sides if side.role is Role.BUYER)
    by_state = ", ".join(f"{count} {state}" for state, count in ends.most_common())
    return finding_of(
        "every_dialogue_ended",
        faults,
        f"{counted(evidence.dialogues, 'negotiation')} ended: {by_state or 'none was opened'}",
    )


def _unpaid_refund(side: Side, balance: int | None) -> str:
    """Return a clause if a seller lacks the money for a refund, as when its owner has spent it."""
    if balance is None or side.refund_due <= balance:
        return ""
    return (
        f", because it must refund {format_sum(side.refund_due)}, but its account has only"
        f" {format_sum(balance)}: let its owner keep money for refunds"
    )


def books_agree_with_ledger(evidence: RunEvidence) -> Finding:
    """Check that each agent's journal agrees with the ledger.

    Transactions, parties, amounts and the balance are compared.
    """
    records = {record.id: record for record in evidence.records}
    faults = [fault for side in evidence.sides for fault in record_faults(side, records)]
    faults += [fault for side in evidence.sides for fault in repeated_records(side)]
    faults += balance_faults(evidence)
    faults += unknown_payments(evidence)
    faults += sold_energy_faults(evidence)
    return finding_of(
        "books_agree_with_ledger",
        faults,
        f"{counted(evidence.accounts, 'account')}: journals explain each balance, and both sides"
        " know each payment",
    )


def no_hold_left_open(evidence: RunEvidence) -> Finding:
    """Check that no hold (reserved money) is still open. After the run, no agent could close it."""
    faults = [
        f"hold {short_id(hold.id)} of {_owner_name(evidence, hold.payer)} still reserves"
        f" {format_amount(hold.amount)}"
        for hold in evidence.open_holds
        if _owner_name(evidence, hold.payer) not in evidence.adversaries
        and hold.id not in evidence.unpromised
    ]
    made = sum(record.kind is Kind.HOLD for record in evidence.records)
    return finding_of(
        "no_hold_left_open", faults, f"{counted(range(made), 'hold')} opened and closed"
    )


def no_verdict_missing(evidence: RunEvidence) -> Finding:
    """Check that the ledger has each transaction that the node announced or an agent relies on."""
    known = {record.id for record in evidence.records}
    faults = [
        f"the node announced transaction {short_id(id_)}, which is not in its log"
        for id_ in sorted(evidence.heard - known)
    ]
    for side in evidence.sides:
        missing = [id_ for id_ in side.transactions if id_ not in known]
        faults += [
            f"{who(side)} relies on transaction {short_id(id_)}, which is not on the ledger"
            for id_ in missing
        ]
    return finding_of(
        "no_verdict_missing",
        faults,
        f"{counted(evidence.records, 'transaction')} accepted; none that agents rely on is missing",
    )


CHECKS: tuple[Check, ...] = (
    supply_conserved,
    paid_is_billed,
    delivery_within_one_slice,
    every_dialogue_ended,
    books_agree_with_ledger,
    no_hold_left_open,
    no_verdict_missing,
)
"""All invariants, in display order."""


def check_all(evidence: RunEvidence) -> tuple[Finding, ...]:
    """Check all invariants, and return what was found.

    A payment is only safe once it is final. So if a dialogue relied on records that were lost with
    a disk, the only check is that the dialogue has ended.
    """
    honest = evidence.told_by_honest
    promised = honest.promised
    return tuple(check(honest if check is every_dialogue_ended else promised) for check in CHECKS)


def finding_of(name: str, faults: Sequence[str], good: str) -> Finding:
    """Return a finding that reports success, or the first faults and the number of further ones.

    Args:
        name: Name of the invariant.
        faults: A sentence for each fault.
        good: The sentence if there are no faults.
    """
    if not faults:
        return Finding(name=name, ok=True, detail=good)
    more = f"; and {len(faults) - EXAMPLES_MAX} more" if len(faults) > EXAMPLES_MAX else ""
    return Finding(name=name, ok=False, detail="; ".join(faults[:EXAMPLES_MAX]) + more)


def _as_vouched(side: Side) -> Side:
    """Return a copy of a seller's side, changed as if the last voucher had paid the whole bill."""
    return replace(side, paid=max(side.paid, side.billed))


def _owner_name(evidence: RunEvidence, key: str) -> str:
    """Return the name of an account's owner, or the start of its key."""
    return next((a.agent for a in evidence.accounts if a.key == key), short_id(key))


def counted(things: Iterable[object], one: str, many: str = "") -> str:
    """Return a number with its noun: `1 session`, `2 sessions`.

    Args:
        things: The things to count.
        one: The noun.
        many: The noun's plural, unless it only adds an s.
    """
    number = sum(1 for _ in things)
    return f"{number} {one if number == 1 else many or one + 's'}"
