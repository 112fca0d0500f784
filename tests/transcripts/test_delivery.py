"""While the meter runs: chunks and vouchers, good ones and bad ones, pauses, and silence."""

import dataclasses

import msgspec
import pytest

from tangleway.negotiation import (
    AskLedger,
    Deliver,
    EndDelivery,
    Ended,
    Meter,
    Pause,
    ReceiptMessage,
    Release,
    SignVoucher,
    Start,
    State,
    Stop,
    Submit,
    Voucher,
)
from tests.support.dialogues.cast import (
    HOLD,
    HOLD_ID,
    NETWORK,
    NOW_US,
    PARENTS,
    STRANGER,
    TERMS,
    asks_for,
    bill,
    meter,
    pays,
    reading,
    toll_transfer,
    voucher,
)
from tests.support.dialogues.scenes import (
    A,
    B,
    C,
    confirmed_seller,
    delivering_buyer,
    delivering_seller,
    final_seller,
    started_seller,
)
from tests.support.dialogues.transcript import (
    Crashes,
    Does,
    Receives,
    ReceivesAgain,
    Repeats,
    Says,
    Waits,
)

HALF = reading(600, 180)
"""More than half a slice."""


def test_seller_sends_an_interim_bill_when_half_the_credit_limit_is_used() -> None:
    """No further chunk is sent until that one is paid."""
    assert (
        delivering_seller()
        >> Does("metered", reading(200, 60))
        >> Does("metered", reading(400, 120))
        >> Does("metered", reading(500, 150))
        << Says(meter(A, A, reading(500, 150), index=1))
        >> Does("metered", reading(600, 180))
        << State.DELIVERING
    )


def test_seller_sends_a_bill_chunk_after_ten_seconds_even_if_it_costs_nothing() -> None:
    """It serves the buyer as a heartbeat."""
    idle = reading(0, 0, idle_s=600)
    assert (
        delivering_seller()
        >> Waits(9.9)
        >> Does("metered", reading(0, 0, idle_s=594))
        >> Waits(0.1)
        >> Does("metered", idle)
        << Says(meter(A, A, idle, index=1))
    )


def test_delivery_pauses_before_the_unpaid_amount_exceeds_the_credit_limit() -> None:
    """Two readings ahead at rated power count; a voucher lets the delivery go on."""
    assert (
        delivering_seller()
        >> Does("metered", HALF)
        << Says(meter(A, A, HALF, index=1))
        << Pause()
        >> Does("metered", HALF)
        >> Receives(pays(240_000, 1, demand_w=9_000, over=bill(A, A, HALF)))
        << Deliver(demand_w=9_000)
    )


def test_delivery_stays_paused_while_too_much_is_unpaid() -> None:
    """A voucher over a small chunk does not cover what was delivered meanwhile."""
    late = reading(600, 180)
    transcript = (
        started_seller()
        >> Does("hold_seen", HOLD)
        << Deliver
        >> Does("metered", A)
        << Says(meter(A, A))
        >> Does("metered", reading(300, 90))
        >> Does("metered", late)
        << Pause()
        >> Receives(pays(0, 0))
        << Says(meter(A, A, late, index=1))
        >> Receives(pays(240_000, 1, over=bill(A, A, late)))
        << Deliver(demand_w=0)
    )
    assert transcript
    assert transcript.memory.unpaid_max == 240_000 <= TERMS.slice_amount


def test_delivery_waits_for_a_first_payment_if_the_start_fee_exceeds_the_credit_limit() -> None:
    tariff = msgspec.structs.replace(TERMS.tariff, minimum=500_000)
    terms = msgspec.structs.replace(TERMS, tariff=tariff)
    start = Start(hold=HOLD_ID, demand_w=11_000)
    assert (
        (confirmed_seller(terms) >> Receives(start)).played()
        >> Does("hold_seen", dataclasses.replace(HOLD, digest=terms.digest()))
        << Deliver(demand_w=11_000, after_voucher=True)
        >> Does("metered", A)
        << Says(meter(A, A, terms=terms))
        << Pause()
        >> Receives(pays(500_000, 0, over=bill(A, A, terms=terms)))
        << Deliver(demand_w=0)
    )


@pytest.mark.parametrize(
    ("record", "words"),
    [
        (b"", "a record must have 256 bytes, not 0"),
        (voucher(200_000, 1)[:-1], "a record must have 256 bytes, not 255"),
        (voucher(200_000, 1) + b"\0", "a record must have 256 bytes, not 257"),
        (voucher(199_999, 1), "the voucher pays 199999 base units, but 200000 are due"),
        (voucher(200_001, 1), "the voucher pays 200001 base units, but 200000 are due"),
        (voucher(200_000, 2), "the voucher has number 2 instead of 1"),
        (
            voucher(200_000, 1, digest=bytes(32)),
            "the voucher is not for the latest bill",
        ),
        (
            voucher(200_000, 1, over=bill(A, B, C)),
            "the voucher is not for the latest bill",
        ),
        (
            voucher(200_000, 1, hold_id=b"?" * 32),
            "the voucher is not for this session's hold",
        ),
        (voucher(200_000, 1, valid_for=599), "the voucher expires before its hold"),
        (voucher(200_000, 1, issued_at=NOW_US + 63_000_000), "not valid now"),
        (voucher(200_000, 1, issued_at=NOW_US - 700_000_000), "not valid now"),
        (
            voucher(200_000, 1, network=NETWORK + 1),
            "the transaction is not a SETTLE of this network",
        ),
        (
            voucher(200_000, 1, parents=(PARENTS[1], PARENTS[1])),
            "the transaction names the same parent twice",
        ),
        (
            voucher(200_000, 1, STRANGER),
            "the transaction was issued by another account, not by the buyer",
        ),
        (voucher(200_000, 1)[:-1] + b"\x7f", "not signed by the buyer"),
        (toll_transfer(), "the transaction is not a SETTLE of this network"),
    ],
)
def test_a_bad_voucher_ends_the_delivery(record: bytes, words: str) -> None:
    """The ledger would refuse it, so the seller stops and gives the reason."""
    transcript = (
        (delivering_seller() >> Waits(2) >> Does("metered", B)).played()
        >> Receives(Voucher(index=1, record=record))
        << Says(Stop)
        << EndDelivery()
        << State.STOPPING
    )
    assert transcript
    assert words in transcript.memory.reason
    assert transcript.memory.vouched == 1


def test_voucher_for_a_chunk_that_was_never_sent_ends_the_delivery() -> None:
    transcript = delivering_seller() >> Receives(pays(0, 1)) << Says(Stop) << EndDelivery()
    assert transcript
    assert transcript.memory.reason == "the voucher is for a chunk that was never sent"


def test_old_voucher_resent_under_a_new_message_number_is_ignored() -> None:
    scene = delivering_seller()
    assert scene >> Receives(pays(0, 0, demand_w=1)) << State.DELIVERING
    assert scene.memory.demand_w == 11_000


def test_requested_power_is_clamped_between_zero_and_the_agreed_maximum() -> None:
    scene = (delivering_seller() >> Waits(10) >> Does("metered", A)).played()
    assert scene >> Receives(pays(0, 1, demand_w=-5, over=bill(A, A, A))) << Deliver(demand_w=0)
    scene = (delivering_seller() >> Waits(10) >> Does("metered", A)).played()
    assert (
        scene
        >> Receives(pays(0, 1, demand_w=10**12, over=bill(A, A, A)))
        << Deliver(demand_w=12_000)
    )


def test_seller_ends_the_delivery_if_no_voucher_arrives_within_ten_seconds() -> None:
    """It repeats its chunk until then."""
    scene = (delivering_seller() >> Does("metered", B)).played()
    for _ in range(19):
        assert scene >> Waits(0.5) << Repeats(Meter)
    assert (
        scene
        >> Waits(0.5)
        << Says(Stop(reason="no voucher came in time"))
        << EndDelivery()
        << State.STOPPING
        >> Does("metered", C, final=True)
        << Says(meter(A, A, B, C, index=1, final=True))
        >> Waits(30)
        << Release(hold=HOLD_ID)
        << State.CLOSING
    )
    assert scene.memory.unpaid_max <= TERMS.slice_amount


def test_seller_settles_the_latest_voucher_if_the_final_one_never_arrives() -> None:
    """The seller loses the rest, which is at most a slice."""
    scene = delivering_seller() >> Does("metered", B) >> Receives(pays(200_000, 1))
    assert (
        (scene >> Does("stop", "the site closes") >> Does("metered", C, final=True)).played()
        >> Waits(30)
        << Submit(record=voucher(200_000, 1))
        << State.CLOSING
        >> Does("submitted", b"T" * 32, 9)
        << Says(ReceiptMessage(transaction=b"T" * 32, position=9, amount=200_000))
        << Ended
        << State.SETTLED
    )


def test_buyer_stops_and_asks_the_ledger_if_no_meter_message_arrives_for_30_s() -> None:
    assert (
        delivering_buyer()
        >> Waits(29.9)
        << State.DELIVERING
        >> Waits(0.1)
        << Says(Stop(reason="no meter reading came in time"))
        << State.STOPPING
        >> Waits(0.5)
        << Repeats(Stop)
        >> Waits(29.5)
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
    )


def test_buyer_stops_the_delivery_if_its_wallet_does_not_sign_in_time() -> None:
    assert (
        delivering_buyer()
        >> Receives(meter(A, A, B, index=1))
        << asks_for(1, 200_000)
        >> Waits(30)
        << Says(Stop(reason="the voucher could not be signed in time"))
    )


def test_a_lost_voucher_is_sent_again() -> None:
    """Before the voucher is signed, it sends nothing."""
    assert (
        (delivering_buyer() >> Waits(2)).played()
        >> Receives(meter(A, A, B, index=1))
        << SignVoucher
        >> ReceivesAgain()
        >> Does("voucher_signed", voucher(200_000, 1))
        << Says(pays(200_000, 1, demand_w=11_000))
        >> ReceivesAgain()
        << Repeats(Voucher)
    )


def test_final_voucher_also_covers_the_chunk_of_a_lost_voucher() -> None:
    assert (
        (delivering_seller() >> Waits(2) >> Does("metered", B)).played()
        >> Receives(Stop(reason="enough"))
        << EndDelivery()
        >> Does("metered", C, final=True)
        << Says(meter(A, A, B, C, index=1, final=True))
        >> Receives(pays(400_000, 2))
        << Submit(record=voucher(400_000, 2))
    )
    buying = (delivering_buyer() >> Waits(2) >> Receives(meter(A, A, B, index=1))).played()
    buying = (buying >> Does("voucher_signed", voucher(200_000, 1)) >> Does("stop", "")).played()
    assert (
        (buying >> Waits(3)).played()
        >> Receives(meter(A, A, B, C, index=1, final=True))
        << asks_for(2, 400_000)
        >> Does("voucher_signed", voucher(400_000, 2))
        << Says(pays(400_000, 2, demand_w=11_000))
    )


def test_earlier_voucher_arriving_after_the_final_chunk_is_kept_as_a_fallback() -> None:
    scene = (delivering_seller() >> Waits(2) >> Does("metered", B)).played()
    scene = (scene >> Does("stop", "") >> Does("metered", C, final=True)).played()
    assert scene >> Receives(pays(200_000, 1)) << State.STOPPING
    assert scene.memory.vouched_amount == 200_000
    assert scene >> Waits(30) << Submit(record=voucher(200_000, 1)) << State.CLOSING


def test_seller_ignores_an_invalid_final_voucher_and_accepts_a_later_valid_one() -> None:
    assert (
        final_seller()
        >> Receives(pays(1, 1))
        << State.STOPPING
        >> Receives(pays(200_000, 1))
        << Submit(record=voucher(200_000, 1))
    )


@pytest.mark.parametrize(
    "record",
    [
        voucher(200_000, 2),
        voucher(200_001, 1),
        voucher(0, 0),
        voucher(200_000, 1, digest=bytes(32)),
    ],
)
def test_buyer_does_not_send_a_signed_voucher_that_differs_from_the_requested_one(
    record: bytes,
) -> None:
    scene = (delivering_buyer() >> Waits(2) >> Receives(meter(A, A, B, index=1))).played()
    assert scene >> Does("voucher_signed", record) << State.DELIVERING
    assert scene.memory.vouched == 1


def test_buyer_does_not_send_a_voucher_that_was_signed_after_its_stop() -> None:
    """The final chunk is on its way, and a voucher in between would end the stop's repetition."""
    scene = (delivering_buyer() >> Waits(2) >> Receives(meter(A, A, B, index=1))).played()
    assert (
        (scene >> Does("stop", "enough")).played()
        >> Does("voucher_signed", voucher(200_000, 1))
        >> Waits(0.5)
        << Repeats(Stop)
    )


def test_seller_settles_before_the_hold_expires_even_if_its_meter_is_silent() -> None:
    scene = delivering_seller() >> Does("metered", B) >> Receives(pays(200_000, 1))
    assert (
        (scene >> Waits(560)).played()
        >> Waits(10)
        << Says(Stop(reason="the hold ends soon"))
        << EndDelivery()
        >> Waits(20)
        << Submit(record=voucher(200_000, 1))
        << State.CLOSING
    )
    assert scene.memory.reason == "the hold ends soon"


def test_energy_delivered_before_a_sellers_crash_is_billed_in_the_final_chunk() -> None:
    assert (
        (delivering_seller() >> Waits(2) >> Does("metered", B)).played()
        >> Crashes(after_s=3)
        << Says(Stop(reason="the seller has restarted"))
        << EndDelivery()
        >> Does("metered", C, final=True)
        << Says(meter(A, A, B, C, index=1, final=True))
    )
