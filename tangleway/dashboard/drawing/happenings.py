"""Open alerts, and the latest log lines below them."""

from itertools import islice

from tangleway.alerts.alert import Alert
from tangleway.basics.text_width import wrapped_text
from tangleway.dashboard.drawing.bar import MINUTES, shown_time
from tangleway.dashboard.drawing.signs import LEVELS, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.model import Level, LogLine, Model

RUNNER = "run"
"""Source of log lines about the whole run; they are shown without a name."""


def happenings(model: Model, signs: Signs, *, rows: int, columns: int) -> list[Line]:
    """Return the worst alerts, and the newest lines of the log.

    Args:
        model: The dashboard's model.
        signs: The characters of this terminal.
        rows: Available lines; there are at most half as many alerts.
        columns: Available width. An alert that is wider goes on in the next lines.
    """
    alerts = model.shown_alerts()[: (rows + 1) // 2]
    shown = {(alert.at_us, alert.subject) for alert in alerts}
    texts = {(alert.subject, alert.text) for alert in alerts}

    # The log repeats the alerts. After a run, the ends of all agents would displace the last sales.
    lines = (
        line
        for line in reversed(model.log.lines)
        if (line.at_us, line.who) not in shown
        and (line.who, line.text) not in texts
        and not line.is_normal_end
    )
    first = [
        line
        for alert in alerts
        for line in _alert_lines(model, alert, signs, rows=rows // len(alerts), columns=columns)
    ]
    return [
        *first,
        *(_text_line(model, line, signs) for line in islice(lines, max(0, rows - len(first)))),
    ]


def _alert_lines(
    model: Model, alert: Alert, signs: Signs, *, rows: int, columns: int
) -> list[Line]:
    """Return an alert in lines that break between words, because its end says what to do."""
    *start, text = _text_line(model, _as_log_line(alert), signs, mark="! ")
    lead = "_" * width(tuple(start))  # It stands for the start while the text is wrapped.
    lines = wrapped_text(lead + text.text, max(columns, len(lead) + 10), indent="   ")
    if len(lines) > rows:
        lines[rows - 1 :] = [signs.plain(cut(f"{lines[rows - 1]} …", columns))]
    first, *rest = lines
    return [(*start, Span(first[len(lead) :])), *((Span(each),) for each in rest)]


def _as_log_line(alert: Alert) -> LogLine:
    return LogLine(alert.at_us, alert.level, alert.subject, alert.text)


def _text_line(model: Model, line: LogLine, signs: Signs, *, mark: str = "") -> Line:
    """Return a log line as a sentence with time, level, source and text."""
    level = "" if line.level is Level.INFO else f"{line.level} "
    source = "" if line.who == RUNNER else f"{line.who} "
    return (
        Span(
            f"{_time_text(model, line.at_us):5}  ",
            Tone.DIM,
        ),
        Span(f"{mark}{level}", LEVELS[line.level]),
        Span(signs.plain(source), Tone.STRONG),
        Span(signs.plain(line.text), Tone.PLAIN),
    )


def _time_text(model: Model, at_us: int) -> str:
    """Return a line's time; a scenario's is empty until its clock is known."""
    return model.run.clock_at(at_us)[:MINUTES] if model.run.began_us else shown_time(model, at_us)
