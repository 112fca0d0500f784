"""Collects a site's evidence of a period, and writes it as a ZIP file of plain texts."""

import json
import time
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from charger_agent.staff import SiteView
from ledger_core import TanglewayError
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.basics.whole_files import whole_file
from tangleway.operations.diagnostics.redaction import Redaction
from tangleway.operations.diagnostics.sources import event_lines, log_lines, trace_lines
from tangleway.operations.diagnostics.status import ask_state, status_lines, version_lines
from tangleway.operations.diagnostics.timeline import TimedLine, text_of, time_text
from tangleway.operations.sites.evidence import SiteEvidence
from tangleway.settings.secret_texts import masked_settings, secrets_in, secrets_in_broken

LINES_AT_ONCE = 1_000
"""A chatty station's trace may be larger than the memory, which the running site needs."""

README = """\
Tangleway diagnostics of {site}
Period: {since} to {until}. All times are in the site's zone, {zone}.

Start with timeline.txt. It merges the alerts, the outlets' states, the devices' errors and
connections, and the warnings of all logs. A start without a stop before it means that the site
crashed or lost power. For details, look up the same time in the device's trace.

In a trace, "station" marks an OCPP frame from the station, and "site" one that was sent to it.
settings.json shows which station and connector each outlet is.

Keys, passwords, tokens, card codes, badges, plates and members' names are left out or shown as ***.
"""


class Content(NamedTuple):
    """A file in the archive."""

    name: str
    lines: int


class Diagnostics(NamedTuple):
    """What an archive contains, and what it lacks."""

    contents: list[Content]
    notes: list[str]
    """A sentence for each part that could not be included."""


def write_diagnostics(
    evidence: SiteEvidence, target: Path, *, period: range, now_us: int
) -> Diagnostics:
    """Write the archive. A part that cannot be read becomes a note.

    Args:
        period: The times of the logs and traces. [µs since 1970]

    Raises:
        OSError: The file cannot be written.
    """
    views = [ask_state(each) for each in evidence.sellers]
    status = [
        line
        for seller, view in zip(evidence.sellers, views, strict=True)
        for line in status_lines(seller, view)
    ]
    with whole_file(target) as file, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as zipped:
        archive = _Archive(zipped, _redaction_of(evidence, filter(None, views)))
        archive.notes += filter(None, [evidence.problem])
        archive.add("versions.txt", _joined(version_lines()))
        if evidence.table:
            settings = masked_settings(evidence.table)
            text = json.dumps(settings, indent=2, default=str, ensure_ascii=False)
            archive.add("settings.json", f"{text}\n")
        archive.add("status.txt", _joined([f"at {time_text(now_us)}", *status]))
        _add_period(archive, evidence, period)

        readme = README.format(
            site=evidence.table.get("name", evidence.settings_file.name),
            since=time_text(period.start),
            until=time_text(min(period.stop, now_us)),
            zone=time.strftime("%Z (UTC%z)"),
        )
        archive.add("README.txt", readme + _joined(f"\nNote: {each}" for each in archive.notes))
    return Diagnostics(sorted(archive.contents, key=_folders_last), archive.notes)


class _Archive:
    """Takes texts, and lets none in that was not redacted."""

    def __init__(self, zipped: zipfile.ZipFile, redaction: Redaction) -> None:
        self._zipped = zipped
        self._redaction = redaction
        self.contents: list[Content] = []
        self.notes: list[str] = []
        self.timeline: list[TimedLine] = []

    def add(self, name: str, text: str) -> None:
        self._zipped.writestr(name, self._redacted(text))
        self.contents.append(Content(name, text.count("\n")))

    def add_lines(self, name: str, lines: Iterator[TimedLine], *, source: str) -> None:
        """Add a log or a trace, and put its notable lines into the timeline."""
        readable = self._readable(name, lines)
        if not (batch := list(islice(readable, LINES_AT_ONCE))):
            return
        member = zipfile.ZipInfo(name, time.localtime()[:6])
        member.compress_type = self._zipped.compression
        count = 0
        with self._zipped.open(member, "w", force_zip64=True) as file:
            while batch:
                text = text_of(batch)
                file.write(self._redacted(text))
                count += text.count("\n")
                self.timeline += (
                    it._replace(text=f"[{source}] {it.text}") for it in batch if it.is_notable
                )
                batch = list(islice(readable, LINES_AT_ONCE))
        self.contents.append(Content(name, count))

    def _readable(self, name: str, lines: Iterator[TimedLine]) -> Iterator[TimedLine]:
        with self.noting_errors(name):
            yield from lines

    def _redacted(self, text: str) -> bytes:
        return self._redaction.applied_to(text).encode(errors="replace")

    @contextmanager
    def noting_errors(self, part: str) -> Iterator[None]:
        try:
            yield
        except (OSError, TanglewayError) as error:
            self.notes.append(f"{part} could not be read ({error})")


def _add_period(archive: _Archive, evidence: SiteEvidence, period: range) -> None:
    for seller in evidence.sellers:
        with archive.noting_errors(f"the journal of {seller.name}"):
            archive.timeline += event_lines(seller.journal, period)
        devices = seller.devices
        for device, folder in devices.items():
            source = f"{seller.name}, {device}" if len(evidence.sellers) > 1 else device
            name = f"traces/{seller.name}/{folder.name}.txt"
            archive.add_lines(name, trace_lines(device, folder, period), source=source)
        if not devices:
            archive.notes.append(f"{seller.name} has no traces: check its trace_size_mb")

    for file in sorted(evidence.logs.glob("*.log")) if evidence.logs else ():
        archive.add_lines(f"logs/{file.name}", log_lines(file, period), source=file.name)
    if evidence.sellers and not any(evidence.logs.glob("*.log") if evidence.logs else ()):
        archive.notes.append(
            "there are no log files: without tangleway site run, a seller logs to its terminal or"
            " its service's journal"
        )
    archive.add("timeline.txt", text_of(sorted(archive.timeline, key=lambda each: each.at_us)))


def _redaction_of(evidence: SiteEvidence, views: Iterable[SiteView]) -> Redaction:
    names, badges = evidence.names_and_badges()
    badges.update(each.badge for view in views for each in view.unknown_badges)
    file = evidence.settings_file
    if evidence.table:
        secrets = secrets_in(evidence.table, file.parent)
    else:
        text = read_file(file, SETTINGS_BYTES_MAX).decode(errors="replace")
        secrets = secrets_in_broken(text, file.parent)
    return Redaction(secrets=secrets, names=names, badges=badges)


def _joined(lines: Iterable[str]) -> str:
    return "".join(f"{each}\n" for each in lines)


def _folders_last(content: Content) -> tuple[bool, str]:
    return "/" in content.name, content.name
