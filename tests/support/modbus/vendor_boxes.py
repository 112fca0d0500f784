"""Emulated wallboxes from vendors' documents and other open firmware, without a look at our maps.

Register maps and the emulators in `boxes.py` have one author, so they can share a mistake. The
boxes here were written before their author had read a map; each class names its sources.
"""

from umodbus.exceptions import IllegalDataValueError, IllegalFunctionError

from tests.support.modbus.device import COILS, HOLDING, INPUT, VOLTS, ModbusBox, words_of

NO_METER = 0xFFFF_FFFF
"""What a Bender shows in place of a value that its meter does not measure."""


def doubles(values):
    """Return 32-bit values in two registers each, high word first, by their first address."""
    words = {}
    for address, value in values.items():
        words[address], words[address + 1] = words_of("I", value)
    return words


class VendorBox(ModbusBox):
    """A box whose limit dies some time after the last request."""

    silence_s = 0.0
    """After so long without a request it charges at its safe current; 0: never. [s]"""

    def begin(self):
        self.is_silent = False
        self.timer = None

    def heard(self):
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
        if self.silence_s:
            self.timer = self.outlet.after(self.silence_s, self.fall_silent)

    def fall_silent(self):
        """Fall back to the safe current."""
        self.is_silent = True
        self.changed()

    @property
    def amps(self):
        """What flows on each phase. [A]"""
        return self.outlet.power_w / VOLTS / self.phases


class HeidelbergEnergyControl(VendorBox):
    """Heidelberg Energy Control, today Amperfied.

    Registers, units and defaults: the vendor's table as printed in the manual of the Walther-Werke
    basicEVO PRO, an Energy Control under another name, page 17. States: OpenEMS,
    `io.openems.edge.evse.chargepoint.heidelberg`. Registers that are written one at a time: wbec,
    `src/mbComm.cpp`. After a watchdog's time-out the box shows state F for ten seconds more, then
    goes on with the old current: measurements in evcc's pull request 2287. The register of energy
    falls back at a power cut: wbec's issue 42. It sleeps without a car unless told not to; how soon
    is nowhere said.
    """

    sleep_s = 600.0
    """How long after the last request it sleeps, if no car is there. [s]"""
    recovery_s = 10.0
    """How long it shows a time-out after the next request. [s]"""

    def begin(self):
        super().begin()
        self.written = {257: 15_000, 258: 0, 259: 1, 260: 0, 261: 0, 262: 0}
        self.heard_s = None
        self.recovery = None
        self.changed()

    @property
    def silence_s(self):
        return self.written[257] / 1_000

    def answer(self, unit, pdu):
        asleep = (
            self.written[258] != 4
            and not self.outlet.is_plugged
            and self.heard_s is not None
            and self.outlet._clock.story_s() - self.heard_s > self.sleep_s
        )
        return None if asleep else super().answer(unit, pdu)

    def heard(self):
        super().heard()
        self.heard_s = self.outlet._clock.story_s()
        if self.is_silent and self.recovery is None:
            self.recovery = self.outlet.after(self.recovery_s, self.recover)

    def recover(self):
        """Go on with the current of before."""
        self.is_silent, self.recovery = False, None
        self.changed()

    def changed(self):
        tenths = self.written[262] if self.is_silent else self.written[261]
        self.offer(tenths / 10 if tenths >= 60 and self.written[259] else 0)

    def state(self):
        """Return the charging state, from 2, A1, to 10, F."""
        if self.outlet.fault:
            return 9
        if self.is_silent and self.written[262] < 60:
            return 10
        allows = self.outlet.is_closed
        if not self.outlet.is_plugged:
            return 3 if allows else 2
        wants = self.outlet._demand_w > 0
        return 4 + 2 * wants + allows

    def registers(self, table):
        if table == HOLDING:
            return dict(self.written)
        if table != INPUT:
            raise IllegalFunctionError
        tenths, energy_wh = round(self.amps * 10), int(self.outlet.energy_wh)
        return {
            4: 0x108,
            5: self.state(),
            6: tenths,
            7: tenths,
            8: tenths,
            9: 325,
            10: VOLTS,
            11: VOLTS,
            12: VOLTS,
            13: 1,
            14: self.outlet.power_w,
            **doubles({15: energy_wh - 1_234_567, 17: energy_wh}),
            100: 16,
            101: 6,
        }

    def write(self, table, address, value):
        if table != HOLDING or address not in self.written:
            self.refuse()
        if address in (261, 262) and not (value == 0 or 60 <= value <= 160):
            raise IllegalDataValueError
        self.written[address] = value
        self.changed()


class BenderController(VendorBox):
    """Bender CC612 and CC613 from firmware 5.22, as in Mennekes Amtron Professional.

    Registers: OpenEMS, `io.openems.edge.evse.chargepoint.bender` and `…mennekes`, and the Bender
    table of Tinkerforge's WARP charger, `software/src/modules/modbus_tcp/modbus_tcp.cpp`. That
    any unit id is answered and gaps are read as 0: Bender's own page on its Modbus API, revision
    0.14. Seen on a real box of firmware 5.33: only functions 3, 6 and 16; after 30 s without a
    request 0 A flow, and the next one brings the old limit back. That the safe current and its time
    can be written: Mennekes' "ECU-BRx and ECU-BBx Modbus TCP Server Specification" 1.07.
    """

    silence_s = 30
    safe_a = 0

    def begin(self):
        super().begin()
        self.limit_a, self.available = 16, 0
        self.changed()

    def answer(self, unit, pdu):
        return super().answer(self.unit, pdu)

    def heard(self):
        super().heard()
        if self.is_silent:
            self.is_silent = False
            self.changed()

    def changed(self):
        amps = self.safe_a if self.is_silent else self.limit_a
        self.offer(0 if self.available else amps)

    def vehicle(self):
        """Return the state of the vehicle, from 1, A, to 5, E."""
        if self.outlet.fault:
            return 5
        if not self.outlet.is_plugged:
            return 1
        return 3 if self.outlet.is_closed and self.outlet._demand_w else 2

    def registers(self, table):
        if table != HOLDING:
            raise IllegalFunctionError
        vehicle = self.vehicle()
        power_w, milliamps = self.outlet.power_w // 3, round(self.amps * 1_000)
        session_wh = int(self.outlet.session_wh)
        return {
            **doubles({100: 0x352E3333, 120: 0x302E3134}),
            104: {1: 0, 5: 4}.get(vehicle, 1),
            122: vehicle,
            124: self.available,
            131: self.safe_a,
            132: self.silence_s,
            134: 16,
            **doubles({200: int(self.outlet.energy_wh), 202: NO_METER, 204: NO_METER}),
            **doubles({206: power_w, 208: power_w, 210: power_w}),
            **doubles({212: milliamps, 214: milliamps, 216: milliamps}),
            705: session_wh & 0xFFFF,
            706: self.limit_a if self.outlet.is_closed else 0,
            712: 6,
            715: 16,
            **doubles({716: session_wh}),
            1000: self.limit_a,
            **self.totals(),
        }

    def totals(self):
        """Return the meter's sums over all phases."""
        return doubles({218: int(self.outlet.energy_wh), 220: self.outlet.power_w})

    def write(self, table, address, value):
        if table != HOLDING:
            raise IllegalFunctionError
        if address == 1000 and value <= 32:
            self.limit_a = value
        elif address == 124 and value <= 1:
            self.available = value
        elif address == 131 and value <= 32:
            self.safe_a = value
        elif address == 132 and value:
            self.silence_s = value
        elif address in (124, 131, 132, 1000):
            raise IllegalDataValueError
        else:
            self.refuse()
        self.changed()


class OldBenderController(BenderController):
    """The same before firmware 5.22: it has no sums, and its meter counts all in the first phase.

    So says Mennekes' "ECU-BRx and ECU-BBx Modbus TCP Server Specification" 1.07, as quoted by Home
    Assistant's integrations of Amtron boxes.
    """

    def totals(self):
        return {}


class KebaP30(VendorBox):
    """KEBA KeContact P30, c-series.

    Registers: KEBA's "P30 Modbus TCP Programmers Guide" 1.02, and OpenEMS,
    `io.openems.edge.evse.chargepoint.keba`. Energy in tenths of a watt-hour, though the guide says
    watt-hours: openWB, `modules/keballlp1/info.py`, and the KEBA table of Tinkerforge's WARP
    charger, which also has the registers of the fail-safe. The guide on the fail-safe, for UDP: off
    until told otherwise, from 10 to 600 s; afterwards the current and the permission must be
    written again.
    """

    unit = 255
    reads_gaps = False
    clients_max = 1

    def begin(self):
        super().begin()
        self.limit_ma, self.enabled = 16_000, 1
        self.safe_ma = self.safe_s = 0
        self.changed()

    @property
    def silence_s(self):
        return self.safe_s

    def heard(self):
        """Take no read for a sign of life: only what is written is one."""

    def changed(self):
        amps = self.safe_ma if self.is_silent else self.limit_ma * self.enabled
        self.offer(amps / 1_000)

    def state(self):
        """Return the charging state, from 1, not ready, to 5, suspended."""
        if self.outlet.fault:
            return 4
        if not self.outlet.is_plugged:
            return 1
        if not self.outlet.is_closed:
            return 5
        return 3 if self.outlet._demand_w else 2

    def registers(self, table):
        if table != HOLDING:
            raise IllegalFunctionError
        milliamps = round(self.amps * 1_000)
        return doubles(
            {
                1000: self.state(),
                1004: 7 if self.outlet.is_plugged else 3,
                1006: 0x40000 if self.outlet.fault else 0,
                1008: milliamps,
                1010: milliamps,
                1012: milliamps,
                1014: 18_416_854,
                1016: 304_111,
                1018: 0x30A2000,
                1020: self.outlet.power_w * 1_000,
                1036: int(self.outlet.energy_wh * 10),
                1040: VOLTS,
                1042: VOLTS,
                1044: VOLTS,
                1046: 1_000,
                1100: self.limit_ma,
                1110: 16_000,
                1502: int(self.outlet.session_wh * 10),
                1600: self.safe_ma,
                1602: self.safe_s,
            }
        )

    def write(self, table, address, value):
        if table != HOLDING:
            raise IllegalFunctionError
        if address == 5004 and 6_000 <= value <= 63_000:
            self.limit_ma = value
        elif address == 5014 and value <= 1:
            self.enabled = value
        elif address == 5016 and (value == 0 or 6_000 <= value <= 63_000):
            self.safe_ma = value
        elif address == 5018 and (value == 0 or 10 <= value <= 600):
            self.safe_s = value
        elif address in (5004, 5014, 5016, 5018):
            raise IllegalDataValueError
        elif address not in (5010, 5012, 5020):
            self.refuse()
        self.is_silent = False
        super().heard()
        self.changed()


class AbbTerra(VendorBox):
    """ABB Terra AC, by ABB's "Terra AC Charger Modbus Communication" 1.11.

    Its settings are written at one address and read at another. A paused box shows state 5, in
    which only the cable's register tells whether a car is there: evcc, `charger/abb.go`.
    """

    def begin(self):
        super().begin()
        self.written = {0x4100: 0, 0x4101: 16_000, 0x4106: 60, 0x4109: 16}
        self.changed()

    @property
    def silence_s(self):
        return self.written[0x4106]

    def heard(self):
        super().heard()
        if self.is_silent:
            self.is_silent = False
            self.changed()

    def changed(self):
        self.offer(self.written[0x4109] if self.is_silent else self.written[0x4101] / 1_000)

    def registers(self, table):
        if table != HOLDING:
            raise IllegalFunctionError
        outlet = self.outlet
        state = (0x84 if outlet.power_w else 5) if outlet.is_plugged else 0
        milliamps = round(self.amps * 1_000)
        return {0x4020: self.written[0x4106], 0x4024: self.written[0x4109]} | doubles(
            {
                0x4008: 0x0400 if outlet.fault else 0,
                0x400A: 0x111 if outlet.is_plugged else 1,
                0x400C: state << 8,
                **dict.fromkeys((0x4010, 0x4012, 0x4014)[: self.phases], milliamps),
                0x401C: outlet.power_w,
                0x401E: int(outlet.session_wh),
                0x4022: self.written[0x4101],
            }
        )

    def write(self, table, address, value):
        if table != HOLDING or address not in self.written:
            self.refuse()
        self.written[address] = value
        self.changed()


class PhoenixController(ModbusBox):
    """Phoenix Contact EM-CP-PP-ETH, as in Walli and older Wallbe boxes; DIP switch 10 is on.

    Registers, unit id and the switch: SmartApplianceEnabler, `run/evcharger-templates.json` and
    `doc/PhoenixContactEMCPPPETH_EN.md`. It has no meter of its own here, because no source but evcc
    says where one is read. It keeps what it was told for ever.
    """

    unit = 180

    def begin(self):
        self.limit_a, self.enabled = 16, 0
        self.changed()

    def changed(self):
        self.offer(self.limit_a * self.enabled)

    def registers(self, table):
        if table == COILS:
            return {400: self.enabled}
        if table == HOLDING:
            return {300: self.limit_a}
        if self.outlet.fault:
            return {100: ord("E")}
        if not self.outlet.is_plugged:
            return {100: ord("A")}
        return {100: ord("C" if self.outlet.is_closed and self.outlet._demand_w else "B")}

    def write(self, table, address, value):
        if (table, address) == (COILS, 400):
            self.enabled = int(bool(value))
        elif (table, address) == (HOLDING, 300):
            if not 6 <= value <= 80:
                raise IllegalDataValueError
            self.limit_a = value
        else:
            self.refuse()
        self.changed()
