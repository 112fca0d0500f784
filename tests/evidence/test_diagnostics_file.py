"""The diagnostics file keeps true times and reasons, and is written in little memory."""

import json
import logging
import tracemalloc
import zipfile
from types import SimpleNamespace

import pytest

from tangleway.operations.diagnostics.archive import write_diagnostics
from tangleway.operations.diagnostics.redaction import Redaction
from tangleway.operations.diagnostics.sources import log_lines, trace_lines
from tangleway.operations.diagnostics.timeline import text_of
from tangleway.operations.sites.evidence import SiteEvidence, TracedSeller
from tangleway.runtime import logs
from tangleway.runtime.traces.files import TraceEntry, TraceKind, append_entries

HOUR_US = 3_600 * 10**6
ALWAYS = range(1 << 62)


def logged(hour, event, **fields):
    return json.dumps({"event": event, "timestamp": f"1970-01-01T{hour:02}:00:00Z", **fields})


def shown(tmp_path, lines, period=ALWAYS):
    file = tmp_path / "kiosk.log"
    file.write_text("\n".join(lines))
    return text_of(log_lines(file, period)).splitlines()


def test_untimestamped_crash_line_is_included_in_its_period_without_a_made_up_time(tmp_path):
    lines = ["an old crash", logged(1, "started"), "MemoryError", logged(9, "started"), "a new one"]

    night = shown(tmp_path, lines, range(5 * HOUR_US, 8 * HOUR_US))

    assert night == ["(no time) MemoryError"]
    assert len(shown(tmp_path, lines)) == len(lines)


def test_broker_error_reason_is_kept_but_a_staff_command_reason_is_redacted(tmp_path):
    broker = logged(1, "lost the broker", user="joe", reason="timed out")
    staff = logged(2, "a staff command", verb="open", user=0, reason="B-XY 4711")

    texts = [each.split(" ", 2)[2] for each in shown(tmp_path, [broker, staff])]

    assert texts == ["lost the broker: timed out", "a staff command (verb open)"]


def test_a_stations_power_loss_is_in_the_timeline(tmp_path):
    frame = '[2,"1","StopTransaction",{"reason":"PowerLoss"}]'
    append_entries(tmp_path, [TraceEntry(1, TraceKind.RECEIVED, frame)], size_max=10**6)

    assert [each.is_notable for each in trace_lines("station CP1", tmp_path, ALWAYS)] == [True]


def test_redacting_a_numeric_member_name_does_not_mask_timestamps():
    redaction = Redaction(secrets=(), names={"12", "Ada"}, badges=())

    assert redaction.applied_to("03:12:00 outlet 12: Ada") == "03:12:00 outlet 12: ***"


def test_large_station_trace_is_exported_without_loading_it_all_into_memory(tmp_path):
    entries = [TraceEntry(1, TraceKind.RECEIVED, "m" * 250)] * 500
    for _ in range(30):
        append_entries(tmp_path / "traces/mill/station-CP1", entries, size_max=10**6)
    evidence = SiteEvidence(
        settings_file=tmp_path / "site.toml",
        table={"name": "mill"},
        sellers=[TracedSeller(name="mill", journal=tmp_path / "journal.db")],
        logs=None,
    )

    tracemalloc.start()
    try:
        write_diagnostics(evidence, tmp_path / "file.zip", period=ALWAYS, now_us=HOUR_US)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    with zipfile.ZipFile(tmp_path / "file.zip") as archive:
        trace = archive.read("traces/mill/station-CP1.txt")
    assert trace.count(b"\n") == 15_000
    assert peak < len(trace)


@pytest.mark.parametrize("text", ["the box gets %(amperes)s A", "the box gets %(wrong)s A"])
def test_custom_drivers_logging_does_not_raise_on_a_full_disk(monkeypatch, text):
    tried = []

    def write(_level, line, **_fields):
        tried.append(line)
        raise OSError(28, "No space left on device")

    full = SimpleNamespace(bind=lambda: SimpleNamespace(log=write))
    monkeypatch.setattr(logs, "structlog", SimpleNamespace(get_logger=lambda: full))
    log = logging.getLogger("box")
    monkeypatch.setattr(log, "handlers", [logs._Forwarder()])
    monkeypatch.setattr(log, "propagate", False)

    log.warning(text, {"amperes": 16})

    assert len(tried) == 1
