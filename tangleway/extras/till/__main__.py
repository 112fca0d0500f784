"""`python -m tangleway.extras.till --config till.toml`: run one till, or several."""

import tangleway.basics.plain_structlog  # noqa: F401 (before anything imports structlog)

# isort: split

import sys

from tangleway.extra_settings.till import TillSettings
from tangleway.extras.till.till import TILL_ROLE, TillAgent
from tangleway.runtime import AgentKind

KIND = AgentKind(
    role=TILL_ROLE, settings_type=TillSettings, agent_type=TillAgent, needs_broker=True
)

main = KIND.run
"""Runs the agents whose settings files are named on the command line."""

if __name__ == "__main__":
    sys.exit(main())
