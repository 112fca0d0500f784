"""The names of journals and exports: their tables, their pictures, and memories that have one."""

import re
from collections.abc import Iterator

import msgspec
import pytest

from tangleway.negotiation import (
    ENDS,
    TABLES,
    DialogueState,
    EventKind,
    ExternalEvent,
    IllegalMoveError,
    Performative,
    Role,
    State,
    next_state,
    state_diagram,
)
from tangleway.negotiation.dialogue import CLOSING_MESSAGES
from tangleway.negotiation.states import Happening
from tests.support.dialogues.cast import buyer, seller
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
    """From NEW a dialogue can come to each state of its role, and to no other."""
    assert reached(role, State.NEW) == OWN_STATES[role]


@pytest.mark.parametrize("role", ROLES)
def test_every_state_leads_to_an_end(role: Role) -> None:
    """There is no state from which no end can be reached."""
    for state in OWN_STATES[role]:
        assert reached(role, state) & ENDS, f"{role} {state} leads nowhere"


@pytest.mark.parametrize("role", ROLES)
def test_every_state_has_a_way_out_without_the_partner(role: Role) -> None:
    """A vanished partner strands nobody: one's own words, time and the ledger lead to an end."""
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
def test_an_end_has_only_closing_words(role: Role) -> None:
    """After the end a dialogue stays there, hears nothing, and says at most its last word."""
    for state, (way, what), after in moves(role):
        if state in ENDS:
            assert (way, after) == (EventKind.SENDS, state)
            assert what in CLOSING_MESSAGES


def test_both_sides_know_the_same_words() -> None:
    """What one role sends the other one hears somewhere, and nothing else."""
    for speaker, listener in (ROLES, ROLES[::-1]):
        sent = {what for _, (way, what), _ in moves(speaker) if way is EventKind.SENDS}
        received = {what for _, (way, what), _ in moves(listener) if way is EventKind.HEARS}
        assert sent == received


def test_every_word_and_fact_is_used() -> None:
    """No performative and no fact stands there for nothing."""
    used = {what for role in Role for _, (_, what), _ in moves(role)}
    assert used == {*Performative, *ExternalEvent}


@pytest.mark.parametrize("role", ROLES)
def test_what_is_not_in_the_table_is_illegal(role: Role) -> None:
    """Every other combination of state and happening is refused by name."""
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


def test_the_ends_come_last() -> None:
    """The ends are the states from REFUSED on."""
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
def test_a_picture_shows_every_move(role: Role) -> None:
    """Read back, the picture is the table."""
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
def test_a_picture_has_a_beginning_and_ends(role: Role) -> None:
    """It begins at NEW, and each end that can be reached leads out, once."""
    lines = state_diagram(role).splitlines()
    assert lines[:2] == ["stateDiagram-v2", f"    [*] --> {State.NEW}"]
    reached = {after for row in TABLES[role].values() for after in row.values()}
    outs = [line for line in lines if line.endswith("--> [*]")]
    assert sorted(outs) == sorted(f"    {end} --> [*]" for end in reached & ENDS)


@pytest.mark.parametrize("role", list(Role))
def test_labels_hold_nothing_that_ends_them(role: Role) -> None:
    """Mermaid ends a label at a colon or semicolon."""
    for line in state_diagram(role).splitlines():
        assert line.count(":") <= 1
        assert ";" not in line


@pytest.mark.parametrize("name", State)
@pytest.mark.parametrize("side", [buyer, seller])
def test_a_program_can_give_a_memory_any_name(side, name: State) -> None:
    assigned = side().memory
    assigned.state = name
    fields = {each: getattr(assigned, each) for each in ("role", "dialogue", "partner", "service")}
    built = DialogueState(**fields, network=assigned.network, state=name)
    replaced = msgspec.structs.replace(side().memory, state=name)

    for memory in (assigned, built, replaced, DialogueState.decode(built.encode())):
        assert (memory.state, memory.ended) == (name, name in ENDS)


@pytest.mark.parametrize("scene", [*BUYERS.values(), *SELLERS.values(), settled_seller])
def test_the_name_in_an_old_journal_becomes_the_phase_and_its_facts(scene) -> None:
    memory = scene().memory
    saved = msgspec.msgpack.decode(memory.encode())
    for new_field in ("phase", "is_confirmed", "has_arrived", "awaits_ledger", "ended_by"):
        del saved[new_field]

    read = DialogueState.decode(msgspec.msgpack.encode(saved))

    for fact in ("state", "phase", "keeps_place", "awaits_car", "awaits_ledger"):
        assert getattr(read, fact) == getattr(memory, fact), fact
