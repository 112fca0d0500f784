"""The tables of the six states, and that they allow what the tables of the releases allowed."""

import pytest

from tangleway.negotiation import (
    DialogueState,
    ExternalEvent,
    IllegalMoveError,
    Performative,
    Phase,
    Role,
)
from tangleway.negotiation.dialogue import MOVES, next_phase
from tangleway.negotiation.states import EventKind, Happening, receives, sees, sends
from tests.documentation.state_tables import TABLES
from tests.support.dialogues.cast import buyer, seller
from tests.support.dialogues.scenes import BUYERS, SELLERS, settled_seller

EVENTS = sends(*Performative) + receives(*Performative) + sees(*ExternalEvent)


def is_allowed(memory: DialogueState, event: Happening) -> bool:
    try:
        next_phase(memory, event)
    except IllegalMoveError:
        return False
    return True


@pytest.mark.parametrize("role", Role)
def test_buyer_and_seller_state_machines_have_the_same_six_states(role: Role) -> None:
    reached = {move.leads_to for moves in MOVES[role].values() for move in moves}
    assert reached == set(MOVES[role]) | {Phase.ENDED} == set(Phase)
    assert len(Phase) == 6


@pytest.mark.parametrize("role", Role)
def test_every_state_can_advance_without_a_message_from_the_partner(role: Role) -> None:
    order = list(Phase)
    for phase, moves in MOVES[role].items():
        forward = [move for move in moves if order.index(move.leads_to) > order.index(phase)]
        assert any(kind is not EventKind.HEARS for move in forward for kind, _ in move.events)


@pytest.mark.parametrize(
    "make", [buyer, seller, *BUYERS.values(), *SELLERS.values()], ids=lambda make: make.__name__
)
def test_accepted_messages_per_state_are_the_same_as_in_earlier_releases(make) -> None:
    memory = make().memory
    released = TABLES[memory.role][memory.state]
    for event in receives(*Performative):
        assert is_allowed(memory, event) == (event in released), event


def test_ended_session_allows_no_further_event() -> None:
    memory = settled_seller().memory
    assert not [event for event in EVENTS if is_allowed(memory, event)]
