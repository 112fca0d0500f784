"""Messages as they were sent: time, sender, receiver, and content."""

import datetime as dt
import json
from collections.abc import Iterator
from heapq import nlargest
from operator import attrgetter
from typing import NamedTuple

from tangleway.basics.text_width import wrapped_text
from tangleway.dashboard.drawing.page import Entry, Look
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.drawing.words import moment
from tangleway.dashboard.model import Model, Move, ShownSession

INDENT = 15
"""Indentation of a message's content. [columns]"""

MESSAGES_SEARCHED_MAX = 1_000
"""Maximum number of an agent's messages that are searched, the latest first: ten minutes of a busy
agent."""

MESSAGE_COLUMNS = ("at", "from", "to", "message", "body", "dialogue")
"""Columns of a message in an exported file."""


class SessionMessage(NamedTuple):
    """A message and its session."""

    session: ShownSession
    move: Move
    """The message."""

    @property
    def at_us(self) -> int:
        """When the message was sent. [µs]"""
        return self.move.at_us

    @property
    def sides(self) -> tuple[str, str]:
        """The message's sender and receiver."""
        buyer = self.session.buyer
        seller = self.session.seller
        return (buyer, seller) if self.move.by == "buyer" else (seller, buyer)


def messages_in(session: ShownSession) -> list[SessionMessage]:
    """Return the messages of a session, oldest first."""
    return [SessionMessage(session, move) for move in session.moves]


def messages_of(model: Model, name: str) -> list[SessionMessage]:
    """Return the messages that an agent has sent and received, the latest first.

    Args:
        model: The dashboard's model.
        name: The agent's name.
    """
    own = (
        session for session in model.sessions.values() if name in {session.buyer, session.seller}
    )
    return nlargest(
        MESSAGES_SEARCHED_MAX,
        (message for session in own for message in messages_in(session)),
        attrgetter("at_us"),
    )


def entry(model: Model, message: SessionMessage, look: Look, *, of: str = "") -> Entry:
    """Return a message as lines: time, sender, receiver, type, and content.

    Args:
        message: The message.
        look: Display options of the page.
        of: Name of the agent on whose page the message is listed; empty on the page of a session.
    """
    sender, receiver = message.sides
    move = message.move
    onward, back = ("->", "<-") if look.signs.is_ascii else ("→", "←")

    names: Line = (Span(f"{sender} {onward} {receiver}"),)
    if of:
        partner, arrow = (receiver, onward) if sender == of else (sender, back)
        link = PageLink("session", message.session.dialogue)
        names = (Span(f"{arrow} "), Span(partner, Tone.PLAIN, link))

    source = "" if of or (move.is_sent and move.is_heard) else "  reported by one side only"
    name = Span(f"  {move.name}", Tone.STRONG)
    head = (Span(f" {moment(model, move.at_us)}  ", Tone.DIM), *names, name, Span(source, Tone.DIM))
    return (head, *value_lines(move.body, look))


def value_lines(value: object, look: Look) -> Iterator[Line]:
    """Yield a value as JSON, in as many lines as it needs."""
    for line in wrapped_text(_json_text(value), max(20, look.columns - INDENT - 1)):
        yield (Span(f"{'':{INDENT}}{line}", Tone.DIM),)


def cells(message: SessionMessage) -> tuple[str, ...]:
    """Return a message as the cells of a row in an exported file."""
    at = dt.datetime.fromtimestamp(message.at_us / 1e6, dt.UTC).isoformat()
    return (
        at,
        *message.sides,
        message.move.name,
        _json_text(message.move.body),
        message.session.dialogue,
    )


def _json_text(value: object) -> str:
    """Return a value as ASCII JSON, which cannot contain control characters."""
    return json.dumps(value, default=str)
