"""`python -m scenarios.town.run_sensor --config sensor.toml`: run one sensor, or several."""

import sys

from scenarios.town.sensor import Sensor, StreetSensorSettings
from tangleway.extras.channels import PUBLISHER_ROLE
from tangleway.runtime import AgentKind

KIND = AgentKind(role=PUBLISHER_ROLE, settings_type=StreetSensorSettings, agent_type=Sensor)

if __name__ == "__main__":
    sys.exit(KIND.run())
