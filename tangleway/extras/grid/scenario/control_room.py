"""The grid operator's control room, which limits a scenario's feeders."""

import sys

from scenarios.schema.actor_settings import ControlRoomSettings
from tangleway.extras.grid.scenario.substation import MEASURES_EVERY_S, grid_topic
from tangleway.runtime import AgentKind, Runtime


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
        settings = self._settings
        clock = self._runtime.clock
        topic = grid_topic(settings.network, "limit")
        async with self._runtime.further_link() as link:
            while True:
                now_s = clock.story_s()
                limits_w = [order.limit_w for order in settings.orders if order.at_s <= now_s]
                if limits_w:
                    link.publish(topic, str(limits_w[-1]).encode())
                await clock.sleep_story(MEASURES_EVERY_S)


KIND = AgentKind(role="control_room", settings_type=ControlRoomSettings, agent_type=ControlRoom)

if __name__ == "__main__":
    sys.exit(KIND.run())
