"""One line that says whether a network works, and what was bought."""

from collections.abc import Iterator

from ledger_core import currency_in_use
from tangleway.dashboard.drawing.signs import CHECKED, WRONG, Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, width
from tangleway.dashboard.model import (
    Model,
    SourceState,
    count,
    money,
)

PLACES = {"charger": "outlet", "car_park": "bay", "toll": "gate"}
"""What a single place of a seller is called, by the seller's role."""


def health(model: Model, signs: Signs, *, columns: int = 0) -> Line:
    """Return whether the ledger is correct, and totals of purchases, in one line.

    Args:
        columns: The width; totals that would be cut off are left out. 0 for any. [characters]
    """
    spans: list[Span] = []
    conserved = model.ledger.is_conserved
    if conserved is not None:
        text = "the ledger adds up" if conserved else "THE LEDGER DOES NOT ADD UP"
        spans += _check_spans(text, conserved, signs)

    validators = model.ledger.validators.values()
    if model.ledger.quorum and validators:
        signing = sum(model.alerts.signs(validator.name) for validator in validators)
        text = f"{signing} of {len(validators)} validators sign"
        spans += _check_spans(text, signing >= model.ledger.quorum, signs)

    agents = model.agents.values()
    silent = sum(map(model.is_away, agents))
    awaited = sum(agent.state(model.now_us) is SourceState.WAIT for agent in agents)
    if silent:
        spans += _check_spans(
            f"{silent} agent{'s are' if silent > 1 else ' is'} silent", False, signs
        )
    if awaited:
        spans.append(Span(f"  {awaited} awaited ", Tone.DIM))

    for role, noun in PLACES.items():
        online = (agent for agent in agents if agent.role == role and not model.is_away(agent))
        if out := sum(agent.places_out for agent in online):
            spans += _check_spans(f"{count(out, noun)} out of service", False, signs)

    for span in _purchase_spans(model):
        if columns and width((*spans, span)) > columns:
            break
        spans.append(span)
    return tuple(spans) or (Span(" no data yet", Tone.DIM),)


def _purchase_spans(model: Model) -> Iterator[Span]:
    """Yield the number and total price of the observed purchases, and how many are in progress."""
    paid = [currency_in_use().round(each.paid) for each in model.sessions.values() if each.paid]
    # An owner reads the sellers' own figures instead, which include sales before the window opened.
    if paid and model.owner is None:
        yield from map(
            Span, (f"  {count(len(paid), 'purchase')}", f", {money(sum(paid))}", ", fee 0")
        )
    under_way = len(model.under_way())
    if under_way:
        yield Span(f"  {under_way} under way", Tone.DIM)


def _check_spans(text: str, is_passed: bool, signs: Signs) -> tuple[Span, Span]:
    """Return a statement, after the sign for a successful or failed check."""
    sign: Sign = CHECKED if is_passed else WRONG
    return Span(f" {signs.of(sign)}", sign.tone), Span(f" {text} ")
