"""`python -m parking_agent --config car_park.toml`: run one car park, or several."""

import tangleway.basics.plain_structlog  # noqa: F401 (before anything imports structlog)

# isort: split

import sys

from parking_agent.agent import ParkingAgent, parking_device_host
from parking_agent.settings import ParkingSettings
from tangleway.runtime import AgentKind

KIND = AgentKind(
    role="car_park",
    settings_type=ParkingSettings,
    agent_type=ParkingAgent,
    household=parking_device_host,
)

main = KIND.run
"""Run the agents whose settings files are given on the command line."""

if __name__ == "__main__":
    sys.exit(main())
