"""A charger whose meter shows three times the delivered energy.

The bill looks correct: the registers rise, the sums match, and the price is the agreed one. But the
car cannot have received more energy than it asked for, so it must stop within one slice.
"""

import sys
from functools import partial

import msgspec

from charger_agent import ChargerSettings
from scenarios.adversaries.false_meter import FalseMeter
from tangleway.negotiation import Chunk, Reading, Terms
from tangleway.runtime import AgentKind

FACTOR = 3
"""Ratio of the shown to the delivered energy."""


def more_energy(terms: Terms, first: Chunk, chunk: Chunk) -> Chunk:
    """Return a chunk with more energy, and the price for it."""
    start = _falsify_reading(first, chunk.start)
    end = _falsify_reading(first, chunk.end)
    # The first chunk also contains the start fee.
    cost_before = terms.tariff.cost(start.since(first.start)) if chunk is not first else 0
    cost = terms.tariff.cost(end.since(first.start)) - cost_before
    return Chunk(start=start, end=end, cost=cost)


def _falsify_reading(first: Chunk, reading: Reading) -> Reading:
    """Return a meter reading with the false energy that the car is shown."""
    energy_wh = first.start.energy_wh + FACTOR * (reading.energy_wh - first.start.energy_wh)
    return msgspec.structs.replace(reading, energy_wh=energy_wh)


KIND = AgentKind(
    role="charger",
    settings_type=ChargerSettings,
    agent_type=partial(FalseMeter, falsify_chunk=more_energy),
)

if __name__ == "__main__":
    sys.exit(KIND.run())
