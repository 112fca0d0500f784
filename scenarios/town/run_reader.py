"""`python -m scenarios.town.run_reader --config city.toml`: run one reader of data, or several."""

import sys

from scenarios.town.reader import READER_ROLE, DataReader
from tangleway.extras.channels import ReaderSettings
from tangleway.runtime import AgentKind

KIND = AgentKind(
    role=READER_ROLE, settings_type=ReaderSettings, agent_type=DataReader, ends_by_itself=True
)

if __name__ == "__main__":
    sys.exit(KIND.run())
