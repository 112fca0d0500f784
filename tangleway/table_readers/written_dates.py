"""Dates as Europe's languages write them: with names of months, and with words in between.

`uniform_time` removes such words, so that `3 de gener del 2026, a les 0:17` has the form of any
other time. Some names mean different months in different languages: `lip` is June in Croatian, but
July in Polish. So `month_numbers` chooses one language for a whole column.
"""

import re
import unicodedata
from collections.abc import Collection
from functools import cache, lru_cache
from importlib import resources

WORDS_MAX = 8
"""Most words in a date, with its weekday. A cell with more is a text that mentions a date."""

SUFFIX_LENGTH_MAX = 2
"""Longest word beside a date that has only numbers, such as the Bulgarian word for year."""

CROATIAN = "hr"

_WORD = re.compile(r"[^\W\d_]+")
_NUMBER = re.compile(r"\d+")

_CLOCK_WITH_COLON = re.compile(r"(?<!\d)\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?")
_CLOCK_WITH_DOT = re.compile(r"(?<=\s)\d{1,2}\.\d{2}(?:\.\d{2})?(?![.\d])")

_AFTER_CLOCK = re.compile(
    r"""\s*(?:(?P<am>(?i:a\.?\s?m|π\.?μ|p\.d|f\.?m|yb))\.?|(?P<pm>(?i:p\.?\s?m|μ\.?μ|m\.d|e\.?m|yh))\.?
        |(?:ч|h|Uhr|uur|hodz?|val)\.?)?
    [\s,(]*(?:(?:UTC|GMT)?(?P<sign>[+-])(?P<hours>\d{1,2})(?::?(?P<minutes>\d{2}))?
        |(?P<zone>[^\W\d_a-z]{1,5}))?\)*""",
    re.VERBOSE,
)
"""Matches what may follow a time of day: the half of the day or a word for hour, and a zone."""

_PM_BEFORE_CLOCK = frozenset({"os", "du"})
"""The Turkish and Hungarian words for afternoon, without accents."""


def folded(word: str) -> str:
    """Return a word in lower case and without accents."""
    letters = unicodedata.normalize("NFKD", word.lower())
    return "".join(each for each in letters if not unicodedata.combining(each))


@cache
def _languages() -> dict[str, dict[str, int]]:
    """Return the months by their names for each language, the most common language first."""
    lines = resources.files(__package__).joinpath("month_names.txt").read_text("utf-8").splitlines()
    rows = (line.split() for line in lines if not line.startswith("#"))
    return {
        language: {
            name: month for month, names in enumerate(months, 1) for name in names.split("/")
        }
        for language, *months in rows
    }


@cache
def _all_months() -> dict[str, int]:
    """Return the months by all their names; of two meanings, that of the more common language."""
    return {
        name: month for names in reversed(_languages().values()) for name, month in names.items()
    }


def month_numbers(names: Collection[str], *, has_dot_after_year: bool) -> dict[str, int]:
    """Return the months by their folded names, with priority for the language of a column.

    Args:
        names: The folded names of months in the column.
        has_dot_after_year: Whether years end with a dot, as in Croatian. If several languages fit
            equally well, this decides for Croatian.
    """
    if not names:
        return {}
    languages = _languages()
    best = max(
        languages,
        key=lambda language: (
            sum(name in languages[language] for name in names),
            has_dot_after_year and language == CROATIAN,
        ),
    )
    return _all_months() | languages[best]


@lru_cache(maxsize=1_024)
def uniform_time(text: str, known_zones: frozenset[str]) -> str:
    """Return a date and its time without words, except for a month; empty if it is no date.

    Args:
        known_zones: The abbreviations of time zones to keep. With others, the time is local.

    >>> uniform_time("2026. február 1., vasárnap 11:17", frozenset())
    '1 februar 2026 11:17'
    """
    clock = _CLOCK_WITH_COLON.search(text) or _CLOCK_WITH_DOT.search(text)
    if clock is None:
        return _uniform_date(text, word_length_max=SUFFIX_LENGTH_MAX)

    before = text[: clock.start()]
    # With a time of day, the text is surely a date, so its words may have any length.
    date = _uniform_date(before, word_length_max=len(before))
    after = _AFTER_CLOCK.fullmatch(text, clock.end())
    if not date or after is None:
        return ""

    is_pm = after["pm"] or folded(before).rstrip(" .").rpartition(" ")[2] in _PM_BEFORE_CLOCK
    half = " pm" if is_pm else " am" if after["am"] else ""
    zone = f" {after['zone']}" if after["zone"] in known_zones else ""
    if after["sign"]:
        zone = f" {after['sign']}{after['hours']:0>2}:{after['minutes'] or '00'}"
    return f"{date} {clock[0]}{half}{zone}"


def _uniform_date(text: str, *, word_length_max: int) -> str:
    """Return a date as three parts with separators; empty if the text is no date.

    Three numbers keep their order. Two numbers are the day and the year, and a word is the month.

    Args:
        word_length_max: The longest word that may stand beside three numbers.
    """
    numbers = list(_NUMBER.finditer(text))
    words = _WORD.findall(text)
    if len(words) > WORDS_MAX or len(numbers) not in (2, 3):
        return ""

    if len(numbers) == 3:
        first, second, third = (number[0] for number in numbers)
        mark = text[numbers[0].end()]
        if mark not in "./-" or any(len(word) > word_length_max for word in words):
            return ""
        if text.endswith("(") and len(first) == 2:  # Basque: the year first, the time in brackets.
            first = f"20{first}"
        return mark.join((first, second, third.zfill(2) if len(first) == 4 else third))

    # A weekday may look like a month, but the month is nearer to the last number.
    day, year = sorted((number[0] for number in numbers), key=len)
    before = folded(text[: numbers[-1].start()])
    after = folded(text[numbers[-1].end() :])
    names = (*reversed(_WORD.findall(before)), *_WORD.findall(after))
    month = next((name for name in names if name in _all_months()), "")
    if not month or len(year) != 4:
        return ""
    # So short a name would later not be recognised as a month, so it is replaced by its number.
    is_short = len(month) <= SUFFIX_LENGTH_MAX
    return f"{day}.{_all_months()[month]}.{year}" if is_short else f"{day} {month} {year}"
