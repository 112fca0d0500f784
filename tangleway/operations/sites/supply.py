"""A site's grid connection and outlets as installers name them, such as `1 x 80 A, 240 V`."""

import math
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Self

from charger_agent.drivers import VOLTAGE_V, meant_w
from ledger_core import InputError
from tangleway.settings import UNITS, quantity

_SUPPLY = re.compile(
    r"(?P<phases>[13]) ?[x\u00d7*] ?(?P<current>[1-9]\d{0,3}) ?a"
    r"(?:[ ,;@/]*(?:at )?(?P<voltages>\d{3}(?: ?[vy]? ?/ ?\d{3})?) ?v)?"
)

PHASE_V = {380: 220, 400: 230, 415: 240, 480: 277}
"""The voltage of one phase, by that between two of three. [V]"""

BETWEEN_PHASES_V = (200, 208)
"""Three-phase supplies at which an outlet is connected between two phases. [V]"""

PLATE_A = {(3_700, 1): 16, (7_400, 1): 32, (11_000, 3): 16, (22_000, 3): 32}
"""The currents that Europe's usual ratings stand for at any voltage, by watts and phases."""

ROUNDING = 1.01
"""How far a rating may have been rounded down: 11.5 kW are 48 A at 240 V."""


@dataclass(frozen=True)
class GridSupply:
    """A grid connection."""

    phases: int
    current_a: int
    voltage_v: int
    """The voltage at an outlet with one phase."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read a text like `3 x 63 A, 230/400 V`.

        Raises:
            InputError: It is no supply for chargers.
        """
        if found := _SUPPLY.fullmatch(" ".join(text.lower().split())):
            named_v = map(int, re.findall(r"\d+", found["voltages"] or str(VOLTAGE_V)))
            voltage_v = max(PHASE_V.get(each, each) for each in named_v)
            if 100 <= voltage_v <= max(PHASE_V.values()):
                return cls(int(found["phases"]), int(found["current"]), voltage_v)
        raise InputError(
            f"{text!r} is not a supply: write its phases, fuse and voltage, like"
            ' "3 x 32 A, 400 V" or "1 x 80 A, 240 V"'
        )

    @property
    def outlet_phases(self) -> int:
        """The most phases that an AC outlet can have."""
        return 1 if self.voltage_v in BETWEEN_PHASES_V else self.phases

    def power_w(self, *, is_direct: bool) -> int:
        """Return the power for all outlets. AC outlets between two phases may all use one pair."""
        uses_all_pairs = is_direct and self.outlet_phases < self.phases
        factor = math.sqrt(self.phases) if uses_all_pairs else self.outlet_phases
        return int(factor * self.current_a * self.voltage_v)


def outlet_power(rating: str, *, phases: str, voltage_v: int) -> str:
    """Return `power_w_max` for a rating in kilowatts or amperes.

    Raises:
        InputError: Amperes are given for direct current.
    """
    in_amperes = re.fullmatch(r"(\d{1,3}) ?a", rating.lower())
    power_w = watts(rating)
    if phases == "dc":
        if in_amperes:
            raise InputError("the rating of a DC outlet is its power: write it like 50 kW")
        return with_unit(rating)

    ampere_w = voltage_v * int(phases)
    if in_amperes:
        return power_text(int(in_amperes[1]) * ampere_w)
    if voltage_v == VOLTAGE_V or power_w < ampere_w:
        return with_unit(rating)
    current_a = PLATE_A.get((power_w, int(phases))) or int(power_w * ROUNDING / ampere_w)
    return power_text(current_a * ampere_w)


def power_text(power_w: int) -> str:
    """Return a power for the settings, in which 11 and 22 kW stand for 16 and 32 A."""
    if power_w % 10:  # Three decimals would look like thousands.
        return f"{power_w} W"
    round_w = round(power_w, -3)
    return f"{(round_w if meant_w(round_w) == power_w else power_w) / 1_000:.10g} kW"


def watts(power: str) -> int:
    """Return a power as people type it in watts; 0 if the text is none."""
    with suppress(ValueError):
        return int(quantity(with_unit(power), UNITS["w"], is_whole=True))
    return 0


def with_unit(power: str) -> str:
    """Return a power as settings write it; with a small number, nobody means watts."""
    power = re.sub(r"(?<=\d),(?=\d\d?(\D|$))", ".", power)
    with suppress(ValueError):
        return power + (" kW" if float(power) < 1_000 else " W")
    return power
