"""The transcript itself: it passes what is true, and shows a diff of what is not."""

import pytest

from tangleway.negotiation import (
    Accept,
    Cfp,
    Command,
    Ended,
    IllegalMoveError,
    ImplausibleError,
    Offered,
    Propose,
    Reject,
    State,
)
from tests.support.dialogues.cast import CALL, NEEDS, TERMS, buyer
from tests.support.dialogues.scenes import called_buyer, delivering_buyer, offered_buyer
from tests.support.dialogues.transcript import (
    Crashes,
    Does,
    Fails,
    Play,
    Receives,
    ReceivesAgain,
    Repeats,
    Says,
    Transcript,
    Waits,
)


def test_transcript_that_matches_the_actual_messages_passes() -> None:
    """Values, classes, states, repeats and errors are all recognised."""
    assert (
        Transcript(buyer())
        >> Does("call", NEEDS)
        << State.CALLED
        << Says(CALL)
        << State.CALLED
        >> Waits(0.5)
        << Repeats(Cfp)
        >> Does("accept")
        << Fails(IllegalMoveError, "has no terms yet")
        << State.CALLED
        >> Receives(Propose(terms=TERMS))
        << Offered
        >> Crashes()
        << Says(Reject)
        << Ended
        << State.REJECTED
    )


@pytest.mark.parametrize(
    ("wrong", "shown"),
    [
        (offered_buyer() >> Does("accept"), "+ << Says(Accept("),
        (
            offered_buyer() >> Does("accept") << Says(Accept) << Repeats(Accept),
            "- << Repeats(Accept)",
        ),
        (offered_buyer() >> Does("accept") << Repeats(Accept), "+ << Says(Accept("),
        (offered_buyer() >> Does("accept") << Says(Reject), "- << Says(Reject)"),
        (
            offered_buyer() >> Does("accept") << Says(Accept(terms_digest=b"?" * 32)),
            "- << Says(Accept(terms_digest=3f3f3f3f…))",
        ),
        (offered_buyer() >> Does("accept") << Says(Accept) << State.OFFERED, "+ << is accepted"),
        (offered_buyer() >> Does("accept") << Fails(IllegalMoveError), "- << Fails("),
        (called_buyer() >> Does("accept"), "+ << Fails(error=<class"),
        (called_buyer() >> Does("accept") << Fails(ImplausibleError), "- << Fails("),
        (called_buyer() >> Does("accept") << Fails(IllegalMoveError, "lunch"), "words='lunch'"),
        (called_buyer() >> Waits(0.1) << Repeats(Cfp), "- << Repeats(Cfp)"),
    ],
)
def test_mismatching_transcript_fails_with_a_diff(wrong: Transcript, shown: str) -> None:
    with pytest.raises(AssertionError, match="the transcript differs") as caught:
        bool(wrong)
    assert shown in str(caught.value)


def test_transcript_detects_a_difference_in_bytes_that_its_display_abbreviates() -> None:
    digest = TERMS.digest()[:8] + bytes(24)
    wrong = offered_buyer() >> Does("accept") << Says(Accept(terms_digest=digest))
    with pytest.raises(AssertionError, match="differs:"):
        bool(wrong)


def test_transcript_fails_if_a_refused_move_has_changed_the_state() -> None:

    class Careless:
        def happen(self, play: Play) -> list[Command]:
            scene.memory.reason = "oops"
            raise IllegalMoveError("no")

    scene = called_buyer()
    wrong = scene >> Careless() << Fails(IllegalMoveError)
    with pytest.raises(AssertionError, match="has changed the memory"):
        bool(wrong)


def test_transcript_setup_with_a_step_that_the_protocol_forbids_fails_at_once() -> None:
    with pytest.raises(AssertionError, match="does not allow this"):
        (delivering_buyer() >> Does("accept")).played()


def test_transcript_must_begin_with_an_event_not_an_expectation() -> None:
    with pytest.raises(AssertionError, match="begins with what happens"):
        called_buyer() << State.CALLED


def test_redelivering_an_earlier_message_in_a_transcript_changes_no_state() -> None:
    scene = delivering_buyer()
    before = scene.memory.encode()
    assert scene >> ReceivesAgain(back=2)
    assert scene.memory.encode() == before
