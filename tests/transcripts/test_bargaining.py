"""From the call to the promise: offers, counter-offers, refusals, and time that runs out."""

import msgspec
import pytest

from tangleway.negotiation import (
    COUNTERS_MAX,
    Accept,
    Cancel,
    Cfp,
    Confirm,
    Confirmed,
    Counter,
    Element,
    ElementKind,
    Ended,
    IllegalMoveError,
    Needs,
    Offered,
    Propose,
    Quote,
    Refuse,
    Reject,
    Reserve,
    Service,
    State,
    Tariff,
    Terms,
)
from tests.support.dialogues.cast import CALL, STRANGER, TERMS, seller
from tests.support.dialogues.scenes import (
    accepted_buyer,
    accepted_seller,
    called_buyer,
    called_seller,
    confirmed_seller,
    offered_buyer,
    offered_seller,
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

CHEAPER = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=300_000),))
NEW_TERMS = msgspec.structs.replace(TERMS, tariff=CHEAPER)


def changed(**changes: object) -> Terms:
    """Return the terms with something else in them."""
    return msgspec.structs.replace(TERMS, **changes)


def test_sellers_refusal_ends_the_negotiation_on_both_sides_with_its_reason() -> None:
    assert (
        called_seller()
        >> Does("declined", "all outlets are taken")
        << Says(Refuse(reason="all outlets are taken"))
        << Ended(reason="all outlets are taken")
        << State.REFUSED
    )
    assert (
        called_buyer()
        >> Receives(Refuse(reason="all outlets are taken"))
        << Ended(reason="all outlets are taken")
        << State.REFUSED
    )


def test_buyers_rejection_ends_the_negotiation_on_both_sides_with_its_reason() -> None:
    assert (
        offered_buyer()
        >> Does("reject", "another offer is better")
        << Says(Reject(reason="another offer is better"))
        << Ended(reason="another offer is better")
        << State.REJECTED
    )
    assert (
        offered_seller()
        >> Receives(Reject(reason="another offer is better"))
        << Ended(reason="another offer is better")
        << State.REJECTED
    )


def test_accepted_counter_offer_replaces_the_original_terms() -> None:
    assert (
        offered_buyer()
        >> Does("counter", CHEAPER)
        << Says(Counter(tariff=CHEAPER))
        << State.COUNTERED
        >> Receives(Propose(terms=NEW_TERMS))
        << Offered(terms=NEW_TERMS)
        >> Does("accept")
        << Says(Accept(terms_digest=NEW_TERMS.digest()))
        >> Receives(Confirm(terms_digest=NEW_TERMS.digest()))
        << Confirmed(terms=NEW_TERMS)
    )
    assert (
        offered_seller()
        >> Receives(Counter(tariff=CHEAPER))
        << Quote(call=CALL, counter=Counter(tariff=CHEAPER))
        << State.COUNTERED
        >> Does("quoted", NEW_TERMS)
        << Says(Propose(terms=NEW_TERMS))
        >> Receives(Accept(terms_digest=NEW_TERMS.digest()))
        << Reserve(terms=NEW_TERMS)
    )


def test_refusing_a_counter_offer_ends_the_negotiation() -> None:
    """The earlier offer is no longer valid."""
    assert (
        offered_seller()
        >> Receives(Counter(tariff=CHEAPER))
        << Quote
        >> Does("declined", "that is below the floor")
        << Says(Refuse(reason="that is below the floor"))
        << Ended
        << State.REFUSED
    )


def test_negotiation_allows_at_most_five_counter_offers() -> None:
    """The buyer cannot make another, and the seller refuses one."""
    buying, selling = offered_buyer(), offered_seller()
    for _ in range(COUNTERS_MAX):
        buying = (buying >> Does("counter", CHEAPER) >> Receives(Propose(terms=TERMS))).played()
        selling = (selling >> Receives(Counter(tariff=CHEAPER)) >> Does("quoted", TERMS)).played()
    assert (
        buying
        >> Does("counter", CHEAPER)
        << Fails(IllegalMoveError, "already has 5 counter-offers")
    )
    assert (
        selling
        >> Receives(Counter(tariff=CHEAPER))
        << Says(Refuse(reason="there were 5 counter-offers already"))
        << Ended
        << State.REFUSED
    )


@pytest.mark.parametrize(
    ("terms", "words"),
    [
        (changed(dialogue=bytes(16)), "another negotiation or service"),
        (changed(service=Service.PARK), "another negotiation or service"),
        (changed(buyer=STRANGER.public_key), "another buyer or seller"),
        (changed(seller=STRANGER.public_key), "another buyer or seller"),
        (changed(network=8), "another ledger network"),
        (changed(hold_until_us=TERMS.hold_until_us + 7 * 86_400_000_000), "more than 7 days"),
    ],
)
def test_offer_for_another_buyer_seller_service_or_network_is_rejected_at_once(
    terms: Terms, words: str
) -> None:
    transcript = called_buyer() >> Receives(Propose(terms=terms)) << Says(Reject) << Ended
    assert transcript << State.REJECTED
    assert words in transcript.memory.reason
    assert transcript.memory.terms is None


def test_each_side_cancels_if_the_other_names_a_different_terms_digest() -> None:
    assert (
        offered_seller()
        >> Receives(Accept(terms_digest=bytes(32)))
        << Says(Cancel(reason="the accepted terms are not the offered ones"))
        << Ended
        << State.CANCELLED
    )
    assert (
        accepted_buyer()
        >> Receives(Confirm(terms_digest=bytes(32)))
        << Says(Cancel(reason="the confirmed terms are not the accepted ones"))
        << Ended
        << State.CANCELLED
    )


def test_seller_cancels_an_accepted_offer_if_the_outlet_has_just_been_taken() -> None:
    assert (
        accepted_seller()
        >> Does("declined", "the outlet has just been taken")
        << Says(Cancel(reason="the outlet has just been taken"))
        << Ended
        << State.CANCELLED
    )
    assert (
        accepted_buyer()
        >> Receives(Cancel(reason="the outlet has just been taken"))
        << Ended(reason="the outlet has just been taken")
        << State.CANCELLED
    )


def test_unanswered_call_for_proposals_is_repeated_and_expires_after_ten_seconds() -> None:
    transcript = called_buyer()
    for _ in range(19):
        assert transcript >> Waits(0.5) << Repeats(Cfp) << State.CALLED
    assert transcript >> Waits(0.5) << Ended(reason="no answer came in time") << State.EXPIRED


@pytest.mark.parametrize(
    "scene",
    [
        offered_buyer(),
        called_seller(),
        offered_seller(),
        (offered_buyer() >> Does("counter", CHEAPER)).played(),
        (offered_seller() >> Receives(Counter(tariff=CHEAPER))).played(),
    ],
)
def test_negotiation_expires_after_ten_seconds_without_a_message(scene: Transcript) -> None:
    scene = (scene >> Waits(9.9)).played()
    assert not scene.memory.ended
    assert scene >> Waits(0.1) << Ended << State.EXPIRED


def test_offers_reply_deadline_counts_from_its_arrival() -> None:
    """The seller's clock does not shorten the time for an answer."""
    assert (
        called_buyer()
        >> Receives(Propose(terms=TERMS), reply_s=3)
        << Offered
        >> Waits(9.9)
        << State.OFFERED
        >> Waits(0.1)
        << Ended
        << State.EXPIRED
    )


def test_accepted_offer_is_cancelled_if_it_is_not_confirmed_within_ten_seconds() -> None:
    assert (
        accepted_buyer()
        >> Waits(10)
        << Says(Cancel(reason="the seller did not confirm in time"))
        << Ended
        << State.CANCELLED
    )
    assert (
        accepted_seller()
        >> Waits(10)
        << Says(Cancel(reason="the place could not be kept in time"))
        << Ended
        << State.CANCELLED
    )


def test_seller_cancels_a_reservation_if_the_buyer_does_not_arrive_in_time() -> None:
    """The place is kept a little longer than promised. Then the buyer is notified."""
    transcript = (
        confirmed_seller()
        >> Waits(69.9)
        << State.CONFIRMED
        >> Waits(0.1)
        << Says(Cancel(reason="the buyer did not come in time"))
        << Ended(reason="the buyer did not come in time")
        << State.NO_SHOW
    )
    assert transcript


def test_expired_call_for_proposals_ends_the_negotiation_at_once() -> None:
    assert Transcript(seller()) >> Receives(CALL, age_s=71) << Ended << State.EXPIRED


def test_repeated_call_for_proposals_gets_the_same_offer() -> None:
    """The identical frame is resent. Before there is an offer, nothing is."""
    assert (
        called_seller()
        >> ReceivesAgain()
        >> Does("quoted", TERMS)
        << Says(Propose(terms=TERMS))
        >> ReceivesAgain()
        << Repeats(Propose)
        << State.OFFERED
    )


def test_buyers_requirements_reach_the_sellers_quote_unchanged() -> None:
    call = Cfp(service=Service.CHARGE, needs=Needs(energy_wh=5, vehicle_class="truck"))
    transcript = Transcript(seller()) >> Receives(call) << Quote(call=call)
    assert transcript
    assert transcript.memory.call == call
