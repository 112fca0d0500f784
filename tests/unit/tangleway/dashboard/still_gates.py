"""The answers of a car park and a gantry on the made-up evening of `evening_site`."""

import datetime as dt
from pathlib import Path

import msgspec
from msgspec.structs import replace

from parking_agent.gate_view import (
    CarView,
    CheckView,
    GateView,
    LaneView,
    ParkedCarState,
    UncollectedView,
    UnpaidPlates,
)
from parking_agent.operator_commands import NotedOrder, OperatorCommand, Reply, Verb
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import new_model
from tangleway.dashboard.past_sales import JournalSales
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW, at_hour
from tests.unit.tangleway.dashboard.still import StillViewer
from tests.unit.tangleway.dashboard.still_site import StillSales, StillSite

NOW_US = VIEW.as_of_us


def car(number, state=ParkedCarState.UNPAID):
    is_unpaid = state is ParkedCarState.UNPAID
    return CarView(
        bay=f"bay-{number}",
        session=f"{number * 2_654_435_761 % 16**8:08x}" * 4,
        since_us=at_hour(20 - number % 12),
        owed=2_000_000 * is_unpaid,
        paid=3_000_000 * (not is_unpaid),
        state=state,
        card=f"{number * 40_503 % 16**4:04x}" * 2 if number % 3 else "bank",
    )


def sale(number, seller, service, hour):
    ended = dt.datetime.fromtimestamp(at_hour(hour) / 1e6, dt.UTC)
    receipt = f"{number:04}" * 3
    place = f"bay-{number % 40}" if service == "park" else seller
    named = {"number": str(number), "receipt": receipt, "sessions": (receipt,), "place": place}
    sold = {"seller": seller, "service": service, "quantity": 0, "amount": 2_500_000}
    return replace(SALES[0], began=ended, ended=ended, buyer="card 26d15d5c", **named, **sold)


CAR_PARK = GateView(
    as_of_us=NOW_US,
    lanes=(
        LaneView(name="entry", has_sensor=True, has_car=False),
        LaneView(
            name="exit", is_exit=True, has_sensor=True, has_car=True, car_since_us=NOW_US - 10**8
        ),
    ),
    faults={"entry": "gate 'entry': 'relay-1' is offline: check its power"},
    bays=40,
    unreachable_bays=27,
    inside=(
        *map(car, range(1, 12)),
        car(12, ParkedCarState.PAYING),
        car(14, ParkedCarState.AT_EXIT),
    ),
    to_check=(
        CheckView(at_us=at_hour(19), text="this car has probably left", bay="bay-13", session="ab"),
    ),
    occupancy=tuple((at_hour(it / 4), max(2, 36 - abs(it - 52) * 2 // 3)) for it in range(-4, 87)),
    orders=(
        NotedOrder(
            at_us=at_hour(18),
            user=0,
            order=OperatorCommand(verb=Verb.OPEN, barrier="exit", by="eva", reason="no battery"),
            outcome="exit opens for one car: bay-20 is free",
        ),
    ),
)

GANTRY = GateView(
    as_of_us=NOW_US,
    prices={"car": 2_500_000, "truck": 7_000_000},
    uncollected=(UncollectedView(session="5e" * 16, at_us=at_hour(9), amount=10**6, state="owed"),),
    unpaid_plates=UnpaidPlates(count=2, latest_us=(at_hour(21), at_hour(21))),
)

GATE_SALES = sorted(
    [
        *(sale(100 + each, "yard", "park", 10 + each) for each in range(10)),
        *(sale(200 + each, "ring", "toll", (7, 8, 8, 12, 17)[each % 5]) for each in range(15)),
        sale(99, "yard", "park", -30),
    ],
    key=lambda each: each.ended,
)


class StillGate(GateLink):
    def __init__(self, view):
        is_car_park = bool(view.bays)
        super().__init__("yard" if is_car_park else "ring", is_car_park=is_car_park, socket=Path())
        self._facts = msgspec.to_builtins(view)

    async def _send(self, fields, **_):
        return Reply(text="", facts=self._facts)


def gates_app(*views, has_outlets=False, **options):
    links = [StillGate(each) for each in views]
    names = {each.name for each in links}
    sales = StillSales(VIEW, [each for each in GATE_SALES if each.seller in names])
    sales.sellers = names
    return DashboardApp(
        StillViewer(new_model(NOW_US, sources={})),
        site=StillSite(VIEW, HISTORY) if has_outlets else None,
        gates=links,
        past=JournalSales(lambda: sales),
        **options,
    )
