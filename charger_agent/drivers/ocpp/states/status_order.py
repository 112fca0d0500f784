"""Recognizes a status that arrives after a newer one, as from a station's queue.

A date may also look old because the station's clock was set back. So dates count only between
statuses that arrive together, and the station is asked for its state if they disagree.
"""

from functools import partial
from typing import NamedTuple, Protocol

from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from ledger_core.units import US_PER_S

TOGETHER_S = 5.0
"""How long after a status an older one counts as outdated. [real s]"""


class _Report(NamedTuple):
    state: str
    dated_us: int
    """By the station's clock. [µs since 1970]"""
    arrived_us: int


class _Station(Protocol):
    """What this module needs of a station."""

    connection: StationConnection
    connectors: dict[int, Connector]

    async def ask_state(self, number: int) -> bool: ...


class StatusOrder:
    """The newest status of each connector of one station."""

    def __init__(self, station: _Station) -> None:
        self._station = station
        self._clock = station.connection.clock
        self._newest: dict[int, _Report] = {}

    def admit(self, number: int, state: str, dated_us: int | None) -> bool:
        """Record a connector's status; return False if it is outdated."""
        newest = self._newest.get(number)
        now_us = self._clock.now_us()
        if dated_us is None or number not in self._station.connectors:
            self._newest.pop(number, None)
            return True
        is_together = newest and 0 <= now_us - newest.arrived_us < TOGETHER_S * US_PER_S
        if newest is None or not is_together or dated_us >= newest.dated_us:
            self._newest[number] = _Report(state, dated_us, now_us)
            return True
        if state != newest.state:
            self._station.connection.start_task(partial(self._ask_later, number))
        return False

    def forget(self) -> None:
        """Compare with no earlier status, because the station may just have set its clock."""
        self._newest.clear()

    async def _ask_later(self, number: int) -> None:
        await self._clock.sleep(TOGETHER_S)
        await self._station.ask_state(number)
