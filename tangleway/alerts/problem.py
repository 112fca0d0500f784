"""A problem: its kind, its cause and its remedy."""

from dataclasses import dataclass
from enum import StrEnum

from tangleway.alerts.free_text import cause_and_remedy

GENERAL = "general"
"""The code of free text, such as that of a custom driver or of a custom seller."""


class Severity(StrEnum):
    """How soon a person must act."""

    URGENT = "urgent"
    """Now: a customer is stuck, a fuse or safety is at risk, money or data is being lost, or a site
    cannot sell. Its level is `ERR`."""
    SOON = "soon"
    """Within days. Its level is `WARN`; it fails `status --check`, and is sent."""
    WARNING = "warning"
    """Not today. It is only listed: it fails no check, and is not sent."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """Something that is wrong. `str` gives its sentence, which is for people only."""

    kind: str
    """The code of its entry in the catalogue."""
    severity: Severity
    cause: str
    remedy: str
    """Empty if a device's own words name none."""

    def __str__(self) -> str:
        """Return the cause, a colon, and the remedy."""
        return f"{self.cause}: {self.remedy}" if self.remedy else self.cause

    @property
    def is_warning(self) -> bool:
        """Whether it needs no action today."""
        return self.severity is Severity.WARNING


def quoted(text: str, kind: str = GENERAL, severity: Severity = Severity.URGENT) -> Problem:
    """Convert the sentence of a driver, an error or an old recording. Nothing else parses one."""
    cause, remedy = cause_and_remedy(text)
    return Problem(kind=kind, severity=severity, cause=cause, remedy=remedy)
