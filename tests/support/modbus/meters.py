"""Meters with Modbus, for each included register map."""

from tests.support.modbus.device import HOLDING, INPUT, ModbusBox, words_of
from tests.support.modbus.documented_boxes import placed

INTEGERS = {
    "W": (18, "h"),
    "WphA": (19, "h"),
    "WphB": (20, "h"),
    "WphC": (21, "h"),
    "W_SF": (22, "h"),
    "TotWhExp": (38, "I"),
    "TotWhImp": (46, "I"),
    "TotWh_SF": (54, "h"),
}
FLOATS = {
    "W": (28, "f"),
    "WphA": (30, "f"),
    "WphB": (32, "f"),
    "WphC": (34, "f"),
    "TotWhExp": (60, "f"),
    "TotWhImp": (68, "f"),
}
MISSING = {"h": -0x8000, "I": 0, "f": float("nan")}
"""What a device shows for points that it does not implement."""


class SunSpecMeter(ModbusBox):
    """An inverter with a meter, which refuses registers outside its models.

    The models' lengths and points are those of https://github.com/sunspec/models, the values for
    points that are not implemented those of https://github.com/sunspec/pysunspec2.
    """

    reads_gaps = False

    def __init__(self, clock, *, start=40_000, model=203, **points):
        super().__init__(clock)
        self.start, self.model, self.points = start, model, points

    def registers(self, table):
        if table != HOLDING:
            return {}
        known, length = (FLOATS, 124) if self.model > 210 else (INTEGERS, 105)
        meter = [self.model, length, *[0] * length]
        for name, (at, kind) in known.items():
            words = words_of(kind, self.points.get(name, MISSING[kind]))
            meter[at : at + len(words)] = words
        common, inverter = [1, 66, *[0] * 66], [103, 50, *[0] * 50]
        words = [*b"SunS"]
        marker = [words[0] << 8 | words[1], words[2] << 8 | words[3]]
        return dict(enumerate([*marker, *common, *inverter, *meter, 0xFFFF, 0], self.start))


class Em24(ModbusBox):
    """By mbmd (`carlogavazzi-em24.go` and `carlogavazzi-em24_e1.go`): tenths of watts."""

    def __init__(self, clock, phases_w, total_w):
        super().__init__(clock)
        self._powers_w = dict(zip((0x12, 0x14, 0x16, 0x28), (*phases_w, total_w), strict=True))

    def registers(self, table):
        words = {at: words_of("i", 10 * w, low_first=True) for at, w in self._powers_w.items()}
        return placed(words) if table == INPUT else {}


class Sdm630(ModbusBox):
    """By mbmd (`sdm.go`): floats in watts."""

    def __init__(self, clock, phases_w, total_w):
        super().__init__(clock)
        self._powers_w = dict(zip((0x0C, 0x0E, 0x10, 0x34), (*phases_w, total_w), strict=True))

    def registers(self, table):
        words = {at: words_of("f", power_w) for at, power_w in self._powers_w.items()}
        return placed(words) if table == INPUT else {}


def _sunspec(clock, phases_w, total_w):
    phases = dict(zip(("WphA", "WphB", "WphC"), phases_w, strict=False))
    return SunSpecMeter(clock, W=total_w, W_SF=0, **phases)


BUILDING_METERS = {
    "carlo_gavazzi_em24": Em24,
    "carlo_gavazzi_em24_e1": Em24,
    "eastron_sdm630": Sdm630,
    "sunspec": _sunspec,
}
"""For each map, what makes its meter from a clock, the power of the phases, and their total."""
