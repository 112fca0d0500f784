"""Descriptions of transactions: payer, payee, amount, children, and times."""

from collections.abc import Iterator

from tangleway.dashboard.drawing.signs import STANDINGS, Signs
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.model import Model, ShownCheckpoint, Tangle, Tx, tokens

ID_DIGITS = 8
"""Number of digits that are shown of an id."""


def short(name: str) -> str:
    """Return the start of an id."""
    return name[:ID_DIGITS]


def account(model: Model, key: str) -> Span:
    """Return the name of an account's owner, with a link if the owner has a page."""
    name = model.name_of(key)
    return Span(name, Tone.PLAIN, PageLink("agent", name) if name in model.agents else None)


def deed(model: Model, tx: Tx) -> Line:
    """Return a sentence on what a transaction does."""
    issuer = account(model, tx.issuer)
    amount = tokens(tx.amount)
    match tx.kind:
        case "transfer":
            return (issuer, Span(f" pays {amount} to "), account(model, tx.target))
        case "hold":
            return (issuer, Span(f" reserves {amount} for "), account(model, tx.target))
        case "settle":
            hold = model.tangle.transactions.get(tx.target)
            payee = () if hold is None else (Span(" to "), account(model, hold.target))
            return (issuer, Span(f" pays {amount} from a hold"), *payee)
        case "release" | "reclaim":
            verbs = {"release": " releases a hold", "reclaim": " reclaims an expired hold"}
            return (issuer, Span(verbs[tx.kind]))
        case "genesis":
            return (issuer, Span(f" mints the supply of {amount}"))
        case "data":
            return (issuer, Span(" records a data message"))
    return (
        issuer,
        Span(f" is refused: {tx.verdict}", Tone.ERROR) if tx.verdict else Span(f" {tx.kind}"),
    )


def brief(model: Model, tx: Tx, signs: Signs) -> Line:
    """Describe a transaction in one line: its stage, its id, and what it does."""
    sign = STANDINGS[model.tangle.standing(tx)]
    link = PageLink("transaction", tx.id)
    return (
        Span(f"{signs.of(sign)} ", sign.tone),
        Span(short(tx.id), Tone.PLAIN, link),
        Span("  "),
        *deed(model, tx),
    )


def followers(tangle: Tangle, name: str) -> list[Tx]:
    """Return all stored transactions that name this one, directly or through others."""
    return list(_descendants(tangle, name))


def _descendants(tangle: Tangle, name: str) -> Iterator[Tx]:
    """Yield the transactions that name this one, directly or through others, oldest first."""
    known = {name}
    for tx in tangle.transactions.values():
        if not known.isdisjoint(tx.parents):
            known.add(tx.id)
            yield tx


def checkpoint_of(tangle: Tangle, tx: Tx) -> ShownCheckpoint | None:
    """Return the first stored checkpoint that covers a transaction, or None.

    Args:
        tangle: The latest transactions and checkpoints.
        tx: The transaction.
    """
    covering = (
        checkpoint
        for checkpoint in tangle.checkpoints
        if tx.final_us and checkpoint.size > tx.position >= 0
    )
    return next(covering, None)
