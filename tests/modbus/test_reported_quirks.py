"""Wallboxes and meters sell as their makers' documents and their users' reports describe them."""

from itertools import pairwise

import pytest

from charger_agent import ConnectionState
from charger_agent.drivers import LimitExpiry
from tests.modbus.rig import BoxRig
from tests.support.chargers.mqtt_site import plug_in
from tests.support.modbus.boxes import EvCcBox, WallbeBox
from tests.support.modbus.device import INPUT, ModbusBox, known_map, words_of
from tests.support.modbus.documented_boxes import AlfenEve, placed
from tests.support.modbus.modbus_site import sell
from tests.support.modbus.vendor_boxes import AbbTerra, BenderController, KebaP30


async def test_empty_alfen_ahp_that_shows_a1_is_available():
    async with BoxRig("alfen", type("Ahp", (AlfenEve,), {"free": "A1"})) as rig:
        assert (await rig.driver.status()).connection is ConnectionState.AVAILABLE


@pytest.mark.parametrize("family", ["bender", "bender_5_14"])
async def test_bender_fault_that_only_its_ocpp_status_shows_is_a_fault(family):
    class Tripped(BenderController):
        def registers(self, table):
            return super().registers(table) | {104: 4}

    async with BoxRig(family, Tripped) as rig:
        assert (await rig.driver.status()).connection is ConnectionState.FAULTED


@pytest.mark.parametrize(
    ("family", "box"),
    [("bender", type("Unsafe", (BenderController,), {"safe_a": 16})), ("abb_terra", AbbTerra)],
)
def test_wallbox_whose_safe_current_was_16_amperes_stops_when_the_site_crashes(family, box):
    left_w = []

    async def crash(bench):
        await plug_in(bench)
        await bench.flowed(100)
        await bench.site.crash()
        await bench.clock.sleep(31)
        left_w.append(bench.charger.outlet.power_w)
        bench.site.start()

    sell(family, box, crash, wanted_wh=600, slice_wh=0)
    assert left_w == [0]


@pytest.mark.parametrize("refused", [131, 132])
async def test_bender_that_refuses_its_fail_safe_opens_without_promising_one(refused):
    class Older(BenderController):
        safe_a = 16

        def write(self, table, address, value):
            return self.refuse() if address == refused else super().write(table, address, value)

    async with BoxRig("bender", Older) as rig:
        assert rig.driver.fail_safe.dies_by is LimitExpiry.AGENT


@pytest.mark.parametrize(("family", "box"), [("wallbe", EvCcBox), ("phoenix_ev_cc", WallbeBox)])
def test_limit_holds_whether_the_firmware_counts_whole_amperes_or_tenths(family, box):
    powers_w = []

    async def measure(bench):
        await plug_in(bench)
        await bench.flowed(100)
        powers_w.append(bench.charger.outlet.power_w)

    sell(family, box, measure, site_w=5_520, slice_wh=200).check()
    assert powers_w == [5_520]


def test_reset_of_an_em24s_partial_counter_does_not_disturb_a_sale():
    class Em24(ModbusBox):
        """By Victron's driver: 0x3E is the total, and 0x42 a partial counter."""

        def __init__(self, outlet):
            super().__init__(outlet._clock)
            self.outlet = outlet
            self.reset_at_wh = outlet.energy_wh + 450

        def registers(self, table):
            total_wh = self.outlet.energy_wh
            values = {
                0x28: self.outlet.power_w * 10,
                0x3E: total_wh // 100,
                0x42: total_wh % self.reset_at_wh // 100,
            }
            words = {at: words_of("i", int(it), low_first=True) for at, it in values.items()}
            return placed(words) if table == INPUT else {}

    meter = {"map": "carlo_gavazzi_em24", "address": "rtu://meter:4196"}
    bench = sell("wallbe", WallbeBox, beside=Em24, meter=meter, wanted_wh=1_000, slice_wh=0)
    assert bench.sold.wh == 1_000
    assert bench.delivered_wh < 1_150


def test_keba_that_an_app_has_enabled_is_switched_off_again():
    powers_w = []

    async def enable_by_app(bench):
        await bench.clock.sleep(40)
        bench.charger.box.enabled = 1
        bench.charger.box.changed()
        await bench.plug()
        for _ in range(2):
            powers_w.append(bench.charger.outlet.power_w)
            await bench.clock.sleep(90)

    sell("keba", KebaP30, enable_by_app, cars=(900,), limit_s=240)
    assert powers_w == [11_040, 0]


@pytest.mark.parametrize(("code", "shown"), [(0x0400, "1024"), (0xFFFF_FFFF, "0xFFFFFFFF")])
async def test_any_error_code_but_zero_is_a_fault_wherever_the_map_lists_it(tmp_path, code, shown):
    error = '[[states]]\nat = 0x4008\ntype = "u32"\nfaulted_unless = [0]\n'
    (tmp_path / "own.toml").write_text(known_map("abb_terra").replace(error, "") + error)

    class Faulty(AbbTerra):
        def registers(self, table):
            return super().registers(table) | placed({0x4008: words_of("I", code)})

    async with BoxRig(str(tmp_path / "own.toml"), Faulty) as rig:
        assert (await rig.driver.status()).fault == f"it reports error {shown}"


async def test_lost_limit_is_noticed_at_its_read_address_and_written_again():
    async with BoxRig("abb_terra", AbbTerra) as rig:
        rig.box.written[0x4101] = 16_000
        await rig.wait(rig.driver.budget.read_s)
        await rig.driver.status()
        assert rig.box.written[0x4101] == 0


def test_repeated_values_never_keep_an_idle_keba_from_being_read():
    """A KEBA needs five seconds between two writes."""
    box = sell("keba", KebaP30, cars=(900,), limit_s=300).charger.box
    # The site's start and its stop write several values in a row.
    times_s = [at_s for at_s, _ in box.asked if 30 < at_s < 300]
    assert max(after - before for before, after in pairwise(times_s)) < 4
