"""The listed drives of a scenario's cars, with their routes and what these cost a driver.

All costs are in seconds of the driver's own time, and all times are simulated seconds.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np

from ledger_core import InputError
from ledger_core.units import M_PER_KM, S_PER_HOUR
from scenarios.departures.assignment import Floats
from scenarios.departures.known_tolls import KnownTolls
from scenarios.schema.demo_keys import demo_key
from scenarios.schema.document import Scenario
from scenarios.schema.programs import VEHICLE
from scenarios.schema.roster import Agent, Roster
from tangleway.wallet import encode_address
from vehicle_agent import Charge, Drive, Park
from vehicle_agent.simulated.market.policy import BALANCED, load_policy, with_hour_value
from vehicle_agent.simulated.needs import WantedArrival
from vehicle_agent.simulated.roads.road import (
    NO_GATES,
    Route,
    RouteCosts,
    RouteCrossing,
    shared_network,
)
from vehicle_agent.simulated.roads.ways import routes_round_gates

HOUR_VALUE_MIN = 1_000
"""If time has no value, it still decides between plans that cost the same. [base units/h]"""

CLOSED_S = 1e10
"""The cost of a gate that does not let the car pass; finite, so that some plan is the best."""

TURN_MIN_S = 0.5
"""A gate that passes cars faster than this is planned without a queue."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PricedRoute:
    """One route of one drive."""

    travel_s: float
    """Its duration without queues."""
    cost_s: float
    """The cost of that time, and of its length."""
    gates: tuple[tuple[RouteCrossing, KnownTolls], ...]
    s_per_unit: float
    """The cost of a base unit of toll."""
    toll_max: int
    queues: tuple[RouteCrossing, ...]
    """Its gates with a queue, the slowest first. Only that one is planned."""

    def tolls_s(self, departures_s: Floats) -> Floats:
        """Return the cost of the tolls for each departure."""
        costs_s = np.zeros(len(departures_s))
        for crossing, known in self.gates:
            tolls = known.at(departures_s + crossing.after_s)
            is_open = tolls <= self.toll_max
            costs_s += np.where(
                is_open, np.minimum(tolls, self.toll_max) * self.s_per_unit, CLOSED_S
            )
        return costs_s


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ListedDrive:
    """A drive of an itinerary."""

    car: Agent
    index: int
    step: Drive
    routes: tuple[PricedRoute, ...]
    """The usual route first."""

    @property
    def is_planned(self) -> bool:
        return self.step.wanted_arrival_s is not None or bool(self.step.flexible_s)

    def usual_departure_s(self, route: PricedRoute, *, ready_s: float) -> float:
        """Return when the driver leaves without a reason to shift."""
        arrive_s = self.step.wanted_arrival_s
        if arrive_s is not None and self.step.depart_s <= self.car.own["starts_s"]:
            return arrive_s - route.travel_s
        return max(self.step.depart_s, ready_s)

    def window_s(self, route: PricedRoute, *, ready_s: float) -> tuple[float, float]:
        """Return the earliest and the latest departure, for a car that is ready at `ready_s`."""
        usual_s = self.usual_departure_s(route, ready_s=ready_s)
        flexible_s = self.step.flexible_s or 0
        return max(ready_s, usual_s - flexible_s), max(ready_s, usual_s + flexible_s)

    def schedule(self, *, ready_s: float) -> WantedArrival:
        """Return the wanted arrival; without `arrive_s`, that of the usual departure and route."""
        if (arrive_s := self.step.wanted_arrival_s) is None:
            usual = self.routes[0]
            arrive_s = self.usual_departure_s(usual, ready_s=ready_s) + usual.travel_s
        own = self.car.own
        return WantedArrival(arrive_s, own["early_percent"], own["late_percent"])


def has_planned_drives(scenario: Scenario) -> bool:
    """Return whether a listed drive has `arrive_s` or `flexible_s`."""
    drives = (it for table in scenario.vehicle for it in table.steps if isinstance(it, Drive))
    return any(each.wanted_arrival_s is not None or each.flexible_s for each in drives)


class TownDrives:
    """All listed drives that have a route."""

    def __init__(self, scenario: Scenario, agents: Roster) -> None:
        self._scenario = scenario
        self._agents = {agent.name: agent for agent in agents}
        self._tolls: dict[tuple[str, str, str | None], KnownTolls] = {}
        turns_s = {it.name: it.fixed_service_s / it.booths for it in scenario.toll_gate}
        self.turns_s = {name: it for name, it in turns_s.items() if it >= TURN_MIN_S}
        """The time between two cars at each gate with a queue."""
        cars = (
            it for it in agents if it.kind == VEHICLE and not isinstance(it.own["itinerary"], str)
        )
        self.drives = [drive for car in cars for drive in self._drives_of(car)]

    def ready_s(self, arrivals_s: Mapping[ListedDrive, float]) -> dict[ListedDrive, float]:
        """Return when each drive can begin, by the times that the steps before it name.

        Args:
            arrivals_s: The arrivals as far as they are planned; others are the usual ones.
        """
        ready_s = {}
        ends: dict[str, tuple[int, float]] = {}  # By car: its next step, and when that begins.
        for drive in self.drives:
            own = drive.car.own
            first, at_s = ends.get(drive.car.name, (0, own["starts_s"] + 1))
            for step in own["itinerary"][first : drive.index]:
                if isinstance(step, Park):
                    at_s += step.duration_s + step.overstay_s
                elif isinstance(step, Charge) and not step.leaves_when_full:
                    at_s = max(at_s + step.stays_s, step.leaves_s or 0)
            ready_s[drive] = at_s
            usual = drive.routes[0]
            usual_s = max(at_s, drive.usual_departure_s(usual, ready_s=at_s)) + usual.travel_s
            ends[drive.car.name] = (drive.index + 1, arrivals_s.get(drive, usual_s))
        return ready_s

    def _drives_of(self, car: Agent) -> Iterator[ListedDrive]:
        place = car.own["place"]
        for index, step in enumerate(car.own["itinerary"]):
            if isinstance(step, Drive):
                with suppress(InputError):  # The car reports that when it gets there.
                    routes = self._routes(car, place, step.to)
                    yield ListedDrive(car=car, index=index, step=step, routes=routes)
                    place = step.to
            elif isinstance(step, Park) and step.near:
                place = step.near

    def _routes(self, car: Agent, origin: str, destination: str) -> tuple[PricedRoute, ...]:
        own: Mapping[str, Any] = car.own
        policy = load_policy(own["policy"])
        if ":" in own["policy"] and not policy.hour_value:  # A function has no weights.
            policy = BALANCED
        policy = with_hour_value(policy, own["hour_value"])
        s_per_unit = S_PER_HOUR / max(HOUR_VALUE_MIN, policy.hour_value)
        costs = RouteCosts(s_per_m=policy.km_value * s_per_unit / M_PER_KM)
        roads = shared_network(own["road"])

        def priced(route: Route) -> PricedRoute:
            crossings = route.passages
            travel_s = route.duration_s + sum(roads.service_s.get(it.gate, 0) for it in crossings)
            queues = (each for each in crossings if each.gate in self.turns_s)
            return PricedRoute(
                travel_s=travel_s,
                cost_s=travel_s + costs.s_per_m * route.length_m,
                gates=tuple((each, self._known_tolls(each.gate, car)) for each in crossings),
                s_per_unit=policy.price_weight * s_per_unit,
                toll_max=own["purse"].toll_max,
                queues=tuple(sorted(queues, key=lambda each: -self.turns_s[each.gate])),
            )

        route_of = partial(roads.route, origin, destination, costs=costs)
        routes, _ = routes_round_gates(lambda gates: route_of(avoid=gates), NO_GATES, roads.gates)
        return tuple(map(priced, routes))

    def _known_tolls(self, gate: str, car: Agent) -> KnownTolls:
        scenario = self._scenario
        pricing = self._agents[gate].own["pricing"]
        key_pair = demo_key(scenario, car.name)
        address = encode_address(key_pair.public_key, network=scenario.network.name)
        groups = sorted(pricing.groups, key=lambda each: -each.discount_percent)
        group = next((each.name for each in groups if address in each.accounts), None)
        vehicle_class = car.own["vehicle_class"]
        known = KnownTolls(gate, pricing, vehicle_class=vehicle_class, address=address, group=group)
        return self._tolls.setdefault((gate, vehicle_class, group), known)
