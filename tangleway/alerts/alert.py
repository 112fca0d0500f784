"""The record of an alert, which screens, `status`, posts and metrics share."""

import re
from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Annotated
from urllib.parse import urlsplit

import msgspec
from msgspec.structs import replace

from tangleway.alerts.faults import Faults, problems_in, together
from tangleway.alerts.free_text import cause_and_remedy, without_subject
from tangleway.alerts.kind import GENERAL, Problem, Severity

NOTIFY_AFTER_S = 120
"""How long an alert usually lasts before it is sent: longer than a restart. [s]"""

NotifyDelay = Annotated[float, msgspec.Meta(ge=1, le=3_600)]

FAULT_READERS = "fault readers"
"""The key under which a site's drivers share a set of functions that return alerts by topic."""

OPEN_ALERTS = "open_alerts"
"""The field of a seller's telemetry that lists its alerts with their kinds."""

CAR_PARK = "car park "
KIOSK_DEBTS = "kiosk's debts"
TOLL_GATE = "toll gate "
"""How a site names the faults that it passes on for its other parts."""

PROCESS = " process"
"""The end of the part's name in an alert of `site run` about one of its processes."""

PART_NAMES = {
    "books": "",
    "site": "",
    "date": "clock",
    "notify": "notifications",
    "own ledger": "site's ledger",
    "own broker": "site's broker",
    f"{CAR_PARK}books": "car park",
    f"{CAR_PARK}site": "car park",
    f"{TOLL_GATE}gate": "toll gate",
    f"{TOLL_GATE}site": "toll gate",
}
"""What people read instead of the keys that `about` keeps for programs."""

NUMBERED_PARTS = ("refund ", "shortfall ")
"""The starts of keys that end with a payment's id."""

WARNINGS = frozenset({"card", "debts", "disk", KIOSK_DEBTS})
"""The faults during which sales go on."""


class Level(StrEnum):
    """Severity of an alert or a log line."""

    INFO = "INFO"
    """Normal events."""
    WARN = "WARN"
    """A possible problem."""
    ERROR = "ERR"
    """A problem that needs action."""


class AlertCode(StrEnum):
    """The kinds of alerts, in the order in which they are listed."""

    EVIDENCE = "evidence"
    """The ledger was seen to be wrong. Only this kind stays until a person clears it."""
    OFFLINE = "offline"
    """The node or the broker does not answer."""
    SILENT = "silent"
    """An agent that should run does not."""
    UNSIGNED = "unsigned"
    """A validator, or the quorum, leaves a record unsigned."""
    FAULT = "fault"
    """A running program has a problem."""


class Alert(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A present problem."""

    subject: str = ""
    """The agent, validator or source; empty in a program's own list."""
    code: AlertCode = AlertCode.FAULT
    about: str = ""
    """The subject's part with a fault, such as an outlet or `disk`."""
    problem: str
    """The cause, a colon, and the remedy, as messages and recordings have them."""
    level: Level = Level.ERROR
    at_us: int = 0
    """Since when it lasts; 0 if unknown. [µs since 1970]"""
    id: str = ""
    """A viewer's number for it, such as `A17`."""
    kind: str = GENERAL
    """The code of its entry in the catalogue."""
    action: str = ""
    """The remedy with which `problem` ends; empty if another program has worded that."""
    is_warning: bool = False
    """Whether it needs no action today, so that it fails no check, and is not sent."""

    @property
    def key(self) -> str:
        """The alert's identity, which stays when its words change."""
        is_one_of_several = self.code is AlertCode.FAULT and self.kind != GENERAL
        return f"{self.place} {self.kind}" if is_one_of_several else self.place

    @property
    def place(self) -> str:
        """The alert's identity without its kind."""
        return f"{self.code} {self.subject} {self.about}".rstrip()

    @property
    def severity(self) -> Severity:
        """How soon a person must act."""
        if self.is_warning:
            return Severity.WARNING
        return Severity.URGENT if self.level is Level.ERROR else Severity.SOON

    @property
    def part(self) -> str:
        """What people call the parts in `about`; empty if the problem needs no introduction."""
        return ", ".join(dict.fromkeys(filter(None, map(part_name, self.about.split(", ")))))

    @property
    def text(self) -> str:
        """The problem, after the part that has it."""
        return f"{self.part}: {self.problem}" if self.part else self.problem

    @property
    def cause(self) -> str:
        """What is wrong."""
        if self.action:
            return self.problem.removesuffix(f": {self.action}")
        return cause_and_remedy(self.problem)[0]

    @property
    def remedy(self) -> str:
        """What to do; empty if the problem names nothing."""
        return self.action or cause_and_remedy(self.problem)[1]


def part_name(about: str) -> str:
    """Return what people call a part.

    >>> [part_name(each) for each in ("exit", "books", "toll gate gate", "refund pi_3Nq")]
    ['exit', '', 'toll gate', 'refund']
    """
    return (
        about.partition(" ")[0]
        if about.startswith(NUMBERED_PARTS)
        else PART_NAMES.get(about, about)
    )


def without_gates(faults: Mapping[str, str]) -> dict[str, str]:
    """Return the table of `site run` without the problems that its gates publish themselves."""
    return {
        about: text
        for about, text in faults.items()
        if about.endswith(PROCESS) or not about.startswith((CAR_PARK, TOLL_GATE))
    }


def alert_of(
    problem: str,
    *,
    subject: str = "",
    about: str = "",
    code: AlertCode = AlertCode.FAULT,
    at_us: int = 0,
) -> Alert:
    """Return the alert for a kind's sentence, or for free text."""
    alert = Alert(subject=subject, about=about, code=code, problem="", at_us=at_us)
    if not isinstance(problem, Problem) or problem.kind == GENERAL:
        level = Level.WARN if about in WARNINGS else Level.ERROR
        return replace(alert, problem=without_subject(problem, about), level=level)
    return replace(
        alert,
        problem=str.__str__(problem) if problem.remedy else without_subject(problem, about),
        level=Level.ERROR if problem.severity is Severity.URGENT else Level.WARN,
        kind=problem.kind,
        action=problem.remedy,
        is_warning=problem.severity is Severity.WARNING,
    )


def fault_alerts(faults: Mapping[str, str], subject: str = "") -> list[Alert]:
    """Return an alert for each problem of each part, with the warnings."""
    return [
        alert_of(problem, subject=subject, about=about)
        for about, text in faults.items()
        for problem in problems_in(text)
    ]


def faults_of(alerts: Iterable[Alert]) -> Faults:
    """Return the table for another program's alerts: the reverse of `fault_alerts`."""
    faults = Faults()
    for each in alerts:
        problem = Problem.of(each.problem, each.kind, each.severity, remedy=each.action)
        faults[each.about] = together(faults.get(each.about, ""), problem)
    return faults


def merged(alerts: Iterable[Alert]) -> list[Alert]:
    """Return alerts for people: a subject's parts with the same problem share one."""
    by_cause: dict[tuple[str, str], Alert] = {}
    for each in alerts:
        first = by_cause.get(cause := (each.subject, each.problem))
        by_cause[cause] = replace(first, about=f"{first.about}, {each.about}") if first else each
    return list(by_cause.values())


def check_notify(text: str) -> None:
    """Raise a `ValueError` unless the setting `notify` is empty, or a web address."""
    try:
        address = urlsplit(text)
        is_valid = address.scheme in {"http", "https"} and address.hostname and address.port != 0
    except ValueError:
        is_valid = False
    if text and not (is_valid and re.fullmatch("[!-~]+", text)):
        raise ValueError("notify must be an address like https://ntfy.example/topic")
