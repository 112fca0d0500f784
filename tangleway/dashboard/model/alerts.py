"""Alerts about problems that need attention; users acknowledge an alert by its id.

An alert is active as long as its cause exists. When the cause is gone, the alert stays in the list
until it is acknowledged or displaced by newer ones. A *sticky* alert, such as one about a violated
rule of the ledger, stays open while its cause exists, even after it was acknowledged.

A lasting condition is reported with `Alerts.set` and ended with `clear`. Single events, which have
no end, are reported with `count`.
"""

import msgspec

from tangleway.dashboard.model.logbook import Level

ALERTS_KEPT = 200
"""Maximum number of alerts in the list; a repeated fault is one alert with a count."""


class Alert(msgspec.Struct, kw_only=True):
    id: str
    """The alert's id, such as `A17`."""
    key: str
    """Identifies the alert's cause. There is at most one active alert for each cause."""
    level: Level
    """The alert's severity."""
    at_us: int
    """When the alert was raised. [µs]"""
    subject: str
    """The agent, source or session that the alert concerns."""
    text: str
    """A sentence on the problem."""
    count: int = 1
    """How often the problem has occurred."""
    last_us: int = 0
    """When the problem last occurred. [µs]"""
    over_us: int = 0
    """When the cause of the alert disappeared; 0 while it still exists. [µs]"""
    acknowledged: bool = False
    """Whether the user has acknowledged it."""
    sticky: bool = False
    """Whether the alert stays at the top while its cause exists, even after it was acknowledged."""

    @property
    def may_return(self) -> bool:
        """Whether this alert is reopened if its cause returns; otherwise, a new alert is raised."""
        return bool(self.over_us) and not self.acknowledged

    @property
    def is_on_top(self) -> bool:
        """Whether the alert is listed before all others."""
        return self.sticky and not self.over_us

    @property
    def is_open(self) -> bool:
        """Whether the alert still needs attention."""
        return not self.acknowledged or self.is_on_top


class Alerts(msgspec.Struct, kw_only=True):
    """All alerts in the list."""

    kept: dict[str, Alert] = {}
    """The alerts by id, oldest first."""
    active: dict[str, str] = {}
    """Id of the active alert, by cause."""
    raised: int = 0
    """Number of alerts ever raised."""

    def set(
        self,
        key: str,
        at_us: int,
        *,
        subject: str,
        text: str,
        level: Level = Level.WARN,
        sticky: bool = False,
    ) -> bool:
        """Raise an alert, unless one with the same cause is active.

        Args:
            key: The alert's cause.
            at_us: When the cause was noticed. [µs]
            subject: The agent, source or session that it concerns.
            text: A sentence on the problem.
            level: The alert's severity.
            sticky: Whether the alert stays open while its cause exists, even if acknowledged.

        Returns:
            Whether a new alert was raised, or an earlier one was reopened.
        """
        active = self.kept.get(self.active.get(key, ""))
        if active is not None:
            active.text, active.last_us = text, at_us
            return False

        returned = next(
            (alert for alert in self.kept.values() if alert.key == key and alert.may_return), None
        )
        if returned is not None:
            returned.text, returned.last_us, returned.over_us = text, at_us, 0
            returned.count += 1
            self.active[key] = returned.id
            return True

        self.raised += 1
        name = f"A{self.raised}"
        self.kept[name] = Alert(
            id=name,
            key=key,
            level=level,
            at_us=at_us,
            subject=subject,
            text=text,
            last_us=at_us,
            sticky=sticky,
        )
        self.active[key] = name
        self._remove_oldest()
        return True

    def count(self, key: str, at_us: int, *, subject: str, text: str, level: Level) -> bool:
        """Raise an alert about an event, or count the event if its cause already has an alert.

        Args:
            key: The event's cause; the count restarts after the alert was acknowledged.
            at_us: When the event happened. [µs]
            subject: The agent, source or session that the event concerns.
            text: A sentence on the problem.
            level: The alert's severity.

        Returns:
            Whether a new alert was raised.
        """
        known = self.kept.get(self.active.get(key, ""))
        if known is not None and known.acknowledged:
            self.clear(key, at_us)
        if self.set(key, at_us, subject=subject, text=text, level=level):
            return True
        self.kept[self.active[key]].count += 1
        return False

    def clear(self, key: str, at_us: int) -> bool:
        """Record that the cause of an alert is gone; return whether there was an alert about it."""
        alert = self.kept.get(self.active.pop(key, ""))
        if alert is None:
            return False
        alert.over_us = at_us
        return True

    def acknowledge(self, name: str | None = None) -> int:
        """Acknowledge one alert, or all; return how many fewer alerts need attention now.

        Args:
            name: The alert's id, None for all.
        """
        before = len(self.open)
        for alert in self.kept.values():
            if name is None or alert.id == name:
                alert.acknowledged = True
        return before - len(self.open)

    @property
    def open(self) -> list[Alert]:
        """The alerts that still need attention: first those that stay on top, then the oldest."""
        open_now = [alert for alert in self.kept.values() if alert.is_open]
        return sorted(open_now, key=lambda alert: not alert.is_on_top)

    @property
    def evicted(self) -> int:
        """Number of alerts that were removed from the list because it was full."""
        return self.raised - len(self.kept)

    def _remove_oldest(self) -> None:
        """If the list is too long, remove the oldest alerts, closed ones first."""
        while len(self.kept) > ALERTS_KEPT:
            closed = (name for name, alert in self.kept.items() if not alert.is_open)
            name = next(closed, next(iter(self.kept)))
            cause = self.kept.pop(name).key
            if self.active.get(cause) == name:  # The cause may have a newer alert.
                del self.active[cause]
