"""A simulated car drives on at a gantry, and pays when it can."""

import math

import pytest
from msgspec.structs import replace

from tests.support.town.cars import ROADS, car
from tests.support.town.shops import TOLL, gate
from tests.support.town.town import GRANT, Town
from tests.support.town.villains import running_agent
from vehicle_agent import Drive

pytestmark = pytest.mark.heavy

ROAD = replace(ROADS, roads=ROADS.roads[:3], gates=(replace(ROADS.gates[0], gantry=True),))
ANNA = car(place="square", road=ROAD, itinerary=(Drive(to="far"), Drive(to="square")))


async def test_a_car_passes_a_gantry_that_is_offline_and_pays_after_its_own_restart(town: Town):
    async with town.playing():
        async with running_agent(town, ANNA, "vehicle"):
            await town.clock.sleep(20)
        assert len(await town.journals["anna"].notes("owed toll/")) == 2
        async with (
            running_agent(town, gate(gantry=True), "toll"),
            running_agent(town, ANNA, "vehicle") as trip,
        ):
            await trip
    assert town.balance("anna") == GRANT - 2 * TOLL


async def test_a_payment_whose_answer_is_lost_in_a_crash_is_not_repeated(town: Town):
    town.ledger.lost_transfer = math.inf
    async with town.playing(), running_agent(town, gate(gantry=True), "toll"):
        async with running_agent(town, ANNA, "vehicle"):
            await town.clock.sleep(20)
        town.ledger.offline = 0
        async with running_agent(town, ANNA, "vehicle") as trip:
            await trip
    assert town.balance("anna") == GRANT - 2 * TOLL
