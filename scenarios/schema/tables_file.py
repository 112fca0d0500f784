"""Reads the lists that a scenario keeps in its `tables_file`, because TOML files are limited."""

from pathlib import Path
from typing import Any

import msgspec

from tangleway.basics.user_files import MB, read_file
from tangleway.settings import SettingsError, read_table

TABLES_KEY = "tables_file"

TABLES_BYTES_MAX = 200 * MB
"""Largest such file: several times the streets of a metropolis. [bytes]"""


def read_scenario_table(path: Path) -> dict[str, Any]:
    """Return the whole table of a scenario's file.

    Raises:
        SettingsError: One of its files cannot be read.
    """
    return with_listed_tables(read_table(path), path)


def with_listed_tables(table: dict[str, Any], path: Path) -> dict[str, Any]:
    """Return the table of the file `path` with the lists of its `tables_file`, if it has one.

    Raises:
        SettingsError: That file cannot be read, or repeats a list.
    """
    name = table.get(TABLES_KEY)
    if not name or not isinstance(name, str):
        return table
    file = path.parent / name
    try:
        lists = msgspec.json.decode(read_file(file, TABLES_BYTES_MAX), type=dict[str, list[Any]])
    except (OSError, ValueError, RecursionError) as error:
        reason = getattr(error, "strerror", None) or error
        raise SettingsError(
            f"{path}: {TABLES_KEY}: {file} cannot be read ({reason}): copy the file that was saved"
            " beside the scenario"
        ) from error
    if both := lists.keys() & table.keys():
        raise SettingsError(f"{path}: {min(both)}: {name} has this list too: keep it in one file")
    return {key: value for key, value in table.items() if key != TABLES_KEY} | lists
