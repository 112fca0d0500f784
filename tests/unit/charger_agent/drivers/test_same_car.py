"""A car's count continues after what may have been a reboot."""

from types import SimpleNamespace

import pytest

from charger_agent.drivers.agent_ports import MemoryNotes
from charger_agent.drivers.same_car import SameCar


@pytest.mark.parametrize(
    ("booted_s", "gap_s", "device_wh"),
    [(30, 60, 5_000), (-30, 60, None)],
    ids=["a reboot", "no reboot"],
)
async def test_session_energy_continues_after_a_counter_reset_only_if_the_device_rebooted(
    booted_s, gap_s, device_wh
):
    now_us = seen_us = 1_800_000_000_000_000
    car = SameCar("1", MemoryNotes(), SimpleNamespace(now_us=lambda: now_us))
    await car.device_wh(5_000, total_wh=90_000, step_wh=1, is_on=True)

    car.see_boot(seen_us + booted_s * 10**6)
    now_us += int(gap_s * 10**6)
    assert await car.device_wh(0, total_wh=90_000, step_wh=1, is_on=False) == device_wh
