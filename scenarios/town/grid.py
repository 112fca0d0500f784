"""The data sources of a street's feeder: a meter, and the grid operator's control room.

Homes and firms follow a daily profile with random variations. Charging sites report their own
power. The sum of all is the feeder's load.
"""

import json
from typing import Annotated

import msgspec

from ledger_core.units import S_PER_DAY
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.runtime import Address, AgentSettings, Link, Name, Runtime, TopicKind

STATION_ROLE, CONTROL_ROOM_ROLE = "station", "control_room"
"""The roles of the feeders' meter and of the control room, in topics and reports."""

MEASURES_EVERY_S = 30.0
"""Interval between messages from a meter or control room. [story s]"""

WAVERS_S = 300.0
"""How often the power that homes and firms use changes at random. [story s]"""

PERCENT = 100


def grid_topic(network: str, what: str) -> str:
    """Return the topic for a measurement or limit of the grid."""
    return f"grid/{network}/{what}"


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
            at_s: The time. [story s]
        """
        usual_w = self.others_w[int(at_s % S_PER_DAY * len(self.others_w) // S_PER_DAY)]
        wavers = self.wavers_percent
        chance = hash((self.seed, at_s // WAVERS_S)) % (2 * wavers + 1) - wavers
        return usual_w * (PERCENT + chance) // PERCENT


class LimitOrder(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A limit that applies from its start time until the next limit starts."""

    at_s: Annotated[float, msgspec.Meta(ge=0)]
    """Time from which the limit is valid. [story s]"""
    limit_w: Annotated[int, msgspec.Meta(ge=0)]
    """The feeder's limit. [W]"""


class ControlRoomSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a control room that limits a feeder."""

    orders: Annotated[tuple[LimitOrder, ...], msgspec.Meta(min_length=1)]
    """The limits that the control room sets, in chronological order."""


class Substation:
    """Measures a feeder's load and publishes it.

    Args:
        settings: The feeder's consumers.
        runtime: The agent's connections, journal and clock.
    """

    def __init__(self, settings: StationSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime
        self._sites_w = dict.fromkeys(settings.sites, 0)

    async def run(self) -> None:
        """Measure until cancelled."""
        settings, clock = self._settings, self._runtime.clock
        async with self._runtime.further_link() as link:
            for site in settings.sites:
                self._subscribe_to(link, site)
            while True:
                others_w = settings.used_w(clock.story_s())
                load_w = others_w + sum(self._sites_w.values())
                link.keep(grid_topic(settings.network, "others"), str(others_w).encode())
                link.keep(grid_topic(settings.network, "load"), str(load_w).encode())
                await clock.sleep_story(MEASURES_EVERY_S)

    def _subscribe_to(self, link: Link, site: str) -> None:
        """Subscribe to the power that a charging site reports."""

        def handle(_topic: str, payload: bytes) -> None:
            fields = json.loads(payload)
            if fields.get("kind") == "seller":
                self._sites_w[site] = sum(fields["power_w"].values())

        address = Address(self._settings.network, "charger", site)
        link.listen(address.topic(TopicKind.TELEMETRY), handle)


class ControlRoom:
    """Publishes the power limits that a simulated grid operator sets for a feeder.

    Args:
        settings: The limits, and the times from which they apply.
        runtime: The agent's connections, journal and clock.
    """

    def __init__(self, settings: ControlRoomSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime

    async def run(self) -> None:
        """Publish the current limit repeatedly, until cancelled."""
        settings, clock = self._settings, self._runtime.clock
        topic = grid_topic(settings.network, "limit")
        async with self._runtime.further_link() as link:
            while True:
                now_s = clock.story_s()
                limits_w = [order.limit_w for order in settings.orders if order.at_s <= now_s]
                if limits_w:
                    link.tell(topic, str(limits_w[-1]).encode())
                await clock.sleep_story(MEASURES_EVERY_S)
