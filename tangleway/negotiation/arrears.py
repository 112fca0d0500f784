"""The debts that a toll gate adds to a toll, for trusted payments that never reached the ledger."""

from collections.abc import Iterable

from tangleway.negotiation.memory import DialogueState
from tangleway.negotiation.services import ElementKind


def arrears_in(memory: DialogueState) -> int:
    """Return how much of a toll is for earlier crossings. [base units]"""
    if memory.terms is None:
        return 0
    fees = [each.price for each in memory.terms.tariff.elements if each.kind is ElementKind.FLAT]
    return sum(fees[1:])  # The first fee is the toll itself.


def arrears_after(tolls: Iterable[DialogueState]) -> int:
    """Return what a buyer may owe after its tolls at one gate, oldest first. [base units]

    A payment that the ledger may still accept counts as made, or the gate could collect it twice.
    """
    owed = 0
    for toll in tolls:
        if toll.paid > toll.credited or not toll.ended:
            owed = max(0, owed - arrears_in(toll))
        elif toll.on_trust and not toll.paid and toll.terms is not None:
            owed += toll.terms.limits.amount_max - arrears_in(toll)
    return owed
