"""Finds where a scenario asks more of the planned departures than their model can do."""

from collections.abc import Iterator

from scenarios.departures.drives import ListedDrive, TownDrives, has_planned_drives
from scenarios.schema.document import Scenario
from scenarios.schema.roster import roster


def departure_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a sentence for each limit of the model that a planned drive meets."""
    if not has_planned_drives(scenario):
        return
    town = TownDrives(scenario, roster(scenario))
    ready_s = town.ready_s({})
    planned = [drive for drive in town.drives if drive.is_planned]
    varied = {gate.name for gate in scenario.toll_gate if gate.service_function}
    flexible = (drive for drive in planned if drive.step.flexible_s)
    yield from dict.fromkeys(
        warning for drive in flexible for warning in _gate_warnings(drive, ready_s[drive], varied)
    )

    too_early = {
        drive.car.name
        for drive in planned
        if drive.usual_departure_s(drive.routes[0], ready_s=ready_s[drive])
        < drive.car.own["starts_s"]
    }
    if too_early:
        more = f" and {len(too_early) - 1:,} more" if len(too_early) > 1 else ""
        yield (
            f"{min(too_early)}{more}: it would have to leave before its start to keep its arrive_s:"
            " set an earlier begins_at"
        )


def _gate_warnings(drive: ListedDrive, ready_s: float, varied: set[str]) -> Iterator[str]:
    for route in drive.routes:
        if len(route.queues) > 1:
            names = " and ".join(sorted(each.gate for each in route.queues))
            yield (
                f"{names}: drivers plan their departures for only the slowest of these queues in"
                " series, so the others make them late: keep service_s at one gate of a route"
            )
        usual_s = drive.usual_departure_s(route, ready_s=ready_s)
        for crossing, tolls in route.gates:
            if crossing.gate in varied:
                yield (
                    f"{crossing.gate}: drivers plan their departures without its queue, because"
                    " its service_s is a function: write the mean time instead"
                )
            if tolls.reacts_to_traffic(usual_s + crossing.after_s):
                yield (
                    f"{crossing.gate}: its toll depends on the traffic, but drivers plan their"
                    " departures for an empty gate: let it depend only on the time"
                )
