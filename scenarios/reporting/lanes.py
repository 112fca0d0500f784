"""Two charts with a row for each agent: faults, and sales over time."""

from scenarios.reporting.axes import Axis
from scenarios.reporting.charts import BOTTOM, TOP, Chart
from scenarios.reporting.figures import Figure, seconds, time_axis
from scenarios.reporting.picture import Incident, Picture, SessionPicture
from tangleway.dashboard.headless import count

WIDE = 1060
"""Width of a chart that fills the page. [px]"""

NAMES = 130
"""Left margin for names. [px]"""

NAME_MAX = 18
"""Maximum length of a name in the left margin. [characters]"""

# Height of a row, and the gap between two agents. [px]
LANE = 11
GAP = 8

LANES_MAX = 60
"""Maximum number of agents with their own row."""


def faults_figure(picture: Picture) -> Figure | None:
    """Return the chart with the run's faults and alarms; None if there were none."""
    moments = picture.moments
    if not moments:
        return None
    names = list(dict.fromkeys(moment.whom or "everybody" for moment in moments))[:LANES_MAX]

    height = TOP + BOTTOM + (LANE + GAP) * len(names)
    axis = time_axis(picture, ticks=10)
    chart = Chart("Faults", axis, None, height=height, left=NAMES, width=WIDE)
    for moment in moments:
        name = moment.whom or "everybody"
        if name in names:
            _draw_incident(chart, picture, moment, top=TOP + (LANE + GAP) * names.index(name))

    for at, name in enumerate(names):
        chart.text(NAMES - 8, TOP + (LANE + GAP) * at + LANE - 1, _shorten(name), anchor="end")
    return Figure(
        "Faults and alarms",
        f"{_count_kinds(moments)}. A cross marks a fault or a failed process, and its bar shows how"
        " long it lasted. A diamond is a lie or an alarm. The charts below shade the same"
        " times, or mark them at the top if there are many.",
        chart.svg(),
    )


def serving_figure(picture: Picture) -> Figure | None:
    """Return the chart of sales by seller, or None if there were none."""
    lanes: dict[str, list[SessionPicture]] = {}
    for session in picture.sessions:
        lanes.setdefault(session.row.seller, []).append(session)
    names = sorted(lanes, key=lambda name: (lanes[name][0].row.service, name))[:LANES_MAX]
    if not names:
        return None

    rows = {name: _row_indexes(lanes[name]) for name in names}
    high = sum(LANE * (1 + max(rows[name])) + GAP for name in names)
    axis: Axis = time_axis(picture, ticks=10)
    chart = Chart("Uptime", axis, None, height=TOP + BOTTOM + high, left=NAMES, width=WIDE)

    top = TOP
    for name in names:
        chart.text(NAMES - 8, top + LANE - 1, _shorten(name), anchor="end")
        for session, row in zip(lanes[name], rows[name], strict=True):
            _draw_session(chart, picture, session, top=top + LANE * row)
        top += LANE * (1 + max(rows[name])) + GAP

    failed = sum(not session.is_good for session in picture.sessions)
    outcome = "all ended well" if not failed else f"{failed} with a cross failed"
    return Figure(
        "Sessions by seller",
        f"{count(len(picture.sessions), 'session')} with {count(len(names), 'seller')}; each bar"
        f" lasts from the first message to the last journal entry; {outcome}.",
        chart.svg(),
    )


def _draw_incident(chart: Chart, picture: Picture, moment: Incident, *, top: float) -> None:
    """Draw a fault or alarm."""
    at_s = seconds(picture, moment.from_us)
    if moment.until_us is not None:
        until_s = seconds(picture, moment.until_us)
        bar_title = f"{moment.whom}: {moment.words}, {until_s - at_s:.1f} s"
        chart.block(at_s, until_s, top, tall=LANE, look="struck-bar", title=bar_title)
    title = f"{moment.whom}: {moment.words}, at {at_s:.1f} s"
    chart.sign(at_s, top + LANE / 2, look=moment.kind, title=title)


def _draw_session(chart: Chart, picture: Picture, session: SessionPicture, *, top: float) -> None:
    """Draw one session."""
    row = session.row
    since_s = seconds(picture, session.opened_us)
    until_s = seconds(picture, session.closed_us)
    title = f"{row.buyer} with {row.seller}: {row.service}, {row.state}, {until_s - since_s:.1f} s"
    look = row.service if session.is_good else "bad"
    chart.block(since_s, until_s, top, tall=LANE - 2, look=look, title=title)
    if not session.is_good:
        chart.sign(since_s, top + LANE / 2 - 1, look="bad", title=title)


def _row_indexes(sessions: list[SessionPicture]) -> list[int]:
    """Return the index of each session's row, so that sessions do not overlap."""
    ends: list[int] = []
    rows = []
    for session in sorted(sessions, key=lambda session: session.opened_us):
        row = next((at for at, end in enumerate(ends) if end <= session.opened_us), len(ends))
        ends[row : row + 1] = [session.closed_us]
        rows.append((session, row))
    found = {id(session): row for session, row in rows}
    return [found[id(session)] for session in sessions]


def _count_kinds(moments: tuple[Incident, ...]) -> str:
    """Return the number of incidents of each kind."""
    kinds = {"fault": "planned fault", "death": "death", "lie": "lie", "alarm": "alarm"}
    found = [(sum(moment.kind == kind for moment in moments), noun) for kind, noun in kinds.items()]
    plurals = {"planned fault": "planned faults"}
    return ", ".join(
        f"{number} {plurals.get(noun, noun + 's') if number > 1 else noun}"
        for number, noun in found
        if number
    )


def _shorten(name: str) -> str:
    """Return a name, shortened if necessary."""
    return name if len(name) <= NAME_MAX else f"{name[: NAME_MAX - 1]}…"
