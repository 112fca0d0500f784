"""Judges days by the power in their cables and phases, with none of the product's code."""

from dataclasses import dataclass
from itertools import groupby

import numpy as np
from scipy import sparse
from scipy.optimize import linprog

from tests.ordinary.solar.plan import STEP_S, VOLTS

SHORT_KWH, OVERLOAD_S = 1, 60

BREAKER_HOLDS = 1.13
"""The multiple of its rating that a breaker carries for an hour (IEC 60898-1)."""

SOLAR_SHARE_MIN, PAUSES_MAX = 0.7, 1.3
"""Conditions for many days together: the part of the possible solar energy, and a car's pauses."""


@dataclass(kw_only=True)
class Verdict:
    """The figures of one day, or the sums of several."""

    cars: int
    early: int
    kwh: float
    """What the cars need, so missing energy counts as not solar."""
    solar_kwh: float
    possible_kwh: float
    short: int
    """The number of punctual cars that are short."""
    early_short: int
    pauses: int
    overloads: int

    @property
    def misses(self):
        """The conditions that even a single day must meet."""
        return ["short"] * bool(self.short) + ["overload"] * bool(self.overloads)

    @property
    def misses_on_average(self):
        is_sunless = self.solar_kwh < SOLAR_SHARE_MIN * self.possible_kwh
        return ["solar"] * is_sunless + ["pauses"] * (self.pauses > PAUSES_MAX * self.cars)


def total(verdicts):
    sums = {name: sum(getattr(each, name) for each in verdicts) for name in vars(verdicts[0])}
    return Verdict(**sums)


def judge(day, cars_w, grid_w):
    """Return a day's verdict, from each car's and each phase's power by step."""
    to_kwh = STEP_S / 3_600_000
    got_kwh = cars_w.sum(axis=1) * to_kwh
    short = [car for car, kwh in zip(day.cars, got_kwh, strict=True) if kwh < car.kwh - SHORT_KWH]
    starts = (np.diff((cars_w > 0).astype(int), axis=1) > 0).sum(axis=1)

    loads_w = (max(each) if day.by_phase else sum(each) / 3 for each in grid_w.values())
    periods = groupby(load_w > BREAKER_HOLDS * day.fuse_a * VOLTS for load_w in loads_w)
    overloads_s = [len(list(steps)) * STEP_S for is_overload, steps in periods if is_overload]
    return Verdict(
        cars=len(day.cars),
        early=sum(car.is_early for car in day.cars),
        kwh=sum(car.kwh for car in day.cars),
        solar_kwh=float(np.minimum(cars_w.sum(axis=0), day.surplus_w).sum() * to_kwh),
        possible_kwh=possible_solar_kwh(day),
        short=sum(not car.is_early for car in short),
        early_short=sum(car.is_early for car in short),
        pauses=int(np.maximum(0, starts - 1).sum()),
        overloads=sum(each > OVERLOAD_S for each in overloads_s),
    )


def possible_solar_kwh(day):
    """Return the most solar energy with hindsight, by the minute and without a least current."""
    minutes, count = np.arange(7 * 60, 18 * 60), len(day.cars)
    surplus_kw = day.surplus_w.reshape(1_440, -1).mean(axis=1)[minutes] / 1_000
    most_kw = [
        car.power_w / 1_000 * ((minutes >= car.comes * 60) & (minutes < car.leaves * 60))
        for car in day.cars
    ]
    by_minute = sparse.hstack([sparse.eye(len(minutes))] * count)
    by_car = sparse.kron(sparse.eye(count), np.ones(len(minutes)))
    result = linprog(
        -np.ones(count * len(minutes)),
        A_ub=sparse.vstack([by_minute, by_car]),
        b_ub=[*surplus_kw, *(car.kwh * 60 for car in day.cars)],
        bounds=[(0, each) for each in np.concatenate(most_kw)],
    )
    return -result.fun / 60
