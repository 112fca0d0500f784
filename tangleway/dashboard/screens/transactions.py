"""The table of the latest transactions, on the screens of the Tangle and of the ledger."""

from collections.abc import Callable
from itertools import islice

from tangleway.dashboard.drawing.bar import shown_time
from tangleway.dashboard.drawing.signs import STANDINGS
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.drawing.table import Column, SortedTable, amounts
from tangleway.dashboard.drawing.transaction_words import short
from tangleway.dashboard.drawing.words import age
from tangleway.dashboard.model import LEDGER, Tx
from tangleway.dashboard.model.tangle import CLOSING
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.widgets.live_table import LiveTable

ROWS_MAX = 500
"""Maximum number of rows in the table. Users only look at the newest ones, and more rows would take
longer to draw."""


def transaction_list(pane: Pane, *, id: str) -> LiveTable:  # noqa: A002 (Textual calls it so)
    """Return a table of the newest transactions.

    Args:
        pane: The screen that contains the table.
        id: The widget's id.
    """
    table = SortedTable[Tx](
        (*_status_columns(pane), *_content_columns(pane)),
        lambda tx: tx.id,
        sort="age",
        descending=True,
        signs=pane.signs,
    )
    return LiveTable(
        table,
        lambda: islice(reversed(pane.model.tangle.transactions.values()), ROWS_MAX),
        id=id,
        source=LEDGER,
    )


def _status_columns(pane: Pane) -> tuple[Column[Tx], ...]:
    """Return the columns with time, id and stage."""

    def age_of(tx: Tx) -> str:
        accepted_us = tx.at_us - pane.model.ledger.skew_s * 1e6 if tx.at_us else tx.heard_us
        age_s = (pane.model.now_us - min(accepted_us, tx.heard_us)) / 1e6
        return age(age_s * pane.model.run.clock_rate)

    def standing(tx: Tx) -> str:
        now = pane.model.tangle.standing(tx)
        return f"{pane.signs.of(STANDINGS[now])} {now}"

    def tone(tx: Tx) -> Tone:
        return STANDINGS[pane.model.tangle.standing(tx)].tone

    return (
        Column[Tx](
            name="age",
            width=5,
            text=age_of,
            key=lambda tx: (tx.heard_us, tx.position),
            right=True,
        ),
        Column[Tx](
            name="time",
            width=8,
            text=lambda tx: shown_time(pane.model, tx.at_us),
            rank=3,
            is_exported=False,
        ),
        Column[Tx](name="tx", head="id", width=8, text=lambda tx: short(tx.id)),
        Column[Tx](name="state", width=10, text=standing, tone=tone),
    )


def _content_columns(pane: Pane) -> tuple[Column[Tx], ...]:
    return (
        Column[Tx](name="kind", width=9, text=lambda tx: tx.kind or "-", rank=1),
        Column[Tx](name="from", width=14, text=lambda tx: pane.model.name_of(tx.issuer), rank=1),
        Column[Tx](name="to", width=14, text=_payee_namer(pane), rank=2),
        amounts("tokens", lambda tx: tx.amount, rank=1),
        Column[Tx](
            name="parents",
            width=17,
            text=lambda tx: " ".join(map(short, tx.parents)),
            rank=4,
        ),
    )


def _payee_namer(pane: Pane) -> Callable[[Tx], str]:
    """Return a function that names a transaction's payee, or the reason for its refusal."""

    def payee(tx: Tx) -> str:
        if tx.verdict:
            return tx.verdict.lower().replace("_", " ")
        hold = pane.model.tangle.transactions.get(tx.target)
        if tx.kind in CLOSING:
            return "-" if hold is None else pane.model.name_of(hold.target)
        return pane.model.name_of(tx.target)

    return payee
