"""A data subscriber that buys under many keys, twice under each, and hardly pays.

A key that has never paid gets no data from the publisher. Any other key gets one segment on credit,
and the next one only after it has paid.
"""

import asyncio
import sys

from scenarios.adversaries.many_keys import KEYS, fund_runtimes
from tangleway.extras.channels import ReaderSettings
from tangleway.extras.channels.scenario.reader import READER_ROLE, DataReader
from tangleway.runtime import AgentKind, Runtime

PURCHASES = 2
"""The number of purchases with each key."""


class ReadsOnManyKeys:
    """A subscriber that buys data with many different keys, and pays for little of it."""

    def __init__(self, settings: ReaderSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime

    async def run(self) -> None:
        """Buy under all keys at once."""
        funds = await self._runtime.wallet.balance() // (KEYS + 1)
        async with asyncio.TaskGroup() as group:
            async for account_runtime in fund_runtimes(self._runtime, funds):
                group.create_task(self._read(account_runtime))

    async def _read(self, account_runtime: Runtime) -> None:
        for _ in range(PURCHASES):
            await DataReader(self._settings, account_runtime).run()


KIND = AgentKind(role=READER_ROLE, settings_type=ReaderSettings, agent_type=ReadsOnManyKeys)

if __name__ == "__main__":
    sys.exit(KIND.run())
