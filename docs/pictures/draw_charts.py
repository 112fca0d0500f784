"""Draws the charts of the guides to power, in simulated time.

The site and its kiosk are the product's. The OCPP stations and their cars are emulated, and the
charts show what flows in the cables.
"""

import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar, NamedTuple

from docs.pictures.chart import BUILDING, CARS, LINE, chart, stack
from ledger_core import using_currency
from tangleway.capacity.simulated_meter import SimulatedMeter
from tests.ordinary.nights.bay import AMPERE_W, Bay
from tests.ordinary.nights.plan import Night, Stay
from tests.ordinary.nights.staffed_garage import StaffedGarage, watch
from tests.visits.stage import EURO

OPENS_BEFORE_H = 0.1
"""How long before the first car the site starts. The building's loads begin then."""


class GridMeter(SimulatedMeter):
    """A meter of building and cars together, which the site treats like a real one.

    The site takes the values of the driver `simulated` as exact, and so reacts to them faster.
    """

    bays: ClassVar[list[Bay]] = []

    async def run(self, receive: Callable[[float], None]) -> None:
        def add_cars(building_w: float) -> None:
            receive(building_w + sum(bay.outlet.currents_a[0] for bay in self.bays) * AMPERE_W)

        await super().run(add_cars)


class Currents(NamedTuple):
    hours: list[float]
    amperes: dict[str, list[float]]
    """Each car's current on each of its three phases."""

    @property
    def kw(self) -> dict[str, list[float]]:
        return {
            car: [each * AMPERE_W / 1000 for each in values] for car, values in self.amperes.items()
        }


def draw(_: Path) -> None:
    """Write the four files `chart_*.svg`."""
    os.environ["TZ"] = "UTC"
    time.tzset()
    with using_currency(EURO):
        draw_power_limit()
        draw_building_meter()
        draw_smart_charging()
        draw_solar_surplus()


def measure(
    night: Night, span_h: tuple[float, float], *, step_s: int, **settings: object
) -> Currents:
    """Play a night, and read the current in each cable every `step_s`."""
    first, last = span_h
    hours = [first + at * step_s / 3600 for at in range(round((last - first) * 3600 / step_s) + 1)]

    async def observe(garage: StaffedGarage) -> Currents:
        GridMeter.bays = list(garage.bays.values())
        amperes: dict[str, list[float]] = {f"car {number}": [] for number in garage.bays}
        for hour in hours:
            await garage.until(hour)
            for number, bay in garage.bays.items():
                amperes[f"car {number}"].append(round(bay.outlet.currents_a[0], 1))
        return Currents(hours, amperes)

    GridMeter.bays = []
    return watch(night, observe, **settings)


def draw_power_limit() -> None:
    """Four cars share a connection of 32 A."""
    cars = [(17.25, 18), (17.75, 32), (18.25, 20), (18.75, 30)]
    stays = [Stay(at, "member", comes, 24, kwh) for at, (comes, kwh) in enumerate(cars, 1)]
    run = measure(Night(stays), (17, 22.5), step_s=60)
    with chart("power_limit", ["kW"], tick_h=1) as [panel]:
        stack(panel, run.hours, run.kw, colors=CARS)
        panel.axhline(32 * AMPERE_W / 1000, color=LINE, linestyle="--", label="limit")
        panel.set_ylim(0, 25)


def draw_building_meter() -> None:
    """A house with a fuse of 25 A uses 5 A, and for ten minutes 12 A more."""
    house_a = [5] * 20 + [17] * 10 + [5] * 30  # By the minute, from 17:45.
    options = {"building_w": [each * AMPERE_W for each in house_a], "step_s": 60}
    night = Night(
        [Stay(1, "member", 17.75 + OPENS_BEFORE_H, 19, 40, amperes=32)], outlet_a=32, site_a=25
    )
    meter = {"driver": f"{__name__}:GridMeter", "options": options}
    run = measure(night, (18, 18.375), step_s=2, is_exact=True, meter=meter)
    house = [house_a[int((hour - 17.75) * 60 + 1e-6)] for hour in run.hours]
    with chart("building_meter", ["A on each phase"], tick_h=1 / 12) as [panel]:
        areas = {"house": house, "car": run.amperes["car 1"]}
        stack(panel, run.hours, areas, colors=(BUILDING, *CARS))
        panel.axhline(25, color=LINE, linestyle="--", label="fuse")


def draw_smart_charging() -> None:
    """A member's car comes at 18:00, and needs 40 kWh by 07:00."""
    night = Night([Stay(1, "member", 18, 31, 40, ready=31, named_kwh=40)])
    run = measure(night, (17.9, 31), step_s=60)
    with chart("smart_charging", ["€/kWh", "kW"], tick_h=3) as [prices, power]:
        hours = range(17, 31)
        prices.stairs([*map(night.price, hours)], [*hours, 31], baseline=None, color=LINE)
        stack(power, run.hours, {"car, ready by 07:00": run.kw["car 1"]}, colors=CARS)


def draw_solar_surplus() -> None:
    """Three cars stay at an office until 17:00, on a clear day."""
    quarters = [7 + at / 4 for at in range(41)]
    export_kw = [max(0, 24 - 0.7 * (hour - 13) ** 2) - 5 for hour in quarters]
    options = {"building_w": [round(-1000 * kw) for kw in export_kw], "step_s": 900, "every_s": 60}
    stays = [
        Stay(at, "member", comes, 17, kwh, ready=17, named_kwh=kwh, minimum_kwh=0)
        for at, (comes, kwh) in enumerate([(7 + OPENS_BEFORE_H, 36), (7.5, 32), (8, 28)], 1)
    ]
    meter = {"driver": "simulated", "options": options}
    run = measure(Night(stays, site_a=63), (7, 17), step_s=60, meter=meter, control="surplus")
    with chart("solar_surplus", ["kW"], tick_h=2) as [panel]:
        stack(panel, run.hours, run.kw, colors=CARS)
        surplus_kw = [max(0, kw) for kw in export_kw[:-1]]
        panel.stairs(surplus_kw, quarters, baseline=None, color=LINE, label="surplus")
