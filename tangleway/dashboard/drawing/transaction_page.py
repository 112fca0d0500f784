"""The page of a transaction: its fields, parents and children, and the signatures for it."""

from collections.abc import Iterator, Sequence
from itertools import chain

from ledger_core import currency_in_use
from ledger_core.units import US_PER_S
from tangleway.basics.quantity_text import rough_duration
from tangleway.dashboard.drawing.canvas import Canvas
from tangleway.dashboard.drawing.page import Look, row
from tangleway.dashboard.drawing.signs import STANDINGS
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone, cut, width
from tangleway.dashboard.drawing.transaction_words import (
    account,
    checkpoint_of,
    deed,
    followers,
    short,
)
from tangleway.dashboard.drawing.words import moment
from tangleway.dashboard.model import (
    Model,
    ShownSession,
    TransactionStage,
    Tx,
    count,
    money,
    tokens,
)
from tangleway.dashboard.model.tangle import CLOSING

JOINT_COLUMNS = 10
"""Width of the lines that connect parents, the transaction and its children. [characters]"""

CHILDREN_SHOWN = 7
"""Maximum number of child transactions that the page lists; further ones are only counted. Few
transactions have more than four."""

NAMES_SHOWN = 4
"""Maximum number of names in the list of accounts that have named a transaction."""


def transaction_page(model: Model, name: str, look: Look) -> list[Line]:
    signs = look.signs
    tx = model.tangle.transactions.get(name)
    if tx is None:
        return [
            (Span(f" {name}", Tone.STRONG),),
            (),
            (Span(" It is not among the latest transactions, which this dashboard keeps."),),
        ]
    standing = model.tangle.standing(tx)
    sign = STANDINGS[standing]
    title = (Span(f" {signs.of(sign)} {standing}  ", sign.tone), *deed(model, tx))
    lines = [title, (Span(f"   {tx.id}", Tone.DIM),), ()]
    if standing is TransactionStage.REFUSED:
        return [*lines, row("refused", Span(f"{moment(model, tx.at_us)}  {tx.verdict}"))]
    return [
        *lines,
        *_neighbourhood_lines(model, tx, look),
        (),
        *_field_lines(model, tx),
        *_confirmation_lines(model, tx),
    ]


def _field_lines(model: Model, tx: Tx) -> Iterator[Line]:
    """Yield the fields of a transaction's record, and when it was accepted or refused."""
    amount = money(tx.amount) if currency_in_use() else f"{tokens(tx.amount, digits=6)} tokens"
    yield row("amount", Span(amount))
    if tx.kind in CLOSING:
        yield row("hold", Span(short(tx.target), Tone.PLAIN, PageLink("transaction", tx.target)))

    number = "voucher" if tx.kind == "settle" else "number"
    yield row(number, Span(f"{tx.sequence}"))
    session = next(
        (session for session in model.sessions.values() if _belongs_to_session(tx, session)), None
    )
    if session is not None:
        text = f"{session.service} of {session.buyer} at {session.seller}"
        yield row("session", Span(text, Tone.PLAIN, PageLink("session", session.dialogue)))

    yield row("issued", Span(moment(model, tx.issued_at_us)))
    delay = (
        f"   {rough_duration((tx.at_us - tx.issued_at_us) / US_PER_S)} later"
        if tx.issued_at_us
        else ""
    )
    yield row("accepted", Span(f"{moment(model, tx.at_us)}{delay}, at position {tx.position}"))


def _belongs_to_session(tx: Tx, session: ShownSession) -> bool:
    """Return whether a transaction belongs to a session."""
    return tx.id in session.transactions or tx.id == session.hold


def _confirmation_lines(model: Model, tx: Tx) -> Iterator[Line]:
    """Yield who confirms the transaction: a quorum's signatures, and later transactions."""
    tangle = model.tangle
    checkpoint = checkpoint_of(tangle, tx)
    if checkpoint is not None:
        delay = rough_duration((tx.final_us - tx.at_us) / US_PER_S)
        yield row(
            "final",
            Span(f"{moment(model, tx.final_us)}   {delay} later, by checkpoint {checkpoint.size}"),
        )
        yield row("signed by", Span(", ".join(checkpoint.names)))
    elif tangle.standing(tx) is TransactionStage.FINAL:
        yield row("final", Span("before this dashboard started"))
    elif tangle.has_quorum:
        yield row("final", Span("not yet: it waits for a quorum", Tone.WARN))

    later = followers(tangle, tx.id)
    issuers = list(dict.fromkeys(follower.issuer for follower in later))
    if not later:
        yield row("referenced", Span("by no later transaction"))
        return
    transactions = count(len(later), "later transaction")
    accounts = count(len(issuers), "account")
    yield row("referenced", Span(f"by {transactions} of {accounts}"))
    names = (account(model, issuer) for issuer in issuers[:NAMES_SHOWN])
    yield row("", *chain.from_iterable((name, Span("  ")) for name in names))


def _neighbourhood_lines(model: Model, tx: Tx, look: Look) -> Iterator[Line]:
    """Yield parents, the transaction and its children, connected by lines."""
    signs = look.signs
    parents = [model.tangle.transactions.get(name) or name for name in tx.parents]
    children = model.tangle.children(tx.id)
    shown = children[:CHILDREN_SHOWN]
    height = max(3, len(shown))  # two children have a free line between them
    side_columns = max(ID_COLUMNS, (look.columns - JOINT_COLUMNS) // 2 - 1)
    side_look = Look(signs, side_columns)

    canvas = Canvas(JOINT_COLUMNS, height, signs)
    middle = (JOINT_COLUMNS // 2 - 1, height // 2)
    left = dict(zip(_centred_rows(len(parents), height), parents, strict=True))
    right = dict(zip(_centred_rows(len(shown), height), shown, strict=True))
    for line in left:
        canvas.join((-1, line), middle)
    for line in right:
        canvas.join(middle, (JOINT_COLUMNS, line))

    sign = STANDINGS[model.tangle.standing(tx)]
    canvas.write(middle, signs.of(sign), sign.tone)

    for line, joints in enumerate(canvas.lines()):
        before = _neighbour_text(model, left.get(line), side_look)
        after = _neighbour_text(model, right.get(line), side_look)
        yield (Span(" " * (side_columns - width(before) + 1)), *before, *joints, Span(" "), *after)

    if len(children) > len(shown):
        yield (
            Span(
                f"{'':{side_columns + JOINT_COLUMNS + 2}}and {len(children) - len(shown)} more",
                Tone.DIM,
            ),
        )


ID_COLUMNS = 12
"""Minimum width of the text for a parent or child: its sign and id. [characters]"""


def _centred_rows(count: int, height: int) -> Sequence[int]:
    """Return the lines on which parents or children are drawn, centred vertically.

    Args:
        count: Number of parents or children.
        height: Height of the drawing. [lines]
    """
    middle = height // 2
    if count == 2:
        return (middle - 1, middle + 1)
    return range(middle - count // 2, middle - count // 2 + count)


def _neighbour_text(model: Model, tx: Tx | str | None, look: Look) -> Line:
    """Return a parent or child as text that fits the available width."""
    if tx is None:
        return ()
    if isinstance(tx, str):
        return (Span(f"{short(tx)} "), Span("not kept ", Tone.DIM))
    sign = STANDINGS[model.tangle.standing(tx)]
    text = cut(f" {tx.kind} {model.name_of(tx.issuer)} ", look.columns - ID_COLUMNS + 2)
    link = PageLink("transaction", tx.id)
    return (
        Span(f"{look.signs.of(sign)} ", sign.tone),
        Span(short(tx.id), Tone.PLAIN, link),
        Span(text, Tone.DIM),
    )
