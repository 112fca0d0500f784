"""`tangleway site messages`: the trace of a device, also while the site is stopped."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument

from charger_agent.staff import SiteReply
from charger_agent.staff.trace_lines import entries_in, entry_line, trace_facts
from ledger_core import InputError, TanglewayError
from tangleway.basics.terminal_lines import remark, say
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.site.period import Since, Until, period_us
from tangleway.cli.site.sending import ask, print_reply
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.operations.sites.evidence import SiteEvidence, find_evidence
from tangleway.runtime import SystemClock
from tangleway.runtime.traces.alerts import ALERTS
from tangleway.runtime.traces.files import TraceEntry, entries_between, latest_entries
from tangleway.runtime.traces.recorder import LATEST_SHOWN

TOLL_BARRIER = "gate"
"""What commands call a toll gate's barrier, whose driver has the name of its seller."""

DeviceName = Annotated[
    str, Argument(metavar="STATION", help="A station, an outlet or a barrier; or `alerts`.")
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site messages CP4 --since 22:00 --until 06:00")
def messages(
    station: DeviceName,
    *,
    since: Since = None,
    until: Until = None,
    site: SitePath = None,
    json: Json = False,
) -> int:
    """Show the trace of a station, an outlet or a barrier, or past alerts.

    An OCPP station's trace has its frames; that of another device has each command, change of state
    and error. Ids and passwords are masked. Without a period, the latest 300 entries are shown. It
    also works while the site is stopped.
    """
    evidence = find_evidence(site)
    now_us = SystemClock().now_us()
    adopt_time_zone(evidence.settings_file)
    period = period_us(since, until, now_us=now_us)
    has_period = since is not None or until is not None

    reply = _ask_running_site(site, station)
    try:
        device, folders = _traces_of(evidence, station)
        entries = _stored_entries(folders, period if has_period else None)
    except PermissionError as error:
        raise InputError(
            f"cannot read {error.filename}: run this as the user who runs the site"
        ) from error
    if reply is not None and not folders:  # It writes no traces.
        device = reply.text
        entries = [each for each in entries_in(reply.facts) if each.at_us in period]
    elif not folders:
        raise _unknown_device(evidence, station)

    if json:
        return print_reply(SiteReply(text=device, facts=trace_facts(device, entries)), json=True)
    if not entries:
        remark(f"the trace of {device} has no entry in this period")
    for each in entries:
        say(entry_line(each, now_us=now_us))
    return 0


def _ask_running_site(site: Path | None, name: str) -> SiteReply | None:
    """Let a charging site write a device's newest entries, and return them; None if it cannot."""
    with suppress(TanglewayError):
        reply = ask(site, "messages", target=name)
        return None if reply.exit_code else reply
    return None


def _traces_of(evidence: SiteEvidence, name: str) -> tuple[str, list[Path]]:
    """Return the device that a name means, and its traces: one for each seller that has it."""
    by_seller = [each.devices for each in evidence.sellers]
    kinds = sorted({device.partition(" ")[0] for devices in by_seller for device in devices})
    station = evidence.station_of(name)
    meant = [f"station {name}", f"station {station}", *(f"{each} {name}" for each in kinds), name]
    if name == TOLL_BARRIER:
        meant += [f"barrier {each.name}" for each in evidence.sellers]
    for device in meant:
        if folders := [devices[device] for devices in by_seller if device in devices]:
            return device, folders
    return name, []


def _stored_entries(folders: Iterable[Path], period: range | None) -> list[TraceEntry]:
    entries: list[TraceEntry] = []
    for folder in folders:
        is_second = bool(entries)
        if period is None:
            entries += latest_entries(folder, LATEST_SHOWN)
        else:
            entries += entries_between(folder, period.start, period.stop)
        if is_second:
            entries.sort(key=lambda each: each.at_us)
    return entries


def _unknown_device(evidence: SiteEvidence, name: str) -> InputError:
    devices = {device for each in evidence.sellers for device in each.devices}
    names = sorted({each.partition(" ")[2] or ALERTS for each in devices})
    if names:
        return InputError(f"there is no station or device {name!r}: choose {', '.join(names)}")
    advice = "run it, with trace_size_mb above 0"
    return InputError(evidence.problem or f"this site has no trace of {name!r}: {advice}")
