"""Draws whole days at an office with a roof of 30 kWp and four outlets.

The clouds are synthetic, and all probabilities are assumptions. The meters' habits are those of
`tests/ordinary/buildings`, and the cars' habits those of `tests/ordinary/nights`.
"""

import math
from dataclasses import dataclass, field
from random import Random

import numpy as np

STEP_S, VOLTS, ROOF_W, OUTLET_A = 5, 230, 30_000, 16
STEPS = 86_400 // STEP_S
HOURS = np.arange(STEPS) * STEP_S / 3_600
SKIES = ("clear", "broken", "overcast")
INTERVALS_S, LAGS_S = (5, 5, 5, 5, 10, 10, 30, 60), (0, 0, 0, 0, 0, 5, 10, 30, 60)

HABITS = {
    "the meter reports phases": 0.6,
    "a car has one phase": 0.25,
    "a car leaves up to three hours early": 0.1,
    "a car needs 8 A": 0.15,
    "a car needs up to four minutes to wake": 0.3,
}

TROUBLES = ("dead", "frozen", "reversed", "battery", "only import")
"""What a day can have on request: a faulty meter, or a home battery."""


@dataclass(kw_only=True)
class Car:
    comes: float
    ready: float
    """The time in the members' list."""
    leaves: float
    named_kwh: int
    kwh: float
    phases: int = 3
    least_a: int = 6
    wakes_s: float = 20

    @property
    def is_early(self):
        return self.leaves < self.ready

    @property
    def power_w(self):
        return OUTLET_A * VOLTS * self.phases


@dataclass(kw_only=True)
class Day:
    seed: int
    sky: str
    fuse_a: int
    every_s: int
    lag_s: int
    step_w: int
    by_phase: bool
    trouble: str
    fault_h: float
    """When the meter dies or freezes, if that is the day's trouble."""
    cars: list
    roof_w: np.ndarray = field(repr=False)
    building_w: np.ndarray = field(repr=False)
    """The building's own load on each phase."""

    @property
    def net_w(self):
        """The building's load less the roof's power, in each step."""
        return self.building_w.sum(axis=0) - self.roof_w

    @property
    def surplus_w(self):
        return np.maximum(0, -self.net_w)


class Dice(Random):
    def says(self, habit):
        return self.random() < HABITS[habit]


def generated_day(seed, trouble=""):
    """Return a day of any season. Consecutive seeds have a different sky."""
    dice, sky = Dice(f"solar/{seed}"), SKIES[seed % 3]
    return Day(
        seed=seed,
        sky=sky,
        roof_w=_clear_w(dice.randint(1, 365)) * _light(dice, sky),
        building_w=_building_w(dice),
        fuse_a=dice.choice((35, 50, 63, 63)),
        every_s=dice.choice(INTERVALS_S),
        lag_s=dice.choice(LAGS_S),
        step_w=dice.choice((1,) * 7 + (100,)),
        by_phase=dice.says("the meter reports phases"),
        trouble=trouble,
        fault_h=dice.uniform(9, 14),
        cars=[_car(dice) for _ in range(dice.choice((2, 3, 4, 4)))],
    )


def _car(dice):
    comes, named_kwh = dice.uniform(7, 9.5), dice.choice((10, 15, 20, 20, 30))
    phases = 1 if dice.says("a car has one phase") else 3
    named_kwh = min(named_kwh, 15) if phases == 1 else named_kwh
    ready = math.floor((comes + 8) * 4) / 4
    early_h = dice.uniform(0.5, 3) * dice.says("a car leaves up to three hours early")
    return Car(
        comes=comes,
        ready=ready,
        leaves=ready - early_h if early_h else comes + 8,
        named_kwh=named_kwh,
        kwh=round(named_kwh * dice.uniform(0.6, 1), 1),
        phases=phases,
        least_a=8 if dice.says("a car needs 8 A") else 6,
        wakes_s=dice.uniform(60, 240)
        if dice.says("a car needs up to four minutes to wake")
        else 20,
    )


def _clear_w(date):
    """Return the power of a flat roof at 48° north, with summer time."""
    tilt, north = math.radians(23.45) * math.sin((date - 81) / 365 * math.tau), math.radians(48)
    angles = (HOURS - 12.3 - (85 < date < 300)) / 24 * math.tau
    height = math.sin(north) * math.sin(tilt) + math.cos(north) * math.cos(tilt) * np.cos(angles)
    height = np.maximum(height, 1e-3)
    return ROOF_W * 0.85 * 1.098 * height * np.exp(-0.057 / height)  # Haurwitz's clear sky


def _light(dice, sky):
    """Return the share of a clear sky's light in each step."""

    def drift(low, high):
        return np.interp(HOURS, range(0, 25, 2), [dice.uniform(low, high) for _ in range(13)])

    if sky != "broken":
        return drift(0.95, 1) if sky == "clear" else drift(0.12, 0.45)
    cover, light, is_shaded = drift(0.15, 0.85), [], False
    while len(light) < STEPS:
        is_shaded, share = not is_shaded, cover[len(light)]
        mean_s = 600 * (share if is_shaded else 1 - share)
        steps = 1 + int(mean_s * dice.lognormvariate(-0.5, 1) / STEP_S)
        light += [dice.uniform(0.2, 0.45) if is_shaded else 1.05] * steps
    return np.convolve(light[:STEPS], np.ones(4) / 4, "same")


def _building_w(dice):
    office = np.interp(HOURS, (6.5, 8.5, 16, 18.5), (0, 1, 1, 0)) * dice.uniform(2_000, 6_000)
    phases_w = np.array([(1_500 + office) / 3 * dice.uniform(0.8, 1.2) for _ in range(3)])
    kettle = ([dice.randrange(3)], 2_070, (90, 240), (600, 4_000))
    heat_pump = ([0, 1, 2], dice.uniform(0, 1_200), (600, 1_200), (400, 1_800))
    for wires, power_w, on_s, off_s in (kettle, heat_pump):
        at = 7 * 3_600 // STEP_S
        while at < 18 * 3_600 // STEP_S:
            at += dice.randint(*off_s) // STEP_S
            phases_w[wires, at : (at := at + dice.randint(*on_s) // STEP_S)] += power_w
    return phases_w
