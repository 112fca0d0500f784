"""Counts the transactions that a connector starts without a sale, and the energy that they cost."""

from charger_agent.drivers.agent_ports import DriverClock
from ledger_core.units import US_PER_S

SWITCH_OFF = "switch off free charging (autostart) in the station"
"""The remedy for a station that starts transactions by itself."""

SERIES_US = 120 * US_PER_S
"""Starts form a series while the next one follows within this time. If none does, the car has left
or the setting was changed. [µs]"""

RESTART_US = 20 * US_PER_S
"""A start that follows the one before within this time, with the same token, is the station's
answer to a stop. Another token means that somebody tries another card. [µs]"""

RESTARTS_MIN = 2
"""The number of such starts in a row that show free charging."""

GIVEN_AWAY_WH_MAX = 50
"""The most energy that a series may deliver before its outlet is out of service. A single refused
transaction delivers less in the seconds until it is stopped. [Wh]"""


class SelfStarts:
    """The latest series of unpaid transactions at one connector."""

    def __init__(self, clock: DriverClock) -> None:
        self._clock = clock
        self._latest = ""
        self._token = ""
        self._latest_at_us = 0
        self._first_wh: float | None = None
        self._given_away_wh = 0.0
        self._started_at_us = 0
        self._restarts = 0

    def is_restarting(self, token: str) -> bool:
        """Whether a start at this moment would show free charging."""
        return self._is_restart(token) and self._restarts + 1 >= RESTARTS_MIN

    def _is_restart(self, token: str) -> bool:
        return token == self._token and self._clock.now_us() - self._started_at_us < RESTART_US

    @property
    def left_running(self) -> str:
        """The latest transaction if it shows free charging, so that a stop would be in vain."""
        return self._latest if self._restarts >= RESTARTS_MIN else ""

    def add(self, transaction: str, register_wh: float | None, token: str = "") -> bool:
        """Count a transaction with the meter's value; return whether it is new."""
        is_new = transaction != self._latest
        now_us = self._clock.now_us()
        if is_new:
            if not self._is_recent:
                self.end_series()
            self._restarts = self._restarts + 1 if self._is_restart(token) else 0
            self._latest = transaction
            self._token = token
            self._started_at_us = now_us

        self._latest_at_us = now_us
        if self._first_wh is None:
            self._first_wh = register_wh
        elif register_wh is not None:
            self._given_away_wh = register_wh - self._first_wh
        return is_new

    def end_series(self) -> None:
        """Forget the series, so that the energy of a sale does not count as given away."""
        self._first_wh = None
        self._given_away_wh = 0.0

    @property
    def fault(self) -> str:
        """Why the outlet is out of service; empty if it gives no power away."""
        if self._is_recent and self._given_away_wh > GIVEN_AWAY_WH_MAX:
            return f"the station charges cars without a sale: {SWITCH_OFF}"
        return ""

    @property
    def _is_recent(self) -> bool:
        return self._clock.now_us() - self._latest_at_us < SERIES_US
