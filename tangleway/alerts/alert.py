"""The record of an alert, which screens, `status`, posts and metrics share."""

import re
from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Annotated
from urllib.parse import urlsplit

import msgspec
from msgspec.structs import replace

from tangleway.alerts.faults import Faults
from tangleway.alerts.free_text import cause_and_remedy, without_subject
from tangleway.alerts.problem import GENERAL, Problem, Severity

NOTIFY_AFTER_S = 120
"""How long an alert usually lasts before it is sent: longer than a restart. [s]"""

NotifyDelay = Annotated[float, msgspec.Meta(ge=1, le=3_600)]

APPRISE_ADDRESS = re.compile(r"(?!(https?|ftp|file):)[a-z0-9]{1,32}://[!-~]+", re.IGNORECASE)
"""Matches what may be an address of the library Apprise, such as `tgram://token/chat`."""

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
    """The remedy with which `problem` ends. It may be empty in a recording."""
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


def without_gates(alerts: Iterable[Alert]) -> list[Alert]:
    """Return the alerts of `site run` without those that its gates publish themselves."""
    return [
        each
        for each in alerts
        if each.about.endswith(PROCESS) or not each.about.startswith((CAR_PARK, TOLL_GATE))
    ]


def alert_of(
    problem: Problem,
    *,
    subject: str = "",
    about: str = "",
    code: AlertCode = AlertCode.FAULT,
    at_us: int = 0,
) -> Alert:
    """Return a problem in the form in which it leaves its process."""
    is_minor = about in WARNINGS and problem.kind == GENERAL
    cause = without_subject(problem.cause, about)
    remedy = without_subject(problem.remedy, about)
    return Alert(
        subject=subject,
        code=code,
        about=about,
        problem=f"{cause}: {remedy}" if remedy else cause,
        level=Level.ERROR if problem.severity is Severity.URGENT and not is_minor else Level.WARN,
        at_us=at_us,
        kind=problem.kind,
        action=remedy,
        is_warning=problem.is_warning,
    )


def fault_alerts(faults: Faults, subject: str = "") -> list[Alert]:
    """Return an alert for each problem of each part, with the warnings."""
    return [alert_of(each, subject=subject, about=about) for about, each in faults.problems()]


def quoted_alerts(texts: Mapping[str, str]) -> list[Alert]:
    """Return the alerts of a program that reports only a sentence for each part."""
    return fault_alerts(Faults.quoting(texts))


def unique(alerts: Iterable[Alert]) -> list[Alert]:
    """Return each alert once, as the last of several programs has reported it."""
    return list({each.key: each for each in alerts}.values())


def published(alerts: Iterable[Alert]) -> dict[str, str]:
    """Return the field `faults` for alerts that are passed on, like `Faults.published`."""
    texts: dict[str, str] = {}
    for each in alerts:
        if not each.is_warning:
            texts.setdefault(each.about, each.problem)
    return texts


def merged(alerts: Iterable[Alert]) -> list[Alert]:
    """Return alerts for people: a subject's parts with the same problem share one."""
    by_cause: dict[tuple[str, str], Alert] = {}
    for each in alerts:
        first = by_cause.get(cause := (each.subject, each.problem))
        by_cause[cause] = replace(first, about=f"{first.about}, {each.about}") if first else each
    return list(by_cause.values())


def is_web_address(text: str) -> bool:
    """Return whether a text is a whole `http` or `https` address, in ASCII and without spaces."""
    try:
        address = urlsplit(text)
        is_valid = address.scheme in {"http", "https"} and address.hostname and address.port != 0
    except ValueError:
        return False
    return bool(is_valid and re.fullmatch("[!-~]+", text))


def check_notify(text: str) -> None:
    """Raise a `ValueError` unless the setting `notify` is empty, a web address or one of Apprise.

    Only Apprise knows its addresses, so the notifier checks those when it starts.
    """
    if text and not is_web_address(text) and not APPRISE_ADDRESS.fullmatch(text):
        raise ValueError("notify must be an address like https://ntfy.example/topic")
