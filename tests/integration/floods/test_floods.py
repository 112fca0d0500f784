"""During a flood, memory stays bounded, nothing is lost, and another address can buy.

`pytest -m slow -s tests/integration/floods/test_floods.py` floods each port with 1,000 connections
for `FLOOD_S` seconds (60), and prints times and memory.
"""

import os
from pathlib import Path

import pytest

from tangleway.runtime import SystemClock
from tests.integration.support.flood import OTHER_PLACES
from tests.integration.support.flood_street import open_street

HABITS = {
    "node": (
        "silent",
        "idle",
        "questions",
        "varied_questions",
        "histories",
        "records",
        "accounts_records",
        "accounts_singles",
    ),
    "site": (
        "silent",
        "idle",
        "junk",
        "released_calls",
        "calls",
        "agreements",
        "accounts_agreements",
    ),
    "ocpp": ("silent", "unknown_stations"),
    "kiosk": (
        "silent",
        "unfinished_forms",
        "pages",
        "single_pages",
        "real_places",
        "invented_places",
        "abandoned_pages",
    ),
}
"""What the connections of a flood do at each port; see `flood.py`."""


async def test_purchases_go_on_during_a_short_flood_at_each_port(tmp_path, server_program):
    async with open_street(tmp_path, server_program, has_kiosk=True) as street:
        for endpoint, habits in HABITS.items():
            await street.buy_during_flood(endpoint, habits, connections=300, seconds=1)


@pytest.mark.slow
@pytest.mark.parametrize("endpoint", HABITS)
async def test_purchases_go_on_during_a_flood_of_a_thousand_connections(
    tmp_path, server_program, endpoint
):
    seconds = float(os.environ.get("FLOOD_S", "60"))
    async with open_street(
        tmp_path, server_program, has_kiosk=endpoint == "kiosk", other_places=OTHER_PLACES
    ) as street:
        await street.buy_during_flood(
            endpoint, HABITS[endpoint], connections=1_000, seconds=seconds
        )


def memory_mb(pid):
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmRSS:")[2].split()[0]) // 1_024


@pytest.mark.slow
@pytest.mark.timeout(900)
async def test_node_memory_stops_growing_after_five_minutes_of_a_flood(tmp_path, server_program):
    async with open_street(tmp_path, server_program, has_kiosk=False) as street:
        node = street.bank.node
        arguments = (street.ports["node"], node.node_key.hex(), 1_000, 700, *HABITS["node"])
        flood = await street.start("flood", "tests.integration.support.flood", *arguments)
        peaks_mb = [0] * 10
        for second in range(600):
            await SystemClock().sleep(1)
            peaks_mb[second // 60] = max(peaks_mb[second // 60], memory_mb(node.pid))
        assert flood.poll() is None

    print(f"\nthe node's memory in each minute: {peaks_mb} MB")  # noqa: T201  (for the manual)
    assert peaks_mb[9] == pytest.approx(peaks_mb[4], rel=0.1)
