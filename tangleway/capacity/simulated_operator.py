"""A simulated grid operator. Its limits are in the settings, which can also let it be offline."""

from collections.abc import Mapping
from typing import Annotated, Any

import msgspec

from tangleway.capacity.drivers import ConnectionSetup, OperatorHearer
from tangleway.runtime import driver_options

BEAT_S = 30.0
"""Interval between two heartbeats; EEBus requires one a minute. [simulated s]"""

SHORTEST_S = 0.1
"""Shortest interval between two checks whether a limit or outage begins. [simulated s]"""


class OperatorOrder(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A limit that applies from its start time until the next limit starts."""

    at_s: float
    """When the limit begins. [simulated s]"""
    limit_w: int | None = None
    """The limit; None means unlimited. [W]"""


class OperatorOutage(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A time in which the operator is offline."""

    at_s: float
    """When the outage begins. [simulated s]"""
    for_s: Annotated[float, msgspec.Meta(gt=0)]
    """How long the outage lasts. [simulated s]"""


class SimulatedOperatorOptions(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True
):
    """The operator's own options."""

    orders: tuple[OperatorOrder, ...] = ()
    """The operator's limits, in chronological order; before the first one, the power is
    unlimited."""
    outages: tuple[OperatorOutage, ...] = ()
    """The times in which the operator is offline."""


class SimulatedOperator:
    """A grid operator with a list of limits.

    Args:
        setup: The driver's setup; its options are `SimulatedOperatorOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: ConnectionSetup) -> None:
        self._options = self.of(setup.options)
        self._clock = setup.clock

    @staticmethod
    def of(options: Mapping[str, Any]) -> SimulatedOperatorOptions:
        """Read the simulated operator's options from the settings.

        Raises:
            UnknownDriverError: The options are invalid.
        """
        return driver_options(options, SimulatedOperatorOptions, driver="simulated")

    async def run(self, operator: OperatorHearer) -> None:
        """Report the limits until cancelled."""
        while True:
            now_s = self._clock.story_s()
            outages = self._options.outages
            if not any(0 <= now_s - outage.at_s < outage.for_s for outage in outages):
                operator.beat()
                operator.say(self.limit_w(now_s))
            waits_s = [order.at_s - now_s for order in self._options.orders if order.at_s > now_s]
            await self._clock.sleep_story(max(SHORTEST_S, min([BEAT_S, *waits_s])))

    def limit_w(self, at_s: float) -> int | None:
        """Return the operator's limit at a given time; None means unlimited. [W, simulated s]"""
        limits = [order.limit_w for order in self._options.orders if order.at_s <= at_s]
        return limits[-1] if limits else None
