"""The columns of the lists of a car park and a toll gate. The first heading names each list."""

from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from charger_agent.staff import moment_text, natural_order
from ledger_core.units import US_PER_S
from parking_agent.gate_view import (
    UNCOLLECTED,
    UNMATCHED,
    CarView,
    CheckView,
    GateView,
    LaneView,
    ParkedCarState,
)
from tangleway.basics.quantity_text import compact_duration
from tangleway.dashboard.drawing import gate_lines
from tangleway.dashboard.drawing.booked_sales import TIME_FORMAT, booked_columns, time_text
from tangleway.dashboard.drawing.session_columns import SessionColumn
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.drawing.table import Column, amounts
from tangleway.dashboard.model import Model, ShownSession
from tangleway.dashboard.past_sales import BookedSession
from tangleway.dashboard.plain_text import plain

TITLE_WIDTH = 13
"""The width of each list's first column, whose heading is the list's title. [characters]"""

BAYS_MAX = 10_000
"""Number of bays whose sort keys are cached: those of the largest car park."""

CAR_TONES = {
    ParkedCarState.AT_EXIT: Tone.WARN,
    ParkedCarState.MAY_LEAVE: Tone.OK,
    ParkedCarState.UNPAID: Tone.PLAIN,
    ParkedCarState.PAYING: Tone.INFO,
    ParkedCarState.PAID: Tone.OK,
    ParkedCarState.NOTHING_DUE: Tone.DIM,
    None: Tone.DIM,
}

URGENCY = {state: rank for rank, state in enumerate(CAR_TONES)}

NO_PAYMENT = "no payment; tangleway gate unpaid lists the plate"


class UnpaidRow(NamedTuple):
    """A crossing that has brought no money yet, or a payment that has found no crossing."""

    key: str
    at_us: int
    why: str
    amount: int = 0
    session: str = ""
    is_unmatched: bool = False


def unpaid_rows(view: GateView) -> list[UnpaidRow]:
    """Return the tolls that are not collected, and a gantry's latest unpaid crossings."""
    rows = [
        UnpaidRow(it.session, it.at_us, UNCOLLECTED.get(it.state, it.state), it.amount, it.session)
        for it in view.uncollected
    ]
    for it in view.unmatched:
        why = f"{plain(it.vehicle_class)} {UNMATCHED}"
        rows.append(UnpaidRow(it.session, it.at_us, why, it.amount, it.session, is_unmatched=True))
    times_us = view.unpaid_plates.latest_us if view.unpaid_plates else ()
    for index, at_us in enumerate(times_us):
        same_time = times_us[:index].count(at_us)
        rows.append(UnpaidRow(f"{at_us}/{same_time}", at_us, NO_PAYMENT))
    return rows


def lane_columns(view: Callable[[], GateView]) -> tuple[Column[LaneView], ...]:
    """Return the columns of the barriers, which are sorted as in the settings."""
    column = Column[LaneView]
    return (
        column(
            name="barrier",
            head="Barriers",
            width=TITLE_WIDTH,
            text=lambda lane: lane.name,
            key=lambda lane: lane.is_exit,
        ),
        column(
            name="state",
            width=gate_lines.STATE_WIDTH,
            text=lambda lane: gate_lines.lane_state(view(), lane).text,
            tone=lambda lane: gate_lines.lane_state(view(), lane).tone,
        ),
        column(
            name="lane",
            width=gate_lines.CAR_WIDTH,
            text=lambda lane: gate_lines.lane_car(view(), lane).text,
            tone=lambda lane: gate_lines.lane_car(view(), lane).tone,
            key=lambda lane: lane.car_since_us,
        ),
        column(
            name="problem",
            width=10,
            text=lambda lane: gate_lines.lane_problem(view(), lane),
            tone=lambda _: Tone.ERROR,
            grows=True,
        ),
    )


def check_columns(view: Callable[[], GateView]) -> tuple[Column[CheckView], ...]:
    """Return the columns of the list for staff."""
    column = Column[CheckView]
    return (
        column(
            name="time",
            head="To check",
            width=TITLE_WIDTH,
            text=lambda line: _moment(line.at_us, view()),
            key=lambda line: line.at_us,
        ),
        column(name="bay", width=8, text=lambda line: line.bay or "?"),
        column(name="card", width=8, text=lambda line: line.card, rank=1),
        column(
            name="what",
            width=20,
            text=gate_lines.check_text,
            tone=lambda _: Tone.WARN,
            grows=True,
        ),
    )


def car_columns(view: Callable[[], GateView]) -> tuple[Column[CarView], ...]:
    """Return the columns of the cars inside."""
    column = Column[CarView]
    return (
        column(
            name="bay",
            head="Cars inside",
            width=TITLE_WIDTH,
            text=lambda car: car.bay or "no bay",
            key=lambda car: (car.state is not ParkedCarState.AT_EXIT, _bay_order(car.bay)),
        ),
        column(name="card", width=8, text=lambda car: car.card),
        column(
            name="entered",
            width=12,
            text=lambda car: _moment(car.since_us, view()),
            key=lambda car: car.since_us,
            is_searched=False,
        ),
        column(
            name="for",
            width=6,
            text=lambda car: compact_duration((view().as_of_us - car.since_us) / US_PER_S),
            key=lambda car: -car.since_us,
            right=True,
            rank=2,
            is_searched=False,
        ),
        replace(amounts("owes", lambda car: car.owed, width=7, rank=0), is_searched=False),
        replace(amounts("paid", lambda car: car.paid, width=7, rank=1), is_searched=False),
        column(
            name="state",
            width=len(ParkedCarState.PAYING) + 1,
            text=lambda car: car.state or "",
            key=lambda car: URGENCY[car.state],
            tone=lambda car: CAR_TONES[car.state],
        ),
        column(
            name="session",
            width=8,
            text=lambda car: car.session[:8],
            tone=lambda _: Tone.DIM,
            rank=3,
            grows=True,
        ),
    )


def car_names(car: CarView | CheckView) -> tuple[str, ...]:
    """Return the texts that find exactly this car: `bay-7`, `bay 7` and `7`."""
    number = car.bay.rpartition("-")[2]
    return car.bay, f"bay {number}", number


def unpaid_columns(view: Callable[[], GateView]) -> tuple[Column[UnpaidRow], ...]:
    """Return the columns of a gate's unpaid crossings."""
    column = Column[UnpaidRow]
    return (
        column(
            name="time",
            head="Unpaid",
            width=TITLE_WIDTH,
            text=lambda row: _moment(row.at_us, view()),
            key=lambda row: row.at_us,
        ),
        amounts("tokens", lambda row: row.amount, width=7, rank=0),
        column(name="session", width=8, text=lambda row: row.session[:8], rank=1),
        column(name="why", width=20, text=lambda row: row.why, tone=_warning, grows=True),
    )


def sale_columns(model: Callable[[], Model], *, is_car_park: bool) -> tuple[SessionColumn, ...]:
    """Return the columns of finished sales and their refunds."""
    usual = {each.name: each for each in booked_columns(model)}
    time = replace(usual["time"], head="Latest sales", width=TITLE_WIDTH)
    names = ["no.", "buyer", "place", "stage", "tokens", "receipt", "why"]
    if not is_car_park:
        time = replace(time, head="Crossings", text=_crossing_time, key=lambda it: it.opened_us)
        names[names.index("place")] = "class"
        usual["class"] = SessionColumn(name="class", width=7, text=_vehicle_class, rank=1)
    columns = {name: usual[name] for name in names}
    columns["no."] = replace(usual["no."], head="receipt", width=8)
    columns["buyer"] = replace(usual["buyer"], width=16, grows=False)
    columns["receipt"] = replace(usual["receipt"], head="id")
    columns["why"] = replace(usual["why"], grows=True)
    return time, *columns.values()


def _vehicle_class(session: ShownSession) -> str:
    return plain(session.sale.vehicle_class) if isinstance(session, BookedSession) else ""


def _crossing_time(session: ShownSession) -> str:
    """Return when a car has crossed; under a gantry, it may have paid much later."""
    if isinstance(session, BookedSession):
        return session.sale.began.strftime(TIME_FORMAT)
    return time_text(session)


def _warning(_: object) -> Tone:
    return Tone.WARN


def _moment(at_us: int, view: GateView) -> str:
    return moment_text(at_us, now_us=view.as_of_us)


@lru_cache(maxsize=BAYS_MAX)
def _bay_order(bay: str) -> str:
    """Return `natural_order` as one text, which is compared much faster."""
    return "".join(f"{length:02}{part}\0" for length, part in natural_order(bay))
