"""Converts sessions and prices to one time zone: some files use UTC, others local time."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, tzinfo
from itertools import groupby, pairwise

import msgspec

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.left_out import RowFault
from tangleway.table_readers.past_session import PastSessions
from tangleway.table_readers.prices import EnergyPrices
from tangleway.table_readers.series import usual_step_s
from tangleway.table_readers.timed_values import TimedValues
from tangleway.table_readers.zones import PlaceClock, fitting_clock

ZONE_ADVICE = "write it into their heading, as in 'Start (UTC+1)', or correct --time-zone"


def on_one_clock(
    past: PastSessions, prices: EnergyPrices, zone: str = ""
) -> tuple[PastSessions, EnergyPrices]:
    """Convert sessions and prices to UTC. If no time zone is known, return both in local time.

    Args:
        zone: The time zone of files that do not state one, such as `Europe/Berlin`. If it is empty,
            and only one file states its time zone, that zone is assumed for both.

    Raises:
        PastFileError: One file is in UTC, and the time zone of the other is unknown.
    """
    place = zone or past.zone or prices.zone
    if not place and past.is_zoned != prices.is_zoned:
        in_utc, by_clock = ("sessions", "prices") if past.is_zoned else ("prices", "sessions")
        raise PastFileError(
            f"the {in_utc} are in UTC and the {by_clock} in local time: name the time zone, as"
            " in --time-zone Europe/Amsterdam"
        )
    if not place:
        return past, prices
    past = sessions_in_utc(past, place)
    prices = prices_in_utc(prices, series_clock(prices, setting=zone, usual=place))
    return msgspec.structs.replace(past, zone=place), prices


def series_clock(
    series: EnergyPrices | TimedValues,
    *,
    setting: str = "",
    usual: str | tzinfo,
    advice: str = ZONE_ADVICE,
) -> PlaceClock:
    """Return the clock of values over time; see `fitting_clock`."""
    is_own = isinstance(series, TimedValues) and series.is_own
    known_s = set(() if series.is_zoned or is_own else series.times_s)
    # Where an interval ends with the change, its start may be written in either hour.
    doubled_s = [at_s for at_s in known_s if at_s + S_PER_HOUR in known_s]
    if series.is_numbered:  # A day that lacks any one hour may be right.
        doubled_s = [at_s for at_s in doubled_s if at_s - S_PER_HOUR in known_s]
    return fitting_clock(doubled_s, stated=series.zone, setting=setting, usual=usual, advice=advice)


def sessions_in_utc(past: PastSessions, zone: str) -> PastSessions:
    """Convert sessions from local time to UTC; `zone` is for those whose file states none."""
    if past.is_zoned:
        return past
    starts_s = [] if past.has_own_layout else [each.start_s for each in past.sessions]
    advice = f"{ZONE_ADVICE}; if only that session is wrong, delete it"
    clock = fitting_clock(starts_s, stated=past.zone, setting=zone, usual="", advice=advice)
    # A session that lasts while clocks are set back may seem to end before it begins.
    restored = [
        session
        for session in past.reversed_sessions
        if clock.shows_twice(session.start_s) and clock.shows_twice(session.end_s)
    ]
    restored_rows = {session.row for session in restored}
    left_out = [each for each in past.left_out_rows if each.row not in restored_rows]

    converted = []
    for session in (*past.sessions, *restored):
        # A session that began in the repeated hour was no longer than the local times show.
        is_second = clock.shows_twice(session.start_s) and not clock.shows_twice(session.end_s)
        start_s = clock.moment_s(session.start_s, is_second=is_second)
        end_s = clock.moment_s(session.end_s)
        if past.has_lengths:
            end_s = start_s + session.end_s - session.start_s
        elif end_s <= start_s:  # It ends in the second of the two equal hours.
            end_s = clock.moment_s(session.end_s, is_second=True)
        if end_s <= start_s:
            left_out.append(session.left_out(RowFault.SKIPPED_HOUR))
            continue
        announced_s = session.announced_end_s and clock.moment_s(session.announced_end_s)
        converted.append(
            msgspec.structs.replace(
                session, start_s=start_s, end_s=end_s, announced_end_s=announced_s
            )
        )
    if not converted:
        raise PastFileError("all sessions are in the hour that clocks skip: check the time zone")
    converted.sort(key=lambda session: session.start_s)
    return msgspec.structs.replace(
        past,
        sessions=tuple(converted),
        left_out_rows=tuple(left_out),
        reversed_sessions=(),
        is_zoned=True,
    )


def prices_in_utc(prices: EnergyPrices, clock: PlaceClock) -> EnergyPrices:
    """Convert prices from local time to UTC.

    In autumn, one hour occurs twice. If there are two prices for the same local time, the second
    one belongs to the repeated hour.
    """
    if prices.is_zoned:
        return prices
    rows = rows_by_utc(prices, clock)

    def length_s(time_s: int) -> float:
        local_s = prices.times_s[rows[time_s]]
        stated_s = prices.lengths_s[rows[time_s]]
        if S_PER_HOUR < stated_s <= S_PER_DAY:  # The clocks may change during a night's rate.
            return clock.moment_s(local_s + round(stated_s)) - time_s
        return stated_s

    times_s = tuple(sorted(rows))
    return msgspec.structs.replace(
        prices,
        times_s=times_s,
        per_kwh=tuple(prices.per_kwh[rows[time_s]] for time_s in times_s),
        lengths_s=tuple(map(length_s, times_s)) if prices.lengths_s else (),
        are_secondary=tuple(prices.are_secondary[rows[time_s]] for time_s in times_s)
        if prices.are_secondary
        else (),
        is_zoned=True,
    )


def rows_by_utc(series: EnergyPrices | TimedValues, clock: PlaceClock) -> dict[int, int]:
    """Return the positions of sorted local times, by their time in UTC. [s since 1970]"""
    rows: dict[int, int] = {}
    days = (list(each) for _, each in groupby(series.times_s, key=lambda at_s: at_s // S_PER_DAY))
    moments_s = (at for day in days for at in _moments_s(day, clock, series.is_numbered))
    for row, moment_s in enumerate(moments_s):
        rows.setdefault(moment_s, row)
    return rows


def _moments_s(times_s: Sequence[int], clock: PlaceClock, is_numbered: bool) -> Iterator[int]:
    """Convert the sorted local times of one day to UTC."""
    are_second = [False, *(earlier == later for earlier, later in pairwise(times_s))]
    midnight_s = times_s[0] // S_PER_DAY * S_PER_DAY
    begins_s = clock.moment_s(midnight_s)
    length_s = clock.moment_s(midnight_s + S_PER_DAY) - begins_s
    step_s = usual_step_s(sorted(set(times_s))) if is_numbered else 0
    if len(times_s) * step_s != length_s:
        pairs = zip(times_s, are_second, strict=True)
        return (clock.moment_s(at_s, is_second=is_second) for at_s, is_second in pairs)

    # Numbered intervals follow each other, whichever hour the clocks skip or repeat.
    keys = [(at // S_PER_HOUR, again, at) for at, again in zip(times_s, are_second, strict=True)]
    numbers = {key: number for number, key in enumerate(sorted(keys))}
    return (begins_s + numbers[key] * step_s for key in keys)


def priced(past: PastSessions, prices: EnergyPrices) -> PastSessions:
    """Return the sessions for which there are prices.

    Args:
        past: The sessions.
        prices: The prices, in the same time zone.

    Raises:
        PastFileError: No session has prices.
    """
    since_s = prices.times_s[0]
    until_s = prices.times_s[-1] + S_PER_HOUR
    inside = tuple(
        session
        for session in past.sessions
        if session.start_s >= since_s and session.end_s <= until_s
    )
    if not inside:
        days = (datetime.fromtimestamp(each, UTC).date() for each in (since_s, until_s))
        raise PastFileError(
            f"the prices go from {next(days)} to {next(days)}, but no session is from that time:"
            " choose prices for the days of the sessions"
        )
    outside = (
        session.left_out(RowFault.NO_PRICES)
        for session in past.sessions
        if session.start_s < since_s or session.end_s > until_s
    )
    left_out = (*past.left_out_rows, *outside)
    return msgspec.structs.replace(past, sessions=inside, left_out_rows=left_out)
