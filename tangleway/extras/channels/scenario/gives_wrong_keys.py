"""A publisher that sells messages, but gives its buyers keys that decrypt nothing.

It has signed the wrong keys, and also a note that identifies the right ones. So a buyer can prove
the fraud, and stops paying within a second.
"""

import sys
from functools import partial

from scenarios.schema.actor_settings import StreetSensorSettings
from tangleway.extras.channels import PUBLISHER_ROLE, SliceKey
from tangleway.extras.channels.scenario.sensor import ScenarioPublisher, Sensor
from tangleway.runtime import AgentKind


class KeepsKeys(ScenarioPublisher):
    """A publisher that gives its subscribers wrong keys."""

    def grant(self, key: SliceKey) -> bytes:
        """Return a wrong key for a segment, with a valid signature."""
        return super().grant(SliceKey.draw(self.channel, key.number, self._key_pair))


KIND = AgentKind(
    role=PUBLISHER_ROLE,
    settings_type=StreetSensorSettings,
    agent_type=partial(Sensor, publisher_type=KeepsKeys),
)

if __name__ == "__main__":
    sys.exit(KIND.run())
