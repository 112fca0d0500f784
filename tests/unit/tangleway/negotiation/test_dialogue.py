"""Every method in every state, and the memory: written down and read again."""

from collections.abc import Callable

import pytest

from tangleway.negotiation import (
    Bill,
    Command,
    DamagedMemoryError,
    DialogueState,
    Ended,
    ExternalEvent,
    IllegalMoveError,
    Instant,
    Needs,
    Role,
    State,
)
from tangleway.negotiation.bill import CHUNKS_MAX
from tangleway.negotiation.dialogue import sentence
from tests.documentation.state_tables import TABLES
from tests.support.dialogues.cast import (
    ENERGY,
    HOLD,
    HOLD_ID,
    HOLD_UNTIL_US,
    NOW_US,
    TERMS,
    buyer,
    chunks,
    reading,
    seller,
    voucher,
)
from tests.support.dialogues.memories import ENDS
from tests.support.dialogues.scenes import (
    BUYERS,
    SELLERS,
    closing_seller,
    final_seller,
    offered_buyer,
    settled_seller,
)
from tests.support.dialogues.transcript import Does, Play, Transcript

BUYER_MOVES = [
    Does("call", Needs()),
    Does("counter", ENERGY),
    Does("accept"),
    Does("reject", "no"),
    Does("cancel", "no"),
    Does("fail", "no"),
    Does("prepared", HOLD_ID, HOLD_UNTIL_US),
    Does("held"),
    Does("start", 1),
    Does("voucher_signed", voucher(0, 0)),
    Does("stop", "no"),
    Does("resume"),
    Does("woken"),
    *(Does("ledger_said", fact) for fact in ExternalEvent),
]
SELLER_MOVES = [
    Does("quoted", TERMS),
    Does("declined", "no"),
    Does("reserved"),
    Does("hold_seen", HOLD),
    Does("hold_seen", None),
    Does("metered", reading(0, 0)),
    Does("metered", reading(0, 0), final=True),
    Does("stop", "no"),
    Does("submitted", b"T" * 32, 1),
    Does("submitted", b"T" * 32, None, refusal="no"),
    Does("resume"),
    Does("woken"),
]


def new_buyer() -> Transcript:
    """Return a buyer that has said nothing."""
    return Transcript(buyer())


def new_seller() -> Transcript:
    """Return a seller that has heard nothing."""
    return Transcript(seller())


def rejected_buyer() -> Transcript:
    """Return a buyer that has ended."""
    return (offered_buyer() >> Does("reject", "too dear")).played()


@pytest.mark.parametrize(
    ("make", "moves"),
    [
        *((make, BUYER_MOVES) for make in (new_buyer, *BUYERS.values(), rejected_buyer)),
        *(
            (make, SELLER_MOVES)
            for make in (new_seller, *SELLERS.values(), final_seller, settled_seller)
        ),
    ],
)
def test_any_call_on_buyer_or_seller_makes_an_allowed_state_change_or_none(
    make: Callable[[], Transcript], moves: list[Does]
) -> None:
    for move in moves:
        _check_move(make().play, move)


def _check_move(play: Play, move: Does) -> None:
    memory = play.dialogue.memory
    before, state = memory.encode(), memory.state
    try:
        commands: list[Command] = move.happen(play)
    except IllegalMoveError:
        assert memory.encode() == before
        return
    assert memory.state in _within_reach(play.dialogue.memory.role, state)
    endings = sum(isinstance(command, Ended) for command in commands)
    assert endings == (memory.state in ENDS and state not in ENDS)


def _within_reach(role: Role, state: State) -> set[State]:
    """Return where two steps through the table can lead, and the state itself."""
    found = {state}
    for _ in range(2):
        found |= {after for each in found for after in TABLES[role].get(each, {}).values()}
    return found


@pytest.mark.parametrize("make", [*BUYERS.values(), *SELLERS.values()])
def test_every_state_has_a_deadline_unless_it_waits_for_the_ledger(
    make: Callable[[], Transcript],
) -> None:
    memory = make().memory
    is_waiting_for_the_ledger = memory.state is State.CLOSING
    assert bool(memory.deadline_us) != is_waiting_for_the_ledger
    assert make().play.dialogue.wake_at_us in {
        0,
        memory.deadline_us,
        memory.resend_at_us,
    }


def test_ended_session_schedules_no_more_wake_ups() -> None:
    play = settled_seller().play
    assert play.dialogue.wake_at_us == 0
    assert play.dialogue.ended
    assert play.dialogue.state is State.SETTLED


def test_a_reason_is_one_short_printable_line() -> None:
    """What a partner writes ends up on people's terminals."""
    assert sentence("a\nb\x1b[31mc\u202e") == "a b [31mc "
    assert len(sentence("x" * 1_000)) == 200
    assert sentence(ValueError("why")) == "why"


def test_deadlines_count_in_real_seconds_not_simulated_time() -> None:
    assert Instant(at_us=NOW_US, story_s=1.5).after(2) == NOW_US + 2_000_000


SIZE_MAX = 2_000_000
"""What a full memory takes in the journal; CHUNKS_MAX says why it may. [bytes]"""


@pytest.mark.parametrize("make", [*BUYERS.values(), *SELLERS.values()])
def test_session_state_survives_encoding_and_decoding(make: Callable[[], Transcript]) -> None:
    memory = make().memory
    assert DialogueState.decode(memory.encode()) == memory


def test_unknown_field_in_a_saved_state_is_ignored() -> None:
    """A journal of a newer program can be read, as far as it is understood."""
    written = buyer().memory.encode()
    assert written[0] == 0xDE, "a map with a length of two bytes"
    count = int.from_bytes(written[1:3], "big") + 1
    newer = b"\xde" + count.to_bytes(2, "big") + written[3:] + b"\xa4mood\xa5sunny"
    assert DialogueState.decode(newer) == buyer().memory


def test_saved_state_without_a_required_field_is_refused() -> None:
    with pytest.raises(DamagedMemoryError, match="missing required field `role`"):
        DialogueState.decode(b"\x80")


def test_agreed_bill_has_only_the_chunks_covered_by_a_voucher() -> None:
    memory = buyer().memory
    memory.bill = Bill(chunks=chunks(reading(0, 0), reading(500, 150), reading(1_000, 300)))
    memory.vouched = 1
    assert memory.agreed_bill == memory.bill.until(1)
    assert memory.vouched_amount == 200_000


def test_session_states_do_not_share_their_transaction_list() -> None:
    first, second = buyer().memory, buyer().memory
    first.transactions.append(b"T")
    assert second.transactions == []


def test_state_with_the_longest_bill_stays_below_the_size_limit() -> None:
    memory = closing_seller().memory
    assert memory.state is State.CLOSING
    memory.bill = Bill(chunks=memory.bill.chunks[-1:] * CHUNKS_MAX)
    assert len(memory.encode()) < SIZE_MAX
