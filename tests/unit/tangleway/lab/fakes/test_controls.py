"""What a person types to a fake does what it says, or is answered with what may be typed."""

from collections.abc import AsyncIterator

import pytest

from tangleway.lab.fakes import (
    Control,
    FakeOptionError,
    OutletPhysics,
    charger_controls,
    obey,
    obey_lines,
    usage,
)
from tests.support.bench_clock import BenchClock


class Bench:
    """An outlet with its controls, and what they have told."""

    def __init__(self) -> None:
        self.outlet = OutletPhysics(BenchClock(), rated_w=11_000)
        self.changes = 0
        self.links: list[bool] = []
        self.controls: dict[str, Control] = charger_controls(
            self.outlet, changed=self._change, link=self.links.append
        )

    def _change(self) -> None:
        self.changes += 1


async def test_plug_and_unplug_commands_change_the_simulated_car() -> None:
    bench = Bench()
    bench.outlet.switch(on=True)
    await obey("plug 3000", bench.controls)
    assert bench.outlet.power_w == 3_000
    await obey("  plug  ", bench.controls)
    assert bench.outlet.power_w == 11_000
    await obey("plug 5000 0", bench.controls)
    assert bench.outlet.power_w == 0
    await obey("unplug", bench.controls)
    assert not bench.outlet.is_plugged
    assert bench.changes == 4


async def test_fault_and_repair_commands_set_and_clear_the_fault() -> None:
    bench = Bench()
    await obey("fault relay welded", bench.controls)
    assert bench.outlet.fault == "relay welded"
    await obey("repair", bench.controls)
    assert bench.outlet.fault == ""
    await obey("fault", bench.controls)
    assert bench.outlet.fault


async def test_cut_and_join_commands_disconnect_and_reconnect_the_fake() -> None:
    bench = Bench()
    await obey("cut", bench.controls)
    await obey("join", bench.controls)
    assert bench.links == [False, True]


@pytest.mark.parametrize("line", ["plug much", "plug -1", "unplug now", "explode", "plug ²"])
async def test_invalid_command_is_refused_and_changes_nothing(line: str) -> None:
    bench = Bench()
    with pytest.raises(FakeOptionError):
        await obey(line, bench.controls)
    assert (bench.changes, bench.outlet.is_plugged, bench.links) == (0, False, [])


async def test_invalid_command_is_reported_and_the_next_line_is_executed() -> None:
    bench, reported = Bench(), list[str]()

    async def lines() -> AsyncIterator[str]:
        for line in ("", "explode", "plug 1000"):
            yield line

    await obey_lines(lines(), bench.controls, reported.append)
    assert bench.outlet.is_plugged
    assert reported == [f"'explode' is not a command: type {usage(bench.controls)}"]
