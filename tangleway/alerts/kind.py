"""A kind of alert, and the sentence that carries it through a program."""

from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Self

GENERAL = "general"
"""The code of free text, such as that of a custom driver or of a released seller."""


class Severity(StrEnum):
    """How soon a person must act."""

    URGENT = "urgent"
    """Now: customers or money are affected. Its level is `ERR`."""
    SOON = "soon"
    """Within days. Its level is `WARN`; it fails `status --check`, and is sent."""
    WARNING = "warning"
    """Not today. It is only listed: it fails no check, and is not sent."""


class Sales(StrEnum):
    """Whether sales go on during an alert."""

    GO_ON = "Sales go on."
    LIMITED = "Sales go on, but some customers are affected."
    STOP_THERE = "Nothing is sold there; other places go on selling."
    STOP = "Nothing is sold."
    UNKNOWN = "Sales may be affected."


class Problem(str):  # noqa: SLOT000 - a str cannot have slots with values
    """An alert's sentence, which takes its kind along, also as the text of an error.

    msgspec encodes no subclass of `str`: publish `plain_faults` or `fault_alerts` of a table.
    """

    kind: str = GENERAL
    severity: Severity = Severity.URGENT
    remedy: str = ""
    """The end of the sentence; empty if another program has worded it."""
    others: tuple[str, ...] = ()
    """Further problems of the same part."""

    @classmethod
    def of(cls, sentence: str, kind: str, severity: Severity, *, remedy: str = "") -> Self:
        """Return a sentence with its kind."""
        problem = cls(str.__str__(sentence))
        problem.kind = kind
        problem.severity = severity
        problem.remedy = remedy
        return problem

    def __str__(self) -> Self:
        """Keep the type, also as the text of an error."""
        return self


@dataclass(frozen=True, kw_only=True)
class AlertKind:
    """An entry of the catalogue. Call it with the values in its texts to get a `Problem`.

    >>> jam = AlertKind(
    ...     code="jam", sales=Sales.STOP, cause="{count} cars wait", remedy="go there", meaning=""
    ... )
    >>> jam(count=3), jam(count=3).kind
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
    impersonal: str = ""
    """The sentence for traces and diagnostics, if the values may name a person."""
    wordings: list["AlertKind"] = field(default_factory=list, compare=False, repr=False)
    """The results of `worded`."""

    def __call__(self, **values: object) -> Problem:
        """Return the sentence for some values."""
        remedy = self.remedy.format(**values)
        sentence = f"{self.cause.format(**values)}: {remedy}"
        return Problem.of(sentence, self.code, self.severity, remedy=remedy)

    def worded(self, cause: str, remedy: str = "") -> Self:
        """Declare another cause of the same kind."""
        other = replace(self, cause=cause, remedy=remedy or self.remedy)
        self.wordings.append(other)
        return other

    def quoting(self, text: str) -> str:
        """Return a device's or an error's sentence as this kind, unless it has one or is empty."""
        if not text or (isinstance(text, Problem) and text.kind != GENERAL):
            return text
        return Problem.of(text, self.code, self.severity)

    @property
    def advice(self) -> str:
        """What to do, in whole sentences."""
        return self.steps or f"{self.remedy[0].upper()}{self.remedy[1:]}."
