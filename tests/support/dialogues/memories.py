"""Memories of dialogues as a desk would hand them to a seller."""

import msgspec

from tangleway.negotiation import (
    Cfp,
    Counter,
    DialogueEnd,
    DialogueState,
    Needs,
    Phase,
    Role,
    Service,
    State,
    Tariff,
    Terms,
)
from tangleway.negotiation.saved_names import fields_in_name
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import key_of

ENDS = frozenset(map(State, DialogueEnd))
"""The names of ended dialogues."""


def memory_of(service: Service, needs: Needs, dialogue: int = 1) -> DialogueState:
    """Return what a seller knows of a dialogue that has just begun."""
    return DialogueState(
        role=Role.SELLER,
        dialogue=bytes([dialogue % 256] * 15 + [sum(divmod(dialogue, 256)) % 256]),
        partner=key_of(f"buyer {dialogue}").public_key,
        service=service,
        network=NETWORK,
        call=Cfp(service=service, needs=needs),
    )


def in_state(memory: DialogueState, name: State) -> DialogueState:
    """Give a dialogue the phase and the facts that a name stands for."""
    named = {"role": memory.role, "service": memory.service, "state": name}
    fields = {"phase": Phase.ASKED, "end": None, "awaits_ledger": False}
    for field, value in (fields | fields_in_name(msgspec.msgpack.encode(named))).items():
        setattr(memory, field, value)
    return memory


def ended_as(name: State) -> DialogueEnd | None:
    """Return the end that a name stands for; None for that of an open dialogue."""
    return DialogueEnd(name) if name in ENDS else None


def call_of(memory: DialogueState) -> Cfp:
    """Return the call with which a dialogue began."""
    assert memory.call is not None
    return memory.call


def counter(tariff: Tariff) -> Counter:
    """Return a counter-offer."""
    return Counter(tariff=tariff)


def agreed(memory: DialogueState, terms: Terms | str) -> Terms:
    """Return terms, agreed in a dialogue."""
    assert isinstance(terms, Terms), terms
    memory.terms = terms
    in_state(memory, State.CONFIRMED)
    return terms
