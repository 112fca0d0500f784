"""Saves a scenario's table as files that load on another machine."""

import datetime as dt
import re
import sys
import sysconfig
from collections.abc import Callable, Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import msgspec

from ledger_core import InputError
from scenarios.schema.tables_file import TABLES_KEY
from scenarios.schema.timeline import spell_times
from tangleway.basics.own_code import LIBRARY_PACKAGES, name_in_messages
from tangleway.basics.user_files import SETTINGS_BYTES_MAX
from tangleway.basics.whole_files import write_whole
from tangleway.scripting.scenario_tables import OWN_CODE_KEYS
from tangleway.settings import dump

Table = dict[str, Any]

DATA_FILE_KEYS = frozenset({"customers_file", "file", "prices_file"})
"""The keys at which a scenario names a data file. Files with secrets have other keys."""

MAP_ROWS_MAX = 200
"""A map with more places and roads than this would hide the rest of the file."""

LISTS_BYTES_MAX = SETTINGS_BYTES_MAX // 4
"""The most JSON that stays in the scenario's file, whose TOML is larger. [bytes]"""

_FUNCTION_NAME = re.compile(r"([^\W\d]\w*)[\w.]*:[^\W\d]\w*")


def portable_table(table: Table, functions: Mapping[str, object], *, folder: Path) -> Table:
    """Return a copy of a table with absolute paths, and with functions instead of their names.

    Args:
        functions: The script's functions by the names that they were lent.
        folder: The folder of the table's file.
    """

    def portable(_path: str, key: str, value: object) -> object:
        if isinstance(value, str) and value and key in DATA_FILE_KEYS:
            return str(folder / Path(value).expanduser())
        return functions.get(value, value) if isinstance(value, str) else value

    result: Table = _converted(table, portable)
    return result


def save_scenario(table: Table, path: Path) -> None:
    """Write a scenario's file, and beside it a large map, data files and modules.

    Raises:
        InputError: A function has no name that can be imported, or a file cannot be written.
    """
    try:
        files = _CompanionFiles(path)
        table = _converted(_with_plain_times(table), files.written_value)
        if lists := _take_large_lists(table):
            table[TABLES_KEY] = files.add(f"{path.stem}-tables.json", msgspec.json.encode(lists))
        text = dump(msgspec.to_builtins(table))
        for name, content in files.contents.items():
            write_whole(path.with_name(name), content)
        write_whole(path, text.encode())
    except OSError as error:
        raise InputError(
            f"{path} cannot be saved ({error.strerror}: {error.filename}): choose an existing"
            " folder, and keep the scenario's data files until it is saved"
        ) from None


class _CompanionFiles:
    """The files that a scenario needs beside its own."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.contents: dict[str, bytes] = {}

    def add(self, name: str, content: bytes) -> str:
        """Add a file, and return its name, which has a number if another file has this one."""
        wanted = Path(name)
        number = 1
        while self.contents.setdefault(name, content) != content:
            number += 1
            name = f"{wanted.stem}-{number}{wanted.suffix}"
        return name

    def written_value(self, path: str, key: str, value: object) -> object:
        """Return a value as the file has it, and add the file that it refers to."""
        if isinstance(value, dt.date | dt.time):
            return value.isoformat()
        if key in DATA_FILE_KEYS and isinstance(value, str) and value:
            return self._add_data(Path(value))
        if key not in OWN_CODE_KEYS or isinstance(value, int | float):
            return value
        name = value if isinstance(value, str) else _importable_name(value, path)
        if found := _FUNCTION_NAME.fullmatch(name):
            self._add_module(found[1], path)
        return name

    def _add_data(self, file: Path) -> str:
        if file.parent.resolve() == self._path.parent.resolve():
            return file.name
        return self.add(f"{self._path.stem}-{file.name}", file.read_bytes())

    def _add_module(self, module: str, path: str) -> None:
        """Copy a user's module that is one file; installed packages must be installed there too."""
        if module == "__main__":
            raise InputError(_unsaved(path, "a function of the running script"))
        spec = None if module in LIBRARY_PACKAGES else find_spec(module)
        if spec is None or spec.origin is None or spec.submodule_search_locations is not None:
            return
        file = Path(spec.origin)
        if file.is_relative_to(sysconfig.get_path("purelib")):
            return
        content = file.read_bytes()
        beside = self._path.with_name(file.name)
        if not beside.exists():
            self.contents[file.name] = content
        elif beside.read_bytes() != content:
            raise InputError(
                f"{path}: {beside} differs from the module {file} that the town uses: delete it,"
                " or save the town in another folder"
            )


def _importable_name(function: object, path: str) -> str:
    module = getattr(function, "__module__", None) or type(function).__module__
    name = getattr(function, "__qualname__", "")
    found = sys.modules.get(module)
    if module == "__main__" or getattr(found, name, None) is not function:
        raise InputError(_unsaved(path, name_in_messages(function)))
    return f"{module}:{name}"


def _unsaved(path: str, function: str) -> str:
    return (
        f"{path}: {function} cannot be saved, because a file can only name it: define it at the"
        ' top of a module such as rules.py, and write "rules:name" in the scenario'
    )


def _with_plain_times(table: Table) -> Table:
    """Return a table in which no time has a zone with a name, which ISO 8601 cannot write."""
    zones: list[object] = []

    def note_zone(_path: str, _key: str, value: object) -> object:
        if isinstance(value, dt.datetime) and not isinstance(value.tzinfo, dt.timezone | None):
            zones.append(value.tzinfo)
        return value

    copy: Table = _converted(table, note_zone)
    if zones:
        spell_times(copy)
    return copy


def _take_large_lists(table: Table) -> Table:
    """Remove a large map from a table, and the largest lists of one that is too large."""
    map_keys = [key for key in ("place", "road") if key in table]
    is_large = sum(len(table[key]) for key in map_keys) > MAP_ROWS_MAX
    lists: Table = {key: table.pop(key) for key in map_keys if is_large}
    sizes = {key: len(msgspec.json.encode(it)) for key, it in table.items() if isinstance(it, list)}
    while sum(sizes.values()) > LISTS_BYTES_MAX:
        largest = max(sizes, key=sizes.__getitem__)
        del sizes[largest]
        lists[largest] = table.pop(largest)
    return lists


def _converted(
    value: Any,  # noqa: ANN401 (any value of a table)
    convert: Callable[[str, str, object], object],
    *,
    path: str = "",
    key: str = "",
) -> Any:  # noqa: ANN401
    """Return a copy of a table; `convert` gets each plain value with its path and its key."""
    if isinstance(value, dict):
        return {
            name: _converted(inner, convert, path=f"{path}.{name}" if path else name, key=name)
            for name, inner in value.items()
        }
    if isinstance(value, list):
        return [
            _converted(inner, convert, path=f"{path}[{index}]", key=key)
            for index, inner in enumerate(value)
        ]
    return convert(path, key, value)
