"""Faults that overlap in time."""

from pathlib import Path

import pytest

from scenarios.schema.loading import scenario_from
from scenarios.simulation.network import FAIR
from scenarios.simulation.telemetry import unlogged
from scenarios.simulation.trouble import Trouble, strike
from scenarios.simulation.world import World

TOWN = {
    "place": [{"name": "here", "position_m": [0, 0]}],
    "car_park": [{"name": "site", "place": "here", "bays": 1, "price": "1.00"}],
    "vehicle": [{"name": "car", "place": "here", "itinerary": [{"step": "drive", "to": "here"}]}],
    "validator": [{"name": "one"}, {"name": "two"}],
}


def lacks_broker(world):
    runtime = world.process("site").runtime
    return runtime is None or not runtime.discovery.is_connected


def is_slow(world):
    return world.network._delay_s["site"] > 0


def is_forked(world):
    return "forks" in world.ledger.deeds and "one" in world.ledger.fooled


@pytest.mark.parametrize(
    ("short", "long", "is_struck"),
    [
        (("storm", ""), ("storm", ""), lambda world: world.network.weather != FAIR),
        (("broker", ""), ("broker", ""), lacks_broker),
        (("broker", ""), ("cut", "site"), lacks_broker),
        (("cut", "site"), ("broker", ""), lacks_broker),
        (("cut", "site"), ("cut", "site"), lacks_broker),
        (("crash", "site"), ("broker", ""), lacks_broker),
        (("clog", "site"), ("clog", "site"), is_slow),
        (("clock", "site"), ("clock", "site"), lambda w: w.process("site").clock.offset_us != 0),
        (("crash", "site"), ("blackout", "site"), lambda w: not w.process("site").is_running),
        (("crash", "node"), ("crash", "node"), lambda world: not world.ledger.is_running),
        (("forks", "two"), ("forks", "one"), is_forked),
    ],
)
@pytest.mark.parametrize("long_at_s", [0.5, 1.5])
def test_fault_outlasts_a_shorter_one_that_overlaps_it(loop, short, long, is_struck, long_at_s):
    troubles = [
        Trouble(at_s=1, kind=short[0], whom=short[1], lasts_s=1, amount=0.1),
        Trouble(at_s=long_at_s, kind=long[0], whom=long[1], lasts_s=4 - long_at_s, amount=0.2),
    ]

    async def begin():
        world = World(scenario_from(TOWN, Path("town.toml")), loop=loop)
        await world.begin()
        return world

    with unlogged():
        world = loop.run_until_complete(begin())
        strikes = [loop.create_task(strike(world, each)) for each in troubles]

        loop.advance(3.9)
        assert is_struck(world)
        loop.advance(0.6)
        assert not is_struck(world)

    assert [each.result() for each in strikes] == [None, None]
