"""A process dies in each state and comes back: nothing is lost, done twice, or left hanging.

A transcript's `Crashes` encodes the memory, decodes it, and resumes.
"""

from collections.abc import Callable

import msgspec
import pytest

from tangleway.negotiation import (
    WORK_S,
    AskLedger,
    BuyerDialogue,
    Cancel,
    Cfp,
    Command,
    Counter,
    DamagedMemoryError,
    Deliver,
    DialogueState,
    EndDelivery,
    Ended,
    Envelope,
    Instant,
    LookUpHold,
    Meter,
    Pause,
    Refuse,
    Reject,
    Release,
    Reserve,
    Service,
    Start,
    State,
    Stop,
    Submit,
    Voucher,
)
from tests.support.dialogues.cast import (
    BUYER,
    ENERGY,
    HOLD,
    HOLD_ID,
    SELLER,
    SPEED,
    TERMS,
    asks_for,
    buyer,
    meter,
    pays,
    reading,
    voucher,
)
from tests.support.dialogues.memories import ENDS
from tests.support.dialogues.scenes import (
    BUYERS,
    SELLERS,
    A,
    B,
    accepted_buyer,
    accepted_seller,
    called_buyer,
    called_seller,
    closing_buyer,
    closing_seller,
    confirmed_buyer,
    confirmed_seller,
    delivering_buyer,
    delivering_seller,
    final_seller,
    held_buyer,
    holding_buyer,
    offered_buyer,
    offered_seller,
    settled_seller,
    started_buyer,
    started_seller,
    stopping_buyer,
    stopping_seller,
)
from tests.support.dialogues.transcript import (
    Crashes,
    Does,
    Receives,
    Repeats,
    Says,
    Transcript,
    Waits,
)

BUYER_BACK = "the buyer has restarted"
SELLER_BACK = "the seller has restarted"


def test_restarted_buyer_keeps_repeating_its_call_for_proposals() -> None:
    assert called_buyer() >> Crashes(after_s=1) << State.CALLED >> Waits(0) << Repeats(Cfp)


def test_restarted_buyer_rejects_its_pending_offer() -> None:
    """It has lost the other offers, so it cannot compare them."""
    assert offered_buyer() >> Crashes() << Says(Reject(reason=BUYER_BACK)) << Ended


@pytest.mark.parametrize("scene", [accepted_buyer(), confirmed_buyer()])
def test_restarted_buyer_cancels_an_accepted_offer_that_has_no_hold_yet(scene: Transcript) -> None:
    assert scene >> Crashes() << Says(Cancel(reason=BUYER_BACK)) << Ended << State.CANCELLED


@pytest.mark.parametrize("scene", [holding_buyer(), held_buyer()])
def test_restarted_buyer_with_a_hold_cancels_and_asks_the_ledger_about_it(
    scene: Transcript,
) -> None:
    """The hold may or may not have reached the ledger."""
    assert (
        scene
        >> Crashes()
        << Says(Cancel(reason=BUYER_BACK, hold=HOLD_ID))
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
    )


def test_buyer_accepts_the_bill_although_its_simulated_clock_was_reset_by_a_restart() -> None:
    """Without a common epoch, simulated time restarts with the process, so real time counts."""
    scene = (delivering_buyer() >> Waits(5)).played()
    play = scene.play
    again = BuyerDialogue(BUYER, DialogueState.decode(play.dialogue.memory.encode()))
    again.speed = SPEED
    again.resume(Instant(play.at_us, story_s=0.5))
    last = Envelope(
        dialogue=again.memory.dialogue,
        number=99,
        sender=SELLER.public_key,
        reply_by_us=play.at_us,
        body=meter(A, A, B, index=1, final=True),
    )
    assert again.receive(last, Instant(play.at_us, story_s=1.0)) == [asks_for(1, 200_000)]


@pytest.mark.parametrize("scene", [started_buyer(), delivering_buyer()])
def test_buyer_restarted_during_delivery_stops_and_still_pays_the_final_bill(
    scene: Transcript,
) -> None:
    assert (
        scene
        >> Crashes()
        << Says(Stop(reason=BUYER_BACK))
        << State.STOPPING
        >> Waits(3)
        << Repeats(Stop)
        >> Receives(meter(A, A, B, final=True))
        << asks_for(1, 200_000)
    )


def test_buyer_restarted_while_stopping_repeats_its_stop_and_signs_the_last_voucher() -> None:
    assert stopping_buyer() >> Crashes(after_s=1) >> Waits(0) << Repeats(Stop)
    scene = (stopping_buyer() >> Receives(meter(A, A, B, index=1, final=True))).played()
    assert scene >> Crashes() << asks_for(1, 200_000) << State.STOPPING
    assert (
        scene
        >> Does("voucher_signed", voucher(200_000, 1))
        << Says(pays(200_000, 1, demand_w=11_000))
        >> Crashes()
        << State.STOPPING
    )


def test_restarted_car_at_the_exit_repeats_its_last_voucher() -> None:
    """Until it does, the car park writes to the old connection, and keeps the exit shut."""
    scene = (stopping_buyer() >> Receives(meter(A, A, B, index=1, final=True))).played()
    scene.memory.service, scene.memory.leaves = Service.PARK, True
    scene = (scene >> Does("voucher_signed", voucher(200_000, 1))).played()
    assert (
        scene
        >> Crashes(after_s=1)
        >> Waits(0.5)
        << Repeats(Voucher)
        >> Waits(WORK_S)
        << AskLedger(transaction=HOLD_ID)
        >> Waits(15)
        << Repeats(Voucher)
    )


def test_restarted_buyer_repeats_its_pending_ledger_query() -> None:
    assert (
        closing_buyer()
        >> Crashes(after_s=3600)
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
        >> Crashes()
        << AskLedger(transaction=HOLD_ID)
    )


@pytest.mark.parametrize(
    "scene", [called_seller(), (offered_seller() >> Receives(Counter(tariff=ENERGY))).played()]
)
def test_seller_restarted_before_it_has_quoted_refuses_the_request(scene: Transcript) -> None:
    assert scene >> Crashes() << Says(Refuse(reason=SELLER_BACK)) << Ended << State.REFUSED


def test_sellers_offers_and_reservations_stay_valid_across_a_restart() -> None:
    assert offered_seller() >> Crashes() << State.OFFERED >> Waits(10) << Ended << State.EXPIRED
    assert accepted_seller() >> Crashes() << Reserve(terms=TERMS) << State.ACCEPTED
    assert (
        confirmed_seller()
        >> Crashes(after_s=20)
        << State.CONFIRMED
        >> Receives(Start(hold=HOLD_ID))
        << LookUpHold(hold=HOLD_ID)
    )


def test_seller_restarted_before_delivery_looks_up_the_hold_again() -> None:
    assert started_seller() >> Crashes() << LookUpHold(hold=HOLD_ID) << State.STARTED


def test_seller_restarted_during_delivery_ends_it_and_bills_the_final_reading() -> None:
    """The device is stopped and read once more: what it delivered meanwhile is billed, once."""
    assert (
        delivering_seller()
        >> Crashes(after_s=2)
        << Says(Stop(reason=SELLER_BACK))
        << EndDelivery()
        >> Crashes()
        << EndDelivery()
        >> Does("metered", B, final=True)
        << Says(meter(A, A, B, index=1, final=True))
        >> Crashes(after_s=1)
        << State.STOPPING
        >> Waits(0)
        << Repeats(Meter)
    )


def test_parking_resumed_after_a_restart_pauses_again_if_too_much_is_unpaid() -> None:
    scene = (delivering_seller() >> Does("metered", reading(600, 180))).played()
    assert scene.memory.paused
    scene.memory.service = Service.PARK
    assert (
        scene
        >> Crashes(after_s=2)
        << Deliver
        >> Does("metered", reading(900, 270))
        << Says(Meter)
        << Pause()
    )


def test_seller_keeps_resending_a_newer_chunk_after_a_voucher_for_an_older_one() -> None:
    """After a restart two chunks are unpaid; if the second one is lost, both sides would wait."""
    scene = (delivering_seller() >> Does("metered", B)).played()
    scene.memory.service = Service.PARK
    scene = (scene >> Crashes(after_s=2) >> Does("metered", reading(510, 153))).played()
    bill = scene.memory.bill
    assert len(bill.chunks) == 3
    scene = (scene >> Receives(pays(bill.until(2).total, 1, over=bill))).played()
    assert scene.memory.vouched == 2
    assert scene >> Waits(0.5) << Repeats(Meter)


def test_parking_time_during_a_sellers_crash_does_not_count_against_the_credit_limit() -> None:
    """The seller was about to pause when it crashed, so it could not prevent the rest."""
    scene = (delivering_seller() >> Does("metered", reading(600, 180))).played()
    memory = scene.memory
    assert memory.terms is not None
    slice_amount = memory.terms.slice_amount
    memory.terms = msgspec.structs.replace(memory.terms, service=Service.PARK)
    memory.service, memory.paused = Service.PARK, False
    assert memory.ahead > memory.vouched_amount + slice_amount
    (scene >> Crashes(after_s=2) << Deliver >> Does("metered", reading(3_000, 900))).played()
    memory = scene.memory
    assert memory.unforeseen > 0
    assert memory.unpaid_max == slice_amount


def test_seller_that_crashes_before_its_first_reading_bills_no_energy() -> None:
    """The bill starts at the first register value that it reads afterwards."""
    assert (
        (started_seller() >> Does("hold_seen", HOLD)).played()
        >> Crashes()
        << Says(Stop)
        << EndDelivery()
        >> Does("metered", B, final=True)
        << Says(meter(B, B, final=True))
    )


def test_restarted_seller_resubmits_its_settlement_or_release() -> None:
    """The same bytes are submitted again, which changes nothing if they were accepted."""
    assert closing_seller() >> Crashes() << Submit(record=voucher(200_000, 1)) << State.CLOSING
    unpaid = (final_seller() >> Waits(30)).played()
    assert unpaid >> Crashes() << Release(hold=HOLD_ID) << State.CLOSING


def test_restarted_seller_looks_up_a_cancelled_hold_again_before_releasing_it() -> None:
    assert (
        (confirmed_seller() >> Receives(Cancel(reason="late", hold=HOLD_ID))).played()
        >> Crashes()
        << LookUpHold(hold=HOLD_ID)
        << State.CLOSING
    )


def test_seller_restarted_while_stopping_still_waits_for_the_last_voucher() -> None:
    assert stopping_seller() >> Crashes() << EndDelivery() << State.STOPPING
    assert final_seller() >> Crashes() >> Receives(pays(200_000, 1)) << Submit << State.CLOSING


def test_ended_session_stays_ended_and_sends_nothing_after_a_restart() -> None:
    assert settled_seller() >> Crashes(after_s=60) >> Waits(60) << State.SETTLED
    rejected = (offered_buyer() >> Does("reject", "")).played()
    assert rejected >> Crashes() >> Waits(60) << State.REJECTED
    assert settled_seller().memory.ended


@pytest.mark.parametrize("make", [*BUYERS.values(), *SELLERS.values()])
def test_every_state_round_trips_through_its_snapshot_and_resumes_in_a_valid_state(
    make: Callable[[], Transcript],
) -> None:
    scene = make()
    before = scene.memory.encode()
    assert DialogueState.decode(before).encode() == before
    scene = (scene >> Crashes()).played()
    assert scene.memory.state in State
    assert scene.memory.state not in ENDS or scene.memory.reason


@pytest.mark.parametrize(
    "snapshot", [b"", b"\x80", b"not a memory", buyer().memory.encode()[:-1], b"\xa3\xff\xff\xff"]
)
def test_corrupt_snapshot_raises_an_error_that_advises_restoring_the_journal(
    snapshot: bytes,
) -> None:
    with pytest.raises(DamagedMemoryError, match="restore the journal"):
        DialogueState.decode(snapshot)


@pytest.mark.parametrize(
    ("scene", "follows"),
    [
        (called_buyer, Ended),
        (stopping_buyer, AskLedger),
        (offered_seller, Ended),
        (final_seller, Release),
    ],
)
def test_clock_set_back_during_a_restart_does_not_postpone_deadlines(
    scene: Callable[[], Transcript], follows: type[Command]
) -> None:
    assert scene() >> Crashes(after_s=-3_600) >> Waits(WORK_S) << follows
