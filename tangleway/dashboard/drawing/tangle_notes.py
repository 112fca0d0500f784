"""The lines around the drawing of the Tangle: its legend, and the selected transaction."""

from ledger_core.units import US_PER_S
from tangleway.basics.quantity_text import rough_duration
from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.drawing.ledger_lines import WITHOUT_VALIDATORS, own_supply_lines
from tangleway.dashboard.drawing.signs import STANDINGS, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.drawing.transaction_words import brief, checkpoint_of, followers, short
from tangleway.dashboard.drawing.words import moment, rate
from tangleway.dashboard.model import Model, TransactionStage, Tx


def legend(model: Model, signs: Signs) -> Line:
    """Return the legend: the meaning of each sign, and the number of transactions by stage."""
    if model.ledger.is_restricted:
        return (Span(f" {model.ledger.size} transactions, which only their parties see", Tone.DIM),)
    tangle = model.tangle
    counts = dict.fromkeys(TransactionStage, 0)
    for tx in tangle.transactions.values():
        counts[tangle.standing(tx)] += 1

    if tangle.has_quorum:  # The viewer keeps only the latest transactions.
        counts[TransactionStage.FINAL] = tangle.final_size
    others = counts[TransactionStage.FINAL] + counts[TransactionStage.TIP]
    counts[TransactionStage.ACCEPTED] = max(0, model.ledger.size - others)

    spans = []
    for standing, sign in STANDINGS.items():
        if tangle.has_quorum or standing not in {TransactionStage.TIP, TransactionStage.FINAL}:
            spans.append(Span(f" {signs.of(sign)}", sign.tone))
            spans.append(Span(f" {standing} {counts[standing]} "))
        if standing is TransactionStage.REFUSED:
            spans.append(Span(f"{seen_since(model)} ", Tone.DIM))

    if model.ledger.metrics is not None:
        spans.append(Span(f"  {rate(model.ledger.metrics.accepted_per_s)} tx/s", Tone.DIM))
    return tuple(spans)


def meaning(model: Model) -> list[Line]:
    """Return an explanation of the chart for first-time viewers, in three lines."""
    how_to_select = " Select one with the arrow keys; Enter opens its page, and T forges a copy."
    return [
        (Span(" Each transaction refers to two earlier ones, so any change would be noticed."),),
        (Span(_finality_rule(model)),),
        *(own_supply_lines(model) or [(Span(how_to_select, Tone.DIM),)]),
    ]


def _finality_rule(model: Model) -> str:
    """Return a sentence that explains when a transaction is final."""
    ledger = model.ledger
    half_ms = model.ledger.wait_ms(50)
    if not ledger.network:
        return " No data from the node yet."
    if not ledger.quorum:
        return f" {WITHOUT_VALIDATORS}"
    final = "" if half_ms is None else f" (p50 {rough_duration(half_ms / 1_000)})"
    return f" It is final once {ledger.quorum} validators have checked and signed it{final}."


def foot(model: Model, chosen: str, signs: Signs) -> list[Line]:
    """Return three lines below the chart: about the selected transaction, or else about the chart.

    Args:
        model: The dashboard's model.
        chosen: Id of the selected transaction; empty for none.
        signs: The characters of this terminal.
    """
    tx = model.tangle.transactions.get(chosen)
    if tx is not None:
        return [
            (Span(" "), *brief(model, tx, signs)),
            _progress_line(model, tx),
            _parents_line(model, tx),
        ]

    return meaning(model)


def _progress_line(model: Model, tx: Tx) -> Line:
    """Return when a transaction was accepted, and when a quorum signed it."""
    text = f"   accepted {moment(model, tx.at_us)}" if tx.position >= 0 else "   refused"
    checkpoint = checkpoint_of(model.tangle, tx)
    if checkpoint is not None:
        delay = rough_duration((tx.final_us - tx.at_us) / US_PER_S)
        text += f", final {delay} later: {', '.join(checkpoint.names)}"
    return (Span(text),)


def _parents_line(model: Model, tx: Tx) -> Line:
    """Return the parents that a transaction names, and how many transactions name it."""
    parents = " ".join(short(name) for name in tx.parents) or "none"
    count = len(followers(model.tangle, tx.id))
    return (Span(f"   refers to {parents}   referenced by {count}, directly or through others"),)
