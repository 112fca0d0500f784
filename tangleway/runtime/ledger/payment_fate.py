"""Finds out whether a payment is on the ledger, so that nothing is paid or delivered twice.

A node forgets old records. So it may report that a payment has expired, although it accepted this
payment long ago. Such a refusal proves nothing. But the payment's sequence number does prove
whether it was accepted, because the ledger accepts only one record of an account with each number.
"""

import contextlib
from enum import Enum, auto
from typing import Protocol

from ledger_core import Records, RefusedError, UnavailableError, Verdict, record_ids, rules
from tangleway.negotiation import ends_us
from tangleway.node.client import Absent, Forgotten, Found
from tangleway.runtime.clock import Clock
from tangleway.runtime.ledger.port import LedgerPort
from tangleway.runtime.ledger.questions import HiddenError, LedgerQuestions
from tangleway.runtime.ledger.wallet import Wallet

ANSWER_US = 30_000_000
"""How long the ledger may take to answer a payment, even if the node restarts. [real µs]"""


ACCEPTED = frozenset({Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED})
"""Verdicts that mean that the record is on the ledger."""

PAGES_MAX = 8
"""Maximum number of pages of an account's history that are searched for a sequence number. A long
history costs its owner nothing, and others wait during the search."""


class PaymentPorts(Protocol):
    """The parts of an agent's `Runtime` that are needed to find out what happened to a payment."""

    @property
    def clock(self) -> Clock:
        """Real time."""

    @property
    def ledger(self) -> LedgerPort:
        """The node."""

    @property
    def wallet(self) -> Wallet:
        """The agent's own account."""


class PaymentFate(Enum):
    """The result of a payment."""

    PAID = auto()
    """The payment is on the ledger."""
    UNPAID = auto()
    """The payment is not on the ledger. One of this agent can never be accepted; one of another
    account still can, if its sequence number is unused."""
    UNKNOWN = auto()
    """The node has deleted the records that would show the payment's result."""


async def submit_payment(payment: Records, runtime: PaymentPorts) -> PaymentFate:
    """Submit a signed payment, repeatedly if necessary, and return its result.

    If the ledger refuses a payment of this agent, or the node does not admit it, the payment's
    sequence number is used up, so that it cannot be accepted later.

    Args:
        payment: The signed TRANSFER, shape ().
        runtime: The agent's connections, journal and clock.

    Raises:
        UnavailableError: The node has not answered: ask again.
    """
    until_us = runtime.clock.now_us() + ANSWER_US
    with contextlib.suppress(RefusedError):  # The node's own limits prove nothing about later.
        answer = await runtime.wallet.submit(payment, deadline_us=until_us)
        if answer.verdict in ACCEPTED:
            return PaymentFate.PAID
    return await find_payment(payment, runtime)


async def find_payment(
    payment: Records, runtime: PaymentPorts, *, since_us: int = 0
) -> PaymentFate:
    """Return the result of a payment, without submitting it.

    This may write to the ledger: if the payment is this agent's own and its sequence number is
    unused, an empty record uses the number up, so that the payment cannot be accepted later.

    Args:
        payment: The signed TRANSFER or HOLD, shape ().
        runtime: The agent's connections, journal and clock.
        since_us: The earliest time at which the payment can have been signed. The time in the
            payment itself is not enough: a dishonest buyer could write a time whose records the
            node has deleted. [µs since the Unix epoch]

    Raises:
        UnavailableError: The node has not answered: ask again.
    """
    ledger = runtime.ledger
    issuer = payment["issuer"].tobytes()
    transaction = record_ids(payment)[0].tobytes()
    issued_at_us = max(int(payment["issued_at"]), since_us)

    questions = LedgerQuestions(ledger)
    answer = await questions.transaction(transaction, issued_at_us=issued_at_us)
    if isinstance(answer, Found):
        return PaymentFate.PAID

    number = int(payment["sequence"])
    is_own = issuer == runtime.wallet.public_key
    if (await questions.payer(payment)).next_sequence <= number:  # The number is unused.
        if not is_own:
            return PaymentFate.UNPAID
        await runtime.wallet.void(number)
    elif isinstance(answer, Forgotten):
        return PaymentFate.UNKNOWN
    if await can_never_be_accepted(payment, ledger, runtime.clock, is_kept=not is_own):
        return PaymentFate.UNPAID
    raise UnavailableError("the node does not show what happened to a payment: ask again")


async def can_never_be_accepted(
    record: Records, ledger: LedgerPort, clock: Clock, *, is_kept: bool = False
) -> bool:
    """Return whether a numbered record is not on the ledger, and can never be accepted.

    A node may deny that it has accepted a record, so its answer alone proves nothing. But the
    ledger accepts only one record with each sequence number of an account. So when a different
    record with the same number is on the ledger, this record can never be accepted. Until then, its
    owner must keep asking.

    Args:
        record: The record, shape ().
        ledger: The node, which may be dishonest.
        clock: Real time.
        is_kept: Whether the node certainly still has all records that were added after this one was
            signed. If so, and the number is used but no stored record has it, then an older record
            has used it, and the result is True at once. If not, the result is True only after the
            record has expired. So an attacker that signs a record with an old number could delay
            the result.

    Raises:
        UnavailableError: The node is offline.
    """
    number = int(record["sequence"])
    questions = LedgerQuestions(ledger)
    account = await questions.payer(record)
    if not account.exists:
        return True  # Nobody has paid into the account yet, so it cannot pay anything.
    if account.next_sequence == number:
        return False  # But the number can be used up: see `Wallet.void`.
    is_over = clock.now_us() >= ends_us(record)
    if account.next_sequence < number:  # It could be accepted after the records before it.
        return is_over

    own_id: bytes = record_ids(record)[0].tobytes()
    match await _id_with_same_number(record, questions):
        case Found(other_id):
            return other_id != own_id
        case Absent():
            return False  # The node contradicts itself.
        case Forgotten():
            return is_kept or is_over  # A deleted record looks like one that never existed.
        case None:  # The history is too long to search, or private.
            # The number is used, so the record can no longer arrive after this question.
            has_arrived = isinstance(await questions.transaction(own_id), Found)
            return not has_arrived and (is_kept or is_over)


async def _id_with_same_number(
    record: Records, questions: LedgerQuestions
) -> Found[bytes] | Absent | Forgotten | None:
    """Find the record that has used this one's number; None if the history is too long, or private.

    The search starts at the record's parent, because the number was still unused when the parent
    was accepted. If nothing is found, it starts again at the beginning, because the parent may be
    lost, or may come from a node with an old copy of the ledger.
    """
    issuer = record["issuer"].tobytes()
    number = int(record["sequence"])
    parent = await questions.position(record["parent_a"].tobytes())
    if isinstance(parent, Forgotten):
        return parent

    # Positions after which to search; -1 is the beginning.
    starts = [parent.value, -1] if isinstance(parent, Found) else [-1]
    after = starts.pop(0)
    for _ in range(PAGES_MAX):
        try:
            page = await questions.history(issuer, after=after)
        except HiddenError:
            return None
        if isinstance(page, Forgotten):
            return page
        for found in (each.record for each in page.value):
            is_own = found["kind"] in rules.SEQUENCED and found["issuer"].tobytes() == issuer
            if is_own and int(found["sequence"]) == number:
                return Found(record_ids(found)[0].tobytes())

        if not page.value and not starts:
            return Absent()
        after = page.value[-1].position if page.value else starts.pop(0)
    return None
