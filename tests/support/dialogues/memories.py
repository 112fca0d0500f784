"""Memories of dialogues as a desk would hand them to a seller."""

from tangleway.negotiation import (
    Cfp,
    Counter,
    DialogueState,
    Needs,
    Role,
    Service,
    State,
    Tariff,
    Terms,
)
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import key_of


def memory_of(service: Service, needs: Needs, dialogue: int = 1) -> DialogueState:
    """Return what a seller knows of a dialogue that has just begun."""
    return DialogueState(
        role=Role.SELLER,
        dialogue=bytes([dialogue % 256] * 15 + [sum(divmod(dialogue, 256)) % 256]),
        partner=key_of(f"buyer {dialogue}").public_key,
        service=service,
        network=NETWORK,
        state=State.CALLED,
        call=Cfp(service=service, needs=needs),
    )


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
    memory.terms, memory.state = terms, State.CONFIRMED
    return terms
