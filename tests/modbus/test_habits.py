"""What real boxes and adapters do: the right value is billed, or none."""

import pytest

from charger_agent import DriverSilentError
from tests.modbus.rig import BoxRig
from tests.support.modbus.boxes import BOXES, WallbeBox
from tests.support.modbus.device import INPUT, TerminalBox, known_map, words_of
from tests.support.modbus.modbus_site import sell


class LateBox(BOXES["keba"]):
    """One answer in twenty takes longer than anybody waits, and comes all the same.

    All its values are read alike, so that one answer looks like the other.
    """

    def __init__(self, clock):
        super().__init__(clock)
        self.late = ([0.4] * 19 + [2.5]) * 50


def test_late_modbus_responses_are_not_mistaken_for_other_register_values(tmp_path):
    """Power is not taken for energy: what flowed is billed, if not in one session."""
    own = tmp_path / "keba.toml"
    own.write_text(known_map("keba").replace("pause_s = 0.5", "pause_s = 0"))
    bench = sell(str(own), LateBox, address="rtu://box:4196", wanted_wh=600, slice_wh=200)
    bench.check(risk_wh=200)


class HangingUpBox(BOXES["vestel"]):
    """It ends the connection after each answer."""

    closes = True


class SixteenBox(BOXES["bender"]):
    """It takes function 16 alone, as some do since an update."""

    def answer(self, unit, pdu):
        return bytes([0x86, 1]) if pdu[0] == 6 else super().answer(unit, pdu)


class ForgetfulBox(WallbeBox):
    """Its power is cut while a car charges: it is on again, with what its switches say."""

    def __init__(self, clock):
        super().__init__(clock)
        self.outlet.when_counted(100, self.begin)

    def begin(self):
        super().begin()


class PoorBox(BOXES["heidelberg"]):
    """It has no standby and no lock, and its limit can only be written."""

    def registers(self, table):
        return {at: word for at, word in super().registers(table).items() if at != 261}

    def write(self, table, address, value):
        if address in (258, 259):
            self.refuse()
        super().write(table, address, value)

    reads_gaps = False


@pytest.mark.parametrize(
    ("family", "box"),
    [
        ("heidelberg", PoorBox),
        ("vestel", HangingUpBox),
        ("bender", SixteenBox),
        ("wallbe", ForgetfulBox),
    ],
    ids=["lacks registers", "hangs up", "function 16", "forgets"],
)
def test_wallbox_quirks_do_not_end_the_sale(family, box):
    """A car gets all in one session, and pays it."""
    bench = sell(family, box, slice_wh=200)
    bench.check(risk_wh=50)
    assert len(bench.sold.ends) == 1


async def test_wallbox_charges_over_a_serial_line(tmp_path):
    """The same frames as behind an adapter, at a terminal, which has no parity."""
    own = tmp_path / "serial.toml"
    own.write_text(known_map("heidelberg").replace("[link]", '[link]\nparity = "N"'))
    async with BoxRig(str(own), BOXES["heidelberg"], serve=TerminalBox) as rig:
        await rig.charge(11_040, limit_w=5_520)
        assert 5_400 <= (await rig.driver.meter()).power_w <= 5_520


async def test_wallbox_whose_energy_register_is_all_ones_fails_to_open():
    """All bits set mean "no meter", not 42 950 000 kWh."""

    class NoMeter(WallbeBox):
        def values(self, table):
            shown = super().values(table)
            return shown | ({904: [0xFFFF, 0xFFFF]} if 904 in shown else {})

    rig = BoxRig("wallbe", NoMeter)
    await rig.fake.start()
    with pytest.raises(DriverSilentError, match="reports no energy"):
        await rig.driver.open()
    await rig.fake.stop()


def test_wallbox_with_a_fixed_6_a_fallback_sells_with_a_warning():
    """It gives 6 A without a controller, whatever fallback is written."""

    class SixAmps(BOXES["vestel"]):
        def write(self, table, address, value):
            super().write(table, address, 6 if address == 2000 else value)

    bench = sell("vestel", SixAmps, slice_wh=200)
    bench.check(risk_wh=50)
    assert "nothing stops the power if the agent fails" in str(bench.log)


def test_wallbox_controlled_by_another_program_still_bills_what_was_ordered():
    """That program writes 16 A again and again."""

    class Controlled(BOXES["bender"]):
        def write(self, table, address, value):
            super().write(table, address, 16)

    bench = sell("bender", Controlled, slice_wh=200)
    assert (bench.sold.wh, bench.sold.paid) == (300, bench.sold.billed)


OWN_IDS = {
    "adds one": lambda box, number: number + 1,  # kellerza/sunsynk issue 680
    "swaps bytes": lambda box, number: int.from_bytes(number.to_bytes(2), "little"),
    "counts": lambda box, number: len(box.asked) % 256,
    "always 1": lambda box, number: 1,
    "always 0": lambda box, number: 0,
}


@pytest.mark.parametrize("habit", OWN_IDS)
def test_sale_works_through_an_adapter_that_uses_its_own_transaction_ids(habit):
    class Adapter(BOXES["heidelberg"]):
        answer_id = OWN_IDS[habit]

    bench = sell("heidelberg", Adapter, slice_wh=200)
    bench.check(risk_wh=50)
    assert len(bench.sold.ends) == 1


def test_connection_to_a_vestel_wallbox_is_kept_after_a_lost_response():
    """It would refuse a new one until its watchdog has reacted (evcc-io/evcc, 5936)."""

    class OneConnection(BOXES["vestel"]):
        def answer(self, unit, pdu):
            answer = super().answer(unit, pdu)
            self.clients_max = 0
            return None if len(self.asked) % 40 == 0 else answer

    bench = sell("vestel", OneConnection, slice_wh=200)
    bench.check(risk_wh=50)
    assert len(bench.sold.ends) == 1


def test_wallbe_energy_split_over_two_registers_is_billed_correctly():
    """Kilowatt-hours are in 128, the rest is in 904 (evcc, `charger/wallbe.go`)."""

    class Split(WallbeBox):
        def values(self, table):
            whole_kwh, rest_wh = divmod(int(self.outlet.energy_wh), 1_000)
            if table == INPUT:
                return super().values(table) | {128: words_of("I", whole_kwh, low_first=True)}
            return {at: [rest_wh, 0] for at in super().values(table)}

    bench = sell("wallbe", Split, wanted_wh=600, slice_wh=200)
    bench.check(risk_wh=10)
    assert len(bench.sold.ends) == 1


def test_meter_with_other_serial_settings_than_its_shared_line_is_reported():
    """It shares the line of a wallbox, whose speed and parity apply."""
    meter = {"map": "eastron_sdm630", "unit": 2}
    bench = sell(
        "heidelberg", BOXES["heidelberg"], address="rtu://box:4196", meter=meter, limit_s=30
    )
    assert "unit 2): it is delivered with 9600 8N1, but" in str(bench.log)
    assert "uses 19200 8E1" in str(bench.log)
