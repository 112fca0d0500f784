"""Reads times in the formats of people, spreadsheets and power exchanges, one column at a time.

A single `03/04/2024` is ambiguous, but a column rarely is. Often some of its values fit only one
format, or its dates are consecutive days only in one format. So all values of a column are read in
the one format that fits them all. If two formats fit, the user must decide.
"""

import math
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta, timezone
from enum import StrEnum

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.written_dates import folded, month_numbers, uniform_time

CELL_LENGTH_MAX = 200
"""Maximum length of a cell with a time or a number. [characters]"""

EPOCH_SERIAL = datetime(1899, 12, 30, tzinfo=UTC)
"""Day 0 of spreadsheets that store times as numbers of days."""

SERIALS = (20_000.0, 80_000.0)
"""Numbers in this range are read as a spreadsheet's dates, which are days since 1899. The range
covers the years 1954 to 2119."""

SECONDS = (5e8, 5e9)
"""Range of numbers that are read as seconds since 1970, from 1985 to 2128. For milliseconds, the
limits are a thousand times higher."""

NEAR = 5
"""Factor for choosing between two possible date formats. A format is chosen if the period of its
dates is at least this many times shorter than with the other format."""

_MONTHS = {
    name: number
    for number, names in enumerate(
        (
            "jan ene gen sty tammi led", "feb fev lut helmi uno", "mar mrt maerz marz maalis bre",
            "apr avr abr kwi huhti dub", "may mai mei mag maj touko kve", "jun giu juin cze kesa",
            "jul lug juil lip heina", "aug ago aou sie elo srp", "sep set wrz syys zar",
            "oct okt ott out paz loka rij", "nov lis marras", "dec dez dic des gru joulu pro",
        ),
        1,
    )
    for name in names.split()
}  # fmt: skip
"""Numbers of months by the first letters of their names in several languages, for the
spellings that `month_numbers` lacks."""

_HOURS_AHEAD = {
    "GMT": 0, "UTC": 0, "WET": 0, "WEST": 1, "BST": 1, "CET": 1, "MEZ": 1, "CEST": 2, "MESZ": 2,
    "EET": 2, "EEST": 3, "MSK": 3, "EST": -5, "EDT": -4, "CST": -6, "CDT": -5, "MST": -7,
    "MDT": -6, "PST": -8, "PDT": -7, "AEST": 10, "AEDT": 11, "AKST": -9, "AKDT": -8, "HST": -10,
    "NZST": 12, "NZDT": 13, "JST": 9, "KST": 9,
}  # fmt: skip
"""Differences between time zones and UTC, by the abbreviation that follows a time. [h]"""

_DATE = r"""(?:[^\W\d]{2,10}\.?,?\s+)?
    (?P<a>\d{1,4}|[^\W\d]{3,10})\.?(?P<mark>[-/.\s])\s{0,3}(?P<b>\d{1,2}|[^\W\d]{3,20})\.?,?
    (?:(?P=mark)|(?<=,))\s{0,3}(?P<c>\d{2,4})"""
"""Matches a date, perhaps after a weekday. Its parts are called `a`, `b` and `c`, because their
order is not known yet; `mark` is the separator."""

_CLOCK_PART = r"""(?P<hour>\d{1,2})[AB]?[:.hH](?P<minute>\d{2})
    (?:[:.](?P<second>\d{2})(?:[.,]\d+)?)?
    \s*(?P<half>[AaPp]\.?\s?[Mm]\.?)?(?:\s?(?:Uhr|uhr|h)\b)?"""

_ZONE = rf"""\(?(?P<zone>Z|(?:UTC|GMT)?[+-]\d{{2}}:?\d{{2}}|[+-]\d{{2}}|{"|".join(_HOURS_AHEAD)})\)?
    (?:\s?[\[(][^\])]*[\])])?"""

_TIME = re.compile(
    rf"{_DATE}(?:(?:[\sT,;|@-]{{1,5}}|\s(?:à|at|um|kl\.?)\s){_CLOCK_PART})?\s{{0,3}}(?:{_ZONE})?",
    re.VERBOSE,
)
"""Matches a date, perhaps with a time of day and a time zone."""

_ZONE_ALONE = re.compile(_ZONE, re.VERBOSE)

_CLOCK_FIRST = re.compile(r"(\d{1,2}:\d{2}(?::\d{2})?(?:\s?[AaPp][Mm])?),?\s+(\S.*\d{2,4})")
"""Matches a time of day that precedes its date."""

_JOINED = re.compile(r"((?:19|20)\d\d)([01]\d)([0-3]\d)(?:[T_ ]?([0-2]\d):?([0-5]\d):?([0-5]\d)?)?")
"""Matches times without separators: `20260303` and `20260303T091516`."""

_CLOCK = re.compile(
    r"(\d{1,2})[AB]?[:.hH](\d{2})(?:[:.](\d{2})(?:[.,]\d+)?)?\s*([AaPp]\.?\s?[Mm]\.?)?"
)
"""Matches a time of day. `2A:00` and `2B:00` are the hour that is repeated in autumn."""

_DURATION = re.compile(
    r"(?:(\d{1,3})(?:\.|\s*(?:d|days?|tage?|jours?|dagen|dias?|giorni),?\s*))?"
    r"(\d{1,4})[:h](\d{2})(?::(\d{2})(?:[.,]\d+)?)?"
)
"""Matches a duration with days, hours, minutes and seconds, such as `1.02:15:00`."""

_NUMBER_WITH_UNIT = re.compile(r"(\d+(?:[.,]\d+)?)\s*([^\W\d_]+)[.,]?\s*")
"""Matches a number with its unit, such as `2 h`."""

UNITS_S = {
    name: length
    for length, names in (
        (86_400, "d dt day days tag tage tagen jour jours dag dagen dager dia dias giorni"),
        (3_600, "h hr hrs hour hours std stunde stunden heure heures uur uren timer timmar"),
        (3_600, "hora horas ore tim godz godziny"),
        (60, "m min mins minute minutes minuten minuter minutter minutos minuti minuut minut"),
        (1, "s sec secs second seconds sek sekunden seconde seconden secondes segundos secondi"),
    )
    for name in names.split()
}
"""The length of each unit of time, by the unit's names. [s]"""


class DateOrder(StrEnum):
    """The order of a date's parts."""

    DAY_FIRST = "dmy"
    """31/12/2026."""
    MONTH_FIRST = "mdy"
    """12/31/2026."""
    YEAR_FIRST = "ymd"
    """2026-12-31."""


_ZONE_NAMES = frozenset({"Z", *_HOURS_AHEAD})

_DOT_AFTER_YEAR = re.compile(r"\s\d{4}\.")


def _match_time(plain: str) -> re.Match[str] | None:
    """Return the parts of a time in any language; None if a text is no time."""
    if (match := _TIME.fullmatch(plain)) or len(plain) < len("1.2.26"):
        return match
    return _TIME.fullmatch(uniform_time(plain, _ZONE_NAMES))


def is_time(text: str) -> bool:
    """Return whether a cell may be a time, including numbers such as seconds since 1970."""
    plain = plain_time(text)
    return _time_of_number(plain) is not None or _match_time(plain) is not None


def number_of(text: str) -> float | None:
    """Return a simple number, or None if the text is something else."""
    try:
        number = float(text)
    except ValueError:
        return None
    return number if math.isfinite(number) else None


def plain_cell(text: str) -> str:
    """Return a cell without surrounding spaces, and with ASCII digits.

    The result is empty if the cell is too long for a time or a number.
    """
    if len(text) > CELL_LENGTH_MAX:
        return ""
    return text.strip() if text.isascii() else unicodedata.normalize("NFKC", text).strip()


def plain_time(text: str) -> str:
    """Return a date and time in a uniform format: the date first, and with separators."""
    plain = plain_cell(text)
    if plain[:2] in {"19", "20"} and (joined := _JOINED.fullmatch(plain.removesuffix("Z"))):
        year, month, day, hour, minute, second = joined.groups()
        zone = "Z" if plain[-1] == "Z" else ""
        return f"{year}-{month}-{day}" + (
            f" {hour}:{minute}:{second or '00'}{zone}" if hour else ""
        )
    if plain[1:3].find(":") >= 0 and (turned := _CLOCK_FIRST.fullmatch(plain)):
        return f"{turned[2]} {turned[1]}"
    return plain


class _Survey:
    """What the cells of a column show about its format: zones, months and the order of dates."""

    def __init__(self, values: Iterable[str]) -> None:
        self.has_only_dates = True
        self.month_names: set[str] = set()
        self.has_dot_after_year = False
        self.votes: Counter[DateOrder] = Counter()
        """How many dates fit only the order with the day first, or only that with the month."""
        self.unclear: dict[str, str] = {}
        """The dates that fit both orders, as `a/b/c`, each with the first cell that has it."""
        self._fixed_zones = 0
        self._cells_by_has_zone: Counter[bool] = Counter()
        for text in values:
            self._add(text)

    @property
    def is_zoned(self) -> bool:
        """Whether at least half of the times include a time zone.

        Abbreviations such as `CEST` count only if all times have one: some exchanges write them
        only in the hour that is repeated in autumn.
        """
        has_most = self._fixed_zones * 2 >= max(1, self._cells_by_has_zone.total())
        return has_most or set(self._cells_by_has_zone) == {True}

    @property
    def mixes_zones(self) -> bool:
        """Whether some times lack the time zone that others have."""
        return self._fixed_zones > 0 and len(self._cells_by_has_zone) > 1

    def _add(self, text: str) -> None:
        if moment := _iso_time(text):
            has_zone = moment.tzinfo is not None
            self._cells_by_has_zone[has_zone] += 1
            self._fixed_zones += has_zone
            self.has_only_dates = False
            return

        plain = plain_time(text)
        if (match := _match_time(plain)) is None:
            number = number_of(plain)
            self.has_only_dates &= _time_of_number(plain) is None
            # Seconds since 1970 are in UTC.
            self._fixed_zones += number is not None and number >= SECONDS[0]
            return

        has_zone = match["zone"] is not None
        self._cells_by_has_zone[has_zone] += 1
        self._fixed_zones += has_zone and not _is_seasonal(match["zone"])
        self.has_only_dates &= match["hour"] is None
        if names := {folded(part) for part in match.group("a", "b") if not part.isdigit()}:
            self.month_names |= names
            self.has_dot_after_year |= bool(_DOT_AFTER_YEAR.search(plain))
        self._vote(match, text)

    def _vote(self, match: re.Match[str], text: str) -> None:
        # Dates with the year first do not show the order of the others.
        orders = _possible_orders(match) - {DateOrder.YEAR_FIRST}
        if len(orders) == 1:
            self.votes.update(orders)
        elif orders:
            self.unclear.setdefault("/".join(match.group("a", "b", "c")), text.strip())


class TimeColumn:
    """The time format of a column.

    Args:
        column: The column's name, for error messages.
        values: All values of the column, or enough to recognise the format.
        order: The order of day, month and year, if the values do not show it. `YEAR_FIRST` is
            always obeyed, because values such as `24/03/04` cannot show it.
        days_min: Minimum number of different days that is needed to guess the order. The guess is
            the order in which the dates are close together, as they usually are.

    Raises:
        PastFileError: The values are not times, or are ambiguous.
    """

    def __init__(
        self,
        column: str,
        values: Iterable[str],
        *,
        order: DateOrder | None = None,
        days_min: int = 3,
    ) -> None:
        survey = _Survey(values)
        self.is_zoned = survey.is_zoned
        """Whether the times include a time zone."""
        self.mixes_zones = survey.mixes_zones
        """Whether some times lack the time zone that others have."""
        self.has_only_dates = survey.has_only_dates
        """Whether the column contains only dates, without times."""
        self._months = month_numbers(
            survey.month_names, has_dot_after_year=survey.has_dot_after_year
        )

        # The majority decides. A few cells with another format are reported as missing.
        if survey.votes and order is not DateOrder.YEAR_FIRST:
            order = survey.votes.most_common(1)[0][0]
        self._order = order or _closest_order(survey.unclear, days_min)
        if survey.unclear and not self._order:
            raise PastFileError(
                f"column {column!r}: {next(iter(survey.unclear.values()))} can mean two days, and"
                " so can all others: add --dates dmy or --dates mdy"
            )

    def read(self, text: str) -> int | None:
        """Return the time in a text, or None.

        Local times are read as if they were UTC. [s since 1970]
        """
        if moment := _iso_time(text):
            if moment.tzinfo is None or not self.is_zoned:
                moment = moment.replace(tzinfo=UTC)
            return math.floor(moment.timestamp() + 0.5)

        text = plain_time(text)
        match = _match_time(text)
        if match is None:
            return _time_of_number(text)
        try:
            year, month, day = _parse_date(match, self._order or DateOrder.DAY_FIRST, self._months)
            hour = _hour_of_day(int(match["hour"] or 0), match["half"])
            zone = _parse_zone(match["zone"]) if self.is_zoned else UTC
            clock = (hour, int(match["minute"] or 0), int(match["second"] or 0))
            if clock == (24, 0, 0):  # Some write the end of a day in this way.
                return round(datetime(year, month, day, tzinfo=zone).timestamp()) + 86_400
            return round(datetime(year, month, day, *clock, tzinfo=zone).timestamp())
        except ValueError:
            return None

    def ahead_s(self, text: str) -> int:
        """Return how far the time in a text is ahead of UTC; 0 if it names no zone. [s]"""
        if not self.is_zoned:
            return 0
        if moment := _iso_time(text):
            return round((moment.utcoffset() or timedelta()).total_seconds())
        match = _match_time(plain_time(text))
        return offset_s(match["zone"] or "Z") or 0 if match else 0

    def has_days(self, cells: Iterable[str]) -> bool:
        """Return whether nearly all times are at midnight, as dates are in many exports."""
        times_s = [at_s + self.ahead_s(cell) for cell in cells if (at_s := self.read(cell))]
        return sum(at_s % 86_400 == 0 for at_s in times_s) * 5 >= 4 * len(times_s)


def offset_s(text: str) -> int | None:
    """Return how far a zone such as `PDT` or `+02:00` is ahead of UTC; None for other texts. [s]"""
    match = _ZONE_ALONE.fullmatch(text)
    try:
        return round(_parse_zone(match["zone"]).utcoffset(None).total_seconds()) if match else None
    except ValueError:
        return None


def _iso_time(text: str) -> datetime | None:
    """Return a time in ISO format, such as `2026-03-04 05:06`, or None."""
    if text[4:5] != "-" or (text[13:14] != ":" and len(text) != len("2026-03-04 05")):
        return None
    try:
        return datetime.fromisoformat(text)
    except ValueError:
        return None


def _closest_order(dates: Iterable[str], days_min: int) -> DateOrder | None:
    """Return the order of day and month with which the dates are closer together.

    Args:
        dates: The ambiguous dates.
        days_min: Minimum number of different days.

    Returns:
        The order; None if there are too few days, or both orders give similar periods.
    """
    periods: dict[DateOrder, int] = {}
    for order in (DateOrder.DAY_FIRST, DateOrder.MONTH_FIRST):
        days = {_day_number(date, order) for date in dates}
        if len(days) < days_min:
            return None
        periods[order] = max(days) - min(days)
    (shorter, order), (longer, _) = sorted((days, order) for order, days in periods.items())
    return order if shorter * NEAR <= longer else None


def _day_number(text: str, order: DateOrder) -> int:
    match = _TIME.fullmatch(text)
    assert match is not None
    return datetime(*_parse_date(match, order, {}), tzinfo=UTC).toordinal()


def clock_s(text: str) -> int | None:
    """Return the seconds in a time of day or duration of the format `hh:mm[:ss]`, or None. [s]"""
    match = _CLOCK.fullmatch(plain_cell(text))
    if match is None:
        return None
    return _hour_of_day(int(match[1]), match[4]) * 3600 + int(match[2]) * 60 + int(match[3] or 0)


def duration_s(text: str) -> int | None:
    """Return a duration with units: `26:15`, `1 day 2:15`, `2 h 15 min`, `PT2H15M`.

    >>> duration_s("26:15"), duration_s("1.02:15:00")
    (94500, 94500)
    >>> duration_s("2 Std. 15 Min."), duration_s("PT2H15M")
    (8100, 8100)
    >>> duration_s("135") is None
    True
    """
    plain = plain_cell(text).lower()
    if match := _DURATION.fullmatch(plain):
        days, hours, minutes, seconds = (int(digits or 0) for digits in match.groups())
        return days * 86_400 + hours * 3_600 + minutes * 60 + seconds
    parts = _NUMBER_WITH_UNIT.findall(plain)
    if not parts or _NUMBER_WITH_UNIT.sub("", plain.removeprefix("pt").removeprefix("p")).strip():
        return None
    if any(unit not in UNITS_S for _, unit in parts):
        return None
    return round(sum(float(number.replace(",", ".")) * UNITS_S[unit] for number, unit in parts))


def _time_of_number(text: str) -> int | None:
    """Return the time that a number stands for; None for other texts. [s since 1970]

    Args:
        text: A spreadsheet's number of days, or the seconds or milliseconds since 1970.
    """
    number = number_of(text.replace(",", "."))
    if number is None:
        return None
    if SERIALS[0] <= number <= SERIALS[1]:
        return round((EPOCH_SERIAL + timedelta(days=number)).timestamp())
    for factor in (1, 1_000):
        if SECONDS[0] * factor <= number <= SECONDS[1] * factor:
            return round(number / factor)
    return None


def _possible_orders(match: re.Match[str]) -> set[DateOrder]:
    if len(match["a"]) == 4 and match["a"].isdigit():
        return {DateOrder.YEAR_FIRST}
    if match["mark"] == "." or not match["b"].isdigit():
        return {DateOrder.DAY_FIRST}  # With dots, the day always comes first.
    if not match["a"].isdigit():
        return {DateOrder.MONTH_FIRST}
    first = int(match["a"])
    second = int(match["b"])
    orders = {DateOrder.DAY_FIRST} if 0 < second <= 12 and 0 < first <= 31 else set()
    return orders | ({DateOrder.MONTH_FIRST} if 0 < first <= 12 and 0 < second <= 31 else set())


def _parse_date(
    match: re.Match[str], order: DateOrder, months: Mapping[str, int]
) -> tuple[int, int, int]:
    """Return the year, month and day of a date whose parts are in a given order.

    Raises:
        ValueError: A part is not a number, or not the name of a month.
    """
    parts = [match["a"], match["b"], match["c"]]
    if order is DateOrder.YEAR_FIRST or (len(match["a"]) == 4 and match["a"].isdigit()):
        year, month, day = parts
    elif order is DateOrder.DAY_FIRST or not match["b"].isdigit():
        day, month, year = parts
    else:
        month, day, year = parts
    if not day.isdigit():  # The month is written as a name, which shows the real order.
        day, month = month, day
    number = int(year)
    return number + 2000 if len(year) == 2 else number, _parse_month(month, months), int(day)


def _parse_month(text: str, months: Mapping[str, int]) -> int:
    """Return a month's number.

    Raises:
        ValueError: The text is not a month.
    """
    if text.isdigit():
        return int(text)
    plain = folded(text)
    if plain in months:
        return months[plain]
    month = next((number for name, number in _MONTHS.items() if plain.startswith(name)), None)
    if month is None:
        raise ValueError(f"{text} is not a month")
    return month


def _hour_of_day(hour: int, half: str | None) -> int:
    """Return an hour from 0 to 23, given `am`, `pm` or None for the half of the day."""
    if half is None:
        return hour
    return hour % 12 + (12 if half[0] in "Pp" else 0)


def _is_seasonal(zone: str) -> bool:
    """Return whether an abbreviation such as `CET` or `CEST` changes with the season."""
    return zone in _HOURS_AHEAD and zone not in {"UTC", "GMT"}


def _parse_zone(text: str | None) -> timezone:
    """Return the time zone that a text names. If it names none, return UTC."""
    if text is None or text == "Z":
        return UTC
    if text in _HOURS_AHEAD:
        return timezone(timedelta(hours=_HOURS_AHEAD[text]))
    text = text.removeprefix("UTC").removeprefix("GMT")
    minutes = int(text[1:3]) * 60 + int(text[3:].replace(":", "") or 0)
    return timezone(timedelta(minutes=-minutes if text[0] == "-" else minutes))
