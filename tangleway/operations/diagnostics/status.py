"""The versions of a site's programs, and its present state."""

import platform
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from importlib import metadata
from pathlib import Path

import msgspec

from charger_agent.staff import OutletCondition, SiteCommand, SiteView, ask_site, site_socket
from ledger_core import TanglewayError
from parking_agent.gate_view import GateView
from parking_agent.operator_commands import send_command
from tangleway.alerts.alert import Alert, unique, without_gates
from tangleway.alerts.impersonal import impersonal_text
from tangleway.alerts.local_reports import read_local_report, report_file
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.sites.evidence import TracedSeller
from tangleway.runtime.runner_link import runner_alerts

PACKAGES = (
    *("tangleway", "aiohttp", "aiomqtt", "msgspec", "paho-mqtt", "pymodbus", "pynacl", "pyzmq"),
    *("sqlmodel", "websockets"),
)
"""The packages whose versions matter for devices and payments."""

ANSWER_TIMEOUT_S = 5.0
"""How long a running site may take to answer; a frozen one is a finding too. [s]"""


def version_lines() -> Iterator[str]:
    """Yield the versions of Tangleway, its main libraries, Python and the system."""
    for name in PACKAGES:
        with suppress(metadata.PackageNotFoundError):
            yield f"{name} {metadata.version(name)}"
    yield f"{platform.python_implementation()} {platform.python_version()}"
    yield f"SQLite {sqlite3.sqlite_version}"
    yield platform.platform()


def ask_state(seller: TracedSeller) -> SiteView | None:
    """Return a charging site's state, and let it write its traces; None without an answer."""
    socket = site_socket(seller.journal, seller.name)
    if seller.has_barriers or not is_journal_in_use(seller.journal):
        return None
    with suppress(TanglewayError, msgspec.MsgspecError):
        ask_site(socket, SiteCommand(verb="write traces"), within_s=ANSWER_TIMEOUT_S)
        reply = ask_site(socket, SiteCommand(verb="show"), within_s=ANSWER_TIMEOUT_S)
        return msgspec.convert(reply.facts, SiteView)
    return None


def status_lines(seller: TracedSeller, view: SiteView | None) -> Iterator[str]:
    """Yield whether a seller runs, its open alerts, and the state of each outlet."""
    is_running = is_journal_in_use(seller.journal)
    yield f"{seller.name}: {'running' if is_running else 'not running'}"
    with suppress(OSError):
        yield f"  free disk space: {shutil.disk_usage(seller.journal.parent).free // 10**6:,} MB"

    report = read_local_report(report_file(seller.journal.parent, seller.name))
    runner = runner_alerts(site_socket(seller.journal, seller.name))
    alerts = unique([*without_gates(runner), *report.alerts])
    if view is not None:
        alerts = [each.as_alert() for each in view.alerts + view.warnings]
    for each in alerts:
        label = "warning" if each.is_warning else "alert"
        label = label if is_running else f"last {label}"
        sentence = Alert(about=each.about, problem=impersonal_text(each)).text
        yield f"  {label}: {sentence} [{each.kind}]"
    if is_running and all(each.is_warning for each in alerts):
        yield "  no alerts"

    if view is not None:
        yield from _outlet_lines(view)
    elif is_running and seller.has_barriers:
        yield from _barrier_lines(seller)
    elif is_running:
        yield "  it does not answer"


def _outlet_lines(view: SiteView) -> Iterator[str]:
    yield f"  power: {view.power_w} W of {view.capacity_w} W"
    for each in view.outlets:
        station = f" ({each.station}, connector {each.connector})" if each.station else ""
        is_staffs_note = each.state is OutletCondition.CLOSED
        why = f": {each.why}" if each.why and not is_staffs_note else ""
        yield f"  outlet {each.name}{station}: {each.state}, {each.power_w} W{why}"


def _barrier_lines(seller: TracedSeller) -> Iterator[str]:
    socket = Path(seller.operator_folder or seller.journal.parent, f"{seller.name}.sock")
    try:
        reply = send_command(socket, {"verb": "show"}, within_s=ANSWER_TIMEOUT_S)
        view = msgspec.convert(reply.facts, GateView)
    except (TanglewayError, msgspec.MsgspecError):
        yield "  it does not answer"
        return

    yield f"  state: {view.standing}"
    if view.bays:
        yield f"  bays: {view.bays}, free: {view.free_bays}, cars inside: {len(view.inside)}"
    for each in view.lanes:
        position = {True: "open", False: "closed", None: "position unknown"}[each.is_open]
        yield f"  barrier {each.name}: {position}{', with a car' if each.has_car else ''}"
