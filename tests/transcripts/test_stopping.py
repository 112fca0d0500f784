"""How a delivery ends: by the buyer, by the seller at a limit, by both at once, by the device."""

import msgspec
import pytest

from tangleway.negotiation import (
    AskLedger,
    Cancel,
    EndDelivery,
    Ended,
    Failure,
    IllegalMoveError,
    Limits,
    Meter,
    Pause,
    ReceiptMessage,
    Release,
    SignVoucher,
    State,
    Stop,
    StopReason,
    Submit,
)
from tests.support.dialogues.cast import (
    HOLD_ID,
    LIMITS,
    TERMS,
    asks_for,
    bill,
    meter,
    pays,
    reading,
    voucher,
)
from tests.support.dialogues.scenes import (
    A,
    B,
    C,
    D,
    closing_buyer,
    closing_seller,
    delivering_buyer,
    delivering_seller,
    final_seller,
    started_buyer,
    stopping_buyer,
    stopping_seller,
)
from tests.support.dialogues.transcript import (
    Does,
    Fails,
    Receives,
    ReceivesAgain,
    Repeats,
    Says,
    Transcript,
    Waits,
)


def selling_under(**limits: int) -> Transcript:
    """Return a delivering seller whose agreement has other limits."""
    scene = delivering_seller()
    agreed = Limits(**{**msgspec.structs.asdict(LIMITS), **limits})
    slice_amount = min(TERMS.slice_amount, agreed.amount_max)
    scene.memory.terms = msgspec.structs.replace(TERMS, limits=agreed, slice_amount=slice_amount)
    return scene


@pytest.mark.parametrize(
    ("limits", "reason"),
    [
        ({"energy_wh_max": 500}, "the agreed energy is delivered"),
        ({"time_s_max": 149}, "the agreed time is over"),
        ({"amount_max": 599_999}, "the agreed amount is reached"),
    ],
)
def test_seller_stops_delivery_at_the_agreed_energy_time_or_amount(
    limits: dict[str, int], reason: str
) -> None:
    """The first limit that is met ends the delivery; the amount before it is exceeded."""
    assert (
        selling_under(**limits)
        >> Does("metered", B)
        << Says(Stop(reason=reason))
        << EndDelivery()
        << State.STOPPING
    )


@pytest.mark.parametrize(
    "limits",
    [
        {"energy_wh_max": 501},
        {"energy_wh_max": 0},
        {"time_s_max": 150},
        {"time_s_max": 0},
        {"amount_max": 600_000},
    ],
)
def test_delivery_continues_just_below_a_limit_and_zero_means_unlimited(
    limits: dict[str, int],
) -> None:
    scene = selling_under(**limits)
    assert scene >> Does("metered", B) << Says(Meter) << Pause() << State.DELIVERING


def test_amount_limit_does_not_stop_delivery_early_if_it_covers_the_agreed_energy() -> None:
    """A small sale is one session, though the next reading may well show more than it."""
    scene = selling_under(energy_wh_max=600, amount_max=264_000)
    assert scene >> Does("metered", B) << Says(Meter) << Pause() << State.DELIVERING


def test_nothing_is_billed_beyond_the_agreed_amount() -> None:
    """What a device delivers beyond the limit is the seller's loss."""
    transcript = (
        selling_under(amount_max=300_000)
        >> Does("stop", "too much")
        << Says(Stop)
        << EndDelivery
        >> Does("metered", C, final=True)
        << Says(Meter)
    )
    assert transcript
    assert transcript.memory.bill.total == 300_000
    assert transcript.memory.unpaid_max == 400_000


def test_seller_stops_delivery_30_s_before_the_hold_expires() -> None:
    late = reading(100, 30)
    assert (delivering_seller() >> Waits(569.9)).played() >> Does("metered", late) << Says(Meter)
    scene = delivering_seller()
    scene.memory.deadline_us = 0
    assert (
        (scene >> Waits(570)).played()
        >> Does("metered", late)
        << Says(Stop(reason="the hold ends soon"))
        << EndDelivery()
    )


def test_buyer_pays_the_final_chunk_after_the_seller_stops() -> None:
    """The stop itself gets no reply."""
    assert (
        delivering_buyer()
        >> Receives(Stop(reason="the agreed energy is delivered"))
        << State.STOPPING
        >> Receives(meter(A, A, B, index=1, final=True))
        << asks_for(1, 200_000)
    )


def test_final_meter_message_ends_the_delivery_even_without_a_stop_message() -> None:
    """When the stop got lost or the device ended by itself, the final chunk is enough."""
    assert (
        delivering_buyer()
        >> Receives(meter(A, A, B, index=1, final=True))
        << asks_for(1, 200_000)
        << State.STOPPING
        >> Receives(Stop(reason="late"), number=0)
    )
    assert (
        delivering_seller()
        >> Does("metered", B, final=True)
        << Says(meter(A, A, B, index=1, final=True))
        << State.STOPPING
        >> Receives(pays(200_000, 1))
        << Submit(record=voucher(200_000, 1))
    )


def test_simultaneous_stops_from_both_sides_end_the_delivery_normally() -> None:
    assert (
        (delivering_seller() >> Does("stop", "the site closes")).played()
        >> Receives(Stop(reason="enough"))
        << State.STOPPING
        >> ReceivesAgain()
        >> Does("metered", B, final=True)
        << Says(meter(A, A, B, index=1, final=True))
        >> ReceivesAgain()
        << Repeats(Meter)
    )
    assert (
        stopping_buyer()
        >> Receives(Stop(reason="the site closes"))
        << State.STOPPING
        >> Waits(0.5)
        << Repeats(Stop)
        >> Receives(meter(A, A, B, index=1, final=True))
        << SignVoucher
    )


def test_interim_bill_arriving_after_the_buyers_stop_is_paid_only_with_the_final_bill() -> None:
    assert (
        stopping_buyer()
        >> Receives(meter(A, A, B, index=1))
        << State.STOPPING
        >> Waits(0.5)
        << Repeats(Stop)
        >> Receives(meter(A, A, B, C, index=1, final=True))
        << asks_for(2, 400_000)
    )


def test_stopping_seller_retransmits_its_final_bill_but_not_its_stop_message() -> None:
    assert (
        (delivering_seller() >> Does("stop", "the site closes")).played()
        >> Waits(5)
        >> Does("metered", B, final=True)
        << Says(Meter)
        >> Waits(0.5)
        << Repeats(Meter)
    )


def test_reading_after_the_stop_is_stored_but_not_billed_yet() -> None:
    """A reading that was on its way is kept in case the last one never comes."""
    transcript = stopping_seller() >> Does("metered", B) << State.STOPPING
    assert transcript
    assert transcript.memory.latest == B


@pytest.mark.parametrize("scene", [final_seller(), closing_seller()])
def test_readings_after_the_final_one_change_nothing(scene: Transcript) -> None:
    """A device that goes on talking is not billed for it."""
    before = scene.memory.encode()
    assert scene >> Does("metered", D) >> Does("metered", D, final=True)
    assert scene.memory.encode() == before


def test_session_can_be_stopped_before_its_first_chunk() -> None:
    """A buyer that receives no chunk after its stop asks for its hold back."""
    assert (
        (started_buyer() >> Does("stop", "changed my mind")).played()
        >> Waits(30)
        << Says(Cancel(reason="the delivery did not begin in time", hold=HOLD_ID))
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
    )
    assert (
        started_buyer()
        >> Receives(Stop(reason="the outlet is broken"))
        << State.STOPPING
        >> Receives(meter(A, A, final=True))
        << asks_for(0, 0)
    )


def test_hold_is_released_if_nothing_was_delivered() -> None:
    transcript = (
        (stopping_seller() >> Does("metered", A, final=True)).played()
        >> Receives(pays(0, 1, over=bill(A, A, A)))
        << Release(hold=HOLD_ID)
        << State.CLOSING
        >> Does("submitted", b"R" * 32, 5)
        << Says(ReceiptMessage(transaction=b"R" * 32, position=5, amount=0))
        << Ended
        << State.RELEASED
    )
    assert transcript
    assert transcript.memory.paid == 0


def test_settlement_refused_by_the_ledger_ends_unpaid_and_the_buyer_is_notified() -> None:
    transcript = (
        closing_seller()
        >> Does("submitted", b"T" * 32, None, refusal="the ledger refused: HOLD_EXPIRED")
        << Says(Failure(reason="the ledger refused: HOLD_EXPIRED"))
        << Ended(reason="the ledger refused: HOLD_EXPIRED")
        << State.UNPAID
    )
    assert transcript
    assert transcript.memory.paid == 0


def test_buyer_verifies_a_receipt_or_failure_message_on_the_ledger() -> None:
    """If nothing was billed, it also asks the seller for its hold."""
    receipt = ReceiptMessage(transaction=b"T" * 32, position=9, amount=10**9)
    failure = Failure(reason="the payment was refused")
    for word in (receipt, failure):
        for scene in (started_buyer(), delivering_buyer(), stopping_buyer()):
            is_unused = word is failure and scene.memory.state is State.STARTED
            stopped = scene >> Receives(word)
            stopped = stopped << Says(Cancel) if is_unused else stopped
            assert (
                stopped
                << AskLedger(transaction=HOLD_ID)
                << State.CLOSING
                >> Receives(word)
                << State.CLOSING
            )


def test_buyer_checks_the_ledger_and_reports_no_error_if_the_receipt_is_lost() -> None:
    scene = delivering_buyer() >> Receives(meter(A, A, B, index=1, final=True))
    scene = (scene >> Does("voucher_signed", voucher(200_000, 1))).played()
    assert scene >> Waits(30) << AskLedger(transaction=HOLD_ID) << State.CLOSING
    assert scene.memory.reason == ""


def test_no_voucher_is_sent_or_accepted_once_the_session_is_closing() -> None:
    assert closing_buyer() >> Does("voucher_signed", voucher(200_000, 1)) << State.CLOSING
    assert closing_buyer() >> Does("stop", "again") << Fails(IllegalMoveError, "sends stop")
    assert (
        closing_seller() >> Receives(pays(200_000, 1)) << Fails(IllegalMoveError, "hears voucher")
    )


def test_last_voucher_carries_the_exit_request_if_the_stop_message_was_lost() -> None:
    last = msgspec.structs.replace(pays(200_000, 1), leaves=True)
    unpaid = Does("stop", "no voucher came in time", why=StopReason.UNPAID)
    scene = (delivering_seller() >> unpaid >> Does("metered", B, final=True)).played()
    assert not scene.memory.wants_out
    transcript = scene >> Receives(last)
    assert transcript << Submit << State.CLOSING
    assert transcript.memory.wants_out
