"""`python -m tangleway.extras.grid --config feeder.toml`: run one feeder's agent, or several."""

import tangleway.basics.plain_structlog  # noqa: F401 (before anything imports structlog)

# isort: split

import sys

from tangleway.extras.grid.agent import FEEDER_ROLE, FeederAgent
from tangleway.extras.grid.settings import FeederSettings
from tangleway.runtime import AgentKind

KIND = AgentKind(
    role=FEEDER_ROLE, settings_type=FeederSettings, agent_type=FeederAgent, needs_broker=True
)

main = KIND.run
"""Runs the agents whose settings files are named on the command line."""

if __name__ == "__main__":
    sys.exit(main())
