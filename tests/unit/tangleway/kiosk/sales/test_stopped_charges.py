"""The part of a late bill that is for the time after the Stop."""

from itertools import pairwise
from types import SimpleNamespace

import pytest

from tangleway.kiosk.sales.stopped_charges import cost_after_stop
from tangleway.negotiation import Bill, Chunk, Reading

US_PER_S = 10**6


def agreement(*readings):
    """Return a charge of 3.6 kW from seconds and watt-hours; a watt-hour costs one base unit."""
    ends = [Reading(at_us=at_s * US_PER_S, energy_wh=wh) for at_s, wh in (readings[0], *readings)]
    chunks = (Chunk(start=a, end=b, cost=b.energy_wh - a.energy_wh) for a, b in pairwise(ends))
    terms = SimpleNamespace(limits=SimpleNamespace(power_w_max=3_600))
    return SimpleNamespace(terms=terms, started=None, bill=Bill(chunks=tuple(chunks)))


@pytest.mark.parametrize(
    ("readings", "stopped_s", "after"),
    [
        ([(0, 0), (100, 100), (1_000, 1_000)], 470, 500),
        ([(0, 0), (100, 100), (1_000, 470)], 470, 0),
        ([(0, 0), (100, 100), (120, 120)], 100, 0),
        ([(0, 0), (3_600, 0), (5_000, 1_000)], 3_650, 800),
    ],
    ids=["stays plugged in", "unplugs", "no outage", "has rested for an hour"],
)
def test_visitor_is_billed_only_until_30_seconds_after_pressing_stop(readings, stopped_s, after):
    found = cost_after_stop(agreement(*readings), stopped_us=stopped_s * US_PER_S, speed=1)
    assert found == pytest.approx(after, abs=1)
