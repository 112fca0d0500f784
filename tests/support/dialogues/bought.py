"""A charge that has ended, as a buyer remembers it."""

import msgspec

from tangleway.negotiation import (
    Bill,
    Chunk,
    DialogueEnd,
    DialogueState,
    Element,
    ElementKind,
    Phase,
    Tariff,
    Terms,
)
from tests.support.dialogues.cast import CALL, TERMS, buyer, reading


def price(kind: ElementKind, amount: int, **more: int) -> Element:
    """Return an element of a tariff."""
    return Element(kind=kind, price=amount, **more)


ENERGY = price(ElementKind.ENERGY, 400_000)


def offer(*elements: Element, minimum: int = 0, maximum: int | None = None) -> Terms:
    """Return terms for 10 kWh, of which a buyer accepts a quarter of the price at the start."""
    tariff = Tariff(elements=elements, minimum=minimum, maximum=maximum)
    return msgspec.structs.replace(TERMS, tariff=tariff)


def bought(energy_wh: int, paid: int, **more: object) -> DialogueState:
    """Return an ended charge of 10 kWh that was offered for 4 tokens."""
    end = reading(energy_wh, 3_000)
    bill = Bill(chunks=(Chunk(start=reading(0, 0), end=end, cost=paid),))
    fields = {"terms": offer(ENERGY), "call": CALL, "bill": bill, "paid": paid, **more}
    fields |= {"phase": Phase.ENDED, "end": DialogueEnd.SETTLED}
    memory = buyer().memory
    return msgspec.structs.replace(memory, **fields)
