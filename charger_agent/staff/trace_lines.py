"""A device's trace as the facts of a reply, and as lines for people."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from charger_agent.staff.wording import moment_text
from tangleway.basics.visible_text import visible
from tangleway.runtime.traces.files import TraceEntry, TraceKind


def trace_facts(device: str, entries: Sequence[TraceEntry]) -> dict[str, Any]:
    """Return the facts of the reply to `messages`: the OCPP `frames`, and all other `events`."""
    kind, _, name = device.partition(" ")
    frames = [
        {"at_us": it.at_us, "is_from_station": it.kind is TraceKind.RECEIVED, "frame": it.text}
        for it in entries
        if it.kind.is_frame
    ]
    events = msgspec.to_builtins([each for each in entries if not each.kind.is_frame])
    station = name if kind == "station" else ""
    return {"device": device, "station": station, "frames": frames, "events": events}


def entries_in(facts: Mapping[str, Any]) -> list[TraceEntry]:
    """Return the entries in the facts of a reply, oldest first."""
    kinds = {True: TraceKind.RECEIVED, False: TraceKind.SENT}
    frames = [
        TraceEntry(it["at_us"], kinds[it["is_from_station"]], it["frame"]) for it in facts["frames"]
    ]
    events = msgspec.convert(facts["events"], list[TraceEntry])
    return sorted([*events, *frames], key=lambda each: each.at_us)


def entry_line(entry: TraceEntry, *, now_us: int) -> str:
    """Return an entry as a line, with its date unless that is today's."""
    moment = moment_text(entry.at_us, now_us=now_us, has_seconds=True)
    return f"{moment} {entry.kind:7} {visible(entry.text)}"
