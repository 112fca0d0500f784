"""Judges each driver of a district by the scenario, the run's tables and arithmetic.

A choice is wrong if another seller was clearly better, by what was known at that moment: the cars
that had an agreement or were waiting. Units are h, km, kW, kWh and tokens.
"""

import itertools
import math
from types import SimpleNamespace
from typing import NamedTuple

from tests.ordinary.studies.judge import UNMET, battery_kw, hour_of

SPEED, WALK = 50, 1.3 * 3.6
HOUR_VALUE, KM_VALUE = 4, 0.2
PATIENCE = 1.5
RESERVES_AHEAD = 10 / 60
LATE_PARKING = 0.25  # Drivers compare car parks with this much more time.
PARK_WITHIN = 2

TOGETHER = 15 / 3600  # Cars that agree within this time may not know of each other.
MOMENT = 2 / 60
STEP = 1 / 60
CLEARLY = 0.25  # A difference in money, beside 5 % of the cost.
DOUBT = 0.05  # Of a charging time.


class Prospect(NamedTuple):
    cost: float
    is_late: bool


class Judge:
    """`faults` has the first fault of each wrong car."""

    def __init__(self, scenario, run):
        self.scenario, self.run, self.faults = scenario, run, {}
        self.at = {it["name"]: [m / 1000 for m in it["position_m"]] for it in scenario["place"]}
        self.km = self.distances()
        self.sellers = {"charge": scenario["charger"], "park": scenario["car_park"]}
        rows = [row for car in scenario["vehicle"] for row in self.rows_of(car)]
        self.needs = [row for row in rows if row.kind != "drive"]
        for row in rows:
            self.check_plan(row)
        for row in self.needs:
            self.check_wait(row)
            if row.site:
                self.check_choice(row)
        self.check_warning()

    def need(self, holds, row, fault):
        if not holds:
            self.blame(row, fault)

    def blame(self, row, fault):
        self.faults.setdefault(row.vehicle, f"step {row.step}: {fault}")

    def distances(self):
        km = {(a, b): 0 if a == b else math.inf for a in self.at for b in self.at}
        for a, b in (road["ends"] for road in self.scenario["road"]):
            km[a, b] = km[b, a] = math.dist(self.at[a], self.at[b])
        for via, a, b in itertools.product(self.at, repeat=3):
            km[a, b] = min(km[a, b], km[a, via] + km[via, b])
        return km

    def rows_of(self, car):
        rows = [SimpleNamespace(**row) for row in self.run.steps if row["vehicle"] == car["name"]]
        place, level = car["place"], car["charge_percent"]
        agreements = [
            each
            for each in self.run.negotiations
            if (each["buyer"], each["outcome"]) == (car["name"], "agreed")
        ]
        for row, plan in zip(rows, car["itinerary"], strict=True):
            row.plan, row.origin, row.level = plan, place, level
            row.value = float(car.get("hour_value", HOUR_VALUE))
            row.capacity = car["battery"]["capacity_wh"] / 1000
            row.leaves = hour_of(plan["leaves_s"]) if "leaves_s" in plan else math.inf
            row.onward = next((it["to"] for it in car["itinerary"][row.step :] if "to" in it), None)
            sellers = self.sellers.get(row.kind, ())
            row.site = next((it for it in sellers if it["name"] == row.seller), None)
            hours = (it["hour"] for it in agreements if it["seller"] == row.seller)
            row.agreed = max(hours, default=row.arrival_h + row.wait_h)
            place, level = row.place, row.charge_percent
        return rows

    # The day's plan

    def check_plan(self, row):
        plan = row.plan
        if row.kind == "drive":
            self.need(row.place == plan["to"], row, f"plan: it did not arrive ({row.reason})")
        elif row.kind == "park":
            ends = (row.start_h or row.arrival_h) + plan["duration_s"] / 3600
            self.need(row.end_h > ends - MOMENT, row, "plan: it went on before its stay was over")
        elif math.isfinite(row.leaves):
            self.need(abs(row.end_h - row.leaves) < MOMENT, row, "plan: it missed its departure")
        elif row.site:
            self.need(row.charged_h, row, "plan: it left short although it had time")
        if row.site:
            is_short = row.start_h - row.agreed < RESERVES_AHEAD + MOMENT
            self.need(is_short, row, "plan: it kept a place empty for long")

    def check_warning(self):
        short = sum(
            row.kind == "charge" and not (row.reason or row.charged_h) for row in self.needs
        )
        gave_up = len({row["vehicle"] for row in self.run.steps if row["reason"]})
        found = [it.groups(default="0") for it in map(UNMET.match, self.run.warnings) if it]
        due = [(str(short), str(gave_up))] if short or gave_up else []
        self.is_warning_right = found == due and len(self.run.warnings) == len(due)

    # What was known

    def in_range(self, row):
        return [
            site
            for site in self.sellers[row.kind]
            if row.kind == "charge" or self.walk_km(row, site) <= PARK_WITHIN
        ]

    def walk_km(self, row, site):
        return math.dist(self.at[row.origin], self.at[site["place"]])

    def known_cars(self, site, row, hour):
        """Return the other cars that have agreed with a seller until a time."""
        return [it for it in self.needs if it.site is site and it is not row and it.agreed < hour]

    def places(self, site):
        return site.get("bays") or len(site["outlets"])

    def longest_wait(self, site, row, hour):
        """Return the wait for a place if all waiting cars get theirs at this seller first."""
        cars = self.known_cars(site, row, hour + TOGETHER)
        ends = sorted(it.end_h + MOMENT for it in cars if it.end_h + MOMENT > hour)
        if len(ends) < self.places(site):
            return 0
        ahead = sum(
            it.kind == row.kind
            and it is not row
            and it.arrival_h - MOMENT < hour < it.agreed + MOMENT
            for it in self.needs
        )
        return ends[ahead] - hour if ahead < len(ends) else math.inf

    def shortest_wait(self, site, row, hour):
        """Return the wait for a place if no other car wants it; 0 if one is free."""
        cars = self.known_cars(site, row, hour - TOGETHER)
        charged = self.charging_ends(site, cars) if row.kind == "charge" else {}
        ends = [
            it.end_h if it.kind == "park" or math.isfinite(it.leaves) else charged[it.vehicle]
            for it in cars
            if it.end_h > hour
        ]
        return max(0, min(ends) - hour) if len(ends) >= self.places(site) else 0

    def charging_ends(self, site, cars):
        """Return when each car is full or leaves, if they share the site's power equally."""
        rating = site["outlets"][0]["power_w_max"] / 1000
        missing = {it.vehicle: it.plan["energy_wh"] / 1000 for it in cars}
        hour, ends = min((it.start_h for it in cars), default=0), {}
        while len(ends) < len(cars):
            there = [it for it in cars if it.start_h <= hour and it.vehicle not in ends]
            wanted = {}
            for car in there:
                gained = car.plan["energy_wh"] / 1000 - missing[car.vehicle]
                wanted[car.vehicle] = min(
                    rating, battery_kw(car.level + 100 * gained / car.capacity)
                )
            room = site["site_power_w"] / 1000
            for served, car in enumerate(sorted(there, key=lambda it: wanted[it.vehicle])):
                kw = min(wanted[car.vehicle], room / (len(there) - served))
                room -= kw
                missing[car.vehicle] -= kw * STEP
                if missing[car.vehicle] <= 0 or hour + STEP >= car.leaves:
                    ends[car.vehicle] = min(car.leaves, hour + STEP + missing[car.vehicle] / kw)
            hour += STEP
        return ends

    def prospect(self, site, row, hour, *, wait, doubt):
        """Return what a seller would cost a driver, at worst for a `doubt` of 1, at best for -1."""
        km = self.km[row.origin, site["place"]]
        drive = km / SPEED
        if row.onward:
            km += self.km[site["place"], row.onward] - self.km[row.origin, row.onward]
        if drive > RESERVES_AHEAD and doubt < 0:  # It drives while it waits.
            wait = max(0, wait - drive)
        lost, walk = km / SPEED + wait, 2 * self.walk_km(row, site) / WALK
        if row.kind == "park":
            hours = row.plan["duration_s"] / 3600 + LATE_PARKING
            money = float(site["price"]) * hours + KM_VALUE * (km + self.walk_km(row, site))
            return Prospect(money + row.value * (lost + walk), is_late=False)

        has_driven = drive > RESERVES_AHEAD and hour > row.arrival_h + drive - RESERVES_AHEAD
        start = hour + wait + (RESERVES_AHEAD * (doubt > 0) if has_driven else drive)
        car = SimpleNamespace(**vars(row) | {"start_h": start, "leaves": math.inf})
        cars = self.known_cars(site, row, hour + doubt * TOGETHER)
        takes = self.charging_ends(site, [*cars, car])[row.vehicle] - start
        takes += doubt * (DOUBT * takes + STEP)
        stands = max(0, row.leaves - start) if math.isfinite(row.leaves) else 0
        lost += min(walk, stands) + max(0, takes - stands)
        money = float(site["price"]) * row.plan["energy_wh"] / 1000 + KM_VALUE * km
        return Prospect(money + row.value * lost, is_late=start + takes > row.leaves)

    def patient_until(self, row):
        return row.leaves if math.isfinite(row.leaves) else row.arrival_h + PATIENCE

    def surely_available(self, site, row, hour):
        """Return the worst that a seller can have offered; None if perhaps nothing in time."""
        wait = self.longest_wait(site, row, hour)
        if wait and hour + wait + 0.1 > self.patient_until(row):
            return None
        return self.prospect(site, row, hour, wait=wait, doubt=1)

    # Choices

    def is_near(self, place, other):
        return self.km[place, other] / SPEED <= RESERVES_AHEAD

    def check_choice(self, row):
        for site in (it for it in self.in_range(row) if it is not row.site):
            # A car that has driven to another part of the map has decided before it left.
            has_left = not self.is_near(row.origin, row.site["place"])
            is_behind = has_left and not self.is_near(site["place"], row.site["place"])
            hour = row.arrival_h if is_behind else row.agreed
            chosen = self.prospect(row.site, row, hour, wait=0, doubt=-1)
            other = self.surely_available(site, row, hour)
            if not other or not (why := beats(other, chosen)):
                continue
            if not is_behind or all(beats(other, each) for each in self.lost_on_way(row)):
                self.blame(row, f"{why} at {site['name']}, but it took {row.seller}")

    def lost_on_way(self, row):
        """Return what a car may have left for: sellers near its own that others took meanwhile."""
        hour = row.arrival_h
        return [
            self.prospect(site, row, hour, wait=self.shortest_wait(site, row, hour), doubt=-1)
            for site in self.in_range(row)
            if site is not row.site and self.is_near(site["place"], row.site["place"])
            if any(it.agreed > hour - TOGETHER for it in self.known_cars(site, row, row.agreed))
        ]

    def hour_of_wait(self, row, share):
        """Return when a share of a car's wait was left. It does not ask while it drives."""
        hour = row.agreed - row.wait_h * share
        if not row.site or self.is_near(row.origin, row.site["place"]):
            return hour
        asked = sorted(it["hour"] for it in self.run.negotiations if it["buyer"] == row.vehicle)
        for arrived, left in itertools.pairwise(reversed(asked)):
            if arrived - left > RESERVES_AHEAD and hour < arrived:
                hour -= arrived - left
        return hour

    def check_wait(self, row):
        """A car only waits beside a free place if a full seller may be the better choice."""
        if not row.site:
            has_waited = row.agreed > self.patient_until(row) - MOMENT or not self.in_range(row)
            self.need(has_waited, row, f"gave up early: {row.reason}")
        if row.wait_h < MOMENT:
            return
        sites = self.in_range(row)
        for hour in (self.hour_of_wait(row, share) for share in (0.99, 0.5)):
            free = [it for it in sites if not self.longest_wait(it, row, hour)]
            # A waiting car asks again every few minutes.
            for site in (it for it in free if not self.longest_wait(it, row, hour - 0.1)):
                other = self.prospect(site, row, hour, wait=0, doubt=1)
                awaited = (
                    self.prospect(it, row, hour, wait=self.shortest_wait(it, row, hour), doubt=-1)
                    for it in sites
                    if it not in free
                )
                is_right = any(not beats(other, each) for each in awaited)
                self.need(is_right, row, f"waited at {hour:.2f} h, but {site['name']} was better")


def beats(other, chosen):
    """Return why one prospect is clearly better than another; empty if it is not."""
    if other.is_late != chosen.is_late:
        return "" if other.is_late else "energy in time"
    if chosen.cost > 1.05 * other.cost + CLEARLY:
        return f"clearly cheaper ({other.cost:.2f} against {chosen.cost:.2f})"
    return ""
