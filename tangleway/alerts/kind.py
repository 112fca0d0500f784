"""A kind of alert, as the catalogue declares it."""

from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Self

from tangleway.alerts.problem import Problem, Severity, quoted


class Sales(StrEnum):
    """Whether sales go on during an alert."""

    GO_ON = "Sales go on."
    LIMITED = "Sales go on, but some customers are affected."
    STOP_THERE = "Nothing is sold there; other places go on selling."
    STOP = "Nothing is sold."
    UNKNOWN = "Sales may be affected."


@dataclass(frozen=True, kw_only=True)
class AlertKind:
    """An entry of the catalogue. Call it with the values in its texts to get a `Problem`.

    >>> jam = AlertKind(
    ...     code="jam", sales=Sales.STOP, cause="{count} cars wait", remedy="go there", meaning=""
    ... )
    >>> str(jam(count=3)), jam(count=3).kind
    ('3 cars wait: go there', 'jam')
    """

    code: str
    """Its permanent name, in lower case with hyphens, and its anchor in the manual."""
    severity: Severity = Severity.URGENT
    sales: Sales
    cause: str
    """What is wrong, with values in braces."""
    remedy: str
    """What to do in a few words, with values in braces."""
    meaning: str
    """An explanation for the manual and the dashboard, in one to three sentences."""
    steps: str = ""
    """What to do in whole sentences, if `remedy` has values or is not enough."""
    station_steps: str = ""
    """Further steps that only an OCPP station allows."""
    impersonal: str = ""
    """The sentence for traces and diagnostics, if the values may name a person."""
    wordings: list["AlertKind"] = field(default_factory=list, compare=False, repr=False)
    """The results of `worded`."""

    def __call__(self, **values: object) -> Problem:
        """Return the problem for some values."""
        cause = self.cause.format(**values)
        remedy = self.remedy.format(**values)
        return Problem(kind=self.code, severity=self.severity, cause=cause, remedy=remedy)

    def worded(self, cause: str, remedy: str = "") -> Self:
        """Declare another cause of the same kind."""
        other = replace(self, cause=cause, remedy=remedy or self.remedy)
        self.wordings.append(other)
        return other

    def quoting(self, text: str) -> Problem:
        """Return a driver's or an error's sentence as a problem of this kind."""
        return quoted(text, self.code, self.severity)

    def quoting_any(self, text: str) -> Problem | None:
        """Return the same as `quoting`, or None for an empty text, which reports no problem."""
        return self.quoting(text) if text else None

    @property
    def advice(self) -> str:
        """What to do at any device, in whole sentences."""
        return self.steps or f"{self.remedy[0].upper()}{self.remedy[1:]}."

    @property
    def station_advice(self) -> str:
        """What to do at an OCPP station."""
        return f"{self.advice} {self.station_steps}".rstrip()
