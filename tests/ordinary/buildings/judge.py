"""Judges a play by its currents and alerts alone, with none of the product's code.

There are four conditions: no long overload, few pauses, enough energy, and the right alert. With a
meter that shows only a sum, the building counts as even, because no controller can know more.

Behind a meter that is set up wrongly, or has only ever shown 0, the threat model accepts pauses and
lost energy, if an alert names the cause. An overload is wrong even then, except for a few minutes
behind a meter that lacks the outlets.
"""

import math
from dataclasses import dataclass, field
from itertools import groupby, pairwise

from tests.ordinary.buildings.meter_setup import ALERTS, NO_OUTLETS, WRONG_PATH, evident_at_s
from tests.ordinary.buildings.plan import LEAVES_S, RUN_S, VOLTS

HOLDS = 1.13
"""A breaker holds this multiple of its rating for an hour (IEC 60898-1)."""
REACTS_S = 20
"""The time to follow a value."""
LIMITS_S = 180
"""The time to limit the cars behind a dead or frozen meter."""
NOTICES_S = 330
"""The time to report such a meter."""
OVERLOAD_MAX_S = 60
FEW_MINUTES_S = 300
"""The overload that is accepted behind a meter that lacks the outlets."""
CALM_S = 150
"""How long the all-knowing controller waits before it raises a limit, beside the meter's delay."""
ENERGY_MIN = 0.85
START_AS = 1_500
"""The charge that one start may cost. [A s]"""
LEAST_A = 6

BLIND = {"dead", "frozen"}
MISWIRED = {"reversed", "one clamp"}


@dataclass
class Record:
    """What was observed in each second. [A]"""

    grid: list = field(default_factory=list)
    """The current of each phase at the fuse."""
    wires: list = field(default_factory=list)
    """The cars' part of that."""
    cars: list = field(default_factory=list)
    offers: list = field(default_factory=list)
    alerts: list = field(default_factory=list)
    """Each alert that staff have seen, with its time."""
    zeros_until_s: int = RUN_S
    """When the meter first measured anything but 0."""


class Verdict:
    """The figures of one play, and the conditions that it has missed."""

    def __init__(self, plan, record):
        self._plan, self._record = plan, record
        self._ends_s = plan.fault_s if plan.fault in BLIND else LEAVES_S
        self._free = [self._free_a(at_s) for at_s in range(RUN_S)]
        self._wanted = [
            [car.most_a for car in plan.cars if car.comes_s <= at_s and car.wants_power(at_s)]
            for at_s in range(RUN_S)
        ]

        overloaded = self._overloaded_seconds()
        self.overload_s, self.longest_overload_s = len(overloaded), _longest_run(overloaded)
        self.pauses, self.needed_pauses = self._pauses(), self._needed_pauses()
        self.got_as, _, self.best_as = charges = self._charges()
        self.car_h = sum(map(len, self._wanted[: self._ends_s])) / 3_600

        conditions = {
            "overload": self.overload_s <= OVERLOAD_MAX_S,
            "pauses": self.pauses <= self.needed_pauses + len(plan.cars),
            "energy": _is_enough(*charges),
            "alert": self._is_alert_right(),
        }
        missed = [name for name, holds in conditions.items() if not holds]
        excused = self._excused() if missed else ()
        self.accepted = [name for name in missed if name in excused]
        self.misses = [name for name in missed if name not in excused]

    def __str__(self):
        return (
            f"overload {self.overload_s} s, {self.pauses} pauses ({self.needed_pauses} needed),"
            f" {self.got_as / max(self.best_as, 1):.0%} of the charge, {self._record.alerts[:1]}"
        )

    def _excused(self):
        """Return the conditions that the threat model lets this play miss."""
        plan, record = self._plan, self._record
        if mistake := plan.setup.mistake:
            if self._named_s(mistake) == math.inf or not self._is_alert_right():
                return ()
            is_brief = mistake == NO_OUTLETS and self.overload_s <= FEW_MINUTES_S
            return ("pauses", "energy", "overload") if is_brief else ("pauses", "energy")
        if plan.fault in MISWIRED:
            return ("pauses", "energy") if record.alerts else ()

        # Until it shows a load, a meter that hides exports looks like one with a wrong path.
        shown_s = record.zeros_until_s + REACTS_S
        if self._named_s(WRONG_PATH) > shown_s:
            return ()
        holds_afterwards = {
            "pauses": self.pauses <= self.needed_pauses + 2 * len(plan.cars),
            "energy": _is_enough(*self._charges(from_s=shown_s)),
            "alert": all(at_s <= shown_s for at_s, _ in record.alerts),
        }
        return [name for name, holds in holds_afterwards.items() if holds]

    def _overloaded_seconds(self):
        """Return the seconds of overload with even the lowest load that the meter could show."""
        plan, record = self._plan, self._record
        rows = zip(record.grid, record.wires, strict=True)
        own = [[all_a - cars_a for all_a, cars_a in zip(*row, strict=True)] for row in rows]
        known = own if plan.by_phase else [[sum(row) / len(row)] * len(row) for row in own]

        over = set()
        for wire in range(plan.phases):
            loads_a = _lowest([row[wire] for row in known], plan.delay_s + REACTS_S)
            for at_s, load_a in enumerate(loads_a):
                if (cars_a := record.wires[at_s][wire]) and load_a + cars_a > HOLDS * plan.fuse_a:
                    over.add(at_s)
        return over - set(self._blind_seconds(known)) if plan.fault in BLIND else over

    def _blind_seconds(self, known):
        """Yield the seconds in which the site need not know a new load, and adds to no old one."""
        plan, ends_s = self._plan, self._ends_s
        before = known[max(0, ends_s - plan.delay_s - REACTS_S) : ends_s + plan.every_s + 1]
        lowest_a = [min(row[wire] for row in before) for wire in range(plan.phases)]
        first_car_s = min(car.comes_s for car in plan.cars)
        for at_s in range(ends_s, (ends_s + plan.delay_s if ends_s else first_car_s) + LIMITS_S):
            loads_a = map(sum, zip(lowest_a, self._record.wires[at_s], strict=True))
            if max(loads_a) <= HOLDS * plan.fuse_a:
                yield at_s

    def _free_a(self, at_s):
        """Return the whole amperes that the building leaves."""
        plan, row = self._plan, self._plan.building[at_s]
        battery_a = plan.battery_a * (at_s < plan.battery_until_s)
        load_a = max(row) if plan.by_phase else sum(row) / len(row)
        return min(plan.fuse_a, math.floor(plan.fuse_a + battery_a - load_a))

    def _pauses(self):
        return sum(
            before[number] > 0 == after[number] and at_s + 1 < car.wants[1]
            for number, car in enumerate(self._plan.cars)
            for at_s, (before, after) in enumerate(pairwise(self._record.cars[: self._ends_s]))
        )

    def _needed_pauses(self):
        """Count how often the free current no longer gives each car 6 A."""
        seats = [max(0, free_a // LEAST_A) for free_a in _lowest(self._free, 60)]
        changes = zip(pairwise(seats[: self._ends_s + 1]), self._wanted, strict=False)
        return sum(max(0, min(before, len(cars)) - after) for (before, after), cars in changes)

    def _charges(self, from_s=0):
        """Return what the cars got, what probes of idle cars took, and the best charge. [A s]"""
        plan, record = self._plan, self._record
        calm = _lowest(self._free, CALM_S + plan.delay_s)
        got_as = excused_as = best_as = 0
        for at_s in range(from_s, self._ends_s):
            best_a, got_a = min(calm[at_s], sum(self._wanted[at_s])), sum(record.cars[at_s])
            offers = zip(record.offers[at_s], plan.cars, strict=True)
            idle_a = sum(offer_a for offer_a, car in offers if not car.wants_power(at_s))
            got_as += got_a
            excused_as += max(0, min(idle_a, best_a - got_a))
            best_as += best_a if calm[at_s] >= LEAST_A else 0
        return got_as, excused_as, best_as

    def _named_s(self, mistake):
        """Return when an alert has first named a mistake in the meter's set-up."""
        words = ALERTS[mistake]
        return min((at_s for at_s, text in self._record.alerts if words in text), default=math.inf)

    def _is_alert_right(self):
        plan, record, ends_s = self._plan, self._record, self._ends_s
        if plan.setup.mistake:
            due_s = evident_at_s(plan.setup.mistake, [sum(row) * VOLTS for row in record.wires])
            named_s = self._named_s(plan.setup.mistake)
            return due_s is None or named_s <= due_s + plan.every_s + REACTS_S
        if not plan.fault:
            return not record.alerts
        if plan.fault == "one clamp":  # It must only be harmless.
            return True
        if plan.fault == "reversed":  # It shows only while cars start or stop.
            return bool(record.alerts) or not self.got_as

        flowing = (at_s for at_s in range(ends_s, RUN_S) if sum(record.cars[at_s]) >= LEAST_A)
        shows_s = ends_s if plan.fault == "dead" else next(flowing, math.inf)
        first_s = min((at_s for at_s, _ in record.alerts), default=math.inf)
        return ends_s <= first_s <= shows_s + plan.delay_s + NOTICES_S


def _is_enough(got_as, excused_as, best_as):
    return got_as + excused_as >= ENERGY_MIN * best_as - START_AS


def _longest_run(seconds):
    runs = groupby(at_s - number for number, at_s in enumerate(sorted(seconds)))
    return max((len(list(run)) for _, run in runs), default=0)


def _lowest(values, span_s):
    return [min(values[max(0, at_s - span_s) : at_s + 1]) for at_s in range(len(values))]
