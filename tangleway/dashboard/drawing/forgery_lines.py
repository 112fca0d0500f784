"""The lines that compare a transaction with a forged copy of it, check by check."""

from ledger_core import TanglewayError
from tangleway.dashboard.drawing.labelled_tangle import FORGED
from tangleway.dashboard.drawing.signs import CHECKED, WRONG, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, fit
from tangleway.dashboard.drawing.transaction_words import brief, followers
from tangleway.dashboard.model import Model, Tangle, Tx, count, money_in_sentence
from tangleway.dashboard.model.amounts import exact
from tangleway.dashboard.record_bytes import signed_record
from tangleway.dashboard.tampering import NO_VALIDATORS, NOT_FINAL, CopyCheck, Original, SignedTree

NO_BYTES = (
    "This recording lacks the signed bytes, so it cannot show the signature, the id",
    "or the checkpoint of a forged copy. Record the run again with this version.",
)
NOT_ACCEPTED = "The ledger has refused this transaction, so there is nothing to forge."
NOT_RECEIVED = "cannot be shown: this dashboard has not seen the whole ledger"

NAME_COLUMNS = 12
VALUE_COLUMNS = 14


def original_of(model: Model, tx: Tx) -> Original | None:
    """Return what is needed to check copies of a transaction; None without its signed bytes."""
    try:
        tx_id = bytes.fromhex(tx.id)
    except ValueError:
        return None
    if (record := signed_record(tx)) is None:
        return None
    return Original(
        id=tx_id,
        record=record,
        signer=model.name_of(tx.issuer),
        children=len(model.tangle.children(tx.id)),
        descendants=len(followers(model.tangle, tx.id)),
        tree=_signed_tree(model.tangle, tx),
    )


def forgery_lines(model: Model, tx: Tx, signs: Signs) -> list[Line]:
    """Return the checks of an unchanged and of a forged copy, side by side."""
    title = (Span(" "), *brief(model, tx, signs))
    if (original := original_of(model, tx)) is None:
        texts = (NOT_ACCEPTED,) if tx.position < 0 else NO_BYTES
        return [title, *((Span(f" {text}", Tone.WARN),) for text in texts)]

    amounts = (original.amount, original.forged_amount)
    true, forged = map(money_in_sentence, amounts)
    if true == forged:  # Both are rounded to nothing.
        true, forged = map(exact, amounts)
    columns = max(VALUE_COLUMNS, len(true) + 2)
    lines = [
        title,
        (Span(f" {'':{NAME_COLUMNS}}{'original':{columns}}forged copy", Tone.STRONG),),
        (_name("amount"), Span(fit(true, columns)), Span(forged, Tone.ERROR)),
    ]
    for before, after in zip(*map(original.check_copy, amounts), strict=True):
        results = (_result(before, signs, columns), _result(after, signs, VALUE_COLUMNS - 1))
        why = Span(after.why, Tone.DIM if after.holds is None else Tone.PLAIN)
        lines.append((_name(after.name), *(() if after.holds is None else results), why))

    later = count(original.descendants, "later transaction")
    marked = f"{signs.of(FORGED)} marks it, and {later} on top of it. "
    note = f" {marked if original.descendants else ''}The ledger is unchanged."
    return [*lines, (Span(note, Tone.DIM),)]


def _name(text: str) -> Span:
    return Span(f" {text:{NAME_COLUMNS}}", Tone.DIM)


def _result(check: CopyCheck, signs: Signs, columns: int) -> Span:
    sign = CHECKED if check.holds else WRONG
    return Span(fit(f"{signs.of(sign)} {check.value}", columns), sign.tone)


def _signed_tree(tangle: Tangle, tx: Tx) -> SignedTree | str:
    """Return the latest final checkpoint with its transactions, or why that is not possible."""
    if not tangle.has_quorum:
        return NO_VALIDATORS
    if tx.position >= tangle.final_size:
        return NOT_FINAL

    names = {each.position: each.id for each in tangle.transactions.values()}
    try:
        ids = [bytes.fromhex(names[at]) for at in range(tangle.dropped_size, tangle.final_size)]
        earlier = tangle.dropped_size.to_bytes(8, "little") + b"".join(tangle.dropped_peaks)
        tree = SignedTree(bytes.fromhex(tangle.final_root), ids, earlier)
        # They differ if the viewer still has transactions that a restored node has lost.
        is_whole = tree.root_with(b"", b"") == tree.root
    except (KeyError, ValueError, OverflowError, TanglewayError):
        return NOT_RECEIVED
    return tree if is_whole else NOT_RECEIVED
