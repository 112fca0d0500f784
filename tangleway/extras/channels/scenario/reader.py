"""A subscriber that buys a sensor's measurements, such as a city that maps its air quality."""

import sys

from tangleway.extras.channels import ChannelRefusedError, ReaderAgent, ReaderSettings
from tangleway.runtime import AgentKind, Runtime

READER_ROLE = "reader"
"""Role of the subscriber in topics and reports."""


class DataReader:
    """A subscriber that buys measurements.

    Args:
        settings: What it buys.
        runtime: The agent's connections, journal and clock.
    """

    def __init__(self, settings: ReaderSettings, runtime: Runtime) -> None:
        self._agent = ReaderAgent(settings, runtime, heard=lambda _message: None)

    async def run(self) -> ChannelRefusedError | None:
        """Buy and read measurements; return an error if no publisher sells them."""
        try:
            await self._agent.run()
        except ChannelRefusedError as error:
            return error
        return None


KIND = AgentKind(
    role=READER_ROLE, settings_type=ReaderSettings, agent_type=DataReader, ends_by_itself=True
)

if __name__ == "__main__":
    sys.exit(KIND.run())
