"""The log message for a paid purchase or sale."""

from ledger_core import format_cost
from tangleway.negotiation import SERVICES, DialogueState, Role, count, quantity, unearned
from tangleway.runtime.journal.session_summary import quantity as delivered

CENT = 10_000
"""A hundredth of a token; larger amounts are rounded to hundredths. [base units]"""


def payment_line(memory: DialogueState, seller: str = "") -> str:
    """Return a text such as `paid 0.04 tokens for 0.10 kWh at mill, outlet 1`.

    Args:
        memory: The state of a paid dialogue that has ended.
        seller: The seller's name, if it is known and is not this agent.
    """
    service = SERVICES[memory.service]
    paid = memory.paid - (memory.credited if memory.role is Role.BUYER else unearned(memory))
    amount = paid if paid < CENT else (paid + CENT // 2) // CENT * CENT
    verb = "paid" if memory.role is Role.BUYER else "earned"
    # The line is a log event, so it counts tolls in the unit of the journal.
    got = (count if service.paid_at_once else quantity)(delivered(memory), service.unit)
    name = memory.terms.place if service.place and memory.terms else ""
    if name and not name.startswith(service.place):
        name = f"{service.place} {name}"
    place = ", ".join(filter(None, (seller, name)))
    at = f" at {place}" if place else ""
    return f"{verb} {format_cost(amount)} for {got}{at}"
