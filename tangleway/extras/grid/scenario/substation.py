"""The meter of a scenario's feeders.

Homes and firms follow a daily profile with random variations. Charging sites report their own
power. The sum of all is the feeder's load.
"""

import json
import sys

from scenarios.schema.actor_settings import StationSettings
from tangleway.runtime import Address, AgentKind, Link, Runtime, TopicKind

MEASURES_EVERY_S = 30.0
"""Interval between messages from a meter or control room. [simulated s]"""


def grid_topic(network: str, what: str) -> str:
    """Return the topic for a measurement or limit of the grid."""
    return f"grid/{network}/{what}"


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
        settings = self._settings
        clock = self._runtime.clock
        async with self._runtime.further_link() as link:
            for site in settings.sites:
                self._subscribe_to(link, site)
            while True:
                others_w = settings.used_w(clock.story_s())
                load_w = others_w + sum(self._sites_w.values())
                link.retain(grid_topic(settings.network, "others"), str(others_w).encode())
                link.retain(grid_topic(settings.network, "load"), str(load_w).encode())
                await clock.sleep_story(MEASURES_EVERY_S)

    def _subscribe_to(self, link: Link, site: str) -> None:
        """Subscribe to the power that a charging site reports."""

        def handle(_topic: str, payload: bytes) -> None:
            fields = json.loads(payload)
            if fields.get("kind") == "seller":
                self._sites_w[site] = sum(fields["power_w"].values())

        address = Address(self._settings.network, "charger", site)
        link.listen(address.topic(TopicKind.TELEMETRY), handle)


KIND = AgentKind(role="station", settings_type=StationSettings, agent_type=Substation)

if __name__ == "__main__":
    sys.exit(KIND.run())
