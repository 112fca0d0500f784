"""A box that keeps its limit for good falls silent while its car charges."""

import asyncio

import pytest

from tests.support.modbus.boxes import BOXES
from tests.support.modbus.modbus_site import sell

SITE_W = 16_560
"""What the connection carries, where two outlets ask for 11 kW each. [W]"""

LOOK_S = 1.0

SILENT_S = 300.0
"""Longer than any limit lives. [virtual s]"""


@pytest.mark.parametrize("restarts", [False, True], ids=["agent goes on", "agent restarts"])
def test_offline_wallbox_still_counts_against_the_sites_power_limit(restarts):
    """Its car keeps charging, so a neighbour gets the rest of the limit, and half afterwards."""
    sums_w, neighbour_w = {False: 0, True: 0}, {False: 0, True: 0}

    async def fall_silent(bench):
        await bench.until(lambda: bench.backend.site.outlets["odd"].dialogue)
        await bench.plug()
        await bench.flowed(100)
        await bench.do("cut")
        if restarts:
            await bench.site.crash()
            await bench.clock.sleep(5)
            bench.site.start()
        for is_back, lasts_s in ((False, SILENT_S), (True, SILENT_S)):
            for _ in range(int(lasts_s / LOOK_S)):
                await bench.clock.sleep(LOOK_S)
                plain_w = bench.backend.drivers["plain"].power_w
                sum_w = plain_w + bench.charger.outlet.power_w
                neighbour_w[is_back] = max(neighbour_w[is_back], plain_w)
                sums_w[is_back] = max(sums_w[is_back], sum_w)
            await bench.do("join")
        await asyncio.Event().wait()

    sell(
        "wallbe",
        BOXES["wallbe"],
        fall_silent,
        cars=(0, 90),
        wanted_wh=2_500,
        slice_wh=200,
        limit_s=800,
        neighbours=[{"name": "plain", "power_w_max": 11_040}],
        site_w=SITE_W,
    )
    assert max(sums_w.values()) <= SITE_W
    assert 5_000 <= neighbour_w[False] <= SITE_W - 11_000
    assert neighbour_w[True] > 8_000
