"""Finds departures at which no driver would gain by leaving at another time, or on another route.

This is Vickrey's bottleneck model. A gate passes one car in each *turn*. In equilibrium, turns go
to drivers so that the sum of their costs, each in its own time, is lowest; a turn's price in that
assignment is its wait in the queue. So one calculation replaces repeated days. Times and costs are
simulated seconds.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from msgspec import UNSET, structs
from numpy.typing import ArrayLike

from ledger_core.units import S_PER_MINUTE
from scenarios.departures.assignment import Choices, Floats, assign
from scenarios.departures.drives import ListedDrive, PricedRoute, TownDrives, has_planned_drives
from scenarios.departures.known_tolls import MARGIN_S
from scenarios.schema.document import Scenario
from scenarios.schema.roster import Roster

PASSES_MAX = 4
"""How often the plan is repeated with the previous one's queues and arrivals. Those matter to cars
without a choice, and to later drives of the same car."""

TURNS_MAX = 2**32
"""The numbers of different gates' turns are this far apart."""

LOOK_BACK_S = 15.0
"""The step in which a driver looks for the time to join a queue while the toll changes."""

AFTER_EDGE_S = 0.5
"""A driver crosses so long after the full minute, at which tolls change."""


class Departure(NamedTuple):
    """The plan for one drive."""

    route: PricedRoute
    at_s: float
    wait_s: float = 0.0


def with_departures(scenario: Scenario, agents: Roster) -> Roster:
    """Return the agents with `depart_s` and `arrive_s` instead of `flexible_s` in their drives."""
    if not has_planned_drives(scenario):
        return agents
    town = TownDrives(scenario, agents)
    plan: dict[ListedDrive, Departure] = {}
    usual_ready_s = town.ready_s({})
    for _ in range(PASSES_MAX):
        earlier = plan
        plan = _PlanningPass(town, earlier).departures()
        if plan == earlier:
            break

    itineraries: dict[str, list[object]] = {}
    for drive in (each for each in plan if each.is_planned):
        steps = itineraries.setdefault(drive.car.name, list(drive.car.own["itinerary"]))
        arrive_s = drive.schedule(ready_s=usual_ready_s[drive]).arrive_s
        steps[drive.index] = structs.replace(
            drive.step, depart_s=round(plan[drive].at_s, 3), arrive_s=arrive_s, flexible_s=UNSET
        )
    return tuple(
        replace(agent, own={**agent.own, "itinerary": tuple(itineraries[agent.name])})
        if agent.name in itineraries
        else agent
        for agent in agents
    )


class _PlanningPass:
    """Plans all drives once."""

    def __init__(self, town: TownDrives, earlier: Mapping[ListedDrive, Departure]) -> None:
        self._town = town
        self._earlier = earlier
        arrivals_s = {key: it.at_s + it.wait_s + it.route.travel_s for key, it in earlier.items()}
        self._ready_s = town.ready_s(arrivals_s)
        usual_ready_s = town.ready_s({})
        self._schedules = {it: it.schedule(ready_s=usual_ready_s[it]) for it in town.drives}
        self._gates = list(town.turns_s)
        self._first_turns_s: dict[str, float] = {}
        for drive in sorted(town.drives, key=lambda each: not each.step.flexible_s):
            for route in (each for each in drive.routes if each.queues):
                queue = route.queues[0]
                on_time_s = self._schedules[drive].arrive_s - route.travel_s + queue.after_s
                self._first_turns_s.setdefault(queue.gate, on_time_s % town.turns_s[queue.gate])

    def departures(self) -> dict[ListedDrive, Departure]:
        """Return the plan for each drive."""
        drives = self._town.drives
        bidders = [it for it in drives if it.step.flexible_s and any(r.queues for r in it.routes)]
        bidding = set(bidders)
        plan = {it: self._alone(it, it.routes)[1] for it in drives if it not in bidding}
        if not bidders:
            return plan

        taken = np.array(list(self._taken_turns(plan)), dtype=np.int64)
        choices = [self._choices(it, number, taken=taken) for number, it in enumerate(bidders)]
        results = assign([Choices(items, costs_s) for items, costs_s, _ in choices])
        joined_s: defaultdict[str, float] = defaultdict(float)
        for number in sorted(range(len(bidders)), key=results.__getitem__):
            drive = bidders[number]
            turn, price_s = results[number]
            if turn < 0:
                plan[drive] = self._alone(drive, _without_queue(drive))[1]
                continue
            items, _, routes = choices[number]
            route = drive.routes[routes[items == turn][0]]
            queue = route.queues[0]
            passes_s = self._time_of(turn) - queue.after_s
            after_s = joined_s[queue.gate] - queue.after_s
            at_s = self._joining_s(drive, route, passes_s, price_s=price_s, after_s=after_s)
            joined_s[queue.gate] = at_s + queue.after_s
            plan[drive] = Departure(route, at_s, max(0.0, passes_s - at_s))
        return plan

    def _alone(
        self, drive: ListedDrive, routes: tuple[PricedRoute, ...]
    ) -> tuple[float, Departure]:
        """Return the lowest cost of a drive without any queue, and its plan."""
        best = []
        for route in routes:
            first_s, last_s = drive.window_s(route, ready_s=self._ready_s[drive])
            times = [np.array([self._schedules[drive].arrive_s - route.travel_s, first_s, last_s])]
            for crossing, _ in route.gates:
                since_s = (first_s + crossing.after_s) // S_PER_MINUTE * S_PER_MINUTE
                edges_s = np.arange(since_s - crossing.after_s, last_s + S_PER_MINUTE, S_PER_MINUTE)
                times += [edges_s + AFTER_EDGE_S, edges_s - MARGIN_S - AFTER_EDGE_S]
            times_s = np.unique(np.clip(np.concatenate(times), first_s, last_s))
            costs_s = self._travel_costs_s(drive, route, times_s) + route.tolls_s(times_s)
            best.append((float(costs_s.min()), Departure(route, float(times_s[costs_s.argmin()]))))
        return min(best, key=lambda each: each[0])

    def _travel_costs_s(self, drive: ListedDrive, route: PricedRoute, times_s: Floats) -> Floats:
        if not drive.is_planned:
            return np.full(len(times_s), route.cost_s)
        schedule = self._schedules[drive]
        late_s = times_s + route.travel_s - schedule.arrive_s
        delays = np.maximum(-schedule.early_percent * late_s, schedule.late_percent * late_s)
        return route.cost_s + delays / 100

    def _choices(
        self, drive: ListedDrive, number: int, *, taken: np.ndarray
    ) -> tuple[np.ndarray, Floats, np.ndarray]:
        """Return the turns that a drive may need, their costs, and the numbers of their routes.

        A negative turn stands for its best route without a queue.
        """
        count = len(self._town.drives)
        parts: list[tuple[ArrayLike, ArrayLike, ArrayLike]] = []
        if free := _without_queue(drive):
            parts.append(([-1 - number], [self._alone(drive, free)[0]], [0]))
        for index, route in enumerate(drive.routes):
            if not route.queues:
                continue
            queue = route.queues[0]
            first_s, last_s = drive.window_s(route, ready_s=self._ready_s[drive])
            first = self._turn_from(queue.gate, first_s + queue.after_s)
            turns = np.arange(first, self._turn_from(queue.gate, last_s + queue.after_s) + count)
            turns = np.setdiff1d(turns, taken)
            later_s = (turns - first).astype(np.float64) * self._town.turns_s[queue.gate]
            times_s = later_s + self._time_of(first) - queue.after_s
            # For a turn after its window, the car must wait in the queue.
            leaves_s = np.minimum(times_s, last_s)
            costs_s = self._travel_costs_s(drive, route, times_s) + times_s - leaves_s
            parts.append((turns, costs_s + route.tolls_s(leaves_s), np.full(len(turns), index)))

        items, costs_s, routes = map(np.concatenate, zip(*parts, strict=True))
        order = np.argsort(costs_s, kind="stable")
        cheapest = np.sort(np.unique(items[order], return_index=True)[1])
        kept = order[cheapest[:count]]  # The others cannot take more than this many.
        return items[kept], costs_s[kept], routes[kept]

    def _joining_s(
        self,
        drive: ListedDrive,
        route: PricedRoute,
        passes_s: float,
        *,
        price_s: float,
        after_s: float,
    ) -> float:
        """Return the departure at which a turn costs its price, in waiting and in tolls.

        A car pays the toll of the moment at which it joins the queue.

        Args:
            passes_s: The departure with which the car would reach the gate at its turn.
            after_s: The same for the moment at which the car before it joins the queue.
        """
        first_s, last_s = drive.window_s(route, ready_s=self._ready_s[drive])
        latest_s = min(passes_s, last_s)
        earliest_s = min(latest_s, max(first_s, after_s))

        def toll_s(at_s: float) -> float:
            return float(route.tolls_s(np.array([at_s]))[0])

        budget_s = max(price_s, passes_s - latest_s) + toll_s(latest_s)
        at_s = latest_s
        while at_s > earliest_s:
            affordable_s = passes_s - budget_s + toll_s(at_s)
            earlier_s = max(earliest_s, at_s - LOOK_BACK_S, affordable_s)
            if earlier_s > at_s - AFTER_EDGE_S:
                break
            if passes_s - earlier_s + toll_s(earlier_s) > budget_s + LOOK_BACK_S:
                break
            at_s = earlier_s
        return at_s

    def _taken_turns(self, plan: Mapping[ListedDrive, Departure]) -> Iterator[int]:
        """Yield the turns of cars without a choice, which queue behind the earlier plan's cars."""
        queueing = [
            (each.at_s + each.route.queues[0].after_s, each.route.queues[0].gate, drive in plan)
            for drive, each in {**self._earlier, **plan}.items()
            if each.route.queues
        ]
        next_turns: dict[str, int] = {}
        for at_s, gate, is_fixed in sorted(queueing):
            turn = max(self._turn_from(gate, at_s), next_turns.get(gate, 0))
            next_turns[gate] = turn + 1
            if is_fixed:
                yield turn

    def _turn_from(self, gate: str, at_s: float) -> int:
        """Return a gate's first turn that does not begin before a time."""
        turns = (at_s - self._first_turns_s[gate]) / self._town.turns_s[gate]
        return self._gates.index(gate) * TURNS_MAX + max(0, math.ceil(round(turns, 6)))

    def _time_of(self, turn: int) -> float:
        number, turns = divmod(turn, TURNS_MAX)
        gate = self._gates[number]
        return self._first_turns_s[gate] + turns * self._town.turns_s[gate]


def _without_queue(drive: ListedDrive) -> tuple[PricedRoute, ...]:
    return tuple(route for route in drive.routes if not route.queues)
