"""Shows the changes to a running town on its page: as a list, and as marks in the charts."""

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE
from scenarios.reporting.changes import MadeChange
from scenarios.reporting.charts import TOP, Chart
from scenarios.reporting.figures import seconds
from scenarios.reporting.picture import Picture
from scenarios.reporting.words import safe
from scenarios.schema.node_names import NODE
from tangleway.dashboard.headless import count

OPEN_MAX = 12
"""A longer list is shown only after a click."""

SHOWN_MAX = 500
"""The most changes in the list, and in one chart: a controller may make thousands."""


def change_list(picture: Picture) -> str:
    """Return the changes as HTML; empty if there were none."""
    changes = picture.changes
    if not changes:
        return ""
    lines = "".join(f"<li>{safe(_line(change))}</li>" for change in changes[:SHOWN_MAX])
    if more := len(changes[SHOWN_MAX:]):
        lines += f"<li>and {more:,} more</li>"
    unfolded = " open" if len(changes) <= OPEN_MAX else ""
    return (
        f"<details{unfolded}><summary>{count(len(changes), 'change')} to the running town"
        f"</summary><ul>{lines}</ul></details>"
    )


def mark_changes(chart: Chart, picture: Picture, site: str) -> tuple[tuple[str, str], ...]:
    """Mark the changes of a site and of the node in its chart; return the entry for its legend."""
    midnight_s = seconds(picture, picture.story_us)
    last_s = seconds(picture, picture.until_us)
    changes = [each for each in picture.changes if each.name in {site, NODE}][:SHOWN_MAX]
    for change in changes:
        at_s = midnight_s + change.story_s / picture.speed
        if change.for_s is not None:
            until_s = min(last_s, at_s + change.for_s / picture.speed)
            chart.band(at_s, until_s, look="struck", title=_line(change))
        chart.sign(at_s, TOP, look="toll", title=_line(change))
    return (("toll", "change"),) if changes else ()


def _line(change: MadeChange) -> str:
    days, rest_s = divmod(int(change.story_s), S_PER_DAY)
    time = f"{rest_s // S_PER_HOUR:02}:{rest_s % S_PER_HOUR // S_PER_MINUTE:02}"
    return f"{f'day {days + 1}, ' if days else ''}{time}: {change.sentence}"
