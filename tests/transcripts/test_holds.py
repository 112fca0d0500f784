"""The money before the delivery: holds that fit or do not, cancels, and what is given back."""

import dataclasses

import pytest

from ledger_core import Hold
from tangleway.negotiation import (
    AskLedger,
    Cancel,
    Deliver,
    Ended,
    ExternalEvent,
    Failure,
    IllegalMoveError,
    LookUpHold,
    ReceiptMessage,
    Release,
    Start,
    State,
)
from tests.support.dialogues.cast import HOLD, HOLD_ID, LIMITS, STRANGER, TERMS
from tests.support.dialogues.scenes import (
    A,
    accepted_seller,
    confirmed_buyer,
    confirmed_seller,
    delivering_seller,
    held_buyer,
    holding_buyer,
    started_buyer,
    started_seller,
)
from tests.support.dialogues.transcript import (
    Does,
    Fails,
    Receives,
    Repeats,
    Says,
    Sleeps,
    Transcript,
    Waits,
)

WITHDRAWN = Cancel(reason="the plans have changed", hold=HOLD_ID)


def other(**changes: object) -> Hold:
    """Return the hold with something else in it."""
    return dataclasses.replace(HOLD, **changes)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("hold", "words"),
    [
        (None, "the ledger does not have this hold, or it is closed"),
        (other(payer=STRANGER.public_key), "the hold is for another buyer or seller"),
        (other(payee=STRANGER.public_key), "the hold is for another buyer or seller"),
        (other(amount=LIMITS.amount_max - 1), "the hold has 4999999 base units"),
        (other(digest=bytes(32)), "the hold is for terms that differ from the agreed ones"),
        (other(ends_at=TERMS.hold_until_us - 1), "the hold expires too early"),
    ],
)
def test_nothing_is_delivered_if_the_hold_does_not_match_the_terms(
    hold: Hold | None, words: str
) -> None:
    transcript = started_seller() >> Does("hold_seen", hold) << Says(Failure) << Ended
    assert transcript << State.FAILED
    assert words in transcript.memory.reason


def test_hold_that_is_larger_and_longer_than_agreed_is_accepted() -> None:
    """The terms give the minimum amount and duration."""
    hold = other(amount=LIMITS.amount_max + 1, ends_at=TERMS.hold_until_us + 1)
    assert (
        started_seller() >> Does("hold_seen", hold) << Deliver(demand_w=11_000) << State.DELIVERING
    )


def test_buyer_tracks_its_hold_until_it_is_reclaimed_after_a_failed_start() -> None:
    assert (
        started_buyer()
        >> Receives(Failure(reason="the hold is for terms that differ from the agreed ones"))
        << Says(Cancel)
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
        >> Does("ledger_said", ExternalEvent.RECLAIMED, transaction=b"R" * 32)
        << Ended(reason="the hold is for terms that differ from the agreed ones")
        << State.RECLAIMED
    )


def test_cancel_before_the_hold_ends_both_sides_at_once() -> None:
    assert (
        confirmed_buyer()
        >> Does("cancel", "the plans have changed")
        << Says(Cancel(reason="the plans have changed"))
        << Ended
        << State.CANCELLED
    )
    for scene in (accepted_seller(), confirmed_seller()):
        assert (
            scene
            >> Receives(Cancel(reason="the plans have changed"))
            << Ended(reason="the plans have changed")
            << State.CANCELLED
        )


def test_cancel_after_the_hold_makes_the_seller_verify_and_release_it() -> None:
    assert (
        held_buyer()
        >> Does("cancel", "the plans have changed")
        << Says(WITHDRAWN)
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
        >> Waits(0.5)
        << Repeats(Cancel)
        >> Receives(ReceiptMessage(transaction=b"R" * 32, position=3, amount=0))
        << State.CLOSING
        >> Waits(0.5)
        >> Does("ledger_said", ExternalEvent.RELEASED, transaction=b"R" * 32)
        << Ended
        << State.RELEASED
    )
    assert (
        confirmed_seller()
        >> Receives(WITHDRAWN)
        << LookUpHold(hold=HOLD_ID)
        << State.CLOSING
        >> Does("hold_seen", HOLD)
        << Release(hold=HOLD_ID)
        >> Does("hold_seen", HOLD)
        >> Does("submitted", b"R" * 32, 3)
        << Says(ReceiptMessage(transaction=b"R" * 32, position=3, amount=0))
        << Ended
        << State.RELEASED
    )


@pytest.mark.parametrize(
    "hold",
    [
        None,
        other(payer=STRANGER.public_key),
        other(payee=STRANGER.public_key),
        other(digest=bytes(32)),
    ],
)
def test_cancel_that_names_another_sessions_hold_does_not_release_it(hold: Hold | None) -> None:
    assert (
        confirmed_seller()
        >> Receives(WITHDRAWN)
        << LookUpHold(hold=HOLD_ID)
        >> Does("hold_seen", hold)
        << Ended
        << State.CANCELLED
    )


def test_cancel_during_the_hold_lookup_releases_the_hold_when_it_is_found() -> None:
    assert (
        started_seller()
        >> Receives(Cancel(reason="it takes too long", hold=b"?" * 32))
        << State.CLOSING
        >> Does("hold_seen", HOLD)
        << Release(hold=HOLD_ID)
    )


def test_cancel_is_refused_once_delivery_has_begun() -> None:
    """It would take the money back."""
    assert delivering_seller() >> Receives(WITHDRAWN) << Fails(IllegalMoveError, "hears cancel")


def test_buyer_always_checks_the_ledger_before_ending_once_it_has_signed_a_hold() -> None:
    for scene in (
        holding_buyer() >> Does("cancel", "late") << Says(Cancel(reason="late", hold=HOLD_ID)),
        holding_buyer() >> Does("fail", "the node is away") << Says(Failure),
        holding_buyer() >> Receives(Cancel(reason="the place is gone")) << Says(Cancel),
        held_buyer() >> Receives(Cancel(reason="the place is gone")) << Says(Cancel),
    ):
        assert scene << AskLedger(transaction=HOLD_ID) << State.CLOSING


def test_session_fails_without_a_payment_if_the_hold_never_reached_the_ledger() -> None:
    transcript = (
        holding_buyer()
        >> Does("fail", "the ledger refused the hold")
        << Says(Failure)
        << AskLedger
        >> Does("ledger_said", ExternalEvent.UNPAID)
        << Ended(reason="the ledger refused the hold")
        << State.FAILED
    )
    assert transcript
    assert transcript.memory.transactions == []


def test_failure_to_place_the_hold_ends_the_negotiation_on_both_sides() -> None:
    assert (
        confirmed_buyer()
        >> Does("fail", "the wallet is empty")
        << Says(Failure(reason="the wallet is empty"))
        << Ended
        << State.FAILED
    )
    assert (
        confirmed_seller()
        >> Receives(Failure(reason="the wallet is empty"))
        << Ended(reason="the wallet is empty")
        << State.FAILED
    )


@pytest.mark.parametrize("scene", [confirmed_buyer(), holding_buyer(), held_buyer()])
def test_buyer_cancels_if_its_car_does_not_arrive_in_time(scene: Transcript) -> None:
    """Its hold is then released early."""
    assert (
        (scene >> Waits(59.9)).played()
        >> Waits(0.1)
        << Says(Cancel(reason="the car did not come in time", hold=scene.memory.hold))
        << (AskLedger if scene.memory.hold else Ended)
    )


def test_seller_still_handles_a_cancel_that_arrives_just_after_the_start_deadline() -> None:
    """The seller keeps the place a little longer than promised, to give the hold back."""
    assert (
        (confirmed_seller() >> Waits(65)).played()
        >> Receives(WITHDRAWN)
        << LookUpHold(hold=HOLD_ID)
        << State.CLOSING
    )


def test_buyer_cannot_start_without_a_hold() -> None:
    assert (
        confirmed_buyer()
        >> Does("start", 11_000)
        << Fails(IllegalMoveError, "the money is not on hold")
        << State.CONFIRMED
    )


def test_hold_found_after_the_lookup_timeout_is_released_without_delivery() -> None:
    transcript = (
        started_seller()
        >> Waits(30)
        << State.CLOSING
        >> Does("hold_seen", HOLD)
        << Release(hold=HOLD_ID)
    )
    assert transcript
    assert transcript.memory.reason == "the ledger did not show the hold in time"


def test_late_hold_lookup_starts_no_delivery_even_if_the_timer_has_not_fired_yet() -> None:
    late = Sleeps(31)
    assert (
        started_seller()
        >> late
        >> Does("hold_seen", HOLD)
        << Release(hold=HOLD_ID)
        >> Waits(60)
        << State.CLOSING
    )
    assert started_seller() >> late >> Does("hold_seen", None) << Ended << State.CANCELLED


def test_buyer_cancels_and_tracks_its_hold_if_its_start_is_never_answered() -> None:
    assert (
        started_buyer()
        >> Waits(0.5)
        << Repeats(Start)
        >> Waits(29.5)
        << Says(Cancel(reason="the delivery did not begin in time", hold=HOLD_ID))
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
        >> Waits(10)
        << State.CLOSING
        << Repeats(Cancel)
        >> Waits(30)
        << Repeats(Cancel)
    )


def test_session_ends_as_released_even_if_the_ledger_refuses_the_release() -> None:
    """Such a hold is already closed, or the buyer will reclaim it."""
    assert (
        confirmed_seller()
        >> Receives(WITHDRAWN)
        << LookUpHold
        >> Does("hold_seen", HOLD)
        << Release
        >> Does("submitted", b"R" * 32, None, refusal="the hold is closed")
        << Ended
        << State.RELEASED
    )


def test_hold_lookup_result_or_meter_reading_before_the_start_raises_an_error() -> None:
    assert confirmed_seller() >> Does("hold_seen", HOLD) << Fails(IllegalMoveError, "sees held")
    assert confirmed_seller() >> Does("metered", A) << Fails(IllegalMoveError, "sends meter")
