"""Asks `site run` for a site's alerts: its own, and those that its kiosk and gates report.

The answer comes over a socket, because a file could not report a full disk.
"""

import os
from collections.abc import Sequence
from pathlib import Path

import msgspec

from tangleway.alerts.alert import Alert
from tangleway.runtime.errors import PeerUnreachableError
from tangleway.runtime.links import ask_agent

RUNNER_TIMEOUT_S = 3.0
"""How long `site run` may take to name its alerts, which it has in memory. [s]"""

RUNNER_INTERVAL_S = 2.0
"""Interval at which a site's first seller asks, for its telemetry and metrics. [real s]"""

RUNNER = "site run"
"""What the alert about a frozen `site run` is about."""

UNANSWERED_MAX = 4
"""After so many unanswered questions in a row, about 20 seconds, `site run` counts as frozen."""

ASK_FOR_REPORT = b"report"
"""The question for a `RunnerReport`."""


class RunnerReport(msgspec.Struct, frozen=True, kw_only=True):
    """The answer of `site run`."""

    open_alerts: tuple[Alert, ...]
    runs_kiosk: bool = False


def site_socket(journal: Path, name: str) -> Path:
    """Return the path of a seller's operator socket, which is beside its journal."""
    return journal.with_name(f"{name}.sock")


def runner_socket(socket: Path) -> Path:
    """Return the socket of `site run`, which is beside that of its first seller."""
    return socket.with_suffix(".run.sock")


def ask_runner(socket: Path) -> RunnerReport | None:
    """Return the report of `site run`, given its first seller's socket; None without an answer."""
    if not os.path.exists(runner_socket(socket)):  # noqa: PTH110 (its folder may be private)
        return None
    try:
        answer = ask_agent(runner_socket(socket), ASK_FOR_REPORT, within_s=RUNNER_TIMEOUT_S)
    except PeerUnreachableError:
        return None
    return msgspec.json.decode(answer, type=RunnerReport)


def runner_alerts(socket: Path) -> tuple[Alert, ...]:
    """Return the alerts that `site run` knows, given its first seller's socket."""
    report = ask_runner(socket)
    return report.open_alerts if report else ()


def is_closed(socket: Path) -> bool:
    """Return whether nobody listens at a socket; a runner that is slow to answer still does."""
    try:
        ask_agent(socket, ASK_FOR_REPORT, within_s=1)
    except PeerUnreachableError as error:
        return isinstance(error.__cause__, FileNotFoundError | ConnectionRefusedError)
    return False


def runner_answer(alerts: Sequence[Alert], *, runs_kiosk: bool) -> bytes:
    """Return the answer of `site run`."""
    return msgspec.json.encode(RunnerReport(open_alerts=tuple(alerts), runs_kiosk=runs_kiosk))
