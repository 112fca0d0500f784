"""An agent's present state in a file beside its journal, for its owner's commands.

A car publishes nothing, and a seller's telemetry may be off. The file is no stored data: the agent
replaces it while it runs, and works without it.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Self

import msgspec

from tangleway.alerts.alert import Alert, fault_alerts, quoted_alerts
from tangleway.alerts.faults import Faults

CAR = "car"
"""The name of a car's report in the folder of its card."""

KIOSK = "kiosk"
"""The name of a kiosk's report in its data folder."""


class LocalReport(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The state of an agent; a seller reports only its faults."""

    faults: dict[str, str] = {}
    """Only in the dashboard's recordings up to 0.10.0: a sentence for each part with a problem."""
    alerts: tuple[Alert, ...] = ()
    """All its alerts and warnings."""
    runner_faults: dict[str, str] = {}
    """Like `faults`, for `site run`."""
    runner_alerts: tuple[Alert, ...] = ()
    """The alerts that `site run` sees from outside."""
    at_us: int = 0
    """When the car has written it; 0 if there is no report. [µs since 1970]"""
    has_stopped: bool = False
    """Whether a car's agent has ended, or a site together with its own node and broker."""
    is_waiting: bool = False
    """Whether one of `runner_alerts` keeps a site with its own node and broker from opening."""
    activity: str = ""
    """What the car does, in a few words."""
    balance: int | None = None
    """The money on the card, with the unused part of holds; None if unknown. [base units]"""
    held: int = 0
    """The card's money on hold. [base units]"""
    held_until_us: int = 0
    """When its last hold ends; 0 without one. [µs since 1970]"""
    limit_left: int | None = None
    """What the owner's limits still allow; None without limits. [base units]"""
    signal_us: int = 0
    """When the car's source has last reported; 0 for never. [µs since 1970]"""
    latest: str = ""
    """The sentence about the car's latest purchase or refusal, which outlasts a restart."""
    latest_us: int = 0
    """When that was; 0 for never. [µs since 1970]"""
    settings_file: str = ""
    """A car's settings file, as the report's reader was given it."""

    @classmethod
    def of(cls, faults: Faults) -> Self:
        """Return the report with a table's problems."""
        return cls(alerts=tuple(fault_alerts(faults)))

    @property
    def open_alerts(self) -> Sequence[Alert]:
        """The agent's own alerts, also from a recording that has only `faults`."""
        return self.alerts or quoted_alerts(self.faults)

    @property
    def open_runner_alerts(self) -> Sequence[Alert]:
        """The same for the alerts of `site run`."""
        return self.runner_alerts or quoted_alerts(self.runner_faults)


def report_file(folder: Path, name: str) -> Path:
    """Return the file with an agent's report, given the folder of its journal."""
    return folder / f".{name}.report"


def write_report(file: Path, report: LocalReport) -> None:
    """Replace a report if the disk allows it, without a sync. An empty report has no file."""
    with suppress(OSError):
        if report == LocalReport():
            file.unlink()
        else:
            draft = file.with_suffix(".part")
            draft.write_bytes(msgspec.json.encode(report))
            draft.replace(file)


def read_local_report(file: Path) -> LocalReport:
    """Return a report; an empty one if its file is missing, or was torn by a power cut."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=LocalReport)
    except (OSError, ValueError, msgspec.DecodeError):
        return LocalReport()
