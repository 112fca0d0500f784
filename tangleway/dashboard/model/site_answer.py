"""What a charging site has reported on its operator socket, which only its own machine can ask."""

import msgspec

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import Alert
from tangleway.dashboard.model.sources import LOST_AFTER_S


class SiteAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """A site's latest answer. Recordings leave it out, because its warnings name badges."""

    name: str = ""
    heard_us: int = 0
    """When it arrived; 0 if the site does not answer. [µs since 1970]"""
    faults: tuple[Alert, ...] = ()
    """One for each problem of each part."""
    warnings: tuple[Alert, ...] = ()
    stations: dict[str, str] = {}
    """The name of each outlet's station; empty for other devices."""
    logged_us: frozenset[int] = frozenset()
    """The times of the staff's commands that the log already has. [µs since 1970]"""

    def is_stale(self, now_us: int) -> bool:
        """Return whether the next answer is overdue, as that of a frozen site is."""
        return 0 < self.heard_us < now_us - LOST_AFTER_S * US_PER_S

    def current_alerts(self, now_us: int) -> tuple[Alert, ...]:
        """Return the alerts and lasting warnings; none once the answer is stale."""
        return () if self.is_stale(now_us) else self.faults

    def current_faults(self, now_us: int) -> dict[str, Alert]:
        """Return an alert for each part that has one; none once the answer is stale."""
        return {each.about: each for each in self.current_alerts(now_us) if not each.is_warning}

    def outlets_in(self, alert: Alert) -> list[str]:
        """Return the outlets that an alert is about; none if it is about anything else."""
        parts = alert.about.split(", ")
        return parts if alert.subject == self.name and self.stations.keys() >= set(parts) else []

    def text_of(self, alert: Alert) -> str:
        """Return an alert's text, in which an outlet is called that."""
        return f"outlet {alert.text}" if self.outlets_in(alert) else alert.text
