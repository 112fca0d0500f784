"""Compares each car's battery with the sellers' meters at the end of a simulation.

Checks:

- `energy_conserved`: each battery has its first energy, plus what the car has bought, less what it
  has sold and driven. After faults, a car may have missed the last readings of a broken session.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from scenarios.checks.evidence import RunEvidence, Side
from scenarios.checks.invariants import Finding, counted, finding_of
from scenarios.checks.steps import TakenStep
from scenarios.simulation.agent_process import AgentProcess
from tangleway.negotiation import Role, Service, State
from vehicle_agent import VehicleSettings

OVERFLOW_WH = 100
"""What a meter may count beyond a full battery, because a site stops a moment late. [Wh]"""

WHOLE = frozenset({State.SETTLED, State.RELEASED})
"""The final states of sessions that have ended well."""


def energy_conserved(
    evidence: RunEvidence, processes: Iterable[AgentProcess], steps: Iterable[TakenStep]
) -> Finding:
    """Check the battery of each honest car after each of its steps."""
    settings = {
        each.name: each.settings
        for each in processes
        if isinstance(each.settings, VehicleSettings) and each.agent.is_honest
    }
    sides = defaultdict[str, dict[Role, Side]](dict)
    for side in evidence.told_by_honest.sides:
        if side.service is Service.CHARGE:
            sides[side.dialogue][side.role] = side
    by_car = defaultdict[str, list[TakenStep]](list)
    for step in steps:
        if step.vehicle in settings and step.ended_s is not None:
            by_car[step.vehicle].append(step)

    faults = [fault for car in by_car for fault in _faults(settings[car], by_car[car], sides)]
    batteries = counted(by_car, "battery", "batteries")
    return finding_of(
        "energy_conserved",
        faults,
        f"{batteries} checked against meters and drives",
    )


def _faults(
    car: VehicleSettings, steps: Iterable[TakenStep], sides: Mapping[str, Mapping[Role, Side]]
) -> Iterator[str]:
    """Yield the steps in which a battery has gained or lost energy that nothing explains."""
    before_wh = car.new_battery().energy_wh
    driven_wh = 0
    for step in steps:
        low_wh = before_wh - (step.driven_wh - driven_wh)
        high_wh = low_wh
        for dialogue in filter(sides.__contains__, step.dialogues):
            least_wh, most_wh = _gain_wh(sides[dialogue], is_read=not step.missed_readings)
            low_wh += least_wh
            high_wh += most_wh
        if low_wh <= car.battery.capacity_wh + OVERFLOW_WH:
            low_wh = min(low_wh, car.battery.capacity_wh)
        if not low_wh <= step.battery_wh <= max(0, high_wh):
            due_wh = low_wh if step.battery_wh < low_wh else high_wh
            yield (
                f"{step.vehicle} has {step.battery_wh} Wh after step {step.step}, but what it has"
                f" bought, sold and driven leaves {due_wh} Wh"
            )
        before_wh = step.battery_wh
        driven_wh = step.driven_wh


def _gain_wh(sides: Mapping[Role, Side], *, is_read: bool) -> tuple[int, int]:
    """Return the least and the most that a battery has gained in a session. [Wh]"""
    if is_read and len(sides) == len(Role) and all(side.state in WHOLE for side in sides.values()):
        gain_wh = sides[Role.SELLER].quantity - sides[Role.SELLER].lost_wh
        return gain_wh, gain_wh
    return -max(side.lost_wh for side in sides.values()), max(it.quantity for it in sides.values())
