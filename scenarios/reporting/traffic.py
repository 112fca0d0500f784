"""The traffic on each road of a simulation, from the drives of its steps."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from ledger_core.units import M_PER_KM, S_PER_HOUR
from scenarios.reporting.picture import Picture
from scenarios.reporting.rows import Row
from vehicle_agent.simulated.roads.journey import RoadUse
from vehicle_agent.simulated.roads.road_map import Position, Road, road_length_m, road_line


@dataclass(slots=True)
class RoadTraffic:
    """A road of the map, with the cars of the whole run in both directions."""

    road: Road
    line: tuple[Position, ...]
    cars_by_hour: Counter[int] = field(default_factory=Counter)
    driven_m: float = 0.0

    @property
    def cars(self) -> int:
        return self.cars_by_hour.total()


def road_rows(picture: Picture) -> list[Row]:
    """Return a row for each road, direction and hour in which cars have entered it."""
    lengths_m = defaultdict[tuple[int, str, str, str], list[float]](list)
    for use in _uses(picture):
        road = use.stretch
        lengths_m[_hour(use), road.source, road.target, road.name].append(use.driven_m)
    return [
        {
            "from": source,
            "to": target,
            "name": name,
            "hour": hour,
            "cars": len(each_m),
            "km": round(sum(each_m) / M_PER_KM, 6),
        }
        for (hour, source, target, name), each_m in sorted(lengths_m.items())
    ]


def road_traffic(picture: Picture) -> list[RoadTraffic]:
    """Return all roads in the map's order, also those without cars."""
    places = picture.city.places
    roads = [RoadTraffic(road, road_line(road, places)) for road in picture.city.streets]
    by_stretch: dict[tuple[object, ...], RoadTraffic] = {}
    for each in roads:
        road = each.road
        alike = (road.name, road.speed_limit_kmh, road_length_m(road, places))
        by_stretch.setdefault((*road.ends, road.shape_m, *alike), each)
        if not road.one_way:
            by_stretch.setdefault((*road.ends[::-1], road.shape_m[::-1], *alike), each)

    for use in _uses(picture):
        it = use.stretch
        key = (it.source, it.target, it.shape_m, it.name, it.speed_kmh, it.length_m)
        if (used := by_stretch.get(key)) is None:  # The car has turned back in a one-way road.
            used = by_stretch[(it.target, it.source, it.shape_m[::-1], *key[3:])]
        used.cars_by_hour[_hour(use)] += 1
        used.driven_m += use.driven_m
    return roads


def crossings(picture: Picture) -> Counter[tuple[str, str]]:
    """Return how often each vehicle has passed each gate. A free crossing is no sale."""
    return Counter(
        (step.vehicle, gate)
        for step in picture.steps
        if step.ended_s is not None
        for drive in step.drives
        for gate in drive.passed_gates()
    )


def _uses(picture: Picture) -> Iterator[RoadUse]:
    ended = (step for step in picture.steps if step.ended_s is not None)
    return (use for step in ended for drive in step.drives for use in drive.road_uses())


def _hour(use: RoadUse) -> int:
    return int(use.entered_s // S_PER_HOUR)
