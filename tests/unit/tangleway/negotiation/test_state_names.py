"""The names of journals and exports: their tables, their pictures, and memories that have one."""

import re
from collections.abc import Iterator

import msgspec
import pytest

from tangleway.negotiation import (
    DialogueState,
    ExternalEvent,
    IllegalMoveError,
    Performative,
    Role,
    State,
)
from tangleway.negotiation.dialogue import CLOSING_MESSAGES
from tangleway.negotiation.states import EventKind, Happening
from tests.documentation.state_tables import TABLES, next_state, state_diagram
from tests.support.dialogues.cast import buyer, seller
from tests.support.dialogues.memories import ENDS
from tests.support.dialogues.scenes import BUYERS, SELLERS, settled_seller

ROLES = list(Role)
OWN_STATES = {
    Role.BUYER: set(State) - {State.NO_SHOW, State.UNPAID},
    Role.SELLER: set(State) - {State.HOLDING, State.HELD, State.RECLAIMED},
}
"""A seller does not see the buyer's wallet, a buyer not whether the seller got its money."""


def moves(role: Role) -> Iterator[tuple[State, Happening, State]]:
    """Yield all moves of a table."""
    for state, row in TABLES[role].items():
        for happening, after in row.items():
            yield state, happening, after


def reached(role: Role, start: State) -> set[State]:
    """Return all states that can follow `start`, itself included."""
    found, new = {start}, [start]
    while new:
        state = new.pop()
        for after in TABLES[role].get(state, {}).values():
            if after not in found:
                found.add(after)
                new.append(after)
    return found


@pytest.mark.parametrize("role", ROLES)
def test_every_state_can_be_reached(role: Role) -> None:
    """Each role reaches its own states, and no others."""
    assert reached(role, State.NEW) == OWN_STATES[role]


@pytest.mark.parametrize("role", ROLES)
def test_every_state_leads_to_a_final_state(role: Role) -> None:
    for state in OWN_STATES[role]:
        assert reached(role, state) & ENDS, f"{role} {state} leads nowhere"


@pytest.mark.parametrize("role", ROLES)
def test_final_state_is_always_reachable_without_messages_from_the_partner(role: Role) -> None:
    alone = {
        state: [
            after
            for (way, _), after in row.items()
            if way is not EventKind.HEARS and after is not state
        ]
        for state, row in TABLES[role].items()
    }
    done = set(ENDS)
    while True:
        more = {state for state, ways in alone.items() if set(ways) & done} - done
        if not more:
            break
        done |= more
    assert OWN_STATES[role] <= done


@pytest.mark.parametrize("role", ROLES)
def test_final_state_allows_only_sending_closing_messages(role: Role) -> None:
    for state, (way, what), after in moves(role):
        if state in ENDS:
            assert (way, after) == (EventKind.SENDS, state)
            assert what in CLOSING_MESSAGES


def test_each_role_accepts_exactly_the_messages_that_the_other_sends() -> None:
    for speaker, listener in (ROLES, ROLES[::-1]):
        sent = {what for _, (way, what), _ in moves(speaker) if way is EventKind.SENDS}
        received = {what for _, (way, what), _ in moves(listener) if way is EventKind.HEARS}
        assert sent == received


def test_every_message_type_and_external_event_is_used_in_a_transition() -> None:
    used = {what for role in Role for _, (_, what), _ in moves(role)}
    assert used == {*Performative, *ExternalEvent}


@pytest.mark.parametrize("role", ROLES)
def test_transition_that_is_not_in_the_table_raises_illegal_move_error(role: Role) -> None:
    every = [(EventKind.SEES, fact) for fact in ExternalEvent] + [
        (way, word) for way in (EventKind.SENDS, EventKind.HEARS) for word in Performative
    ]
    for state in State:
        row = TABLES[role].get(state, {})
        for happening in every:
            if happening in row:
                assert next_state(role, state, happening) is row[happening]
                continue
            way, what = happening
            words = f"a {role} in state {state} does not allow this: {way} {what}"
            with pytest.raises(IllegalMoveError) as caught:
                next_state(role, state, happening)
            assert str(caught.value) == words


def test_exactly_the_ten_expected_states_end_a_session() -> None:
    names = [state.name for state in State if state in ENDS]
    assert names == [
        "REFUSED",
        "REJECTED",
        "EXPIRED",
        "CANCELLED",
        "NO_SHOW",
        "FAILED",
        "SETTLED",
        "RELEASED",
        "RECLAIMED",
        "UNPAID",
    ]


@pytest.mark.parametrize("role", list(Role))
def test_state_diagram_shows_exactly_the_transitions_of_the_table(role: Role) -> None:
    shown = set()
    for line in state_diagram(role).splitlines():
        arrow = re.fullmatch(r"    (\w+) --> (\w+): (.+)", line)
        if arrow is None:
            continue
        for part in arrow[3].split(" / "):
            way, _, words = part.partition(" ")
            shown |= {(arrow[1], way, word, arrow[2]) for word in words.split(", ")}
    assert shown == {
        (str(state), str(way), str(what), str(after))
        for state, row in TABLES[role].items()
        for (way, what), after in row.items()
    }


@pytest.mark.parametrize("role", list(Role))
def test_state_diagram_marks_the_initial_state_and_each_final_state(role: Role) -> None:
    lines = state_diagram(role).splitlines()
    assert lines[:2] == ["stateDiagram-v2", f"    [*] --> {State.NEW}"]
    reached = {after for row in TABLES[role].values() for after in row.values()}
    outs = [line for line in lines if line.endswith("--> [*]")]
    assert sorted(outs) == sorted(f"    {end} --> [*]" for end in reached & ENDS)


@pytest.mark.parametrize("role", list(Role))
def test_diagram_labels_contain_no_colon_or_semicolon(role: Role) -> None:
    """Mermaid ends a label at a colon or semicolon."""
    for line in state_diagram(role).splitlines():
        assert line.count(":") <= 1
        assert ";" not in line


@pytest.mark.parametrize("name", sorted(ENDS))
@pytest.mark.parametrize("side", [buyer, seller])
def test_end_that_an_old_journal_names_outlasts_the_next_save(side, name: State) -> None:
    saved = msgspec.msgpack.decode(side().memory.encode()) | {"state": name, "phase": "ended"}
    del saved["end"]

    read = DialogueState.decode(DialogueState.decode(msgspec.msgpack.encode(saved)).encode())

    assert (read.state, read.end, read.ended) == (name, name, True)


@pytest.mark.parametrize("scene", [*BUYERS.values(), *SELLERS.values(), settled_seller])
def test_state_name_in_an_old_journal_is_converted_to_phase_and_flags(scene) -> None:
    memory = scene().memory
    saved = msgspec.msgpack.decode(memory.encode()) | {"state": memory.state}
    for new_field in ("phase", "is_confirmed", "has_arrived", "awaits_ledger", "end"):
        del saved[new_field]

    read = DialogueState.decode(msgspec.msgpack.encode(saved))

    for fact in ("state", "phase", "keeps_place", "awaits_car", "awaits_ledger"):
        assert getattr(read, fact) == getattr(memory, fact), fact
