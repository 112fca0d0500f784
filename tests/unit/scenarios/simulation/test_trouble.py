"""Faults that overlap in time."""

from random import Random
from types import SimpleNamespace

from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.network import FAIR, SimulatedNetwork
from scenarios.simulation.trouble import Trouble, strike


def test_overlapping_storms_last_until_the_last_one_ends():
    loop = VirtualLoop()
    network = SimulatedNetwork(loop, Random(1), lambda *_: None)
    world = SimpleNamespace(network=network, trust=None, tell=lambda _: None)
    storms = [Trouble(at_s=at_s, kind="storm", whom="", lasts_s=4) for at_s in (1, 3)]
    tasks = [loop.create_task(strike(world, each)) for each in storms]

    is_stormy = []
    for _ in range(4):
        loop.advance(2)
        is_stormy.append(network.weather != FAIR)
    loop.end()

    assert is_stormy == [True, True, True, False]
    assert [each.result() for each in tasks] == [None, None]
