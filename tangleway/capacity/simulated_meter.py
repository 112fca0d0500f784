"""A simulated meter at the grid connection: a building with a load for each hour."""

from collections.abc import Callable
from typing import Annotated

import msgspec

from ledger_core.units import S_PER_HOUR
from tangleway.capacity.drivers import ConnectionSetup
from tangleway.runtime import driver_options

AFTER_CHANGE_S = 0.01
"""How long after a change of the load it is reported, to be safe from rounding. [simulated s]"""

FOREVER_S = 1e12
"""A time that never comes. [simulated s]"""


class SimulatedMeterOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The meter's own options."""

    building_w: Annotated[tuple[int, ...], msgspec.Meta(min_length=1, max_length=527_040)]
    """The building's load in each step from midnight on; after the last, it starts again. [W]"""
    step_s: Annotated[int, msgspec.Meta(gt=0, multiple_of=60)] = S_PER_HOUR
    """How long each value of `building_w` lasts. [simulated s]"""
    every_s: Annotated[float, msgspec.Meta(gt=0)] = 10.0
    """Longest interval between two values. [simulated s]"""
    silent_at_s: float = FOREVER_S
    """When the meter stops answering. [simulated s]"""
    silent_for_s: float = FOREVER_S
    """How long the meter is silent. [simulated s]"""
    raised_by_w: Annotated[int, msgspec.Meta(ge=0)] = 0
    """What was added to `building_w` and `site_power_w` so that cars can draw solar power. A
    scenario sets it; it does not raise the limit on export. [W]"""

    def load_w(self, at_s: float) -> int:
        return self.building_w[int(at_s // self.step_s) % len(self.building_w)]


class SimulatedMeter:
    """A simulated meter of a building's power, which does not count the charging outlets.

    Args:
        setup: The driver's setup; its options are `SimulatedMeterOptions`.
    """

    def __init__(self, setup: ConnectionSetup) -> None:
        self._options = driver_options(setup.options, SimulatedMeterOptions, driver="simulated")
        self._clock = setup.clock

    async def run(self, receive: Callable[[float], None]) -> None:
        """Report the building's load until cancelled."""
        options = self._options
        while True:
            now_s = self._clock.story_s()
            if not 0 <= now_s - options.silent_at_s < options.silent_for_s:
                receive(options.load_w(now_s))
            changes_in_s = options.step_s - now_s % options.step_s + AFTER_CHANGE_S
            await self._clock.sleep_story(min(options.every_s, changes_in_s))
