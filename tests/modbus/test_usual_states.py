"""What a wallbox usually shows is no fault: its outlet sells without anybody's help."""

import asyncio
import struct

import pytest

from charger_agent import ConnectionState
from charger_agent.drivers.modbus.register_map import ChargerMap
from tangleway.devices.modbus import load_map
from tests.modbus.rig import BoxRig
from tests.support.chargers.mqtt_site import plug_in
from tests.support.modbus.boxes import BOXES, ReservedNextBox
from tests.support.modbus.device import HOLDING, INPUT
from tests.support.modbus.documented_boxes import FALLBACK, RELEASE, AlfenEve, AmtronCompact
from tests.support.modbus.modbus_site import sell

SILENT_S = 20.0
"""Longer than a Mennekes Compact waits for a heartbeat. [s]"""

BUYS_S = 100.0
"""When a car buys at an outlet where something has happened before. [s]"""


async def restart_box(bench):
    """Switch the wallbox off and on."""
    await bench.do("cut")
    await bench.clock.sleep(SILENT_S)
    await bench.do("reboot")


async def restart_box_at_once(bench):
    """Let the wallbox start again so quickly that no request fails."""
    await bench.do("reboot")


async def restart_agent(bench):
    """Cut the power of the site's computer."""
    await bench.site.crash()
    await bench.clock.sleep(SILENT_S)
    bench.site.start()


async def lose_network(bench):
    """Pull the network cable, and plug it in again."""
    await bench.do("cut")
    await bench.clock.sleep(SILENT_S)
    await bench.do("join")


EVENTS = (restart_box, restart_box_at_once, restart_agent, lose_network)


@pytest.mark.parametrize(
    ("family", "box"),
    [
        ("alfen", AlfenEve),
        ("mennekes_compact", AmtronCompact),
        ("webasto_next", ReservedNextBox),
    ],
)
def test_buying_before_plugging_in_works_at_each_wallbox(family, box):
    """The free outlet is in service."""

    async def plug_in_late(bench):
        assert await bench.until(lambda: bench.backend.site.outlets["odd"].dialogue)
        await bench.clock.sleep(20)
        await bench.plug()

    bench = sell(family, box, plug_in_late, slice_wh=200)
    bench.check()
    assert len(bench.sold.ends) == 1


@pytest.mark.parametrize("event", EVENTS)
def test_idle_amtron_compact_sells_again_after_a_restart_or_outage(event):
    """A car that has bought nothing gets nothing meanwhile."""

    async def scenario(bench):
        await plug_in(bench)
        await event(bench)
        await bench.clock.sleep(BUYS_S - SILENT_S - 10)
        assert bench.delivered_wh == 0

    bench = sell("mennekes_compact", AmtronCompact, scenario, cars=(BUYS_S,), slice_wh=150)
    bench.check()
    assert len(bench.sold.ends) == 1


@pytest.mark.parametrize("event", EVENTS)
def test_charging_amtron_compact_resumes_after_a_restart_or_outage(event):
    """The car gets the rest of its order."""

    async def scenario(bench):
        await plug_in(bench)
        await bench.flowed(100)
        await event(bench)

    bench = sell(
        "mennekes_compact", AmtronCompact, scenario, wanted_wh=600, slice_wh=150, limit_s=600
    )
    bench.check()


def test_amtron_compact_pauses_if_the_agent_crashes():
    """Its own setting was to go on with the last current."""
    left_w = []

    async def crash(bench):
        await plug_in(bench)
        await bench.flowed(100)
        await bench.site.crash()
        left_w.append(bench.charger.outlet.power_w)
        await bench.clock.sleep(AmtronCompact.heartbeat_s)
        left_w.append(bench.charger.outlet.power_w)
        bench.site.start()

    sell("mennekes_compact", AmtronCompact, crash, slice_wh=150, limit_s=600).check()
    assert left_w[0] > 0
    assert left_w[1] == 0


def test_persistent_fallback_setting_is_not_rewritten_on_each_reconnect():
    """A connection that is often lost does not wear out the memory of the wallbox."""
    written = []

    class Compact(AmtronCompact):
        def write(self, table, address, value):
            written.append(address)
            super().write(table, address, value)

    async def lose_often(bench):
        for _ in range(5):
            await lose_network(bench)
            await bench.clock.sleep(SILENT_S)

    sell("mennekes_compact", Compact, lose_often, cars=(BUYS_S * 3,), limit_s=BUYS_S * 2)
    assert written.count(RELEASE) > 5
    assert written.count(FALLBACK) == 1


def test_older_amtron_compact_without_a_fallback_register_sells_with_a_warning():

    class OlderCompact(AmtronCompact):
        reads_gaps = False

        def registers(self, table):
            return {at: word for at, word in super().registers(table).items() if at != FALLBACK}

        def write(self, table, address, value):
            if address == FALLBACK:
                self.refuse()
            super().write(table, address, value)

    bench = sell("mennekes_compact", OlderCompact, slice_wh=150)
    bench.check()
    assert "nothing stops the power if the agent fails" in str(bench.log)


def test_faulty_amtron_compact_sells_nothing_and_logs_the_fault():
    """Its fault has the same state as a missing heartbeat, but stays."""

    async def break_down(bench):
        await bench.do("fault")
        await asyncio.Event().wait()

    bench = sell("mennekes_compact", AmtronCompact, break_down, cars=(BUYS_S,), limit_s=BUYS_S + 50)
    assert not bench.sold.wh
    assert "has a fault" in str(bench.log)


@pytest.mark.parametrize("family", BOXES)
async def test_idle_power_reading_of_minus_two_watts_counts_as_zero(family):
    """Meters are not exact at 0, and some registers have no sign."""
    [*_, power] = load_map(family, ChargerMap, package="charger_agent.drivers.modbus").power
    kind = {"u16": "h", "u32": "i", "i32": "i", "f32": "f"}[power.type]
    words = struct.unpack(f">{power.count}H", struct.pack(f">{kind}", -2))
    shown = dict(enumerate(words[::-1] if power.low_first else words, power.at))

    class Inexact(BOXES[family]):
        def registers(self, table):
            of = {"holding": HOLDING, "input": INPUT}[power.table]
            is_idle = table == of and not self.outlet.power_w
            return super().registers(table) | (shown if is_idle else {})

    async with BoxRig(family, Inexact) as rig:
        assert (await rig.driver.meter()).power_w == 0
        await rig.plug_in(11_040)
        await rig.wait(rig.driver.budget.read_s)
        assert (await rig.driver.status()).connection is ConnectionState.CONNECTED


@pytest.mark.parametrize("event", [restart_box, lose_network])
def test_amtron_compact_that_recovers_only_when_enabled_does_so_without_free_energy(event):
    """No source says that "off" ends its state 6, and evcc writes "on"."""

    class NeedsRelease(AmtronCompact):
        def write(self, table, address, value):
            was_lost = self.is_lost
            super().write(table, address, value)
            self.is_lost |= was_lost and not self.release
            self.changed()

    async def scenario(bench):
        await plug_in(bench)
        await event(bench)
        await bench.clock.sleep(BUYS_S - SILENT_S - 10)
        assert bench.delivered_wh == 0
        assert bench.charger.box.release == 0

    sell("mennekes_compact", NeedsRelease, scenario, cars=(BUYS_S,), slice_wh=150).check()
