"""Finds items by a few typed characters: agents by name, sessions and transactions by id."""

from collections.abc import Container, Iterator
from itertools import chain, islice
from typing import NamedTuple

from tangleway.dashboard.drawing.query import folded
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.drawing.transaction_words import deed, short
from tangleway.dashboard.model import Model, stage

DIGITS_MIN = 2
"""Minimum number of typed digits to search for an id; fewer would match too many."""

EACH_MAX = 8
"""Maximum number of matches listed for each kind. Typing more characters narrows the search."""


class SearchHit(NamedTuple):
    """An item with a page."""

    link: PageLink
    """The link to the item's page."""
    text: str
    """The item's name or id."""
    about: str
    """The item's description."""


def found(model: Model, typed: str) -> Iterator[SearchHit]:
    """Yield the agents, sessions and transactions that match a typed text."""
    text = folded(typed.strip())
    if not text:
        return
    kinds = [_find_agents(model, text)]
    if len(text) >= DIGITS_MIN and not text.strip("0123456789abcdef"):
        kinds += [_find_sessions(model, text), _find_transactions(model, text)]
    yield from chain.from_iterable(islice(kind, EACH_MAX) for kind in kinds)


def link_to(model: Model, name: str) -> PageLink | None:
    """Return the page of the item with exactly this name or id, or None.

    Args:
        model: The dashboard's model.
        name: The name or whole id.
    """
    kinds: dict[str, Container[str]] = {
        "agent": model.agents,
        "session": model.sessions,
        "transaction": model.tangle.transactions,
    }
    return next((PageLink(page, name) for page, known in kinds.items() if name in known), None)


def _find_agents(model: Model, text: str) -> Iterator[SearchHit]:
    """Yield agents that match by part of their name, or the start of their account key."""
    for agent in model.agents.values():
        if text in folded(agent.name) or agent.key.startswith(text):
            yield SearchHit(PageLink("agent", agent.name), agent.name, agent.role.replace("_", " "))


def _find_sessions(model: Model, text: str) -> Iterator[SearchHit]:
    """Yield the sessions whose id or receipt starts with a text, the latest first."""
    for session in reversed(model.sessions.values()):
        if session.dialogue.startswith(text) or session.receipt.startswith(text):
            summary = f"{session.service} of {session.buyer} at {session.seller}: {stage(session)}"
            yield SearchHit(
                PageLink("session", session.dialogue),
                f"session {session.number}",
                summary,
            )


def _find_transactions(model: Model, text: str) -> Iterator[SearchHit]:
    """Yield the transactions whose ids start with `text`, the latest first."""
    for tx in reversed(model.tangle.transactions.values()):
        if tx.id.startswith(text):
            summary = "".join(span.text for span in deed(model, tx))
            yield SearchHit(PageLink("transaction", tx.id), f"transaction {short(tx.id)}", summary)
