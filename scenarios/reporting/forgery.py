"""The part of a page that forges a copy of one payment, and shows which checks it fails."""

from collections.abc import Sequence

from ledger_core import Kind, format_sum
from scenarios.checks.evidence import LedgerRecord
from scenarios.reporting.entries import TangleEntry
from scenarios.reporting.picture import Picture
from scenarios.reporting.tables import sign
from scenarios.reporting.words import safe
from tangleway.dashboard.headless import count
from tangleway.dashboard.tampering import (
    DIGITS,
    NO_VALIDATORS,
    NOT_FINAL,
    CopyCheck,
    Original,
    SignedTree,
)

DRAWN_MAX = 6
"""Number of transactions in the drawing: the payment, and the first that depend on it."""

STEP_PX = 110
HEIGHT_PX = 130
LANES_PX = (42, 88)


def forgery_section(picture: Picture) -> str:
    """Return the section; it is empty if nobody has paid for anything."""
    if (index := _first_payment(picture)) is None:
        return ""
    payment = picture.entries[index]
    later = _descendants(picture.records, index)
    original = Original(
        id=bytes.fromhex(payment.id),
        record=picture.records[index].signed,
        signer=payment.payer,
        children=sum(payment.id in picture.records[each].parents for each in later),
        descendants=len(later),
        tree=_signed_tree(picture, index),
    )
    true, forged = (safe(format_sum(each)) for each in (original.amount, original.forged_amount))
    checks = zip(*map(original.check_copy, (original.amount, original.forged_amount)), strict=True)
    rows = "".join(_row(before, after) for before, after in checks)
    drawn = [each for each in (index, *later[: DRAWN_MAX - 1]) if each < len(picture.entries)]
    return (
        f"<h2>What if somebody forges a payment?</h2><p>{safe(payment.payer)} paid {true} to"
        f" {safe(payment.payee)}. This page has changed that amount in a copy, and has checked"
        " both with the ledger's own verifiers. The ledger is unchanged.</p>"
        '<div class="wide" tabindex="0"><table><tr><th>check</th><th>original</th>'
        "<th>forged copy</th><th>why it fails</th></tr>"
        f"<tr><td>amount</td><td>{true}</td><td><b>{forged}</b></td><td></td></tr>{rows}</table></div>"
        + (_drawing(picture.entries, drawn, len(later)) if later else "")
    )


def _first_payment(picture: Picture) -> int | None:
    """Return the index of the first payment for a purchase."""
    bought = {name for session in picture.sessions for name in session.row.transactions}
    for index, record in enumerate(picture.records[: len(picture.entries)]):
        is_payment = record.kind in {Kind.TRANSFER, Kind.SETTLE} and record.amount > 0
        if is_payment and record.id in bought and record.signed:
            return index
    return None


def _descendants(records: Sequence[LedgerRecord], index: int) -> list[int]:
    """Return the indexes of the records that refer to one, directly or through others."""
    known = {records[index].id}
    found = []
    for later, record in enumerate(records[index + 1 :], index + 1):
        if not known.isdisjoint(record.parents):
            known.add(record.id)
            found.append(later)
    return found


def _signed_tree(picture: Picture, index: int) -> SignedTree | str:
    if picture.checkpoint is None:
        return NO_VALIDATORS
    size, root = picture.checkpoint
    if index >= size:
        return NOT_FINAL
    return SignedTree(root, [bytes.fromhex(each.id) for each in picture.records[:size]])


def _row(before: CopyCheck, after: CopyCheck) -> str:
    if after.holds is None:
        return f'<tr><td>{after.name}</td><td colspan="3" class="quiet">{safe(after.why)}</td></tr>'
    cells = (sign(bool(each.holds), each.value, each.value) for each in (before, after))
    results = "".join(f"<td>{cell}</td>" for cell in cells)
    return f"<tr><td>{after.name}</td>{results}<td>{safe(after.why)}</td></tr>"


def _drawing(entries: Sequence[TangleEntry], drawn: list[int], descendants: int) -> str:
    """Return the payment and its first descendants, with lines to their parents."""
    spots = {
        index: (STEP_PX * (place + 1), LANES_PX[place % 2]) for place, index in enumerate(drawn)
    }
    lines = []
    marks = []
    for index, (x, y) in spots.items():
        entry = entries[index]
        for to_x, to_y in (spots[parent] for parent in entry.parents if parent in spots):
            bend = f"{(x + to_x) // 2} {HEIGHT_PX // 2}"
            lines.append(f'<path class="line" d="M{x} {y}Q{bend} {to_x} {to_y}"/>')
        top = y - 28 if y == LANES_PX[0] else y + 22
        title = "the forged payment" if index == drawn[0] else safe(entry.payer)
        marks.append(
            f'<circle class="dot" cx="{x}" cy="{y}" r="8"/><g text-anchor="middle">'
            f'<text x="{x}" y="{top}">✗ {title}</text>'
            f'<text class="quiet" x="{x}" y="{top + 14}">{entry.id[:DIGITS]}</text></g>'
        )
    return (
        f'<figure class="forged"><svg viewBox="0 0 {STEP_PX * (DRAWN_MAX + 1)} {HEIGHT_PX}"'
        ' role="img" aria-label="Transactions that depend on the payment">'
        f'<g class="bad">{"".join(lines + marks)}</g></svg><figcaption>A forger would also have to'
        f" replace and sign {count(descendants, 'later transaction')}, because each refers to this"
        " payment, directly or through others.</figcaption></figure>"
    )
