"""Reads a dialogue's saved state that has a name, as all releases up to 0.12.0 have written it.

The first three releases saved only the name; the others saved the phase too, but no `end`. These
states are not converted when a journal is opened. They are the evidence behind issued receipts, and
every reader of an old journal would have to rewrite a copy of all its sales first.
"""

import msgspec

from tangleway.negotiation.services import Service
from tangleway.negotiation.state_names import State
from tangleway.negotiation.states import DialogueEnd, Phase, Role

PHASES = {
    **dict.fromkeys((State.NEW, State.CALLED, State.COUNTERED), Phase.ASKED),
    State.OFFERED: Phase.OFFERED,
    **dict.fromkeys(
        (State.ACCEPTED, State.CONFIRMED, State.HOLDING, State.HELD, State.STARTED), Phase.AGREED
    ),
    State.DELIVERING: Phase.OPEN,
    **dict.fromkeys((State.STOPPING, State.CLOSING), Phase.CLOSING),
}
"""The phase of each name of an open dialogue. Only a buyer that has STARTED is further."""


class _NamedState(msgspec.Struct):
    role: Role
    service: Service
    state: State = State.NEW


_decode = msgspec.msgpack.Decoder(_NamedState).decode


def fields_in_name(snapshot: bytes) -> dict[str, object]:
    """Return the fields of `DialogueState` that the name in a saved state stands for.

    Raises:
        msgspec.DecodeError: The state is damaged.
    """
    saved = _decode(snapshot)
    name = saved.state
    if name not in PHASES:
        return {"phase": Phase.ENDED, "end": DialogueEnd(name)}

    phase = PHASES[name]
    if phase is Phase.ASKED:
        return {}
    if name is State.STARTED and saved.role is Role.BUYER:
        phase = Phase.OPEN if saved.service.on_hold else Phase.CLOSING
    return {
        "phase": phase,
        "is_confirmed": name not in {State.OFFERED, State.ACCEPTED},
        "has_arrived": saved.role is Role.SELLER and name is State.STARTED,
        "awaits_ledger": name is State.CLOSING,
    }
