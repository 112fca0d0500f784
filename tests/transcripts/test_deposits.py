"""Deposits: a place that is kept for money, and what becomes of it when the buyer does not come."""

import dataclasses

import msgspec
import pytest

from ledger_core import Hold
from tangleway.negotiation import (
    AskLedger,
    Bill,
    BuyerDialogue,
    Cancel,
    Confirm,
    Confirmed,
    Deliver,
    Ended,
    ExternalEvent,
    IllegalMoveError,
    LookUpHold,
    ReceiptMessage,
    Release,
    SignVoucher,
    Start,
    State,
    Submit,
    Voucher,
)
from tests.support.dialogues.bills import RESERVED, TERMS_KEPT
from tests.support.dialogues.cast import (
    BUYER,
    HOLD,
    HOLD_ID,
    HOLD_UNTIL_US,
    SPEED,
    STRANGER,
    voucher,
)
from tests.support.dialogues.deposit_scenes import (
    BILL,
    CONFIRM,
    DEPOSIT,
    KEPT_HOLD,
    asked_seller,
    pays,
    secured_buyer,
    secured_seller,
)
from tests.support.dialogues.scenes import A, accepted_buyer, accepted_seller
from tests.support.dialogues.transcript import (
    Crashes,
    Does,
    Fails,
    Receives,
    ReceivesAgain,
    Repeats,
    Says,
    Waits,
)

NOBODY = "the buyer did not come in time"


def test_seller_repeats_its_confirmation_until_the_deposit_arrives() -> None:
    assert (
        accepted_seller(TERMS_KEPT)
        >> Does("reserved", reserved_s=600)
        << Says(CONFIRM)
        << State.CONFIRMED
        >> Waits(0.5)
        << Repeats(Confirm)
        >> Receives(DEPOSIT, reply_s=60)
        << LookUpHold(hold=HOLD_ID)
        >> Does("hold_seen", KEPT_HOLD)
        << State.CONFIRMED
        >> ReceivesAgain()
        >> Receives(DEPOSIT, reply_s=60)
        >> Waits(0.5)
        << State.CONFIRMED
    )


def test_buyer_sends_the_deposit_voucher_once_its_hold_is_on_the_ledger() -> None:
    """It resends the voucher if the confirmation is repeated."""
    scene = accepted_buyer(TERMS_KEPT)
    scene.play.dialogue.speed = SPEED  # type: ignore[attr-defined]
    assert (
        scene
        >> Receives(CONFIRM, reply_s=60)
        << Confirmed(terms=TERMS_KEPT)
        >> Does("secure")
        << Fails(IllegalMoveError, "voucher")
        >> Does("prepared", HOLD_ID, HOLD_UNTIL_US)
        >> Does("held")
        >> ReceivesAgain()
        >> Does("secure")
        << SignVoucher(index=0, amount=60_000, digest=BILL.digest())
        >> Does("voucher_signed", pays())
        << Says(DEPOSIT)
        << State.HELD
        >> ReceivesAgain()
        << Repeats(Voucher)
        >> Does("start", 11_000)
        << Says(Start(hold=HOLD_ID, demand_w=11_000))
    )


def test_buyer_cancels_if_the_deposit_is_higher_than_the_tariff_allows() -> None:
    expensive = Confirm(
        terms_digest=TERMS_KEPT.digest(), deposit=msgspec.structs.replace(RESERVED, cost=60_001)
    )
    scene = accepted_buyer(TERMS_KEPT) >> Receives(expensive, reply_s=60) << Says(Cancel) << Ended
    assert scene << State.CANCELLED
    assert "deposit" in scene.memory.reason


def test_seller_collects_the_deposit_if_the_buyer_does_not_show_up() -> None:
    """Both sides record the same bill."""
    scene = (secured_seller() >> Waits(70)).played()
    transcript = (
        secured_seller()
        >> Waits(70)
        << Submit(record=pays())
        << State.CLOSING
        >> Does("submitted", b"T" * 32, 9)
        << Says(ReceiptMessage(transaction=b"T" * 32, position=9, amount=60_000))
        << Ended(reason=NOBODY)
        << State.SETTLED
    )
    assert transcript
    assert (scene.memory.agreed_bill, scene.memory.delivered) == (BILL, 60_000)
    buyer = (
        secured_buyer()
        >> Waits(60)
        << Says(Cancel)
        << AskLedger(transaction=HOLD_ID)
        >> Does("ledger_said", ExternalEvent.SETTLED, transaction=b"T" * 32, amount=60_000)
        << Ended
        << State.SETTLED
    )
    assert buyer
    assert (buyer.memory.agreed_bill, buyer.memory.paid) == (BILL, 60_000)


def test_buyer_that_cancels_its_reservation_forfeits_the_deposit() -> None:
    """Otherwise, cancelling at the last moment would be free."""
    assert (
        secured_seller()
        >> Receives(Cancel(reason="the plans have changed", hold=HOLD_ID))
        << Submit(record=pays())
        << State.CLOSING
    )


def test_deposit_voucher_is_discarded_when_the_buyer_starts_the_session() -> None:
    transcript = (
        secured_seller()
        >> Receives(Start(hold=HOLD_ID, demand_w=11_000), reply_s=30)
        << LookUpHold(hold=HOLD_ID)
        >> Does("hold_seen", KEPT_HOLD)
        << Deliver(demand_w=11_000)
        << State.DELIVERING
    )
    assert transcript
    memory = transcript.memory
    assert (memory.voucher, memory.vouched, memory.bill) == (b"", 0, Bill())
    assert memory.transactions == [HOLD_ID]


def test_deposit_is_not_collected_if_the_seller_fails_to_start_in_time() -> None:
    """The car arrived and could not be served, so the hold is released."""
    assert (
        secured_seller()
        >> Receives(Start(hold=HOLD_ID), reply_s=30)
        << LookUpHold(hold=HOLD_ID)
        >> Waits(30)
        >> Does("hold_seen", KEPT_HOLD)
        << Release(hold=HOLD_ID)
        << State.CLOSING
    )


@pytest.mark.parametrize(
    "bad",
    [
        pays(key_pair=STRANGER),
        voucher(59_999, 0, over=BILL),
        voucher(60_000, 1, over=BILL, digest=BILL.digest()),
        pays(valid_for=599),
        pays(digest=bytes(32)),
        b"short",
    ],
)
def test_invalid_deposit_voucher_cancels_the_reservation(bad: bytes) -> None:
    """Forged, too little, of another number or bill, or not valid for long enough."""
    transcript = asked_seller() >> Receives(Voucher(index=0, record=bad), reply_s=60)
    assert transcript << Says(Cancel) << Ended << State.CANCELLED


@pytest.mark.parametrize("hold", [None, HOLD, dataclasses.replace(KEPT_HOLD, amount=1)])
def test_deposit_without_a_matching_hold_cancels_the_reservation(hold: Hold | None) -> None:
    """No hold, one of other terms, or over too little."""
    transcript = asked_seller() >> Receives(DEPOSIT, reply_s=60) << LookUpHold(hold=HOLD_ID)
    assert transcript >> Does("hold_seen", hold) << Says(Cancel) << Ended << State.CANCELLED


def test_reservation_is_cancelled_if_the_deposit_does_not_arrive_in_time() -> None:
    transcript = asked_seller() >> Waits(60) << Says(Cancel) << Ended << State.CANCELLED
    assert transcript
    assert transcript.memory.reason == "the deposit did not come in time"


def test_a_deposit_survives_a_crash() -> None:
    """The seller looks for a hold that it has not seen yet; one that it has is remembered."""
    waiting = (asked_seller() >> Receives(DEPOSIT, reply_s=60)).played()
    assert waiting >> Crashes() << LookUpHold(hold=HOLD_ID)
    assert secured_seller() >> Crashes() << State.CONFIRMED >> Waits(70) << Submit(record=pays())


@pytest.mark.parametrize("has_large_hold", [False, True])
def test_restarted_buyer_signs_its_deposit_again_only_if_the_full_price_is_not_yet_held(
    *, has_large_hold: bool
) -> None:
    scene = secured_buyer()
    scene.memory.deposit_hold = HOLD_ID
    if has_large_hold:
        scene = (scene >> Does("prepared", b"L" * 32, HOLD_UNTIL_US) >> Does("held")).played()
    restarted = BuyerDialogue(BUYER, scene.memory)
    restarted.keeps_reservations = True

    commands = restarted.resume(scene.play.now)

    again = SignVoucher(index=0, amount=60_000, digest=BILL.digest())
    assert commands == ([] if has_large_hold else [again])
    assert restarted.memory.awaits_car


def test_seller_ignores_a_deposit_that_its_confirmation_did_not_ask_for() -> None:
    scene = (accepted_seller(TERMS_KEPT) >> Does("reserved")).played()
    assert (
        scene
        >> Receives(DEPOSIT, reply_s=60)
        << State.CONFIRMED
        >> Does("metered", A)
        << Fails(IllegalMoveError, "meter")
    )
