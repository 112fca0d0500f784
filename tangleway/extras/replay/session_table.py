"""Reads the sessions of `tangleway.replay` from a file, from rows or from a DataFrame."""

import csv
import io
import math
from collections import Counter
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any

from msgspec.structs import replace

from ledger_core import InputError
from ledger_core.units import S_PER_HOUR
from tangleway.extras.replay import inputs
from tangleway.extras.replay.inputs import TimeKind
from tangleway.records.past import (
    STAY_S_MAX,
    PastSession,
    PastSessions,
    TableOptions,
    read_sessions,
)

KEYS = frozenset({"arrival", "departure", "kwh"})

USUAL_W = 11_000
"""The highest power of a row that names none. [W]"""

YEARS_MAX = 20
"""The longest replay. A longer one has wrong times, and would fill the memory."""

YEAR_S = 8_766 * S_PER_HOUR


def read_table(given: Any, options: TableOptions, *, power_w: int) -> tuple[PastSessions, bool]:  # noqa: ANN401 (any library's table)
    """Return the sessions, and whether their times have dates.

    Args:
        power_w: The highest power of sessions that name none; 0 for the default.
    """
    if inputs.is_file(given):
        past, has_dates = _from_text(inputs.file_text(given), options, power_w)
    elif hasattr(given, "to_dicts"):  # Polars
        past, has_dates = _from_rows(given.to_dicts(), power_w)
    elif hasattr(given, "columns") and hasattr(given, "to_dict"):  # pandas
        past, has_dates = _from_rows(given.to_dict("records"), power_w)
    elif isinstance(given, Iterable) and not isinstance(given, Mapping):
        past, has_dates = _from_rows(given, power_w)
    else:
        raise InputError("sessions must be a file, a list of dicts or a DataFrame")

    first_s = past.sessions[0].start_s if has_dates else 0
    if max(each.end_s for each in past.sessions) - first_s > YEARS_MAX * YEAR_S:
        remedy = "check their dates" if has_dates else "times that are numbers must be hours"
        raise InputError(f"the sessions span more than {YEARS_MAX} years: {remedy}")
    return past, has_dates


def _from_text(text: str, options: TableOptions, power_w: int) -> tuple[PastSessions, bool]:
    """Read a saved DataFrame like its rows, and any other file as `sessions replay` does."""
    headings = {each.strip('"\r') for each in text.partition("\n")[0].split(",")}
    if headings >= KEYS:
        try:
            return _from_rows(csv.DictReader(io.StringIO(text, newline="")), power_w)
        except (InputError, csv.Error) as error:
            if "max_kw" in headings:  # The other reader would ignore this column.
                raise InputError(str(error)) from None
    past = read_sessions(text, options)
    if "max_kw" in text.partition("\n")[0]:
        note = "the file's column max_kw is not used: read the file with pandas, and pass its rows"
        past = replace(past, notes=(*past.notes, note))
    limited = tuple(replace(each, power_w_max=power_w) for each in past.sessions)
    return replace(past, sessions=limited), True


def _from_rows(rows: Iterable[Any], power_w: int) -> tuple[PastSessions, bool]:
    sessions, kinds, zones = [], set[TimeKind](), set[str]()
    left_out, too_fast = Counter[str](), 0
    for index, row in enumerate(rows):
        try:
            session = _session_of(row, index, kinds)
        except InputError as error:
            raise InputError(f"sessions[{index}]: {error}") from None
        if isinstance(session, str):
            left_out[session] += 1
            continue
        if not session.power_w_max:
            usual_wh = USUAL_W * (session.end_s - session.start_s) / S_PER_HOUR
            too_fast += not power_w and session.energy_wh > usual_wh + 1
            session = replace(session, power_w_max=power_w or USUAL_W)
        if TimeKind.ZONED in kinds:
            zones.add(_zone_of(row["arrival"]))
        sessions.append(session)
    if not sessions:
        raise InputError("sessions has no row with energy and a duration: give at least one")

    note = (
        f"{too_fast} of {len(sessions)} sessions need more than the default of"
        f" {USUAL_W / 1_000:g} kW: check that their energy is in kWh, or set max_kw"
    )
    past = PastSessions(
        sessions=tuple(sorted(sessions, key=lambda each: each.start_s)),
        left_out=dict(left_out),
        columns={},
        is_zoned=TimeKind.ZONED in kinds,
        zone=zones.pop() if len(zones) == 1 else "",
        notes=(note,) if too_fast else (),
    )
    return past, TimeKind.HOURS not in kinds


def _session_of(row: object, index: int, kinds: set[TimeKind]) -> PastSession | str:
    """Return a row's session, or why it is left out. Add its kinds of time to `kinds`."""
    if not isinstance(row, Mapping):
        raise InputError(f"a row must be a dict, not a {type(row).__name__}")
    if missing := KEYS.difference(row):
        raise InputError(
            f"{min(missing)!r} is missing: a row needs arrival, departure and kwh, and this one has"
            f" {', '.join(map(str, row)) or 'no keys'}"
        )
    energy_wh = 0 if _is_empty(row["kwh"]) else 1_000 * inputs.number(row["kwh"], "kwh", least=0)
    if energy_wh < 1:
        return "without energy"
    if _is_empty(row["departure"]):
        return "without a departure"

    start_s, start_kind = inputs.time_s(row["arrival"], "arrival")
    end_s, end_kind = inputs.time_s(row["departure"], "departure")
    kinds.update((start_kind, end_kind))
    if len(kinds) > 1:
        raise InputError(f"times mix {' and '.join(sorted(kinds))}: write all in the same way")
    is_hours = start_kind is TimeKind.HOURS
    if end_s == start_s and not is_hours:  # Many exports have no seconds.
        return "shorter than a minute"
    if end_s <= start_s:
        remedy = "add 24 hours for the next day" if is_hours else "correct or remove the row"
        raise InputError(
            f"departure {row['departure']} is not after arrival {row['arrival']}: {remedy}"
        )
    if end_s - start_s > STAY_S_MAX:
        remedy = "times that are numbers must be hours" if is_hours else "check its dates"
        raise InputError(f"the session lasts more than two months: {remedy}")

    kw, outlet = row.get("max_kw"), row.get("outlet")
    return PastSession(
        start_s,
        end_s,
        energy_wh,
        outlet="" if _is_empty(outlet) else str(outlet),
        power_w_max=0 if _is_empty(kw) else inputs.watts(kw, "max_kw"),
        row=index,
    )


def _is_empty(cell: object) -> bool:
    if isinstance(cell, float):
        return math.isnan(cell)
    return cell is None or str(cell) in {"", "NaT", "<NA>"}  # The last two are from pandas.


def _zone_of(time: object) -> str:
    """Return the name of a time's zone; empty if it has none."""
    moment = inputs.moment_of(time, "arrival")
    assert isinstance(moment, datetime)
    if name := getattr(moment.tzinfo, "key", None) or getattr(moment.tzinfo, "zone", None):
        return str(name)  # From zoneinfo or pytz.
    hours = (moment.utcoffset() or timedelta()) / timedelta(hours=1)
    return f"Etc/GMT{-hours:+.0f}" if hours and hours.is_integer() else ""
