"""The Tangle's newest entries in two lanes: lines to their parents inside, and words outside."""

from collections.abc import Collection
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
) -> list[Line]:
    """Draw transactions in their cells; the first screen shows only two of their stages."""
    signs = canvas.signs
    entries = [model.tangle.transactions[name] for name in cells]

    for tx in sorted(entries, key=lambda tx: tx.id in followed):
        if tx.kind != "genesis":
            _draw_parents(canvas, tx, cells, is_followed=tx.id in followed)
    for tx in entries:
        sign = FINAL if _is_confirmed(model.tangle, tx) else NEW
        tone = Tone.FOLLOWED_EDGE if tx.id in followed else Tone.OK
        if has_all_stages:
            sign = STANDINGS[model.tangle.standing(tx)]
            tone = sign.tone
        canvas.write(cells[tx.id], signs.of(sign), tone)
        _write_label(canvas, _label(model, tx), cells[tx.id], is_followed=tx.id in followed)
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


def _draw_parents(canvas: Canvas, tx: Tx, cells: dict[str, Cell], *, is_followed: bool) -> None:
    cell = cells[tx.id]
    column, row = cell
    inwards = (canvas.rows - 1) / 2 - row
    tone = Tone.FOLLOWED_EDGE if is_followed else Tone.BAR
    for number, name in enumerate(tx.parents, 1):
        parent = cells.get(name)
        if parent is None:  # It has left the picture, so its line ends in the open.
            stub = (column - STEP * 0.7, row + inwards * number / 3)
            canvas.straight(stub, cell, tone if is_followed else Tone.EDGE)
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
    if cell_len(f"{who} {deed}") > LABEL_COLUMNS:  # The amount may fit into the second line.
        verb, _, amount = deed.partition(" ")
        if cell_len(f"{amount} {below}") <= LABEL_COLUMNS + 1:
            return cut(f"{who} {verb}", LABEL_COLUMNS), f"{amount} {below}"
    if cell_len(who) > (room := LABEL_COLUMNS - 1 - len(deed)):
        who = cut(who, room - 2) + who[-2:]  # A fleet's cars differ only in their numbers.
    return cut(f"{who} {deed}", LABEL_COLUMNS), cut(below, LABEL_COLUMNS)


def _write_label(canvas: Canvas, label: tuple[str, str], cell: Cell, *, is_followed: bool) -> None:
    column, row = cell
    top = 0 if row == LABEL_ROWS else row + 1
    tones = (Tone.FOLLOWED, Tone.FOLLOWED_EDGE) if is_followed else (Tone.PLAIN, Tone.DIM)
    for line, (text, tone) in enumerate(zip(label, tones, strict=True), top):
        canvas.write((column - cell_len(text) // 2, line), text, tone)
