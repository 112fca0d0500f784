"""The page of an agent: its activity and balance, its sessions, and each message."""

from collections.abc import Callable, Iterator
from itertools import chain, islice

from tangleway.alerts.alert import Alert
from tangleway.basics.quantity_text import kw_text
from tangleway.basics.text_width import cell_len
from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.drawing.bars import bars, bars_below
from tangleway.dashboard.drawing.messages import entry, messages_of, value_lines
from tangleway.dashboard.drawing.page import Entry, Look, row, tabs, wanted
from tangleway.dashboard.drawing.signs import ACTIVITIES, LEVELS, SOURCES
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone, fit
from tangleway.dashboard.drawing.words import age, moment, price_cell, seller_price, session_tone
from tangleway.dashboard.model import (
    Model,
    ShownAgent,
    SourceState,
    activity_of,
    money,
    money_in_sentence,
    quantity,
    stage,
    tokens,
)
from tangleway.dashboard.model.agents import STALE_AFTER_S

CURVE_S = 300
"""Longest time on the chart. [s]"""

CURVE_MIN_S = 60
"""Shortest time on the chart, even if values are only known for a part of it. [s]"""

CURVE_ROWS = 2
"""Height of the chart. [lines]"""

FEEDER_ROWS = 8
"""Height of a feeder's chart, which must show its limit above the load. [lines]"""

LABEL_COLUMNS = 13
"""Width of the text before the chart. [characters]"""

ENTRIES_MAX = 60
"""Maximum number of entries (sessions, messages or log lines) in a part of the page; the newest are
shown."""

FAULTS_SHOWN = 5
"""Maximum number of faults that are shown, each on its own line; the list of alerts contains all
faults."""

NEWEST = {"sessions": 6, "log": 6, "messages": 20}
"""Number of entries of each kind in the part "newest", which shows all kinds together."""

# The width of a session's line without the partner's name, and the least width of that.
SESSION_COLUMNS = 67
PARTNER_COLUMNS = 13


def agent_page(model: Model, name: str, look: Look) -> list[Line]:
    """Return an agent's page: its heading, then the part that `look` selects."""
    agent = model.agents.get(name)
    if agent is None:
        return [(Span(f" there is no agent {name}"),)]
    head = [
        *_heading_lines(model, agent, look),
        *_itinerary_lines(agent, look),
        *_money_lines(model, agent),
        *_debt_lines(model, agent),
        *_recent_chart_lines(model, agent, look),
    ]
    entries = PARTS[look.part](Parts(model, agent, look))
    if look.part != "newest":
        entries = wanted(entries, look)

    lines = list(chain.from_iterable(islice(entries, ENTRIES_MAX)))
    return [*head, (), tabs(AGENT_PARTS, look), *(lines or [(Span("  none", Tone.DIM),)])]


def _heading_lines(model: Model, agent: ShownAgent, look: Look) -> Iterator[Line]:
    """Yield the agent's name, whether it is online, and its activity."""
    state = agent.state(model.now_us)
    activity = activity_of(agent)
    source_sign = SOURCES[state]
    activity_sign = ACTIVITIES[activity.name]
    last_message = (
        "" if state is SourceState.WAIT else f", last message {age(agent.age_s(model.now_us))} ago"
    )
    yield (
        Span(f" {look.signs.of(source_sign)} {state}  ", source_sign.tone),
        Span(agent.name, Tone.STRONG),
        Span(f"  {agent.role.replace('_', ' ')}{last_message}"),
    )

    yield ()
    doing = (
        Span(f"{look.signs.of(activity_sign)} ", activity_sign.tone),
        Span(activity.text),
    )
    yield row("does", *doing)

    values = list(_telemetry_texts(agent))
    if values:
        yield row("is", Span("   ".join(values)))

    for name, reason in islice(agent.fault_reasons.items(), FAULTS_SHOWN):
        yield row("fault", Span(Alert(about=name, problem=reason).text, Tone.ERROR))
    if agent.faults > FAULTS_SHOWN:
        yield row("", Span(f"and {agent.faults - FAULTS_SHOWN} more", Tone.ERROR))


def _telemetry_texts(agent: ShownAgent) -> Iterator[str]:
    """Yield the agent's position, speed, state of charge and power, if the agent publishes them."""
    if agent.position_m is not None:
        east_m, north_m = agent.position_m
        yield f"at {east_m / 1000:.2f}, {north_m / 1000:.2f} km"
    if agent.speed_kmh:
        yield f"{agent.speed_kmh:.0f} km/h"
    if agent.charge_percent is not None:
        yield f"{agent.charge_percent:.1f} % charged"
    if agent.power_w:
        yield f"{kw_text(agent.power_w)} kW"
    if agent.price is not None:
        yield f"asks {seller_price(agent)}"


def _itinerary_lines(agent: ShownAgent, look: Look) -> Iterator[Line]:
    """Yield a vehicle's steps: those behind it, the present one, and those to come."""
    is_done = agent.activity == VehicleActivity.DONE
    arrow = ">" if look.signs.is_ascii else "►"
    for index, (number, text) in enumerate(agent.itinerary.items()):
        sign = " "
        tone = Tone.DIM if is_done or number < agent.step else Tone.PLAIN
        if number == agent.step and not is_done:
            sign = arrow
            tone = Tone.STRONG
        yield row("" if index else "itinerary", Span(f"{sign} {number + 1}. {text}", tone))


def _debt_lines(model: Model, agent: ShownAgent) -> Iterator[Line]:
    """Yield the debts that the agent must still pay or collect."""
    report = model.debts.get(agent.name)
    for debt in report.debts if report else ():
        text = f"{age(debt.age_s)}  {debt.sentence(model.name_of)}"
        yield row("debt", Span(text, Tone.WARN) if debt.obstacle else Span(text))
    if report and report.more:
        yield row("", Span(f"and {report.more} more"))


def _money_lines(model: Model, agent: ShownAgent) -> Iterator[Line]:
    """Yield the agent's balance, and its payments and earnings."""
    sums = ((agent.paid, "paid"), (agent.earned, "earned"))
    seen = ", ".join(f"{money_in_sentence(amount)} {word}" for amount, word in sums if amount)
    if agent.balance is not None:
        time = age((model.now_us - agent.balance_us) / 1e6)
        yield row("balance", Span(f"{money(agent.balance)}", Tone.STRONG), Span(f" {time} ago"))

    scope = seen_since(model) if model.run.totals is None else "in this run"
    yield row("payments", Span(f"{seen or 'none'} {scope}"))

    if agent.sold is not None and model.run.totals is None:
        earned = model.earnings_of(agent)
        count = f" in {earned.sales_today} sale{'' if earned.sales_today == 1 else 's'}"
        week = f", this week {money_in_sentence(earned.sold_week)}"
        gross = ", before refunds" if earned.refunded_week else ""
        today = money_in_sentence(earned.sold_today)
        yield row("earned", Span(f"{today} today{count}{week}{gross}"))
    if agent.key:
        yield row("account", Span(agent.key, Tone.DIM))


def _recent_chart_lines(model: Model, agent: ShownAgent, look: Look) -> Iterator[Line]:
    """Yield a chart of a vehicle's state of charge, or a charger's power, over the last minutes.

    For an agent that publishes a limit (a feeder), the chart shows the load below that limit.
    """
    is_vehicle = agent.role == "vehicle"
    series, top = (agent.charges, 100.0) if is_vehicle else (agent.powers, 0.0)
    seconds = max(CURVE_MIN_S, min(CURVE_S, len(series.values)))
    values = series.window(model.now_s, seconds)
    highest = max((value for value in values if value is not None), default=0.0)
    if not highest:
        return

    columns = max(1, min(seconds, look.columns - LABEL_COLUMNS - 2))
    if agent.limits.values:
        limits = _fill_gaps(agent.limits.window(model.now_s, seconds))
        feeder_labels = [
            "limit",
            f"{kw_text(agent.limits.last or 0)} kW",
            *[""] * (FEEDER_ROWS - 4),
        ]
        feeder_labels += ["load", f"{kw_text(agent.power_w)} kW"]
        curve = bars_below(
            _fill_gaps(values), limits, columns=columns, rows=FEEDER_ROWS, signs=look.signs
        )
        yield from (row(word, *line) for word, line in zip(feeder_labels, curve, strict=True))
        return

    lines = bars(_fill_gaps(values), columns=columns, rows=CURVE_ROWS, signs=look.signs, top=top)
    labels = ("charge", "to 100 %") if is_vehicle else ("power", f"to {kw_text(highest)} kW")
    for label, line in zip(labels, lines, strict=True):
        yield row(label, Span(line, Tone.BAR))


def _fill_gaps(values: list[float | None]) -> list[float | None]:
    """Fill gaps between values with the value before them, unless that is too old."""
    filled = []
    latest = None
    age_s = 0
    for value in values:
        latest, age_s = (latest, age_s + 1) if value is None else (value, 0)
        filled.append(latest if age_s <= STALE_AFTER_S else None)
    return filled


class Parts:
    """The parts of the page below its heading.

    Each method yields the entries of one part, newest first.

    Args:
        model: The dashboard's model.
        agent: The agent of the page.
        look: Display options of the page.
    """

    def __init__(self, model: Model, agent: ShownAgent, look: Look) -> None:
        self._model = model
        self._agent = agent
        self._look = look

    def newest(self) -> Iterator[Entry]:
        """Yield the newest entries of all kinds."""
        for name, count in NEWEST.items():
            found = tuple(islice(wanted(PARTS[name](self), self._look), count))
            if found:
                yield ((Span(f" {name}", Tone.HEAD),),)
                yield from found
                yield ((),)

    def sessions(self) -> Iterator[Entry]:
        """Yield the agent's sessions, one in each line."""
        name = self._agent.name
        sessions = (
            session
            for session in self._model.sessions.values()
            if name in {session.buyer, session.seller}
        )

        latest = sorted(sessions, key=lambda session: session.heard_us, reverse=True)
        partners = [each.seller if name == each.buyer else each.buyer for each in latest]
        longest = max(map(cell_len, partners), default=0)
        names = max(PARTNER_COLUMNS, min(longest + 1, self._look.columns - SESSION_COLUMNS))
        for session, partner in zip(latest, partners, strict=True):
            delivered = quantity(session.delivered, session.unit) if session.delivered else ""
            amount = session.cost
            line = (
                Span(f" {age((self._model.now_us - session.heard_us) / 1e6):>4}  ", Tone.DIM),
                Span(session.number, Tone.PLAIN, PageLink("session", session.dialogue)),
                Span(f"  {fit(stage(session), 11)}", session_tone(session)),
                Span(f"{fit(session.service, 7)}{fit(partner, names)}"),
                Span(f"{price_cell(session):>9}{delivered:>11}"),
                Span(f"{tokens(amount) if amount else '':>7}"),
            )
            yield (line,)

    def messages(self) -> Iterator[Entry]:
        """Yield the messages that the agent has sent and received."""
        for message in messages_of(self._model, self._agent.name):
            yield entry(self._model, message, self._look, of=self._agent.name)

    def log(self) -> Iterator[Entry]:
        """Yield the log lines about the agent."""
        name = self._agent.name
        for line in reversed(self._model.log.lines):
            if line.who == name or name in line.text.split():
                text = Span(f"{line.who} {line.text}", LEVELS[line.level])
                yield ((Span(f" {moment(self._model, line.at_us)}  ", Tone.DIM), text),)

    def telemetry(self) -> Iterator[Entry]:
        """Yield the agent's latest telemetry of each kind, as received."""
        for kind, fields in self._agent.news.items():
            yield ((Span(f" {kind}", Tone.STRONG),), *value_lines(fields, self._look))


PARTS: dict[str, Callable[[Parts], Iterator[Entry]]] = {
    "newest": Parts.newest,
    "sessions": Parts.sessions,
    "messages": Parts.messages,
    "log": Parts.log,
    "telemetry": Parts.telemetry,
}

AGENT_PARTS = tuple(PARTS)
"""Names of the page's parts."""
