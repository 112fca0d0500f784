"""Draws the roads that have gained or lost traffic against the first case."""

from collections import defaultdict
from collections.abc import Iterator

from scenarios.reporting import safe
from tangleway.scripting.comparisons.differences import PairedRuns
from tangleway.scripting.comparisons.wording import listed, number_text

CARS_MIN = 0.5
"""A road whose mean number of cars changes by less stays grey."""

LEVELS = 3
"""The number of line widths."""

NAMED_ROADS = 3

STYLE = """
.streets{max-height:60vh}.streets *{fill:none;stroke-linecap:round;stroke-linejoin:round}
.streets path{vector-effect:non-scaling-stroke}
.streets use{stroke:var(--line);stroke-width:1.5}
.more{color:var(--bad)}.fewer{color:var(--good)}.streets .more,.streets .fewer{stroke:currentColor}
.streets .fewer{stroke-dasharray:1 1.7em}.level-1{stroke-width:2;font-size:2px}
.level-2{stroke-width:4;font-size:4px}.level-3{stroke-width:6;font-size:6px}
"""


def road_figures(paired: PairedRuns, cases: list[str]) -> Iterator[tuple[str, str, str]]:
    """Yield the name, the map and its caption for each of some cases in which traffic has moved."""
    changes = {case: changed for case in cases if (changed := _changes(paired, case))}
    most = max((abs(cars) for each in changes.values() for _, cars in each.values()), default=0)
    drawn: dict[str, int] = {}
    for case, changed in changes.items():
        traffic = paired.runs[case][0].traffic or paired.runs[paired.base][0].traffic
        assert traffic is not None, "some road has changed"
        ground = ""
        if traffic.all_roads not in drawn:  # Later maps refer to the same path.
            number = len(drawn)
            drawn[traffic.all_roads] = number
            ground = f'<defs><path id="streets-{number}" d="{traffic.all_roads}"/></defs>'
        ground += f'<use href="#streets-{drawn[traffic.all_roads]}"/>'

        paths = "".join(
            f'<path class="{"more" if cars > 0 else "fewer"}'
            f' level-{min(LEVELS, 1 + int(LEVELS * abs(cars) / most))}" d="{path}">'
            f"<title>{safe(name)}: {number_text(cars, sign='+')}</title></path>"
            for path, (name, cars) in sorted(changed.items(), key=lambda it: abs(it[1][1]))
        )
        svg = (
            f'<svg class="streets" viewBox="{traffic.view_box}" role="img"'
            f' aria-label="Roads with more and fewer cars">{ground}{paths}</svg>'
        )
        yield case, svg, f"{_caption(list(changed.values()))} {traffic.credit}".rstrip()


def _changes(paired: PairedRuns, case: str) -> dict[str, tuple[str, float]]:
    """Return the name and the mean change in cars of each changed road, by its path."""
    names = {}
    cars = defaultdict[str, int](int)
    for each, sign in ((case, 1), (paired.base, -1)):
        for traffic in filter(None, (run.traffic for run in paired.runs[each])):
            for path, road in traffic.used_roads.items():
                names[path] = road.name
                cars[path] += sign * road.cars
    means = {path: total / len(paired.seeds) for path, total in cars.items()}
    return {path: (names[path], mean) for path, mean in means.items() if abs(mean) >= CARS_MIN}


def _caption(roads: list[tuple[str, float]]) -> str:
    sentences = ["Wider lines have changed more."]
    for words, sign in (("The largest gains in cars:", 1), ("The largest losses:", -1)):
        by_name: dict[str, float] = {}
        for name, cars in sorted(roads, key=lambda road: -sign * road[1]):
            if sign * cars > 0:
                by_name.setdefault(name, cars)
        first = [f"{name} ({number_text(cars, sign='+')})" for name, cars in by_name.items()]
        if first:
            sentences.append(f"{words} {listed(first[:NAMED_ROADS])}.")
    return " ".join(sentences)
