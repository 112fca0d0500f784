"""A buyer acts on a seller's codes; it reads sentences only from sellers that send none."""

import msgspec
import pytest

from tangleway.negotiation import (
    WAY_IS_FREE,
    Cancel,
    Cause,
    DialogueState,
    Ending,
    Explanation,
    Failure,
    Refuse,
    StopReason,
    unseal,
)
from tangleway.negotiation.messages import ENTRY_OPENS, PAY_LATER, ReasonDetail, only_asked
from tangleway.runtime import PlaceTakenError
from tangleway.runtime.sessions.session import MESSAGES_MAX
from tests.support.dialogues.cast import CALL
from tests.support.dialogues.scenes import (
    accepted_buyer,
    accepted_seller,
    called_buyer,
    called_seller,
    delivering_seller,
    offered_buyer,
    offered_seller,
    started_buyer,
    started_seller,
)
from tests.support.dialogues.transcript import Crashes, Does, Happening, Receives, Transcript

OCCUPIED = "outlet '1' is occupied"


def answer(scene: Transcript, happening: Happening, *, reads_codes: bool = True) -> dict:
    """Return the fields of the message that a seller sends next."""
    scene.memory.call = msgspec.structs.replace(CALL, reads_codes=reads_codes)
    return msgspec.to_builtins(unseal((scene >> happening).played().memory.last_frame).body)


@pytest.mark.parametrize("scene", [called_seller, accepted_seller])
@pytest.mark.parametrize(
    ("reason", "ending"),
    [
        (Explanation("somebody is here", is_place_taken=True), "place_taken"),
        (PlaceTakenError(Explanation("somebody is here", is_place_taken=True)), "place_taken"),
        (WAY_IS_FREE, "exit_is_free"),
        (PAY_LATER, "pays_later"),
        (ENTRY_OPENS, "entry_opens"),
        ("outlet '1' is faulted: its socket is occupied by a wasp", "other"),
    ],
)
def test_refusal_carries_a_reason_code_only_for_buyers_that_support_codes(scene, reason, ending):
    sent = answer(scene(), Does("declined", reason))
    assert (sent["reason"], sent["ending"]) == (str(reason), ending)
    assert "ending" not in answer(scene(), Does("declined", reason), reads_codes=False)


def test_restored_seller_that_has_lost_its_buyer_numbers_its_stop_just_below_the_buyers_limit():
    memory = (delivering_seller() >> Does("end_without_buyer")).played().memory
    assert MESSAGES_MAX - 1_000 < unseal(memory.last_frame).number < MESSAGES_MAX - 10


def test_seller_sends_a_reason_code_when_it_ends_after_a_crash_a_missing_hold_or_a_stop():
    assert answer(called_seller(), Crashes())["ending"] == "car_gone"
    assert answer(started_seller(), Does("hold_seen", None))["ending"] == "other"
    assert answer(delivering_seller(), Does("stop", "out", why=StopReason.CABLE))["why"] == "cable"


@pytest.mark.parametrize(
    ("scene", "kind"), [(called_buyer, Refuse), (accepted_buyer, Cancel), (started_buyer, Failure)]
)
@pytest.mark.parametrize(
    ("reason", "code", "ending"),
    [
        ("somebody is here", "place_taken", Ending.PLACE_TAKEN),
        (OCCUPIED, "other", Ending.OTHER),
        (OCCUPIED, "of a later version", Ending.OTHER),
        (OCCUPIED, "stopped", Ending.OTHER),
        (OCCUPIED, msgspec.UNSET, Ending.PLACE_TAKEN),
    ],
)
def test_buyer_interprets_the_reason_text_only_if_the_message_has_no_code(
    scene, kind, reason, code, ending
):
    played = (scene() >> Receives(kind(reason=reason, ending=code))).played()
    assert played.memory.ending is ending


@pytest.mark.parametrize(
    ("scene", "does"),
    [(called_seller, "declined"), (accepted_seller, "declined"), (delivering_seller, "stop")],
)
def test_machine_readable_cause_is_added_to_a_refusal_only_for_buyers_that_support_it(scene, does):
    happening = Does(does, Explanation("all bays are taken", Cause.FULL))
    sent = answer(scene(), happening)
    assert (sent["reason"], sent["cause"]) == ("all bays are taken", "full")
    assert "cause" not in answer(scene(), happening, reads_codes=False)


@pytest.mark.parametrize(
    ("code", "cause"), [("full", Cause.FULL), ("of a later version", None), (msgspec.UNSET, None)]
)
def test_buyer_stores_a_known_cause_code_and_ignores_an_unknown_one(code, cause):
    played = (called_buyer() >> Receives(Refuse(reason="no", cause=code))).played()
    assert DialogueState.decode(played.memory.encode()).cause is cause


@pytest.mark.parametrize("detail", ReasonDetail)
def test_buyer_gets_the_specific_code_of_a_refusal_whatever_its_text_says(detail):
    happening = Does("declined", Explanation("nein", Cause.IN_USE, detail))
    sent = msgspec.convert(answer(called_seller(), happening), Refuse)
    memory = (called_buyer() >> Receives(sent)).played().memory
    assert (memory.cause, memory.detail) == (Cause.IN_USE, detail)
    assert "detail" not in answer(called_seller(), happening, reads_codes=False)


@pytest.mark.parametrize(
    ("reason", "code", "detail"),
    [
        ("other cars have waited longer", msgspec.UNSET, ReasonDetail.OTHERS_FIRST),
        (
            "the ledger refused the payment: SEQUENCE_USED",
            msgspec.UNSET,
            ReasonDetail.SEQUENCE_USED,
        ),
        ("no", "of a later version", None),
    ],
)
def test_buyer_infers_details_from_a_sellers_text_and_ignores_unknown_detail_codes(
    reason, code, detail
):
    played = (called_buyer() >> Receives(Refuse(reason=reason, detail=code))).played()
    assert played.memory.detail is detail


@pytest.mark.parametrize(
    ("reason", "cause", "detail"),
    [
        (only_asked("nein"), None, ReasonDetail.ONLY_ASKED),
        (Explanation("nein", Cause.NO_MONEY), Cause.NO_MONEY, None),
        ("nein", None, None),
        # The codes are optional.
        ("the buyer reads first", None, ReasonDetail.ONLY_ASKED),
        ("the card has only 1 token: top up the card", Cause.NO_MONEY, None),
    ],
)
def test_seller_learns_why_its_offer_was_rejected_from_codes_or_the_buyers_text(
    reason, cause, detail
):
    sent = unseal((offered_buyer() >> Does("reject", reason)).played().memory.last_frame).body
    memory = (offered_seller() >> Receives(sent)).played().memory
    assert (memory.cause, memory.detail) == (cause, detail)
