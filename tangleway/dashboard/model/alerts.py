"""A viewer's list of present alerts. `alert_rules` decides what is in it."""

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from tangleway.alerts.alert import Alert, AlertCode, Level, alert_of, merged
from tangleway.alerts.kinds.network import LEDGER_WRONG

EVIDENCE_KEPT = 16
"""Maximum number of alerts about a wrong ledger; each validator has at most one."""

ORDER = {code: rank for rank, code in enumerate(AlertCode)}


class _ReleasedAlert(msgspec.Struct):
    """An alert in a recording of release 0.3.0 or earlier."""

    key: str
    at_us: int
    subject: str
    text: str


class Alerts(msgspec.Struct, kw_only=True):
    """The present alerts, each with its id and the time at which it began."""

    present: dict[str, Alert] = {}
    """By key."""
    evidence: dict[str, Alert] = {}
    """What has shown that the ledger is wrong, by key, until a person clears it."""
    raised: int = 0
    """Number of alerts ever raised."""
    kept: dict[str, _ReleasedAlert] = {}
    """Only read from old recordings. Their other alerts follow from the model."""

    def __post_init__(self) -> None:
        for each in self.kept.values():
            if each.key.startswith("alarm "):
                self.add_evidence(each.subject, each.text, each.at_us)
        self.kept = {}

    @property
    def open(self) -> list[Alert]:
        """The alerts as people see them: the worst first, then the oldest."""
        return merged(sorted(self.present.values(), key=urgency))

    def has(self, code: AlertCode, subject: str) -> bool:
        """Return whether there is an alert about a whole subject, not about one of its parts."""
        return f"{code} {subject}" in self.present

    def signs(self, validator: str) -> bool:
        """Return whether a validator does its work."""
        return not any(
            self.has(each, validator) for each in (AlertCode.UNSIGNED, AlertCode.EVIDENCE)
        )

    def update(self, alerts: Iterable[Alert], now_us: int) -> tuple[list[Alert], list[Alert]]:
        """Replace the list; return the alerts that have begun, and those that have ended."""
        before = self.present
        self.present = {each.key: self._numbered(each, now_us) for each in alerts}
        begun = [each for key, each in self.present.items() if key not in before]
        return begun, [each for key, each in before.items() if key not in self.present]

    def add_evidence(self, subject: str, problem: str, at_us: int) -> bool:
        """Keep evidence of a wrong ledger; return whether it is new."""
        alert = alert_of(
            LEDGER_WRONG.quoting(problem), subject=subject, code=AlertCode.EVIDENCE, at_us=at_us
        )
        is_new = alert.key not in self.evidence and len(self.evidence) < EVIDENCE_KEPT
        if is_new:
            self.evidence[alert.key] = alert
            self.present[alert.key] = self._numbered(alert, at_us)
        return is_new

    def acknowledge(self, name: str | None = None) -> int:
        """Clear the evidence with an id, or all; return how many alerts that has ended."""
        keys = [key for key in self.evidence if name in {None, self.present[key].id}]
        for key in keys:
            del self.evidence[key], self.present[key]
        return len(keys)

    def _numbered(self, alert: Alert, now_us: int) -> Alert:
        at_us = alert.at_us or now_us
        if known := self.present.get(alert.key):
            return replace(alert, id=known.id, at_us=min(known.at_us, at_us))
        self.raised += 1
        return replace(alert, id=f"A{self.raised}", at_us=at_us)


def urgency(alert: Alert) -> tuple[bool, int, int]:
    """Return the key that sorts the worst alert first."""
    return alert.level is not Level.ERROR, ORDER[alert.code], alert.at_us
