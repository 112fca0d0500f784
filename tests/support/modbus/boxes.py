"""Wallboxes as other sources than the register maps describe them; each names its own."""

from tests.support.modbus.device import COILS, HOLDING, INPUT, ModbusBox, words_of
from tests.support.modbus.documented_boxes import AlfenEve, AmtronCompact, MeteredPhoenixController
from tests.support.modbus.vendor_boxes import (
    AbbTerra,
    BenderController,
    HeidelbergEnergyControl,
    KebaP30,
    OldBenderController,
)


def settings(*pairs):
    """Return holding registers and their values as defaults."""
    return tuple(((HOLDING, at), value) for at, value in pairs)


class PlainBox(ModbusBox):
    """A box that does what it was told last, for ever.

    A family says what its registers show; what can be written stands in `written`, by table.
    """

    defaults = ()
    """What can be written, and what that shows after a power cut."""

    def begin(self):
        self.written = dict(self.defaults)
        self.changed()

    def write(self, table, address, value):
        if (table, address) not in self.written:
            self.refuse()
        self.written[table, address] = value
        self.changed()

    def registers(self, table):
        shown = {
            address + at: word
            for address, words in self.values(table).items()
            for at, word in enumerate(words)
        }
        return shown | {at: value for (of, at), value in self.written.items() if of == table}

    def values(self, table):
        """Return the words of what can only be read, by the first address."""
        return {}

    def letter(self):
        """Return the car's state by IEC 61851."""
        if self.outlet.fault:
            return "E"
        if not self.outlet.is_plugged:
            return "A"
        return "C" if self.outlet.power_w else "B"


class WallbeBox(PlainBox):
    """Wallbe with its Phoenix controller, by nymea (`phoenixconnect`): numbers begin low."""

    unit = 255
    defaults = (((HOLDING, 528), 160), ((COILS, 400), 1))
    step_a = 0.1

    def changed(self):
        self.offer(self.written[HOLDING, 528] * self.step_a * self.written[COILS, 400])

    def values(self, table):
        outlet = self.outlet
        if table == INPUT:
            return {
                100: [ord(self.letter())],
                107: [0],
                120: words_of("i", outlet.power_w, low_first=True),
            }
        if table == HOLDING:
            return {904: words_of("I", int(outlet.energy_wh), low_first=True)}
        return {}


class EvCcBox(WallbeBox):
    """Phoenix EV-CC, by evcc (`charger/phoenix-ev-eth.go`): the same in whole amperes."""

    defaults = (((HOLDING, 528), 16), ((COILS, 400), 1))
    step_a = 1


class AliveBox(PlainBox):
    """Boxes that want a sign of life in 6000, and forget their limit without one."""

    unit = 255
    defaults = settings((2000, 6), (2002, 20), (5004, 0), (6000, 0))
    fed = None

    def begin(self):
        self.is_left = False
        super().begin()

    def write(self, table, address, value):
        super().write(table, address, value)
        if address == 6000:
            self.written[HOLDING, 6000] = 0
            self.is_left = False
            if self.fed is not None:
                self.fed.cancel()
            self.fed = self.outlet.after(self.written[HOLDING, 2002], self._leave)
        self.changed()

    def _leave(self):
        self.is_left = True
        self.written[HOLDING, 5004] = 0
        self.changed()

    def changed(self):
        self.offer(self.written[HOLDING, 2000 if self.is_left else 5004])


class UniteBox(AliveBox):
    """Webasto Unite, by OpenEMS (`evcs.webasto.unite`): input registers, no reads with gaps."""

    reads_gaps = False

    def values(self, table):
        if table != INPUT:
            return {}
        letter = self.letter()
        return {
            1000: [{"E": 8, "C": 2, "B": 1, "A": 0}[letter]],
            1001: [int(letter == "C")],
            1004: [2 if self.outlet.is_plugged else 0],
            1020: words_of("I", self.outlet.power_w),
            1036: words_of("I", int(self.outlet.energy_wh / 100)),
            1502: words_of("I", int(self.outlet.session_wh)),
        }


class NextBox(AliveBox):
    """Webasto Next, by nymea (`webasto-next`): holding registers."""

    free = 0
    """What it shows without a car."""

    def values(self, table):
        state = {"E": 7, "C": 3, "B": 4, "A": self.free}[self.letter()]
        return {
            1000: [state, int(state == 3), 1],
            1020: words_of("I", self.outlet.power_w),
            1036: words_of("I", int(self.outlet.energy_wh)),
        }


class ReservedNextBox(NextBox):
    """The same while it is reserved, by OpenEMS (`evcs.webasto.next`)."""

    free = 8


class XtraBox(PlainBox):
    """Mennekes Amtron Xtra, by nymea (`amtron-hcc3`): it counts each session from 0."""

    unit = 255
    defaults = (((HOLDING, 1024), 16),)

    def changed(self):
        self.offer(self.written[HOLDING, 1024])

    def write(self, table, address, value):
        if not 1 <= value <= 5:  # It takes them and does nothing.
            super().write(table, address, value)

    def values(self, table):
        if table != INPUT:
            return {}
        return {
            770: [{"E": 1, "A": 1, "B": 4, "C": 6}[self.letter()]],
            773: [{"E": 6, "A": 0, "B": 4, "C": 3}[self.letter()]],
            781: words_of("I", int(self.outlet.session_wh), low_first=True),
            783: words_of("I", self.outlet.power_w, low_first=True),
        }


class EvlinkProBox(PlainBox):
    """Schneider EVlink Pro AC, by evcc (`charger/schneider-v3.go`).

    Its set point reads 99 without a charge, by Schneider's table as quoted in evcc's issue 8208.
    """

    unit = 255
    defaults = settings((4004, 32), (4000, 0))

    def changed(self):
        self.offer(self.written[HOLDING, 4004])

    def registers(self, table):
        shows_99 = table == HOLDING and self.letter() != "C"
        return super().registers(table) | ({4004: 99} if shows_99 else {})

    def values(self, table):
        return {
            1: [{"A": 2, "B": 4, "C": 8, "E": 10}[self.letter()]],
            3059: words_of("f", self.outlet.power_w / 1_000, low_first=True),
            3203: words_of("Q", int(self.outlet.energy_wh), low_first=True),
        }


BOXES = {
    "heidelberg": HeidelbergEnergyControl,
    "wallbe": WallbeBox,
    "phoenix_ev_cc": EvCcBox,
    "phoenix_em_cp": MeteredPhoenixController,
    "alfen": AlfenEve,
    "bender": BenderController,
    "bender_5_14": OldBenderController,
    "keba": KebaP30,
    "vestel": UniteBox,
    "webasto_next": NextBox,
    "mennekes_xtra": XtraBox,
    "mennekes_compact": AmtronCompact,
    "abb_terra": AbbTerra,
    "schneider_pro_ac": EvlinkProBox,
}
"""The emulated box of each register map."""
