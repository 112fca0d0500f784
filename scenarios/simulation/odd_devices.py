"""Quirks of real devices, chosen at random for the devices of a simulation."""

from collections.abc import Iterator
from random import Random

from msgspec.structs import replace

from charger_agent import ChargerSettings, OutletSettings
from parking_agent import BarrierSettings, ParkingSettings, TollSettings
from tangleway.runtime import AgentSettings
from vehicle_agent import VehicleSettings

LIMITS = ("kept", "kept", "none", "refused", "unanswered")
"""How devices react to power limits; one is chosen at random, so two in five devices obey."""

ROTATIONS = ("RST", "STR", "TRS")
"""Phase rotations of neighbouring outlets, as OCPP calls them."""

ANSWERS_S = (0.0, 0.0, 0.05, 0.2)
"""Response times of chargers, short enough for a scenario that runs faster than real time. [s]"""

LOST_ANSWERS = 0.3
"""Share of pulses that a faulty barrier does not answer."""

FAULT_S = (60.0, 1_500.0)
"""Range for the time at which an outlet fails. [simulated s]"""


def with_habits(settings: AgentSettings, *, chance: Random, car_phases: int) -> AgentSettings:
    """Return an agent's settings with devices that have the quirks of real ones.

    Args:
        settings: The settings from the scenario.
        chance: Random generator for the quirks.
        car_phases: Number of phases on which the cars of this simulation charge.
    """
    match settings:
        case ChargerSettings():
            outlets = tuple(_odd_outlets(settings, chance=chance, car_phases=car_phases))
            return replace(settings, outlets=outlets)
        case ParkingSettings():
            return replace(
                settings,
                entry=_odd_barrier(settings.entry, chance),
                exit=_odd_barrier(settings.exit, chance),
            )
        case TollSettings():
            return replace(settings, gate=_odd_barrier(settings.gate, chance))
        case VehicleSettings():
            return replace(settings, phases=chance.choice((0, car_phases)))
        case _:
            return settings


def _odd_outlets(
    settings: ChargerSettings, *, chance: Random, car_phases: int
) -> Iterator[OutletSettings]:
    is_rotation_known = chance.random() < 1 / 2
    for number, outlet in enumerate(settings.outlets):
        options = {
            "phases": chance.choice((0, 1, 3, 3)),
            "car_phases": car_phases,
            "limits": chance.choice(LIMITS),
            "answer_s": chance.choice(ANSWERS_S),
        }
        if chance.random() < 1 / 4:
            options |= {"fault_at_s": chance.uniform(*FAULT_S), "fault_for_s": 120.0}
        rotation = ROTATIONS[number % len(ROTATIONS)] if is_rotation_known else ""
        yield replace(outlet, options=outlet.options | options, phase_rotation=rotation)


def _odd_barrier(settings: BarrierSettings, chance: Random) -> BarrierSettings:
    lost = chance.choice((0.0, LOST_ANSWERS))
    return replace(settings, options=settings.options | {"lost_answers": lost})
