"""A car's errands in a town, the shops for them, and what came of them."""

from typing import Any

from ledger_core import TanglewayError
from tests.support.town.cars import MILL, SQUARE, car
from tests.support.town.shops import car_park, charger, gate
from tests.support.town.town import Town
from vehicle_agent import Charge, Itinerary, Park
from vehicle_agent.simulated.agent import VehicleAgent

SHOPS = (
    charger("mill", position_m=MILL),
    car_park("square", position_m=SQUARE),
    gate("gate", position_m=(3_000.0, 0.0)),
)
"""Everything that a car needs in its life."""

CHARGE = Charge(budget=20_000, energy_wh=5_000)
PARK = Park(budget=20_000, duration_s=1_800, near="square")

NAMES = ("anna", "mill", "port", "square", "gate")


async def services(town: Town) -> list[tuple[str, str]]:
    """Return what the car has bought, in order: service and state of what came to terms."""
    return [(entry.service, entry.state) for entry in await town.entries("anna") if entry.agreed]


async def town_of(*names: str, speed: float = 60.0) -> Town:
    """Return a town in which these have accounts."""
    return await Town.of("anna", *names, speed=speed)


async def run_trip(town: Town, itinerary: Itinerary, **changes: Any) -> TanglewayError | None:
    """Run a car's trip, and return why it skipped a step, if it did."""
    mine = car(itinerary=itinerary, **changes)
    async with town.runtime(mine, "vehicle") as runtime:
        return await VehicleAgent(mine, runtime).run()
