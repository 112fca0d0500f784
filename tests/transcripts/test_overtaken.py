"""A buyer that closes its hold itself: what it pays is what there is, and the rest is told."""

from collections.abc import Callable

import pytest

from tangleway.negotiation import Ended, Failure, IllegalMoveError, ReceiptMessage, State
from tests.support.dialogues.cast import record_id, voucher
from tests.support.dialogues.scenes import (
    B,
    closing_seller,
    confirmed_seller,
    delivering_seller,
    stopping_seller,
)
from tests.support.dialogues.transcript import Does, Fails, Says, Transcript, Waits

SHORT = "the buyer has closed the hold itself, and paid 0.2 tokens too little"


def test_session_ends_unpaid_if_the_buyer_settles_a_smaller_voucher_itself() -> None:
    """The seller records what the ledger moved."""
    small = voucher(0, 0)
    transcript = (
        closing_seller()
        >> Does("overtaken", small, 7)
        << Says(Failure(reason=SHORT))
        << Ended(reason=SHORT)
        << State.UNPAID
    )
    assert transcript
    assert transcript.memory.paid == 0
    assert transcript.memory.transactions[-1] == record_id(small)


def test_session_is_settled_if_the_buyer_submits_its_last_voucher_itself() -> None:
    whole = voucher(200_000, 1)
    receipt = ReceiptMessage(transaction=record_id(whole), position=7, amount=200_000)
    transcript = (
        closing_seller()
        >> Does("overtaken", whole, 7)
        << Says(receipt)
        << Ended(reason="enough")
        << State.SETTLED
    )
    assert transcript
    assert transcript.memory.paid == transcript.memory.vouched_amount == 200_000


def test_seller_sends_no_receipt_if_the_buyer_settles_with_a_made_up_bill() -> None:
    """With a `receipt` message, the buyer could pack a valid receipt around its own readings."""
    made_up = voucher(200_000, 1, digest=bytes(range(32)))
    transcript = closing_seller() >> Does("overtaken", made_up, 7) << Ended << State.SETTLED
    assert transcript
    assert transcript.memory.paid == 200_000


def test_voucher_that_the_seller_never_received_counts_once_it_is_on_the_ledger() -> None:
    scene = (stopping_seller() >> Does("metered", B, final=True)).played()
    scene = (scene >> Waits(30)).played()
    assert scene.memory.vouched_amount == 0
    transcript = scene >> Does("overtaken", voucher(200_000, 1), 7) << Says(ReceiptMessage) << Ended
    assert transcript << State.SETTLED
    assert scene.memory.paid == scene.memory.vouched_amount == 200_000


@pytest.mark.parametrize("scene", [confirmed_seller, delivering_seller, stopping_seller])
def test_buyer_side_settlement_reported_before_the_seller_tries_to_settle_raises_an_error(
    scene: Callable[[], Transcript],
) -> None:
    assert scene() >> Does("overtaken", voucher(0, 0), 7) << Fails(IllegalMoveError, "settled")
