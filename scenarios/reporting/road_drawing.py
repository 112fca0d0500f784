"""Draws roads on a page's map, in colours that show their traffic."""

from collections.abc import Iterable, Sequence

from ledger_core.units import ceil_div
from scenarios.reporting.traffic import RoadTraffic
from scenarios.reporting.words import safe
from vehicle_agent.simulated.roads.road_map import Position

TRAFFIC_LEVELS = 4
"""The number of colours, each for an equal range of cars up to those of the busiest road."""


def svg_point(at_m: Position) -> str:
    """Return a position in the map's coordinates, where north is up."""
    return f"{round(at_m[0])} {-round(at_m[1])}"


def road_path(lines: Iterable[Sequence[Position]]) -> str:
    """Return the attribute `d` of one SVG path with all these lines."""
    return "".join(f"M{' '.join(map(svg_point, line))}" for line in lines)


def traffic_paths(roads: Sequence[RoadTraffic]) -> str:
    """Return an SVG path for each road with cars, the busiest on top."""
    step = _cars_per_level(roads)
    used = sorted((each for each in roads if each.cars), key=lambda each: each.cars)
    return "".join(
        f'<path class="traffic-{ceil_div(each.cars, step)}" d="{road_path([each.line])}">'
        f"<title>{safe(each.road.name or ' to '.join(each.road.ends))}: {each.cars:,}"
        "</title></path>"
        for each in used
    )


def map_notes(roads: Sequence[RoadTraffic], credit: str) -> str:
    """Return the key to the roads' colours and the map's credit, as HTML."""
    step = _cars_per_level(roads)
    most = max((each.cars for each in roads), default=0)
    ranges = (sorted({low, min(low + step - 1, most)}) for low in range(1, most + 1, step))
    key = "".join(
        f'<i class="traffic-{level}"></i>{"&ndash;".join(f"{end:,}" for end in ends)}'
        for level, ends in enumerate(ranges, 1)
    )
    notes = {"traffic-key": key and f"Cars in the whole run{key}", "credit": safe(credit)}
    return "".join(f'<small class="{look}">{text}</small>' for look, text in notes.items() if text)


def _cars_per_level(roads: Sequence[RoadTraffic]) -> int:
    return max(1, ceil_div(max((each.cars for each in roads), default=0), TRAFFIC_LEVELS))
