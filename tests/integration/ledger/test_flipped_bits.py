"""One flipped bit anywhere in what is stored: it is named, or it has no meaning at all."""

import random
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pytest

from ledger_core import UnavailableError
from tests.support.node.damaged_files import content, damaged, verified
from tests.support.node.stored_town import NAMES, keep_snapshot, killed, put_down, town_with_history

PAGE = 4_096
"""A page of SQLite."""

A_PAGE = 3
"""Bits flipped in each page of each file."""

FILES = (
    ("closed", "log.sqlite"),
    ("closed", "checkpoints.sqlite"),
    ("closed", "snapshots/91.snapshot"),
    ("closed", "snapshots/91.note"),
    ("killed", "log.sqlite"),
    ("killed", "log.sqlite-wal"),
    ("killed", "checkpoints.sqlite"),
    ("killed", "checkpoints.sqlite-journal"),
)


@pytest.fixture(scope="module")
def towns(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """Give a ledger whose owner closed it, and one whose owner was killed."""
    folder = tmp_path_factory.mktemp("towns")
    town = town_with_history(6)
    keep_snapshot(town, folder / "closed", *NAMES)
    town.batch(town.pay(5))
    return {
        "closed": put_down(town, folder / "closed"),
        "killed": killed(town, folder / "killed", folder / "live"),
    }


def places(size: int, seed: int = 4) -> Iterator[int]:
    """Choose bytes of each page: its head, where the structure is, and some at random."""
    chance = random.Random(seed)
    for page in range(0, size, PAGE):
        stop = min(page + PAGE, size)
        yield from sorted({page + 1, *(chance.randrange(page, stop) for _ in range(A_PAGE - 1))})


def flip(data: Path, *, name: str, place: int, bit: int) -> None:
    """Flip a bit of a file."""
    file = bytearray((data / name).read_bytes())
    file[place] ^= 1 << bit
    (data / name).write_bytes(file)


def judge(source: Path, scratch: Path, name: str, chosen: Iterator[int]) -> tuple[int, int]:
    """Flip bits one at a time; return how many were named, and how many had no meaning."""
    expected, sound = content(source), verified(source)
    assert sound.ok
    chance = random.Random(7)
    named = meaningless = 0
    for place in chosen:
        bit = chance.randrange(8)
        copy = damaged(source, scratch, partial(flip, name=name, place=place, bit=bit))
        where = f"bit {bit} of byte {place} of {name}"
        try:
            result = verified(copy)
        except UnavailableError as error:
            pytest.fail(f"{where} is taken for an absence: {error}")
        if result.ok and result.findings == sound.findings:
            assert content(copy) == expected, f"{where} changes what is read, and is not named"
            meaningless += 1
        else:
            assert result.ok or result.reason
            named += 1
    return named, meaningless


@pytest.mark.seeds(4)
@pytest.mark.parametrize(("state", "name"), FILES)
def test_flipped_bit_in_stored_files_is_detected_or_changes_no_data(
    towns: dict[str, Path], tmp_path: Path, state: str, name: str, seed: int
) -> None:
    """Bits of every page are flipped."""
    source = towns[state]
    size = (source / name).stat().st_size
    named, meaningless = judge(source, tmp_path / "copy", name, places(size, seed))
    assert named + meaningless == len(list(places(size, seed)))
    if name == "log.sqlite-wal" or state == "closed":  # a killed one's log stands ahead of it
        assert named


def test_bit_flip_sample_has_at_least_180_positions(towns: dict[str, Path]) -> None:
    sizes = [(towns[state] / name).stat().st_size for state, name in FILES]
    assert sum(len(list(places(size))) for size in sizes) >= 180


@pytest.mark.parametrize("column", ["first", "at_us", "length", "digest", "records"])
def test_log_column_with_a_wrong_type_or_value_is_detected(
    towns: dict[str, Path], tmp_path: Path, column: str
) -> None:
    """A flipped bit in a row's header can turn a value into NULL, a number or text."""
    expected = content(towns["closed"])
    named = 0
    for value in (None, 7, -1, 1 << 62, 0.5, "text", b""):
        copy = damaged(towns["closed"], tmp_path / "copy", lambda _data: None)
        with closing(sqlite3.connect(copy / "log.sqlite")) as file, file:
            file.execute("PRAGMA writable_schema = ON")
            file.execute("UPDATE sqlite_schema SET sql = replace(sql, 'NOT NULL', '')")
        with closing(sqlite3.connect(copy / "log.sqlite")) as file, suppress(sqlite3.Error), file:
            file.execute(f"UPDATE batch SET {column} = ? WHERE first = 76", (value,))
        result = verified(copy)
        assert not result.ok or content(copy) == expected
        named += not result.ok
    assert named == (2 if column == "first" else 7)  # SQLite takes no other kinds for a key
