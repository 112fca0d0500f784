"""The settings of the extras' actors that exist only in scenarios, such as sensors and homes.

The actors themselves are in the folder `scenario` of each extra.
"""

from typing import Annotated

import msgspec

from ledger_core.units import S_PER_DAY
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.extra_settings.channels import ChannelSettings
from tangleway.runtime import AgentSettings, Name
from tangleway.settings import MONEY

WAVERS_S = 300.0
"""How often the power that homes and firms use changes at random. [simulated s]"""

PERCENT = 100


class StreetSensorSettings(ChannelSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    counts: Name | None = None
    """Name of the car park whose free bays are counted; None: the sensor measures the air
    quality."""
    every_s: Annotated[float, msgspec.Meta(gt=0, le=86_400)] = 60.0
    """Interval between two messages. [simulated s]"""


class StationSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a feeder's meter."""

    others_w: Annotated[
        tuple[Annotated[int, msgspec.Meta(ge=0)], ...],
        msgspec.Meta(min_length=1, max_length=QUARTERS_A_DAY),
    ]
    """Usual power of homes and firms over a day: 24 values, for example, apply to one hour each.
    [W]"""
    wavers_percent: Annotated[int, msgspec.Meta(ge=0, le=50)] = 5
    """Largest random variation of `others_w`. [%]"""
    sites: tuple[Name, ...]
    """The charging sites on the feeder."""

    def used_w(self, at_s: float) -> int:
        """Return the power of homes and firms at a given time. [W]

        This is the daily profile, varied at random.

        Args:
            at_s: The time. [simulated s]
        """
        usual_w = self.others_w[int(at_s % S_PER_DAY * len(self.others_w) // S_PER_DAY)]
        wavers = self.wavers_percent
        chance = hash((self.seed, at_s // WAVERS_S)) % (2 * wavers + 1) - wavers
        return usual_w * (PERCENT + chance) // PERCENT


class LimitOrder(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A limit that applies from its start time until the next limit starts."""

    at_s: Annotated[float, msgspec.Meta(ge=0)]
    """Time from which the limit is valid. [simulated s]"""
    limit_w: Annotated[int, msgspec.Meta(ge=0)]
    """The feeder's limit. [W]"""


class ControlRoomSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a control room that limits a feeder."""

    orders: Annotated[tuple[LimitOrder, ...], msgspec.Meta(min_length=1)]
    """The limits that the control room sets, in chronological order."""


class StreetTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An energy community: homes, of which the first ones have roofs, and a charging site."""

    garage: Name
    """The charging site that is a member."""
    homes: Annotated[int, msgspec.Meta(ge=1, le=200)] = 12
    """The number of homes."""
    roofs: Annotated[int, msgspec.Meta(ge=0, le=200)] = 4
    """How many of the homes have solar panels."""
    roof_w: Annotated[int, msgspec.Meta(gt=0, le=50_000)] = 7_000
    """A roof's power at noon. [W]"""
    late_home: Annotated[int, msgspec.Meta(ge=1)] = 1
    """The number of the home whose readings from noon on arrive after the first bills."""
    price: Annotated[int, MONEY, msgspec.Meta(ge=0, le=10**9)] = 120_000
    """What a member pays for a kWh from neighbours. [base units]"""
    earns: Annotated[int, MONEY, msgspec.Meta(ge=0)] = 110_000
    """What a member gets for a kWh that neighbours use. [base units]"""

    def __post_init__(self) -> None:
        if max(self.roofs, self.late_home) > self.homes:
            raise ValueError("roofs and late_home must not be above homes")
        if self.earns > self.price:
            raise ValueError("earns must not be above price")
