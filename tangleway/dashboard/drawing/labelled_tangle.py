"""The Tangle's newest entries in two lanes: lines to their parents inside, and words outside."""

from collections.abc import Collection, Iterator
from itertools import islice

from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.canvas import Canvas, Cell
from tangleway.dashboard.drawing.signs import STANDINGS, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut
from tangleway.dashboard.model import Model, Tangle, TransactionStage, Tx
from tangleway.dashboard.model.purchase_words import entry_words
from tangleway.dashboard.model.tangle import CLOSING

STEP = 11
"""Distance between two entries, which are in different lanes. [columns]"""

LABEL_COLUMNS = 2 * STEP - 2
LABEL_ROWS = 2

LINKED_SHARE_MIN = 1 / 3
"""If fewer of the newest entries have a parent among them, as in a rush, the picture shows fewer
of them, and their parents instead."""

KEPT_END = 3
"""How much of a long name's end is kept: a fleet's cars differ only in their numbers. [columns]"""

FORGED = STANDINGS[TransactionStage.REFUSED]
NEW = STANDINGS[TransactionStage.TIP]
FINAL = STANDINGS[TransactionStage.FINAL]


def tangle_lines(
    model: Model, signs: Signs, *, columns: int, rows: int, followed: Collection[str] = ()
) -> list[Line]:
    """Return the newest entries that fit, from left to right.

    Args:
        followed: Ids of the entries to highlight. The last one stays in the picture.
    """
    cells = entry_cells(model.tangle, followed, columns=columns, rows=rows)
    return draw_entries(model, Canvas(columns, rows, signs), cells, followed=followed)


def draw_entries(
    model: Model,
    canvas: Canvas,
    cells: dict[str, Cell],
    *,
    followed: Collection[str],
    has_all_stages: bool = False,
    forged: Collection[str] = (),
) -> list[Line]:
    """Draw transactions in their cells; the first screen shows only two of their stages.

    Args:
        forged: Ids of the entries that a forged copy would invalidate.
    """
    signs = canvas.signs
    entries = [model.tangle.transactions[name] for name in cells]

    for tx in sorted(entries, key=lambda tx: (tx.id in forged, tx.id in followed)):
        if tx.kind != "genesis":
            is_followed = tx.id in followed and not forged
            _draw_parents(canvas, tx, cells, is_followed=is_followed, forged=forged)
    for tx in entries:
        sign = FINAL if _is_confirmed(model.tangle, tx) else NEW
        tone = Tone.FOLLOWED_EDGE if tx.id in followed else Tone.OK
        if has_all_stages:
            sign = STANDINGS[model.tangle.standing(tx)]
            tone = sign.tone
        tones = (Tone.PLAIN, Tone.DIM)
        if tx.id in forged:
            sign = FORGED
            tone = Tone.ERROR
            tones = (Tone.ERROR, Tone.ERROR)
        if tx.id in followed:
            tones = (Tone.FOLLOWED, Tone.FOLLOWED_EDGE)
        canvas.write(cells[tx.id], signs.of(sign), tone)
        _write_label(canvas, _label(model, tx), cells[tx.id], tones=tones)
    return signs.show(canvas.lines())


def tangle_legend(model: Model, signs: Signs) -> Line:
    """Return the meaning of the entries' two signs, and of lines that end in the open."""
    ledger = model.ledger
    meaning = "a later one refers to it"
    if model.tangle.has_quorum:
        among = f" of {len(ledger.validators)}" if ledger.validators else ""
        meaning = f"final: checked by {ledger.quorum}{among} validators"
    return (
        *(Span(signs.of(NEW), Tone.OK), Span(" new  ", Tone.DIM)),
        *(Span(signs.of(FINAL), Tone.OK), Span(f" {meaning}", Tone.DIM)),
        Span("  loose ends: older ones", Tone.DIM),
    )


def entry_cells(
    tangle: Tangle, followed: Collection[str], *, columns: int, rows: int, around: Tx | None = None
) -> dict[str, Cell]:
    """Return the cell of each shown transaction by id: the newest ones, or those `around` one."""
    room = max(1, (columns - LABEL_COLUMNS) // STEP + 1)
    end = tangle.next_position
    if around is not None and around.position >= 0:
        end = max(room, around.position + room // 2 + 1)
    accepted = (tx for tx in reversed(tangle.transactions.values()) if 0 <= tx.position < end)
    newest = list(islice(accepted, room))[::-1]
    if not newest:
        return {}

    if _lacks_edges(tangle, newest, around):
        related = dict.fromkeys(tx.id for tx in _with_relatives(tangle, newest, around))
        chosen = (tangle.transactions[name] for name in islice(related, room))
        newest = sorted(chosen, key=lambda tx: tx.position)

    names = [tx.id for tx in newest]
    ours = [name for name in followed if name in tangle.transactions]
    if ours and ours[-1] not in names:
        names[0] = ours[-1]
    lanes = (LABEL_ROWS, rows - 1 - LABEL_ROWS)
    left = (columns - (room - 1) * STEP) // 2
    return {
        name: (left + index * STEP, lanes[(newest[0].position + index) % 2])
        for index, name in enumerate(names)
    }


def _lacks_edges(tangle: Tangle, shown: list[Tx], around: Tx | None) -> bool:
    """Return whether entries would hardly be connected, or one would lack all its children."""
    names = {tx.id for tx in shown}
    linked = sum(not names.isdisjoint(tx.parents) for tx in shown)
    if around is not None and around.children and not any(around.id in it.parents for it in shown):
        return True
    has_parents = any(name in tangle.transactions for tx in shown for name in tx.parents)
    return has_parents and linked < LINKED_SHARE_MIN * len(shown)


def _with_relatives(tangle: Tangle, newest: list[Tx], around: Tx | None) -> Iterator[Tx]:
    """Yield entries by importance, each followed by its parents; some come repeatedly."""
    first = []
    if around is not None and around.position >= 0:
        first = [around, *tangle.children(around.id)[:2]]
        yield from first
    for tx in (*first, *reversed(newest)):
        yield tx
        yield from (tangle.transactions[name] for name in tx.parents if name in tangle.transactions)


def _draw_parents(
    canvas: Canvas, tx: Tx, cells: dict[str, Cell], *, is_followed: bool, forged: Collection[str]
) -> None:
    cell = cells[tx.id]
    column, row = cell
    inwards = (canvas.rows - 1) / 2 - row
    for number, name in enumerate(tx.parents, 1):
        parent = cells.get(name)
        tone = Tone.EDGE if parent is None else Tone.BAR
        if is_followed or name in forged:
            tone = Tone.FOLLOWED_EDGE if is_followed else Tone.ERROR
        if parent is None:  # It has left the picture, so its line ends in the open.
            stub = (column - STEP * 0.7, row + inwards * number / 3)
            canvas.straight(stub, cell, tone)
        elif parent[1] == row and column - parent[0] > 2 * STEP:  # around the entries between
            bend = ((column + parent[0]) / 2, row + inwards)
            canvas.straight(parent, bend, tone)
            canvas.straight(bend, cell, tone)
        else:
            canvas.straight(parent, cell, tone)


def _is_confirmed(tangle: Tangle, tx: Tx) -> bool:
    return tangle.standing(tx) is TransactionStage.FINAL if tangle.has_quorum else tx.children > 0


def _label(model: Model, tx: Tx) -> tuple[str, str]:
    opening = model.tangle.transactions.get(tx.target) if tx.kind in CLOSING else tx
    payee = model.name_of(opening.target) if opening else ""
    payer = model.name_of(tx.issuer)
    who, deed, below = entry_words(tx.kind, payer=payer, payee=payee, amount=tx.amount)
    verb, _, amount = deed.partition(" ")
    layouts = [
        (f"{who} {deed}", below),
        (f"{who} {verb}", f"{amount} {below}"),
        (who, f"{deed} {below}"),
    ]
    for top, bottom in layouts:
        if cell_len(top) <= LABEL_COLUMNS and cell_len(bottom) <= LABEL_COLUMNS + 1:
            return top, bottom
    if cell_len(f"{who} {deed}") <= LABEL_COLUMNS:
        return f"{who} {deed}", _shortened(below)
    return _shortened(who), cut(deed, LABEL_COLUMNS)


def _shortened(name: str) -> str:
    if cell_len(name) <= LABEL_COLUMNS:
        return name
    return cut(name, LABEL_COLUMNS - cell_len(name[-KEPT_END:])) + name[-KEPT_END:]


def _write_label(
    canvas: Canvas, label: tuple[str, str], cell: Cell, *, tones: tuple[Tone, Tone]
) -> None:
    column, row = cell
    top = 0 if row == LABEL_ROWS else row + 1
    for line, (text, tone) in enumerate(zip(label, tones, strict=True), top):
        canvas.write((column - cell_len(text) // 2, line), text, tone)
