"""The transitions between the 22 names of `State`, on which earlier releases ran.

No dialogue reads these tables: they tell other programs which name can follow which.
"""

from collections import defaultdict

from tangleway.negotiation.errors import IllegalMoveError
from tangleway.negotiation.messages import Performative
from tangleway.negotiation.state_names import State
from tangleway.negotiation.states import (
    EventKind,
    ExternalEvent,
    Happening,
    Role,
    receives,
    sees,
    sends,
)
from tests.support.dialogues.memories import ENDS

# Abbreviations for the tables below.
S = State
P = Performative
E = ExternalEvent

_Successors = dict[State, dict[State, tuple[Happening, ...]]]
"""For each name, the names that can follow it, with the events that lead there."""

_BUYER: _Successors = {
    S.NEW: {S.CALLED: sends(P.CFP)},
    S.CALLED: {
        S.OFFERED: receives(P.PROPOSE),
        S.REFUSED: receives(P.REFUSE),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.OFFERED: {
        S.COUNTERED: sends(P.COUNTER),
        S.ACCEPTED: sends(P.ACCEPT),
        S.REJECTED: sends(P.REJECT),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.COUNTERED: {
        S.OFFERED: receives(P.PROPOSE),
        S.REFUSED: receives(P.REFUSE),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.ACCEPTED: {
        S.CONFIRMED: receives(P.CONFIRM),
        S.CANCELLED: receives(P.CANCEL) + sends(P.CANCEL),
    },
    S.CONFIRMED: {
        S.HOLDING: sees(E.PREPARED),
        S.STARTED: sends(P.START),
        S.CANCELLED: sends(P.CANCEL) + receives(P.CANCEL),
        S.FAILED: sends(P.FAILURE),
    },
    S.HOLDING: {S.HELD: sees(E.HELD), S.CLOSING: sends(P.CANCEL, P.FAILURE) + receives(P.CANCEL)},
    S.HELD: {
        S.HELD: sends(P.VOUCHER),
        S.HOLDING: sees(E.PREPARED),
        S.STARTED: sends(P.START),
        S.CLOSING: sends(P.CANCEL) + receives(P.CANCEL),
    },
    S.STARTED: {
        S.DELIVERING: receives(P.METER),
        S.STOPPING: receives(P.STOP) + sends(P.STOP),
        S.CLOSING: sends(P.CANCEL) + receives(P.CANCEL, P.RECEIPT, P.FAILURE) + sees(E.DEADLINE),
    },
    S.DELIVERING: {
        S.DELIVERING: receives(P.METER) + sends(P.VOUCHER),
        S.STOPPING: sends(P.STOP) + receives(P.STOP),
        S.CLOSING: receives(P.RECEIPT, P.FAILURE) + sees(E.DEADLINE),
    },
    S.STOPPING: {
        S.STOPPING: receives(P.METER, P.STOP) + sends(P.VOUCHER),
        S.CLOSING: sends(P.FAILURE, P.CANCEL)
        + receives(P.CANCEL, P.RECEIPT, P.FAILURE)
        + sees(E.DEADLINE),
    },
    S.CLOSING: {
        S.CLOSING: receives(P.METER, P.RECEIPT, P.FAILURE, P.CANCEL) + sends(P.VOUCHER, P.CANCEL),
        S.SETTLED: sees(E.SETTLED),
        S.RELEASED: sees(E.RELEASED),
        S.RECLAIMED: sees(E.RECLAIMED),
        S.FAILED: sees(E.UNPAID),
    },
}

_SELLER: _Successors = {
    S.NEW: {S.CALLED: receives(P.CFP), S.EXPIRED: sees(E.DEADLINE)},
    S.CALLED: {
        S.OFFERED: sends(P.PROPOSE),
        S.REFUSED: sends(P.REFUSE),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.OFFERED: {
        S.COUNTERED: receives(P.COUNTER),
        S.ACCEPTED: receives(P.ACCEPT),
        S.REJECTED: receives(P.REJECT),
        S.CANCELLED: receives(P.CANCEL),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.COUNTERED: {
        S.OFFERED: sends(P.PROPOSE),
        S.REFUSED: sends(P.REFUSE),
        S.EXPIRED: sees(E.DEADLINE),
    },
    S.ACCEPTED: {S.CONFIRMED: sends(P.CONFIRM), S.CANCELLED: sends(P.CANCEL) + receives(P.CANCEL)},
    S.CONFIRMED: {
        S.CONFIRMED: receives(P.VOUCHER),
        S.STARTED: receives(P.START),
        S.CLOSING: receives(P.CANCEL) + sees(E.FINISHED),
        S.FAILED: receives(P.FAILURE),
        S.CANCELLED: sends(P.CANCEL),
        S.NO_SHOW: sees(E.DEADLINE),
    },
    S.STARTED: {
        S.DELIVERING: sees(E.HELD),
        S.CLOSING: sees(E.FINISHED, E.DEADLINE) + receives(P.CANCEL),
        S.FAILED: sends(P.FAILURE),
    },
    S.DELIVERING: {
        S.DELIVERING: sends(P.METER) + receives(P.VOUCHER),
        S.STOPPING: receives(P.STOP) + sends(P.STOP),
    },
    S.STOPPING: {
        S.STOPPING: sends(P.METER) + receives(P.VOUCHER, P.STOP, P.FAILURE),
        S.CLOSING: sees(E.FINISHED, E.DEADLINE),
    },
    S.CLOSING: {
        S.CLOSING: sends(P.RECEIPT),
        S.SETTLED: sees(E.SETTLED),
        S.RELEASED: sees(E.RELEASED),
        S.UNPAID: sees(E.UNPAID),
        S.CANCELLED: sees(E.UNHELD),
    },
    S.NO_SHOW: {S.NO_SHOW: sends(P.CANCEL)},
    S.SETTLED: {S.SETTLED: sends(P.RECEIPT)},
    S.RELEASED: {S.RELEASED: sends(P.RECEIPT)},
    S.UNPAID: {S.UNPAID: sends(P.FAILURE)},
}

_SUCCESSORS = {Role.BUYER: _BUYER, Role.SELLER: _SELLER}

TABLES: dict[Role, dict[State, dict[Happening, State]]] = {
    role: {
        name: {event: after for after, events in row.items() for event in events}
        for name, row in rows.items()
    }
    for role, rows in _SUCCESSORS.items()
}
"""For each role and name, the next name after each event."""


def next_state(role: Role, state: State, happening: Happening) -> State:
    """Return the name after an event.

    Raises:
        IllegalMoveError: When the event cannot follow this name.
    """
    after = TABLES[role].get(state, {}).get(happening)
    if after is None:
        kind, event = happening
        raise IllegalMoveError(f"a {role} in state {state} does not allow this: {kind} {event}")
    return after


def state_diagram(role: Role) -> str:
    """Return one role's names, and the events between them, as a Mermaid state diagram."""
    arrows = [
        (name, after, events)
        for name, row in _SUCCESSORS[role].items()
        for after, events in row.items()
    ]
    ends = dict.fromkeys(after for _, after, _ in arrows if after in ENDS)
    lines = ["stateDiagram-v2", f"    [*] --> {State.NEW}"]
    lines += [f"    {name} --> {after}: {label(events)}" for name, after, events in arrows]
    return "\n".join([*lines, *(f"    {end} --> [*]" for end in ends)])


def label(events: tuple[Happening, ...]) -> str:
    """Return events as an arrow's label, without the colons and semicolons that would end it."""
    by_kind: dict[EventKind, list[str]] = defaultdict(list)
    for kind, event in events:
        by_kind[kind].append(event)
    return " / ".join(f"{kind} {', '.join(by_kind[kind])}" for kind in EventKind if kind in by_kind)
