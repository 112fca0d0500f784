"""The trouble of a site's machine: its disk, and what `site run` knows about the processes."""

import asyncio
from pathlib import Path

from charger_agent.settings import ChargerSettings
from charger_agent.staff.messages import runner_alerts, site_socket
from tangleway.runtime import EarlyPorts
from tangleway.runtime.disk_watch import disk_problem

CHECK_INTERVAL_S = 5.0
"""Interval between two checks. [real s]"""


class MachineWatch:
    """Checks the disk, and asks `site run` for its alerts, at intervals."""

    def __init__(self, settings: ChargerSettings, ports: EarlyPorts) -> None:
        self._socket = site_socket(Path(settings.journal), settings.name)
        self._ports = ports
        self.disk_faults: dict[str, str] = {}
        self.runner_faults: dict[str, str] = {}

    async def run(self) -> None:
        """Check until cancelled."""
        while True:
            self.runner_faults = await asyncio.to_thread(runner_alerts, self._socket)
            problem = await disk_problem(self._socket.parent, self._ports.journal)
            self.disk_faults = {"disk": problem} if problem else {}
            await self._ports.clock.sleep(CHECK_INTERVAL_S)
