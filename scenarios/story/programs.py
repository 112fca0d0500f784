"""The programs that run a story's agents: the product's own, and some only for stories."""

from dataclasses import dataclass, replace
from importlib import import_module
from typing import Any

import msgspec

from scenarios.story.behaviours import BEHAVIOURS, MEDDLES
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.kiosk import KioskSettings
from tangleway.runtime import AgentKind


@dataclass(frozen=True, slots=True)
class AgentProgram:
    """A kind of agent."""

    name: str
    """The program's name in stories and reports."""
    module: str
    """The Python module of the program."""
    settings: type[msgspec.Struct]
    """The class of the program's settings."""
    ends_by_itself: bool = False
    """Whether the program ends when its work is done."""
    verbs: tuple[str, ...] = ()
    """The arguments before its settings file, if it is run by the command `tangleway`."""


def kind_of(module: str) -> AgentKind[Any]:
    """Return the `KIND` that a program's module defines."""
    kind: AgentKind[Any] = import_module(module).KIND
    return kind


def _program(module: str) -> AgentProgram:
    kind = kind_of(module)
    return AgentProgram(kind.role, module, kind.settings_type, kind.ends_by_itself)


CHARGER = _program("charger_agent.__main__")
CAR_PARK = _program("parking_agent.__main__")
TOLL_GATE = _program("parking_agent.toll")
TILL = _program("tangleway.extras.till.__main__")
FEEDER = _program("tangleway.extras.grid.__main__")
VEHICLE = _program("vehicle_agent.__main__")
CAR_WITH_WISH = replace(VEHICLE, ends_by_itself=False)
"""A car without an itinerary: it charges whenever it is plugged in."""
SENSOR = _program("scenarios.town.run_sensor")
STATION = _program("scenarios.town.run_station")
CONTROL_ROOM = _program("scenarios.town.run_control_room")
READER = _program("scenarios.town.run_reader")
VISITORS = _program("scenarios.town.run_visitors")
KIOSK = AgentProgram("kiosk", "tangleway", KioskSettings, verbs=("kiosk", "run"))
STRANGER = _program(BEHAVIOURS[MEDDLES].module)

OTHER_SELLERS = (
    _program("scenarios.town.shop"),
    *(
        program
        for program in (_program(each.module) for each in AGENT_PROGRAMS.values())
        if program not in {CHARGER, CAR_PARK, TOLL_GATE, TILL, FEEDER, VEHICLE}
    ),
)
"""The programs of sellers at fixed places that have no constant above. A story only adds a position
to their settings."""
