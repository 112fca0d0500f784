"""The tables of a report: invariants, sessions, and the messages of failed sessions."""

from collections.abc import Iterable, Sequence

from ledger_core import currency_in_use
from ledger_core.units import US_PER_S
from scenarios.reporting.figures import clock_text
from scenarios.reporting.picture import Picture, SessionPicture, TranscriptLine
from scenarios.reporting.words import safe, tokens
from tangleway.basics.quantity_text import compact_duration
from tangleway.dashboard.headless import count, quantity
from tangleway.negotiation import Role

TRANSCRIPTS_MAX = 50
"""Maximum number of failed sessions that the report shows with their messages."""

OPEN_MAX = 3
"""Maximum number of transcripts that are expanded when the page opens."""

HUNDRED = 100

SESSION_HEAD = (
    ("buyer", ""),
    ("seller", ""),
    ("service", ""),
    ("began", "number"),
    ("took", "number"),
    ("delivered", "number"),
    ("billed", "number"),
    ("paid", "number"),
    ("most unpaid", "number"),
    ("ended", ""),
)
"""Columns of the table of sessions; amounts are in tokens."""


def sign(is_good: bool, good: str, bad: str) -> str:
    """Return a check mark or a cross in its colour, followed by the matching word."""
    look, mark, word = ("good", "✓", good) if is_good else ("bad", "✗", bad)
    return f'<span class="sign {look}"><b aria-hidden="true">{mark}</b> {safe(word)}</span>'


def findings_table(picture: Picture) -> str:
    """Return the invariants, broken ones first."""
    ordered = sorted(picture.findings, key=lambda finding: finding.ok)
    rows = (
        (
            sign(finding.ok, "holds", "broken"),
            f'<span title="{safe(finding.name)}">{safe(_check_words(finding.name))}</span>',
            safe(finding.detail),
        )
        for finding in ordered
    )
    head = (("result", ""), ("check", ""), ("what was found", ""))
    return f'<div class="checks">{_table(head, rows)}</div>'


def _check_words(name: str) -> str:
    """Return a check's name as words; those with `must` are the scenario's own expectations."""
    words = name.replace("_", " ")
    return f"expected: {words.removeprefix('must ')}" if words.startswith("must ") else words


def sessions_table(picture: Picture) -> str:
    """Return the sessions, in the order of their start."""
    ordered = sorted(picture.sessions, key=lambda session: session.opened_us)
    rows = []
    for session in ordered:
        rows.append(cells := _session_cells(picture, session))
        if sold_wh := session.row.sold_wh:  # The car's sale, at the same time as its charge.
            car, site, _, began, took, *_ = cells
            sold = quantity(sold_wh, "Wh")
            earned = tokens(session.row.earned)
            ended = sign(True, "settled", "")
            rows.append((site, car, "energy", began, took, sold, earned, earned, "", ended))
    return _table(SESSION_HEAD, rows)


def failed_sessions(picture: Picture) -> str:
    """Return each failed session, with its messages."""
    failed = [session for session in picture.sessions if not session.is_good]
    shown = failed[:TRANSCRIPTS_MAX]
    parts = [
        _failed_session_details(picture, session, is_open=at < OPEN_MAX)
        for at, session in enumerate(shown)
    ]
    if len(failed) > len(shown):
        parts.append(f"<p>{count(len(failed) - len(shown), 'more session')} went wrong.</p>")
    return "".join(parts)


def transcript_table(session: SessionPicture) -> str:
    """Return the messages of a session, one in each row."""
    row = session.row
    names = {"buyer": row.buyer, "seller": row.seller}
    head = (("no.", "number"), ("from", ""), ("message", ""), ("content", ""), ("journals", ""))
    spoke = {line.sender for line in session.transcript}
    is_known_twice = any(line.sent and line.heard for line in session.transcript)
    # If no message is in two journals although both sides spoke, then one journal is missing: that
    # of a cheat, which is ignored.
    has_one_journal = len(spoke) == len(Role) and not is_known_twice
    rows = (
        (
            str(line.number),
            safe(names.get(line.sender, line.sender)),
            f"<code>{safe(line.name)}</code>",
            safe(line.words),
            _delivery_text(line, has_one_journal=has_one_journal),
        )
        for line in session.transcript
    )
    return _table(head, rows)


def _delivery_text(line: TranscriptLine, *, has_one_journal: bool) -> str:
    """Return whether a message was sent, received, or both, according to the journals.

    Args:
        line: The message.
        has_one_journal: Whether only one side's journal is known.
    """
    if line.sent and line.heard:
        return "sent and received"
    if has_one_journal:
        return "sent" if line.sent else "heard"
    return sign(False, "", "sent, not received" if line.sent else "received, not sent")


def _session_cells(picture: Picture, session: SessionPicture) -> tuple[str, ...]:
    row = session.row
    is_usual = session.is_good and row.paid  # A refunded sale ends well, too.
    ending = f"{row.state}: {row.reason}" if row.reason and not is_usual else row.state
    share = (
        f"{HUNDRED * session.open_max / session.slice_amount:.0f} % of a slice"
        if session.slice_amount and session.pieces
        else ""
    )
    return (
        safe(row.buyer),
        safe(row.seller),
        safe(row.service),
        clock_text(picture, session.opened_us),
        compact_duration((session.closed_us - session.opened_us) / US_PER_S * picture.speed),
        safe(quantity(row.delivered.quantity, row.delivered.unit)),
        tokens(row.billed),
        tokens(row.paid),
        share,
        sign(session.is_good, ending, ending),
    )


def _failed_session_details(picture: Picture, session: SessionPicture, *, is_open: bool) -> str:
    """Return the details of a failed session as HTML."""
    row = session.row
    head = (
        f"{sign(False, '', row.state)} {safe(row.buyer)} with {safe(row.seller)}, {row.service},"
        f" began at {clock_text(picture, session.opened_us)}"
    )
    delivered = quantity(row.delivered.quantity, row.delivered.unit)
    sums = (
        f"Delivered {safe(delivered) or 'nothing'},"
        f" billed {tokens(row.billed)}, paid {tokens(row.paid)} {currency_in_use().unit}. Session"
        f" <code>{safe(row.dialogue)}</code>."
    )
    why = f"<p><b>Why:</b> {safe(row.reason)}</p>" if row.reason else ""
    table = (
        transcript_table(session) if session.transcript else "<p>No journal has its messages.</p>"
    )
    return (
        f"<details{' open' * is_open}><summary>{head}</summary>{why}<p>{sums}</p>{table}</details>"
    )


def _table(head: Sequence[tuple[str, str]], rows: Iterable[Sequence[str]]) -> str:
    """Return a table that scrolls on narrow pages; cells are HTML."""
    classes = [f' class="{look}"' if look else "" for _, look in head]
    top = "".join(
        f"<th{look}>{safe(name)}</th>" for (name, _), look in zip(head, classes, strict=True)
    )
    lines = "".join(
        "<tr>"
        + "".join(f"<td{look}>{cell}</td>" for cell, look in zip(cells, classes, strict=True))
        + "</tr>"
        for cells in rows
    )
    table = f"<table><thead><tr>{top}</tr></thead><tbody>{lines}</tbody></table>"
    return f'<div class="wide" tabindex="0">{table}</div>'
