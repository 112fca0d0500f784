"""What one seed draws: a building, its roof or battery, its meter, and one to four cars.

Currents are in amperes, with one value for each second and phase.
"""

import math
import random
from dataclasses import dataclass, field, replace

from tests.ordinary.buildings.meter_setup import (
    AMPERES,
    NO_OUTLETS,
    VOLTS,
    MeterSetup,
    generated_setup,
)

RUN_S = 2_700
LEAVES_S = 2_400
"""All cars leave at this time."""

KINDS = ("house",) * 5 + ("business",) * 3 + ("single phase", "night")
FUSES_A = {"business": (35, 50, 63), "single phase": (40, 60)}
HOUSE_FUSES_A = (20, 25, 25, 35)
INTERVALS_S = (1, 1, 2, 5, 10, 10, 30, 60)
LAGS_S = (0, 0, 0, 1, 2, 5, 10, 30, 60)
FAULTS = ("dead", "frozen", "reversed")
HABITS = ("",) * 8 + (*FAULTS, "changes", "coarse", "battery")
"""Each entry is equally likely. At night, a meter is coarse, exact, or reports only changes."""
MISTAKE_SHARE = 0.13
"""The share of the meters without a fault that are set up wrongly: a tenth of all."""
MISPLACED_SHARE = 0.08
"""The share of the remaining meters that report amperes, or do not include the outlets."""


@dataclass
class Car:
    comes_s: int
    phases: int
    wire: int
    """The phase of the connection that a single-phase car uses."""
    most_a: int
    delay_s: int
    """How long after an offer it begins to draw."""
    ramp_a: float
    """How much its current rises in a second."""
    follows_s: int
    """How late it follows a new limit."""
    reads_s: int
    """The interval of its outlet's meter."""
    wants: tuple = (0, LEAVES_S)
    """From when until when it takes power: it may have a timer, or get full."""

    def wants_power(self, at_s):
        return self.wants[0] <= at_s < self.wants[1]


@dataclass
class Plan:
    kind: str
    fuse_a: int
    phases: int
    outlet_a: int
    has_currents: bool
    """Stations report currents; wallboxes report only watts."""
    every_s: int = 1
    lag_s: int = 0
    by_phase: bool = False
    step_w: int = 1
    noise_w: int = 0
    only_changes: bool = False
    """The meter sends a change of 100 W, and otherwise a value every five minutes."""
    only_import: bool = False
    battery_a: float = 0
    battery_until_s: int = RUN_S
    fault: str = ""
    fault_s: int = 0
    setup: MeterSetup = field(default_factory=MeterSetup)
    loads: list = field(default_factory=list)
    cars: list = field(default_factory=list)
    building: list = field(default_factory=list, repr=False)

    @property
    def delay_s(self):
        """The greatest age of the meter's latest value."""
        return self.every_s + self.lag_s


def generated_plan(seed):
    chance = random.Random(f"building/{seed}")
    kind = chance.choice(KINDS)
    fuse_a = chance.choice(FUSES_A.get(kind, HOUSE_FUSES_A))
    phases = 1 if kind == "single phase" else 3
    plan = Plan(kind, fuse_a, phases, chance.choice((16, 16, 32)), chance.random() < 0.7)

    for _ in range(chance.randint(2, 4) if kind == "business" else chance.choice((1, 1, 2))):
        plan.cars.append(_new_car(plan, chance))
    _add_loads(plan, chance)
    habit = _add_meter(plan, chance)

    if kind != "night" and chance.random() < 0.35:
        _add_roof(plan, chance)
        plan.only_import = not habit and chance.random() < 0.3
    if habit == "reversed" and plan.by_phase and chance.random() < 0.4:
        plan.fault = "one clamp"

    chance, share = random.Random(f"building/{seed}/meter"), 0 if plan.fault else MISTAKE_SHARE
    plan.setup = generated_setup(chance, phases=phases, mistake_share=share)
    if not (plan.fault or plan.setup.mistake) and chance.random() < MISPLACED_SHARE:
        plan.setup = replace(plan.setup, mistake=chance.choice((AMPERES, NO_OUTLETS)))
    return plan


def _new_car(plan, chance):
    pick = chance.choice
    car = Car(
        phases=1 if plan.phases == 1 or chance.random() < 0.3 else 3,
        comes_s=chance.randint(20, 900),
        wire=pick((0, 0, 1, 2)) % plan.phases,
        most_a=min(plan.outlet_a, pick((16, 32))),
        delay_s=pick((2, 3, 5, 10, 30)),
        ramp_a=pick((0.5, 2, 2, 8)),
        follows_s=chance.randint(1, 5),
        reads_s=pick((1, 5, 10, 10, 30, 60)),
    )
    if plan.cars and chance.random() < 0.3:
        change_s = car.comes_s + chance.randint(200, 700)
        car.wants = pick(((change_s, LEAVES_S), (0, change_s)))
    return car


def _add_meter(plan, chance):
    """Draw the meter, and return its habit."""
    pick = chance.choice
    plan.every_s, plan.lag_s = pick(INTERVALS_S), pick(LAGS_S)
    plan.by_phase, plan.noise_w = plan.phases == 3 and chance.random() < 0.6, pick((5, 15, 40))
    habit = pick(HABITS)
    if plan.kind == "night":
        habit = pick(("coarse", "changes", "exact"))

    if habit in FAULTS:
        plan.fault = habit
        plan.fault_s = 0 if habit == "reversed" else pick((0, chance.randint(300, 1_500)))
    elif habit == "battery":
        plan.battery_a = pick((3_000, 5_000, 10_000)) / VOLTS / plan.phases
        plan.battery_until_s = pick((RUN_S, chance.randint(900, 2_000)))
    plan.step_w, plan.only_changes = 100 if habit == "coarse" else 1, habit == "changes"
    plan.noise_w *= habit != "exact"
    return habit


def _add_loads(plan, chance):
    between, phases = chance.randint, plan.phases
    share = chance.uniform(0.2, 0.5) if plan.kind == "business" else chance.uniform(0.02, 0.2)
    base = [plan.fuse_a * share * chance.uniform(0.8, 1.2) for _ in range(phases)]
    plan.building = [list(base) for _ in range(RUN_S)]

    # The current, the phases, and the ranges of the times on and off.
    kinds = {
        "kettle": (9, 1, (90, 240), (600, 2_000)),
        "oven": (14, 1, (30, 90), (60, 240)),
        "heat pump": (chance.uniform(4, 9), 3, (600, 1_200), (400, 900)),
        "water heater": (min(16, plan.fuse_a * 0.6), 3, (120, 480), (900, 2_400)),
    }
    if plan.kind == "business":
        kinds["lift"] = (chance.uniform(8, 16), 3, (8, 25), (40, 400))
    plan.loads = [] if plan.kind == "night" else chance.sample(sorted(kinds), between(1, 3))

    for name in plan.loads:
        amperes, used, on_s, off_s = kinds[name]
        wires = range(phases) if used == 3 else [chance.randrange(phases)]
        at_s = between(0, 900)
        ends_s = at_s + between(600, 1_500) if name == "oven" else RUN_S
        while at_s < ends_s:
            for_s = between(*on_s)
            for row in plan.building[at_s : at_s + for_s]:
                for wire in wires:
                    row[wire] += amperes
            at_s += for_s + between(*off_s)


def _add_roof(plan, chance):
    peak_a = plan.fuse_a * chance.uniform(0.3, 0.95)
    sky = chance.choice(("clear", "clouds", "rises"))
    plan.loads.append(f"roof of {peak_a:.0f} A, {sky}")

    light, target, turns_s = 1.0, 1.0, 0
    for at_s, row in enumerate(plan.building):
        if sky == "rises":  # The sun comes out just as the first car starts.
            target = 1.0 if at_s > plan.cars[0].comes_s else 0.2
        elif sky == "clouds" and at_s >= turns_s:
            target, turns_s = 1.25 - target, at_s + chance.randint(20, 300)
        light += (target - light) * (1 - math.exp(-1 / 6)) if at_s else target - light
        row[:] = [each - peak_a * light for each in row]
