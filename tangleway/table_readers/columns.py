"""Finds the right columns of a table by their names and contents.

For each `WantedColumn`, `find_columns` takes the column that the user has named. Otherwise it ranks
the names of all columns with suitable values. If several have the best rank, their values are
compared, since exports often repeat a column, for example in another time zone. If several columns
still remain, `WantedColumn.in_doubt` decides.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import combinations, filterfalse
from typing import Literal

import msgspec

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.numbers import NumberColumn, is_empty, is_number
from tangleway.table_readers.questions import OpenQuestions
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.times import DateOrder, TimeColumn, is_time
from tangleway.table_readers.words import words_of

SAMPLE = 300
"""Number of values that are used to recognise a column's content."""

RATHER_NOT = 1_000
"""Penalty for each word in a column's name that suggests a different value than the wanted one,
such as a part of it."""

ZONE_S_MAX = 14 * 3600
"""Largest difference between two time zones at the same moment. [s]"""

QUARTER_S = 900
"""A quarter of an hour: the difference between two time zones is a multiple of this. [s]"""


class WantedColumn(msgspec.Struct, frozen=True, kw_only=True):
    """A column to find in a table, with the names that it has in exports of many back ends.

    A pattern matches the start of a word; with `*` any part of a word, with `=` a whole word, and
    with `^` the whole name. If a pattern has several words, all of them must match.
    """

    name: str
    """The column's name for `--column`."""
    about: str
    """The column's content, for error messages."""
    words: str
    """Patterns for the column's name, in groups separated by semicolons, the best group first.
    Within a group, commas separate equally good patterns."""
    never: str = ""
    """Patterns that the column's name must not match."""
    rather_not: str = ""
    """Patterns that the column's name should not match."""
    holds: Callable[[str], bool]
    """Returns whether a cell may belong to this column."""
    is_needed: bool = True
    """Whether the file is useless without this column."""
    unless: str = ""
    """Another column that makes this one unnecessary."""
    in_doubt: Literal["ask", "first", "tell", "none"] = "ask"
    """What to do if several columns match: `ask` the user, take the `first`, or take none (`tell`
    adds a note about that)."""
    has_parts: bool = False
    """Whether to choose the sum if several columns match and one of them is the sum of the
    others."""

    def rank(self, name: str) -> int | None:
        """Return how well a column's name matches, 0 is best; None if it does not match."""
        words = words_of(name)
        if _count_matches(words, self.never):
            return None
        groups = enumerate(self.words.split(";"))
        rank = next((rank for rank, group in groups if _count_matches(words, group)), None)
        return None if rank is None else rank + RATHER_NOT * _count_matches(words, self.rather_not)

    def rules_out(self, name: str) -> bool:
        """Return whether a column with this name cannot be the wanted column."""
        return _count_matches(words_of(name), self.never) > 0


def matches_patterns(name: str, patterns: str) -> bool:
    """Return whether a column's name matches any of these patterns (see `WantedColumn`)."""
    return _count_matches(words_of(name), patterns) > 0


def _word_expression(part: str) -> str:
    """Return a regular expression for one word of a pattern (see `WantedColumn`).

    It is searched in a name that has a space in front of each word.
    """
    if part[0] == "*":
        return re.escape(part[1:])
    if part[0] == "^":
        return f"^ {re.escape(part[1:])}$"
    return f" {re.escape(part[1:])}(?![^ ])" if part[0] == "=" else f" {re.escape(part)}"


@lru_cache(maxsize=512)
def _compile_patterns(text: str) -> tuple[re.Pattern[str], tuple[tuple[re.Pattern[str], ...], ...]]:
    """Convert search patterns to regular expressions.

    All patterns of a single word are combined in one expression. A pattern of several words becomes
    a tuple with an expression for each word.
    """
    patterns = [pattern.split() for pattern in text.split(",") if pattern.strip()]
    single = "|".join(_word_expression(words[0]) for words in patterns if len(words) == 1)
    several = (
        tuple(re.compile(_word_expression(word)) for word in words)
        for words in patterns
        if len(words) > 1
    )
    return re.compile(single or "(?!)"), tuple(several)  # `(?!)` never matches.


@lru_cache(maxsize=1 << 15)
def _count_matches(words: Sequence[str], patterns: str) -> int:
    """Return how many patterns a name matches."""
    single, several = _compile_patterns(patterns)
    name = "".join(f" {word}" for word in words)
    return len(set(single.findall(name))) + sum(
        all(word.search(name) for word in pattern) for pattern in several
    )


class FoundColumns(msgspec.Struct):
    """The columns that were found."""

    positions: dict[str, int]
    """The position of each column, by its name for `--column`."""
    questions: OpenQuestions
    """Missing and ambiguous columns, to ask the user."""
    notes: list[str]
    """Notes on columns that were left out because they are ambiguous."""
    unclear: dict[str, list[int]]
    """Candidates for each ambiguous column."""


def column_counter(wanted: Iterable[WantedColumn]) -> Callable[[Sequence[str]], int]:
    """Return a function that counts how many of the wanted columns a title row names."""
    columns = tuple(wanted)

    def count_columns(row: Sequence[str]) -> int:
        cells = set(row)  # A row may end with thousands of empty cells.
        names = {name for name in cells if not (is_time(name.strip()) or is_number(name.strip()))}
        if sum(cell in names for cell in row) * 2 < sum(map(bool, row)):
            return 0  # This row has values.
        return sum(any(column.rank(name) is not None for name in names) for column in columns)

    return count_columns


def find_columns(
    sheet: TextTable, wanted: Iterable[WantedColumn], named: Mapping[str, str]
) -> FoundColumns:
    """Return the positions of the wanted columns, and open questions.

    Args:
        named: Column names given by the user, by wanted column.

    Raises:
        PastFileError: There is no column with a name given by the user.
    """
    found = FoundColumns({}, OpenQuestions(sheet.header), [], {})
    samples = _first_values(sheet)
    for column in wanted:
        if name := named.get(column.name):
            found.positions[column.name] = _position_of(sheet, column.name, name)
        if name or (column.name in named and not column.is_needed):
            continue
        if column.unless in found.positions:
            continue

        matches = _matching_columns(sheet, column, samples)
        if not matches:
            _note_unreadable(sheet, column, samples, questions=found.questions)
        if len(matches) > 1 and column.in_doubt != "first":
            matches = _without_copies(sheet, matches, has_parts=column.has_parts)

        if len(matches) == 1 or (matches and column.in_doubt == "first"):
            found.positions[column.name] = matches[0]
        elif matches:
            sentence = _ambiguity_question(column, [sheet.header[position] for position in matches])
            if column.in_doubt == "ask":
                found.questions.ask(sentence)
                found.unclear[column.name] = matches
            elif column.in_doubt == "tell":
                found.notes.append(sentence)
        elif column.is_needed:
            found.questions.miss(column.name, column.about)
    return found


def _note_unreadable(
    sheet: TextTable, wanted: WantedColumn, samples: list[list[str]], *, questions: OpenQuestions
) -> None:
    """Record the column whose name fits best, with one of its values that do not fit."""
    misfits = [
        (rank, name, value)
        for name, sample in zip(sheet.header, samples, strict=True)
        if (rank := wanted.rank(name)) is not None
        and (value := next(filterfalse(wanted.holds, sample), ""))
    ]
    if misfits:
        _, name, value = min(misfits)
        questions.note_unreadable(wanted.name, column=name, value=value)


def _ambiguity_question(wanted: WantedColumn, names: Sequence[str]) -> str:
    listed = ", ".join(map(repr, names[:-1])) + f" and {names[-1]!r}"
    many = "both" if len(names) == 2 else "all"
    return f"{listed} can {many} be {wanted.about}: choose one with --column {wanted.name}=NAME"


def _position_of(sheet: TextTable, what: str, name: str) -> int:
    """Return the position of a column named by the user."""
    header = list(enumerate(sheet.header))
    exact = [position for position, title in header if title == " ".join(name.split())]
    near = [position for position, title in header if words_of(title) == words_of(name)]
    if not (exact or near):
        listed = ", ".join(repr(title) for title in sheet.header if title)
        raise PastFileError(f"there is no column {name!r} for {what}: the file has {listed}")
    return (exact or near)[0]  # Some files have two columns with the same name.


def _first_values(sheet: TextTable) -> list[list[str]]:
    """Return the first values of each column."""
    samples: list[list[str]] = [[] for _ in sheet.header]
    incomplete = set(range(len(samples)))
    for row in sheet.rows():
        for column in tuple(incomplete):
            if column < len(row) and not is_empty(row[column]):
                samples[column].append(row[column].strip())
                if len(samples[column]) >= SAMPLE:
                    incomplete.remove(column)
        if not incomplete:
            break
    return samples


def _matching_columns(
    sheet: TextTable, wanted: WantedColumn, samples: list[list[str]]
) -> list[int]:
    """Return the columns with the best matching names.

    Only columns with suitable values are considered.
    """
    ranks: dict[int, int] = {}
    for column, (name, sample) in enumerate(zip(sheet.header, samples, strict=True)):
        rank = wanted.rank(name)
        if rank is not None and sum(map(wanted.holds, sample)) * 2 > len(sample):
            ranks[column] = rank
    return [column for column, rank in ranks.items() if rank == min(ranks.values())]


# --- Columns with the same content


class _Compared:
    """A column that is compared with others whose names fit equally well.

    Args:
        position: The column's position.
    """

    def __init__(self, sheet: TextTable, position: int) -> None:
        self._position = position
        name = sheet.header[position]
        cells = tuple(sheet.cells(position))
        sample = [cell for cell in cells[:SAMPLE] if not is_empty(cell)]
        self.is_time = sum(map(is_time, sample)) * 2 > len(sample)
        self.has_value = False
        """Whether the column contains anything but empty cells and zeros."""
        self._read: Callable[[str], float | None]
        if self.is_time:
            self._read = TimeColumn(name, cells, order=DateOrder.DAY_FIRST).read
            return
        try:
            self._read = NumberColumn(name, cells).read
        except PastFileError:
            self._read = NumberColumn(name, cells, decimal=".").read

    def value(self, row: Sequence[str]) -> float | None:
        """Return the column's value in a row, and remember if it was not zero."""
        value = self._read(row[self._position]) if self._position < len(row) else None
        self.has_value |= bool(value)
        return value


def _without_copies(sheet: TextTable, columns: Sequence[int], *, has_parts: bool) -> list[int]:
    """Return the columns that really differ.

    A column of zeros is left out. So is a column that repeats an earlier one: it has the same
    numbers, or the same times in another time zone. With `has_parts`, a column that is the sum of
    all others is returned alone.
    """
    compared = [_Compared(sheet, column) for column in columns]
    # The differences found between two columns, as long as one may repeat the other.
    shifts: dict[tuple[int, int], set[float]] = {
        pair: set() for pair in combinations(range(len(columns)), 2)
    }
    # The columns that may be the sum of the others; two columns cannot show this.
    sums = set(range(len(columns))) if has_parts and len(columns) > 2 else set()

    for row in sheet.rows():
        values = [column.value(row) for column in compared]
        for pair in tuple(shifts):
            one = values[pair[0]]
            other = values[pair[1]]
            if one is not None and other is not None:
                shifts[pair].add(0.0 if _is_nearly_equal(one, other) else other - one)
            if (one is None) != (other is None) or not _are_copies(
                shifts[pair], is_time=compared[pair[0]].is_time
            ):
                del shifts[pair]
        sums -= {index for index in sums if not _is_sum(index, values)}

    if len(sums) == 1:
        return [columns[sums.pop()]]
    # If no column has a value, the first one is as good as any.
    filled = [index for index, column in enumerate(compared) if column.has_value] or [0]
    return [
        columns[index]
        for index in filled
        if not any((earlier, index) in shifts for earlier in filled)
    ]


def _is_nearly_equal(one: float, other: float) -> bool:
    """Return whether two numbers or times only differ by rounding."""
    # The tolerance is 0.1 %, but at least a hundredth, and at most 1: times are large numbers.
    return abs(one - other) <= max(0.011, min(abs(one), abs(other), 1_000) * 0.001)


def _are_copies(shifts: set[float], *, is_time: bool) -> bool:
    """Return whether two columns contain the same values, given all differences between them.

    Columns with times may differ by the offset of a time zone. This offset may have two values,
    because clocks change twice a year.
    """
    if not is_time:
        return shifts <= {0.0}
    return len(shifts) <= 2 and all(
        shift % QUARTER_S == 0 and abs(shift) <= ZONE_S_MAX for shift in shifts
    )


def _is_sum(index: int, values: Sequence[float | None]) -> bool:
    """Return whether the value at an index is the sum of all other values.

    Missing values count as 0.
    """
    value = values[index]
    # The total includes the value itself, so it must be twice the value.
    return value is None or _is_nearly_equal(value * 2, sum(other or 0.0 for other in values))
