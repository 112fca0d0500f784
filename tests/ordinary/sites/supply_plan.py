"""What `--limits` adds to a seed: a building, a grid operator, circuits, and other kinds of outlet.

It has its own random stream, so the seed keeps its devices, visitors and troubles. When the day
is over, the cars again have the plan's `site_a` together, whichever limit sets that.
"""

import math
import random
from dataclasses import dataclass, field, fields

from tests.ordinary.buildings.meter_setup import MeterSetup, generated_setup
from tests.ordinary.sites.plan import Brief, Plan

VOLTS = 230
ROTATIONS = ("RST", "STR", "TRS")

HABITS = {
    "building": 0.6,
    "operator": 0.35,
    "circuit": 0.35,
    "single-phase supply": 0.2,
    "rotated phases": 0.5,
    "phases of the meter": 0.6,
    "passing silence": 0.25,
}
"""How often each occurs. Only sites with OCPP stations get other kinds of outlet."""

MISTAKE_SHARE = 0.1
"""The share of the buildings whose meter is set up wrongly."""

THREE_PHASES, ONE_PHASE, ONE_PHASE_CARS, DC = "three phases", "one phase", "one-phase cars", "dc"
KINDS = (THREE_PHASES, THREE_PHASES, ONE_PHASE, ONE_PHASE_CARS, DC)


@dataclass(repr=False)
class Period(Brief):
    """A time in which the cars have less current."""

    at_s: float
    for_s: float
    amperes: float = 0
    wires: tuple = (0, 1, 2)

    def covers(self, at_s):
        return 0 <= at_s - self.at_s < self.for_s


@dataclass(repr=False)
class Building(Brief):
    """A building's own current on each phase, and the habits of its meter."""

    base_a: float
    loads: list = field(default_factory=list)
    every_s: float = 5
    lag_s: float = 0
    by_phase: bool = False
    sign: int = 1
    frozen_s: float = math.inf
    """From this time on, the meter's gateway repeats its last value."""
    silence: Period | None = None
    setup: MeterSetup = field(default_factory=MeterSetup)

    def current_a(self, at_s, wire):
        passing = (each for each in self.loads if each.covers(at_s) and wire in each.wires)
        return self.base_a + sum(each.amperes for each in passing)


@dataclass(repr=False)
class Operator(Brief):
    """A grid operator that allows the plan's `site_a`, and for a while less."""

    cut: Period
    silence: Period | None = None


@dataclass(repr=False)
class Supply(Brief):
    fuse_a: float
    phases: int = 3
    building: Building | None = None
    operator: Operator | None = None
    circuit: tuple = ()
    """The outlets behind a common fuse of `circuit_a`."""
    circuit_a: int = 0
    kinds: dict = field(default_factory=dict)
    """The outlets that are not of the kind `THREE_PHASES`."""
    rotations: dict = field(default_factory=dict)
    poll_s: float = 5
    """The longest interval at which the site reads its outlets."""

    def kind(self, outlet):
        return self.kinds.get(outlet, THREE_PHASES)

    def wires(self, outlet):
        """Return the phases of the connection that an outlet's cars use."""
        if self.kind(outlet) in {THREE_PHASES, DC}:
            return (0, 1, 2)
        return ("RST".index(self.rotations.get(outlet, "RST")[0]),)

    def current_a(self, outlet, power_w):
        return power_w / VOLTS / len(self.wires(outlet))


@dataclass(repr=False)
class SuppliedPlan(Plan):
    supply: Supply | None = None


def supplied(plan, supply):
    values = {each.name: getattr(plan, each.name) for each in fields(plan)}
    return SuppliedPlan(**values, supply=supply)


def with_limits(plan, seed):
    """Return a seed's plan with a generated supply."""
    chance = random.Random(f"{seed}/limits")
    has = {name: chance.random() < share for name, share in HABITS.items()}
    supply = Supply(plan.site_a)
    if plan.is_ocpp:
        _add_outlets(plan, supply, chance, has)

    if has["operator"]:
        supply.operator = Operator(_period(plan, chance, amperes=plan.site_a // 3))
        supply.operator.silence = _period(plan, chance) if has["passing silence"] else None
        supply.fuse_a += chance.choice((0, 10))
    if has["building"]:
        supply.building = _building(plan, supply, chance, has)
        supply.building.setup = generated_setup(
            random.Random(f"{seed}/setup"), phases=supply.phases, mistake_share=MISTAKE_SHARE
        )
        supply.fuse_a += math.ceil(supply.building.base_a)
    if has["circuit"]:
        supply.circuit = tuple(plan.devices)[: chance.randint(2, len(plan.devices))]
        supply.circuit_a = math.ceil(plan.site_a * len(supply.circuit) / len(plan.devices))
        if any(map(plan.needs_rating, plan.devices)):
            supply.circuit_a = plan.site_a  # An installer would not connect it otherwise.
    return supplied(plan, supply)


def _add_outlets(plan, supply, chance, has):
    supply.phases = 1 if has["single-phase supply"] else 3
    for outlet in plan.devices:
        kind = ONE_PHASE if supply.phases == 1 else chance.choice(KINDS)
        supply.kinds[outlet] = supply.kinds.get(plan.station_of(outlet), kind)
        if has["rotated phases"] and supply.phases == 3 and supply.kinds[outlet] != DC:
            supply.rotations[outlet] = ROTATIONS[outlet % 3]


def _building(plan, supply, chance, has):
    by_phase = has["phases of the meter"] and supply.phases == 3
    load = _period(plan, chance, amperes=chance.randint(3, min(14, plan.site_a)))
    if by_phase and chance.random() < 0.5:
        load.wires = (chance.randrange(3),)
    return Building(
        base_a=chance.randint(2, 12) - 0.2,
        loads=[load],
        every_s=chance.choice((2, 5, 10, 30)),
        lag_s=chance.choice((0, 0, 2, 10, 30)),
        by_phase=by_phase,
        silence=_period(plan, chance) if has["passing silence"] else None,
    )


def _period(plan, chance, amperes=0):
    for_s = chance.randint(30, 300)
    return Period(chance.randint(0, plan.story_s - for_s), for_s, amperes)
