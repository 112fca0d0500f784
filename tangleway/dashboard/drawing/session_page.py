"""The page of a session: negotiation, delivery, payment, and the reason for its end."""

from collections.abc import Iterator
from itertools import chain

from tangleway.basics.staff_text import staff_text
from tangleway.dashboard.drawing.messages import entry, messages_in
from tangleway.dashboard.drawing.page import Look, row, tabs, wanted
from tangleway.dashboard.drawing.sequence import sequence_lines
from tangleway.dashboard.drawing.signs import STANDINGS, Signs
from tangleway.dashboard.drawing.slices import slice_lines
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.drawing.transaction_words import short
from tangleway.dashboard.drawing.words import age, session_tone
from tangleway.dashboard.model import (
    Model,
    ShownSession,
    money,
    money_in_sentence,
    quantity,
    stage,
    tokens,
)
from tangleway.dashboard.model.amounts import money_unit
from tangleway.dashboard.model.choices import why_not
from tangleway.dashboard.model.purchase_steps import price_words, selling_words
from tangleway.negotiation import describe

DIAGRAM = "diagram"
MESSAGES = "messages"

SESSION_PARTS = (DIAGRAM, MESSAGES)
"""Names of the page's parts."""


def session_page(model: Model, name: str, look: Look) -> list[Line]:
    """Return the page of a session.

    Args:
        model: The dashboard's model.
        name: The id of its dialogue.
        look: Display options.
    """
    session = model.sessions.get(name)
    if session is None:
        return [(Span(f" {name} is not among the sessions that this dashboard keeps."),)]

    lines = [*_heading_lines(model, session), tabs(SESSION_PARTS, look)]
    if look.part == MESSAGES and session.moves:
        entries = wanted((entry(model, message, look) for message in messages_in(session)), look)
        return [*lines, *chain.from_iterable(entries)]

    diagram = sequence_lines(model, session, look.signs, columns=look.columns - 1)
    lines += [(Span(" "), *line) for line in diagram]
    return [
        *lines,
        (),
        *_outcome_lines(model, session, look),
        (),
        *slice_lines(model, session, look),
    ]


def _heading_lines(model: Model, session: ShownSession) -> Iterator[Line]:
    """Yield buyer, seller, service and state."""
    place = f", place {session.place}" if session.place else ""
    deed = "" if session.state == "delivering" else f"{session.service or 'session'} of "
    yield (
        Span(f" {stage(session)}  ", session_tone(session)),
        Span(deed),
        _agent_link(model, session.buyer),
        Span(" at "),
        _agent_link(model, session.seller),
        Span(place),
    )
    since = age((model.now_us - session.since_us) / 1e6)
    yield (Span(f"   {session.number}   {session.state}, last change {since} ago", Tone.DIM),)


def _outcome_lines(model: Model, session: ShownSession, look: Look) -> Iterator[Line]:
    """Yield what was agreed, delivered and paid, and why the session has ended."""
    if session.reason:
        yield row("why", Span(staff_text(session.reason), session_tone(session)))

    if session.price is not None:
        noun = "counter-offer" if session.counters == 1 else "counter-offers"
        countered = f" after {session.counters} {noun}" if session.counters else ""
        yield row(
            "price",
            Span(price_words(session, currency=money_unit()), Tone.STRONG),
            Span(countered),
        )

    for rival in session.compared[1:]:
        yield row("not chosen", Span(f"{rival.seller}: {why_not(rival, session.compared[0])}"))

    if session.delivered or session.billed:
        has_vouchers = session.vouchers or (session.forgotten and session.vouched)
        signed = f"   signed for {money_in_sentence(session.vouched)}" if has_vouchers else ""
        sums = f"   billed {money(session.billed)}{signed}"
        yield row(
            "delivered", Span(quantity(session.delivered, session.unit), Tone.STRONG), Span(sums)
        )

    if selling := selling_words(session):
        yield row("the car", Span(selling, Tone.STRONG))

    for label, name in _labelled_transaction_ids(session):
        yield row(label, *_transaction_spans(model, name, look.signs))


def _agent_link(model: Model, name: str) -> Span:
    """Return an agent's name, with a link to its page if there is one."""
    return Span(
        name or "unknown", Tone.STRONG, PageLink("agent", name) if name in model.agents else None
    )


def _labelled_transaction_ids(session: ShownSession) -> Iterator[tuple[str, str]]:
    """Yield the ids of the session's transactions, each with its purpose."""
    if session.hold:
        yield ("paid" if describe(session.service).paid_at_once else "on hold"), session.hold
    for name in session.transactions:
        if name != session.hold:
            yield "paid", name


def _transaction_spans(model: Model, name: str, signs: Signs) -> Iterator[Span]:
    """Yield a transaction's id, and its state if known."""
    tx = model.tangle.transactions.get(name)
    if tx is not None:
        standing = model.tangle.standing(tx)
        sign = STANDINGS[standing]
        yield Span(f"{tokens(tx.amount)}  ", Tone.STRONG)
        yield Span(f"{signs.of(sign)} {standing}  ", sign.tone)
    yield Span(short(name), Tone.PLAIN, PageLink("transaction", name))
