"""The lines of the ledger's screen: token supply, rates, validators and refused records."""

from collections.abc import Iterator

from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.drawing.bars import bars
from tangleway.dashboard.drawing.signs import CHECKED, WRONG, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, fit, width
from tangleway.dashboard.drawing.words import age, rate
from tangleway.dashboard.model import Model, money_in_sentence, tokens

WITHOUT_VALIDATORS = "No validators: a payment counts once the node has accepted it."

OWN_SUPPLY = "The supply is bookkeeping, not income: the kiosk's share pays drivers' bills."

LABEL = 10
"""Width of a line's label. [characters]"""

LINE_COLUMNS = 80
"""The width that every terminal has. [characters]"""

BARS = 60
"""Width of a chart. [characters]"""

VALIDATORS_SHOWN = 4
"""Maximum number of validators shown, so that they fit on 24 lines; those farthest behind come
first."""

VERDICTS_SHOWN = 3
"""Maximum number of verdicts shown, so that they fit on 24 lines; the most frequent come first."""


def ledger_lines(model: Model, signs: Signs, *, window_s: int = BARS) -> list[Line]:
    """Return all lines of the screen that shows the ledger.

    Args:
        model: The dashboard's model.
        signs: The characters of this terminal.
        window_s: Time covered by the charts. [s]
    """
    if model.ledger.is_conserved is None:
        return [(Span(" no data from the ledger yet", Tone.DIM),)]
    return [
        *_supply_lines(model, signs),
        *own_supply_lines(model),
        *_node_lines(model),
        *_rate_lines(model, signs, window_s),
        _refusal_line(model),
        *_validator_lines(model, signs),
    ]


def own_supply_lines(model: Model) -> list[Line]:
    """Return why a site's own ledger has such large sums; nothing for any other ledger."""
    if model.owner is None or not model.owner.has_own_ledger:
        return []
    text = OWN_SUPPLY if model.owner.kiosks else OWN_SUPPLY.partition(":")[0] + "."
    return [(Span(f" {text}", Tone.DIM),)]


def _supply_lines(model: Model, signs: Signs) -> list[Line]:
    """Return whether all tokens in accounts and on hold add up to the supply."""
    ledger = model.ledger
    sign = CHECKED if ledger.is_conserved else WRONG
    word = "conserved" if ledger.is_conserved else "NOT CONSERVED"
    parts = f"{tokens(ledger.balances)} in accounts + {tokens(ledger.holds)} on hold"
    if ledger.is_restricted:
        parts = "all accounts and holds; the transactions are private"
    verdict = Span(f"{signs.of(sign)} {word}", sign.tone)
    total = (_label("supply"), verdict, Span(f"   {money_in_sentence(ledger.supply)}"))
    if width(line := (*total, Span(f" = {parts}"))) <= LINE_COLUMNS:
        return [line]
    return [total, (_label(""), Span(f"= {parts}"))]


def _node_lines(model: Model) -> Iterator[Line]:
    """Yield the node's operator, and which node is active if a run has two."""
    if model.ledger.ordered_by:
        yield (_label("operator"), Span(f"{model.ledger.ordered_by} orders the transactions"))
    states = {
        process.name: process.state for process in model.run.processes.values() if process.is_node
    }
    if len(states) < 2:
        return
    active = [name for name, state in states.items() if state in {"ready", "serves"}]
    waiting = [name for name, state in states.items() if state == "standby"]
    serves = Span(f"{active[0]} is active") if active else Span("none is active", Tone.WARN)
    follows = (
        Span(f"   {waiting[0]} is on standby")
        if waiting
        else Span("   none is on standby", Tone.WARN)
    )
    yield (_label("nodes"), serves, follows)


def _rate_lines(model: Model, signs: Signs, window_s: int) -> Iterator[Line]:
    """Yield the number of records, their rate, their latency, and the node's queue."""
    ledger = model.ledger
    metrics = model.ledger.metrics
    tangle = model.tangle
    final = f"   {tangle.final_size} final" if tangle.has_quorum else ""
    yield (_label("total"), Span(f"{ledger.size} transactions{final}"))
    if metrics is not None:
        accepted = rate(metrics.accepted_per_s)
        refused = rate(metrics.refused_per_s)
        yield (_label("rate"), Span(f"{accepted} tx/s accepted   {refused} tx/s refused"))

    values = model.charts.accepted.window(model.now_s, window_s)
    [chart] = bars(values, columns=BARS, rows=1, signs=signs)
    yield (_label(f"{window_s // 60} min"), Span(chart, Tone.BAR))

    half = ledger.wait_ms(50)
    nearly_all = ledger.wait_ms(95)
    if half is not None and nearly_all is not None:
        text = f"p50 {half:.0f} ms   p95 {nearly_all:.0f} ms   from accepted to final"
        yield (_label("latency"), Span(text))
    if metrics is not None:
        wait = f"{metrics.queue_records} waiting   queues {metrics.queue_lanes}"
        batch = f"batches of {rate(metrics.batch_records)}, written in {metrics.write_ms:.1f} ms"
        yield (_label("queue"), Span(f"{wait}   {batch}"))


def _validator_lines(model: Model, signs: Signs) -> Iterator[Line]:
    """Yield the quorum, and the progress of each validator."""
    ledger = model.ledger
    if not ledger.quorum:
        yield (_label("quorum"), Span(WITHOUT_VALIDATORS))
        return
    known = f" of {len(ledger.validators)}" if ledger.validators else ""
    yield (_label("quorum"), Span(f"{ledger.quorum}{known} validators must sign"))
    yield (Span(_table_row("validator", "signed", "behind", "heard", "alarms"), Tone.HEAD),)

    ranked = sorted(
        ledger.validators.values(), key=lambda validator: (-validator.alarms, -validator.behind)
    )
    for validator in ranked[:VALIDATORS_SHOWN]:
        seen = age((model.now_us - validator.seen_us) / 1e6) if validator.seen_us else "-"
        row = _table_row(
            validator.name, str(validator.size), str(validator.behind), seen, str(validator.alarms)
        )
        tone = Tone.ERROR if validator.alarms else Tone.WARN if validator.behind else Tone.PLAIN
        yield (Span(signs.plain(row), tone),)
    yield from _omission_lines(len(ranked) - VALIDATORS_SHOWN)


def _refusal_line(model: Model) -> Line:
    """Return the number of refused records by verdict."""
    ledger = model.ledger
    ranked = sorted(ledger.refusals.items(), key=lambda entry: (-entry[1], entry[0]))
    reasons = [f"{count} {verdict}" for verdict, count in ranked[:VERDICTS_SHOWN]]
    if len(ranked) > VERDICTS_SHOWN:
        reasons.append(f"and {len(ranked) - VERDICTS_SHOWN} more")
    count = Span(f"{ledger.refused} {seen_since(model)}   ")
    return (_label("refused"), count, Span(", ".join(reasons), Tone.WARN))


def _omission_lines(count: int) -> Iterator[Line]:
    """Yield a line with the number of entries that did not fit."""
    if count > 0:
        yield (Span(f" {'':{LABEL}}and {count} more", Tone.DIM),)


def _label(text: str) -> Span:
    """Return a line's label."""
    return Span(f" {text:{LABEL}}", Tone.DIM)


def _table_row(name: str, *values: str) -> str:
    """Return a line of a table: a name and its values."""
    cells = (fit(value, 10, right=True) for value in values)
    return f" {'':{LABEL}}{fit(name, 16)}{''.join(cells)}"
