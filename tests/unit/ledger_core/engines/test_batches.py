"""What the records of one batch do to each other, by both implementations."""

from dataclasses import replace

import numpy as np
import numpy.typing as npt
import pytest

from ledger_core import Bytes, KeyPair, Verdict
from ledger_core.units import US_PER_S
from tests.support.ledger.world import (
    BALANCE,
    GENESIS_ID,
    HISTORY,
    IDS,
    NEXT,
    NOW_US,
    PAYEE,
    PAYER,
    START_US,
    STRANGER,
    Subject,
    TransactionDraft,
    id_of,
)

A, GAP, USED = Verdict.ACCEPTED, Verdict.SEQUENCE_GAP, Verdict.SEQUENCE_USED
PAY = TransactionDraft(sequence=NEXT)
BY_PAYEE = TransactionDraft(pair=PAYEE, target=PAYER.public_key)
BY_STRANGER = TransactionDraft(pair=STRANGER)


def test_income_can_be_spent_at_once(subject: Subject) -> None:
    """The payee spends what an earlier record of the batch brought, and not one unit more."""
    income = replace(PAY, amount=500).transfer()
    spend = replace(BY_PAYEE, amount=510).transfer()
    again = replace(BY_PAYEE, sequence=1).transfer()
    assert subject.apply([spend, income, spend, again], NOW_US) == [
        Verdict.INSUFFICIENT_FUNDS,
        A,
        A,
        Verdict.INSUFFICIENT_FUNDS,
    ]
    assert subject.view.balance(PAYEE.public_key) == 0


def test_new_account_can_spend_in_the_batch_that_opens_it(subject: Subject) -> None:
    """An account exists only from the transaction that opens it."""
    opening = replace(PAY, target=STRANGER.public_key, amount=9).transfer()
    spend = replace(BY_STRANGER, amount=4).transfer()
    assert subject.apply([spend, opening, spend], NOW_US) == [Verdict.UNKNOWN_ISSUER, A, A]
    assert subject.view.balance(STRANGER.public_key) == 5
    assert subject.view.next_sequence(STRANGER.public_key) == 1


def test_account_can_be_opened_with_money_received_in_the_same_batch(subject: Subject) -> None:
    income = replace(PAY, amount=300).transfer()
    opening = replace(BY_PAYEE, target=STRANGER.public_key, amount=310).transfer()
    back = replace(BY_STRANGER, target=PAYER.public_key, amount=310).transfer()
    assert subject.apply([income, opening, back], NOW_US) == [A, A, A]
    assert subject.view.balance(STRANGER.public_key) == 0


def test_refused_transfer_does_not_open_the_target_account(subject: Subject) -> None:
    opening = replace(PAY, target=STRANGER.public_key, amount=BALANCE + 1).transfer()
    assert subject.apply([opening, BY_STRANGER.data()], NOW_US) == [
        Verdict.INSUFFICIENT_FUNDS,
        Verdict.UNKNOWN_ISSUER,
    ]
    assert not subject.view.has_account(STRANGER.public_key)


def test_only_the_first_of_two_transfers_with_one_sequence_number_is_accepted(
    subject: Subject,
) -> None:
    first, second = replace(PAY, amount=1).transfer(), replace(PAY, amount=2).transfer()
    third = replace(PAY, sequence=NEXT + 1).transfer()
    assert subject.apply([first, second, third], NOW_US) == [A, USED, A]
    assert subject.view.balance(PAYER.public_key) == BALANCE - 2


def test_sequence_gap_is_refused_even_if_filled_later_in_the_batch(subject: Subject) -> None:
    early = replace(PAY, sequence=NEXT + 1).transfer()
    assert subject.apply([early, PAY.data(), early], NOW_US) == [GAP, A, A]


def test_refused_transaction_does_not_consume_its_sequence_number(subject: Subject) -> None:
    overdraft = replace(PAY, amount=BALANCE + 1).transfer()
    assert subject.apply([overdraft, PAY.transfer()], NOW_US) == [Verdict.INSUFFICIENT_FUNDS, A]


def test_second_of_two_payments_that_together_overdraw_is_refused(subject: Subject) -> None:
    half = replace(PAY, amount=BALANCE // 2 + 1)
    batch = [half.transfer(), replace(half, sequence=NEXT + 1).hold()]
    assert subject.apply(batch, NOW_US) == [A, Verdict.INSUFFICIENT_FUNDS]


def test_transaction_can_name_a_parent_accepted_earlier_in_the_batch(subject: Subject) -> None:
    first = PAY.transfer()
    child = replace(BY_PAYEE, parents=(id_of(first), GENESIS_ID)).transfer()
    assert subject.apply([child, first, child], NOW_US) == [Verdict.UNKNOWN_PARENT, A, A]


def test_parent_that_comes_later_in_the_batch_is_unknown(subject: Subject) -> None:
    parent = PAY.data()
    child = replace(BY_PAYEE, parents=(GENESIS_ID, id_of(parent))).data()
    assert subject.apply([child, parent], NOW_US) == [Verdict.UNKNOWN_PARENT, A]


def test_descendants_of_a_refused_transaction_are_refused(subject: Subject) -> None:
    refused = replace(PAY, amount=BALANCE + 1).transfer()
    child = replace(BY_PAYEE, parents=(id_of(refused), GENESIS_ID)).transfer()
    grandchild = replace(PAY, parents=(GENESIS_ID, id_of(child))).data()
    assert subject.apply([refused, child, grandchild], NOW_US) == [
        Verdict.INSUFFICIENT_FUNDS,
        Verdict.UNKNOWN_PARENT,
        Verdict.UNKNOWN_PARENT,
    ]


def test_long_chain_descending_from_an_unaccepted_transaction_is_refused(subject: Subject) -> None:
    """The chain is far longer than the fast path follows."""
    parent, batch = id_of(replace(PAY, amount=BALANCE + 1).transfer()), []
    for number in range(40):
        draft = replace(PAY if number % 2 else BY_PAYEE, sequence=number // 2)
        batch.append(replace(draft, parents=(parent, GENESIS_ID)).data())
        parent = id_of(batch[-1])
    assert subject.apply(batch, NOW_US) == [Verdict.UNKNOWN_PARENT] * 40


def test_long_parent_chain_in_one_batch_is_accepted(subject: Subject) -> None:
    parent, batch = GENESIS_ID, []
    for number in range(40):
        draft = replace(PAY, sequence=NEXT + number, parents=(parent, IDS["open"]))
        batch.append(draft.data())
        parent = id_of(batch[-1])
    assert subject.apply(batch, NOW_US) == [A] * 40


def test_hold_can_be_opened_and_settled_once_in_one_batch(subject: Subject) -> None:
    opening = replace(PAY, amount=60).hold()
    voucher = replace(PAY, target=id_of(opening), amount=25, sequence=1)
    larger = replace(voucher, amount=30, sequence=2)
    batch = [voucher.settle(), opening, larger.settle(), voucher.settle()]
    verdicts = subject.apply(batch, NOW_US)
    assert verdicts == [Verdict.UNKNOWN_HOLD, A, A, Verdict.HOLD_CLOSED]
    assert subject.view.balance(PAYER.public_key) == BALANCE - 30
    assert subject.view.balance(PAYEE.public_key) == 10 + 30


def test_hold_switches_from_settleable_to_reclaimable_exactly_at_expiry(subject: Subject) -> None:
    hold = subject.view.hold(IDS["ended"])
    assert hold is not None
    reclaim = TransactionDraft(target=IDS["ended"]).reclaim()
    release = TransactionDraft(pair=PAYEE, target=IDS["ended"]).release()
    over = TransactionDraft(target=IDS["ended"], amount=51).settle()
    closings = [reclaim, over]
    assert subject.apply(closings, hold.ends_at - 1) == [
        Verdict.HOLD_NOT_EXPIRED,
        Verdict.EXCEEDS_HOLD,
    ]
    assert subject.apply([over, release, reclaim], hold.ends_at) == [
        Verdict.HOLD_EXPIRED,
        Verdict.HOLD_EXPIRED,
        A,
    ]


def test_first_of_two_transactions_closing_a_hold_wins(subject: Subject) -> None:
    settle = TransactionDraft(target=IDS["open"], amount=70).settle()
    release = TransactionDraft(pair=PAYEE, target=IDS["open"]).release()
    wrong = TransactionDraft(target=IDS["open"]).release()
    assert subject.apply([wrong, release, settle, wrong], NOW_US) == [
        Verdict.WRONG_PARTY,
        A,
        Verdict.HOLD_CLOSED,
        Verdict.WRONG_PARTY,
    ]
    assert subject.view.balance(PAYER.public_key) == BALANCE + 100


def test_money_from_a_settled_hold_can_be_spent_in_the_same_batch(subject: Subject) -> None:
    """Both sides can spend what a closing brings them."""
    settle = TransactionDraft(target=IDS["open"], amount=40).settle()
    by_payee = replace(BY_PAYEE, amount=50).transfer()
    by_payer = replace(PAY, amount=BALANCE + 60 + 50).transfer()
    assert subject.apply([by_payee, settle, by_payee, by_payer], NOW_US) == [
        Verdict.INSUFFICIENT_FUNDS,
        A,
        A,
        A,
    ]
    assert subject.view.balance(PAYER.public_key) == 0


@pytest.mark.heavy
def test_payee_can_spend_a_settled_hold_in_the_same_batch_despite_a_second_settlement(
    subject: Subject,
) -> None:
    settle = TransactionDraft(target=IDS["open"], amount=40).settle()
    late = TransactionDraft(target=IDS["open"], amount=50).settle()
    spend = replace(BY_PAYEE, amount=50).transfer()
    assert subject.apply([settle, late, spend], NOW_US) == [A, Verdict.HOLD_CLOSED, A]


def test_closing_a_hold_mid_batch_evicts_the_oldest_from_a_full_list_of_closed_holds(
    subject: Subject,
) -> None:
    """The ledger has room for one closed hold."""
    again = TransactionDraft(target=IDS["closed"]).reclaim()
    closing = TransactionDraft(target=IDS["ended"]).reclaim()
    assert subject.apply([again, closing, again], NOW_US) == [
        Verdict.HOLD_CLOSED,
        A,
        Verdict.UNKNOWN_HOLD,
    ]


def test_duplicate_transaction_within_a_batch_is_applied_once(subject: Subject) -> None:
    payment, release = PAY.transfer(), TransactionDraft(pair=PAYEE, target=IDS["open"]).release()
    batch = [payment, payment, release, release, payment]
    assert subject.apply(batch, NOW_US) == [
        A,
        Verdict.ALREADY_ACCEPTED,
        A,
        Verdict.ALREADY_ACCEPTED,
        Verdict.ALREADY_ACCEPTED,
    ]
    assert subject.view.balance(PAYER.public_key) == BALANCE - 1 + 100


def test_forged_transaction_does_not_block_the_accounts_real_one(subject: Subject) -> None:
    forged = replace(PAY, amount=5).transfer()
    forged["signature"][0] ^= 1
    assert subject.apply([forged, PAY.transfer()], NOW_US) == [Verdict.BAD_SIGNATURE, A]


def test_hold_settlement_is_not_blocked_by_a_sequence_gap(subject: Subject) -> None:
    """Closing a hold uses no number, so a gap of its issuer does not stop it."""
    gap = replace(PAY, sequence=NEXT + 3).transfer()
    settle = TransactionDraft(target=IDS["open"], amount=1, sequence=99).settle()
    assert subject.apply([gap, settle, PAY.transfer()], NOW_US) == [GAP, A, A]
    assert subject.view.next_sequence(PAYER.public_key) == NEXT + 1


def test_new_account_can_receive_and_spend_a_hold_in_one_batch(subject: Subject) -> None:
    opening = replace(PAY, target=STRANGER.public_key, amount=60).hold()
    settle = replace(PAY, target=id_of(opening), amount=25).settle()
    spend = replace(BY_STRANGER, amount=25).transfer()
    assert subject.apply([opening, settle, spend], NOW_US) == [A, A, A]
    assert subject.view.balance(STRANGER.public_key) == 0


def test_hold_funded_by_income_in_the_batch_can_be_settled_in_that_batch(subject: Subject) -> None:
    income = replace(PAY, amount=300).transfer()
    opening = replace(BY_PAYEE, target=PAYER.public_key, amount=310).hold()
    settle = TransactionDraft(pair=PAYEE, target=id_of(opening), amount=300).settle()
    back = replace(PAY, sequence=NEXT + 1, amount=BALANCE).transfer()
    assert subject.apply([settle, income, opening, settle, back], NOW_US) == [
        Verdict.UNKNOWN_HOLD,
        A,
        A,
        A,
        A,
    ]
    assert subject.view.balance(PAYEE.public_key) == 10 + BALANCE


def test_refusal_propagates_through_a_parent_chain_across_many_accounts(subject: Subject) -> None:
    pairs = [KeyPair.from_seed(bytes([number]) * 32) for number in range(20, 40)]
    funding = [
        replace(PAY, sequence=NEXT + number, target=pair.public_key).transfer()
        for number, pair in enumerate(pairs)
    ]
    assert subject.apply(funding, NOW_US) == [A] * len(pairs)
    doubtful = replace(BY_PAYEE, sequence=9).data()
    batch, parent = [doubtful], id_of(doubtful)
    for pair in pairs:
        batch.append(TransactionDraft(pair=pair, parents=(parent, GENESIS_ID)).data())
        parent = id_of(batch[-1])
    assert subject.apply(batch, NOW_US) == [GAP, *[Verdict.UNKNOWN_PARENT] * len(pairs)]
    assert subject.apply(batch[1:2], NOW_US) == [Verdict.UNKNOWN_PARENT]


def test_empty_batch_changes_nothing(subject: Subject) -> None:
    size = subject.view.size
    assert subject.apply([], NOW_US) == []
    assert subject.view.size == size


class OneArchive:
    """Know one id, and count how often it was asked."""

    def __init__(self, known: bytes) -> None:
        self.known = known
        self.asked = 0

    def positions(self, ids: Bytes) -> npt.NDArray[np.int64]:
        """Return 1 for the known id and -1 for others."""
        self.asked += 1
        return np.array([1 if row.tobytes() == self.known else -1 for row in ids])


def test_parent_outside_the_recent_window_is_unknown_without_an_archive(
    fresh: type[Subject],
) -> None:
    subject = fresh(window=2)
    near = (GENESIS_ID, id_of(HISTORY["payment"]))
    assert subject.apply([HISTORY["payment"]], START_US) == [A]
    drafts = [TransactionDraft(sequence=number + 1, parents=near) for number in range(2)]
    assert subject.apply([draft.data() for draft in drafts], START_US) == [
        A,
        Verdict.UNKNOWN_PARENT,
    ]
    repeated = Verdict.ALREADY_ACCEPTED  # its own parent is gone, but it is still known itself
    assert subject.apply([HISTORY["payment"]], START_US) == [repeated]


def test_parent_becomes_unknown_mid_batch_once_newer_transactions_push_it_out_of_memory(
    fresh: type[Subject],
) -> None:
    """Each accepted record pushes the oldest id out, for the records behind it."""
    subject = fresh(window=3)
    batch = []
    parent = GENESIS_ID
    for number in range(6):
        pair = (parent, GENESIS_ID if number else parent)
        batch.append(TransactionDraft(sequence=number, parents=pair).data())
        parent = id_of(batch[-1])
    assert subject.apply(batch, START_US) == [A, A, A, *[Verdict.UNKNOWN_PARENT] * 3]
    orphan = TransactionDraft(sequence=3, parents=(id_of(batch[0]), id_of(batch[2])))
    assert subject.apply([orphan.data()], START_US) == [A]
    assert subject.apply([replace(orphan, sequence=4).data()], START_US) == [Verdict.UNKNOWN_PARENT]


def test_parent_outside_the_recent_window_is_looked_up_in_the_archive(fresh: type[Subject]) -> None:
    archive = OneArchive(GENESIS_ID)
    subject = fresh(window=1, archive=archive)
    first, second = TransactionDraft().data(), TransactionDraft(sequence=1).data()
    assert subject.apply([first, second], START_US) == [A, A]
    third = TransactionDraft(sequence=2, parents=(GENESIS_ID, id_of(first)))
    assert subject.apply([third.data()], START_US) == [Verdict.UNKNOWN_PARENT]
    fourth = replace(third, parents=(GENESIS_ID, id_of(second)))
    assert subject.apply([fourth.data()], START_US) == [A]
    assert archive.asked


def test_duplicate_outside_the_recent_window_is_detected_through_the_archive(
    fresh: type[Subject],
) -> None:
    first = TransactionDraft(valid_for=5).data()
    archive = OneArchive(id_of(first))
    subject = fresh(window=1, archive=archive)
    unknown = TransactionDraft(sequence=1, parents=(id_of(first), GENESIS_ID)).data()
    assert subject.apply([first, unknown], START_US) == [A, Verdict.UNKNOWN_PARENT]
    later = TransactionDraft(sequence=1, parents=(id_of(first), bytes([1]) * 32)).data()
    assert subject.apply([later], START_US) == [Verdict.UNKNOWN_PARENT]
    late = START_US + 5 * US_PER_S
    assert subject.apply([first], late) == [Verdict.ALREADY_ACCEPTED]
    assert subject.view.position(id_of(first)) == 1
    assert subject.view.position(bytes(32)) is None


def test_resubmitted_archived_transaction_is_still_a_valid_parent(fresh: type[Subject]) -> None:
    first, second = TransactionDraft().data(), TransactionDraft(sequence=1).data()
    archive = OneArchive(id_of(first))
    subject = fresh(window=2, archive=archive)
    assert subject.apply([first, second], START_US) == [A, A]
    third = TransactionDraft(sequence=2, parents=(id_of(second), id_of(first)))
    assert subject.apply([third.data()], START_US) == [A]
    child = TransactionDraft(sequence=3, parents=(id_of(first), id_of(second))).data()
    assert subject.apply([first, child], START_US) == [Verdict.ALREADY_ACCEPTED, A]
