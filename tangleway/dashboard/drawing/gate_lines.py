"""The words for a car park or a toll gate, which its own screen and the overview share."""

from charger_agent.staff import moment_text
from ledger_core.units import US_PER_S
from parking_agent.gate_view import CheckView, GateView, LaneView
from parking_agent.operator_commands import SiteStanding
from tangleway.alerts.free_text import cause_and_remedy, without_subject
from tangleway.basics.quantity_text import compact_duration
from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.bar import clock
from tangleway.dashboard.drawing.spans import Line, Span, Tone, fit
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import Model, count, money, price
from tangleway.dashboard.model.amounts import money_unit

LONG_WAIT_US = 60 * US_PER_S
"""A car that waits this long is highlighted: paying at the barrier is quicker. [µs]"""

STATE_WIDTH = len("held open")

CAR_WIDTH = len("car waits 1h06m")

STANDINGS = {
    SiteStanding.CLOSED: Span("CLOSED by staff", Tone.WARN),
    SiteStanding.ALL_OPEN: Span("ALL OPEN, not selling", Tone.ERROR),
}


def lane_state(view: GateView, lane: LaneView) -> Span:
    """Return a barrier's state. Most relays cannot tell their position, and are only `ready`."""
    if lane.name in view.faults:
        return Span("FAULT", Tone.ERROR)
    if view.standing is SiteStanding.ALL_OPEN:
        return Span("held open", Tone.WARN)
    if lane.is_open is None:
        return Span("ready", Tone.OK)
    return Span("open", Tone.INFO) if lane.is_open else Span("closed", Tone.OK)


def lane_car(view: GateView, lane: LaneView) -> Span:
    """Return whether a car waits at a barrier, and for how long."""
    if lane.has_car is None:
        return Span("sensor silent", Tone.WARN) if lane.has_sensor else Span("no sensor", Tone.DIM)
    if not lane.has_car:
        return Span("no car", Tone.DIM)
    waited_us = view.as_of_us - lane.car_since_us
    tone = Tone.WARN if waited_us >= LONG_WAIT_US else Tone.INFO
    return Span(f"car waits {compact_duration(waited_us / US_PER_S)}", tone)


def lane_problem(view: GateView, lane: LaneView) -> str:
    """Return the cause of a barrier's fault; the alert also has the remedy."""
    return cause_and_remedy(without_subject(view.faults.get(lane.name, ""), lane.name))[0]


def check_text(line: CheckView) -> str:
    """Return what staff should check, with the car's debt."""
    return f"{line.text}; it owes {money(line.owed)}" if line.owed else line.text


def summary_lines(view: GateView) -> list[Line]:
    """Return a line for each barrier, for each thing to check, and for what is unpaid."""
    names = max([len("check"), *(cell_len(each.name) for each in view.lanes)]) + 2
    lines: list[Line] = []
    for lane in view.lanes:
        state = lane_state(view, lane)
        car = lane_car(view, lane)
        lines.append(
            (
                Span(fit(lane.name, names), Tone.STRONG),
                Span(fit(state.text, STATE_WIDTH + 1), state.tone),
                Span(fit(car.text, CAR_WIDTH + 1), car.tone),
                Span(lane_problem(view, lane), Tone.ERROR),
            )
        )
    for each in view.to_check:
        at = moment_text(each.at_us, now_us=view.as_of_us)
        text = f"{each.bay}: {check_text(each)}" if each.bay else check_text(each)
        lines.append((Span(fit("check", names), Tone.WARN), Span(f"{at} ", Tone.DIM), Span(text)))
    if unpaid := unpaid_text(view):
        lines.append((Span(f"unpaid: {unpaid}", Tone.WARN),))
    return lines


def unpaid_text(view: GateView) -> str:
    """Return the number of a gate's unpaid crossings; empty if there are none."""
    parts = []
    if view.uncollected:
        amount = money(sum(each.amount for each in view.uncollected))
        parts.append(f"{count(len(view.uncollected), 'toll')} not collected, {amount}")
    if view.unpaid_plates and view.unpaid_plates.count:
        parts.append(f"{count(view.unpaid_plates.count, 'crossing')} without a payment")
    if view.unmatched:
        parts.append(f"{count(len(view.unmatched), 'payment')} without a crossing")
    return "; ".join(parts)


def figures(link: GateLink, model: Model) -> list[Span]:
    """Return a seller's state and its figures, the most important first."""
    if (view := link.view) is None:
        return _published_figures(link, model)
    spans = [STANDINGS[view.standing]] if view.standing in STANDINGS else []
    if link.is_car_park:
        spans.append(Span(f"{count(len(view.inside), 'car')} inside"))
        if view.unreachable_bays:
            spans.append(Span(f"{count(view.unreachable_bays, 'bay')} out of service", Tone.WARN))
        elif view.bays:
            spans.append(Span(f"{view.free_bays} of {view.bays} bays free"))
        if owed := sum(each.owed for each in view.inside):
            spans.append(Span(f"{money(owed)} owed"))
    for index, (name, amount) in enumerate(view.prices.items()):
        label = "" if index else "price now: "
        spans.append(Span(f"{label}{name} {price(amount)} {money_unit()}".rstrip()))
    if free := sum(view.free_crossings.values()):
        spans.append(Span(f"{free} free in 24 h"))
    return spans


def _published_figures(link: GateLink, model: Model) -> list[Span]:
    """Return what a car park publishes on the broker, for a user who cannot open its socket."""
    agents = (each for each in model.agents.values() if each.topic_name == link.name)
    agent = next((each for each in agents if each.places), None)
    if agent is None or not agent.is_present(model.now_us):
        return []
    free = agent.places - agent.places_taken - agent.places_out
    return [Span(f"{free} of {agent.places} bays free")]


def fitted(spans: list[Span], *, columns: int) -> Line:
    """Return as many of some figures as fit into a line, each after a gap."""
    line: list[Span] = []
    for span in spans:
        columns -= cell_len(span.text) + 2
        if columns < 0:
            break
        line.append(span._replace(text=f"  {span.text}"))
    return tuple(line)


def trouble_text(link: GateLink) -> str:
    """Return why a seller's values are missing or old; empty if they are current."""
    if not link.trouble:
        return ""
    if link.view is None:
        return f"no data: {link.trouble}"
    return f"values from {clock(link.view.as_of_us)}: {link.trouble}"
