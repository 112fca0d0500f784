"""Messages that come twice, late, in the wrong order, from strangers, or not at all."""

from collections.abc import Callable

import msgspec
import pytest

from ledger_core import KeyPair
from tangleway.negotiation import (
    Accept,
    Cancel,
    Confirm,
    Deliver,
    EndDelivery,
    Envelope,
    ForeignVersionError,
    FrameError,
    IllegalMoveError,
    LookUpHold,
    Meter,
    Offered,
    Propose,
    Quote,
    ReceiptMessage,
    Refuse,
    Start,
    State,
    Stop,
    seal,
    unseal,
)
from tests.support.dialogues.cast import (
    BUYER,
    CALL,
    DIALOGUE,
    HOLD,
    HOLD_ID,
    NOW_US,
    SELLER,
    STRANGER,
    TERMS,
    asks_for,
    meter,
    pays,
    seller,
)
from tests.support.dialogues.scenes import (
    BUYERS,
    SELLERS,
    A,
    B,
    C,
    accepted_seller,
    called_buyer,
    called_seller,
    confirmed_seller,
    delivering_buyer,
    delivering_seller,
    final_seller,
    offered_seller,
    settled_seller,
    started_seller,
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

ALL = [*BUYERS.values(), *SELLERS.values(), settled_seller]


@pytest.mark.parametrize("make", ALL)
def test_message_from_another_sender_or_negotiation_is_rejected_in_every_state(
    make: Callable[[], Transcript],
) -> None:
    scene = make()
    for changes in ({"sender": STRANGER.public_key}, {"dialogue": bytes(16)}):
        message = Receives(Cancel(reason="go away"), changes=changes)
        assert (
            scene
            >> message
            << Fails(IllegalMoveError, "the message belongs to another negotiation")
        )


@pytest.mark.parametrize("make", [*BUYERS.values(), *SELLERS.values()])
def test_expired_message_is_rejected_in_every_state(make: Callable[[], Transcript]) -> None:
    scene = make()
    late = Receives(Stop(reason="long ago"), age_s=71)
    assert (
        scene
        >> late
        << Fails(
            IllegalMoveError,
            "the stop arrived too late: if that happens often, correct the clocks of buyer and"
            " seller",
        )
    )


@pytest.mark.parametrize("behind_s", [-50, 15, 50])
def test_messages_are_accepted_with_a_clock_skew_that_the_ledger_allows(behind_s: int) -> None:
    """Reply deadlines count from a message's arrival, not by its sender's clock."""
    call, offer = Receives(CALL, age_s=behind_s), Receives(Propose(terms=TERMS), age_s=behind_s)
    seller_waits = Transcript(seller()) >> call << Quote >> Waits(9) << State.CALLED
    assert seller_waits >> Does("quoted", TERMS) << Says(Propose)
    assert called_buyer() >> offer << Offered >> Waits(9) >> Does("accept") << Says(Accept)


def test_last_voucher_is_accepted_however_old_its_timestamp() -> None:
    """It pays the whole bill, so a wrong clock must not lock a car in."""
    scene = final_seller()
    paid = Receives(pays(200_000, 1), age_s=3_600)
    assert (scene >> paid).played().memory.state is State.CLOSING


@pytest.mark.parametrize("make", [make for make in ALL if make is not called_buyer])
def test_duplicate_message_changes_no_state(make: Callable[[], Transcript]) -> None:
    scene = make()
    before = scene.memory.encode()
    (scene >> ReceivesAgain() >> ReceivesAgain()).played()
    assert scene.memory.encode() == before


@pytest.mark.parametrize("version", [0, 2, 2**63])
def test_frame_with_another_protocol_version_is_rejected(version: int) -> None:
    """The version number alone decides, whatever else the frame contains."""
    payload = msgspec.msgpack.encode({"version": version, "greeting": "hello"})
    frame = BUYER.sign(payload) + payload
    with pytest.raises(ForeignVersionError, match=f"has version {version}, not 1"):
        unseal(frame)


def test_a_forged_frame_is_dropped() -> None:
    """A frame that another key has signed is no message of its sender."""
    frame = seal(BUYER, _envelope(BUYER))
    forged = STRANGER.sign(frame[64:]) + frame[64:]
    assert unseal(frame).sender == BUYER.public_key
    with pytest.raises(FrameError, match="not signed by its sender"):
        unseal(forged)


def test_an_unknown_field_is_ignored() -> None:
    """A newer peer may send more fields."""
    fields = msgspec.to_builtins(_envelope(SELLER), builtin_types=(bytes,))
    fields["mood"] = "sunny"
    fields["body"]["mood"] = "sunny"
    payload = msgspec.msgpack.encode(fields)
    assert unseal(SELLER.sign(payload) + payload) == _envelope(SELLER)


def test_offer_with_an_unknown_field_in_its_terms_is_refused() -> None:
    """An agent must not sign terms that it understands only in part."""
    envelope = msgspec.structs.replace(_envelope(SELLER), body=Propose(terms=TERMS))
    reported = msgspec.to_builtins(envelope, builtin_types=(bytes,))
    reported["body"]["terms"]["surcharge"] = 1
    payload = msgspec.msgpack.encode(reported)
    with pytest.raises(FrameError, match="unknown field `surcharge`"):
        unseal(SELLER.sign(payload) + payload)


def _envelope(key_pair: KeyPair) -> Envelope:
    return Envelope(
        dialogue=DIALOGUE,
        number=0,
        sender=key_pair.public_key,
        reply_by_us=NOW_US,
        body=Refuse(reason="full"),
    )


def test_seller_resends_its_reply_to_a_repeated_request_without_acting_twice() -> None:
    assert offered_seller() >> ReceivesAgain() << Repeats(Propose)
    assert confirmed_seller() >> ReceivesAgain() << Repeats(Confirm)
    assert accepted_seller() >> ReceivesAgain() << State.ACCEPTED
    assert started_seller() >> ReceivesAgain() << State.STARTED
    assert (
        (started_seller() >> Does("hold_seen", HOLD) >> Does("metered", A)).played()
        >> ReceivesAgain()
        << Repeats(Meter)
    )


def test_seller_does_not_reply_to_a_repeat_of_a_superseded_request() -> None:
    assert confirmed_seller() >> ReceivesAgain(back=2) << State.CONFIRMED
    assert delivering_seller() >> ReceivesAgain(back=2) << State.DELIVERING


def test_paid_seller_resends_its_receipt_for_a_late_stop_but_not_for_a_late_voucher() -> None:
    assert (
        settled_seller()
        >> Receives(Stop(reason="are you there?"))
        << Repeats(ReceiptMessage)
        >> Receives(pays(200_000, 1))
        >> Waits(60)
        << State.SETTLED
    )


def test_ended_seller_does_not_answer_a_closing_message_with_another() -> None:
    """Otherwise, both sides would exchange closing messages forever."""
    refused = (called_seller() >> Does("declined", "full")).played()
    assert refused >> ReceivesAgain() << Repeats(Refuse)
    assert refused >> Receives(Cancel(reason="never mind")) << State.REFUSED
    missed = (confirmed_seller() >> Waits(70)).played()
    assert missed >> Receives(Cancel(reason="late", hold=HOLD_ID)) << State.NO_SHOW
    assert missed >> Receives(Start(hold=HOLD_ID)) << Repeats(Cancel)
    expired = (offered_seller() >> Waits(10)).played()
    assert expired >> Receives(CALL) << State.EXPIRED


def test_older_message_that_arrives_after_a_newer_one_is_ignored() -> None:
    """The next message carries its content again."""
    assert (
        (delivering_seller() >> Does("metered", B)).played()
        >> Receives(Stop(reason="enough"), number=4)
        << EndDelivery()
        >> Receives(pays(200_000, 1), number=3)
        >> Does("metered", C, final=True)
        << Says(meter(A, A, B, C, index=1, final=True))
    )
    assert (
        (delivering_buyer() >> Waits(3)).played()
        >> Receives(meter(A, A, B, C, index=1, final=True), number=5)
        << asks_for(2, 400_000)
        >> Receives(Stop(reason="the site closes"), number=4)
        >> Receives(meter(A, A, B, index=1), number=3)
        << State.STOPPING
    )


def test_gap_in_the_message_numbers_does_not_block_later_messages() -> None:
    assert (
        confirmed_seller()
        >> Receives(Start(hold=HOLD_ID), number=9)
        << LookUpHold(hold=HOLD_ID)
        >> Does("hold_seen", HOLD)
        << Deliver
    )


def test_message_refused_as_premature_is_accepted_when_it_is_resent_later() -> None:
    stop = Receives(Stop(reason="enough"), number=3)
    assert (
        started_seller()
        >> stop
        << Fails(IllegalMoveError, "hears stop")
        >> Does("hold_seen", HOLD)
        << Deliver
        >> stop
        << EndDelivery()
        << State.STOPPING
    )
    assert called_buyer() >> Receives(Confirm(terms_digest=bytes(32))) << Fails(IllegalMoveError)
