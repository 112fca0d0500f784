"""Changes single keys in a user's TOML file, and keeps its comments and layout."""

import stat
import tomllib
from collections.abc import Callable, Mapping, MutableMapping
from pathlib import Path
from typing import Any

from tangleway.basics.whole_files import whole_file
from tangleway.settings.errors import SettingsError
from tangleway.settings.loading import parse_toml, read_text

__all__ = ["change_settings", "changed_strings", "changed_text", "read_text", "replace_text"]


def change_settings(path: Path, changes: Mapping[str, object]) -> None:
    """Change a settings file atomically. It keeps its permissions.

    Args:
        changes: New values by their dotted keys, like `node.endpoint`. None removes a key.

    Raises:
        SettingsError: The file cannot be read, changed or written; it is then unchanged.
    """
    text = read_text(path)
    if (changed := changed_text(text, changes, name=path)) != text:
        replace_text(path, changed)


def changed_text(text: str, changes: Mapping[str, object], *, name: str | Path) -> str:
    """Return the TOML text of the file `name` with changes as for `change_settings`."""
    import tomlkit  # Most commands change no file, and need not load it.

    expected = parse_toml(text, name)
    refusal = f"{name}: cannot change {', '.join(changes)} in this file: edit it by hand"
    try:
        document = tomlkit.parse(text)
        for key, value in changes.items():
            _set(expected, key, value)
            _set(document, key, value)
        changed = document.as_string()
        is_right = tomllib.loads(changed) == expected
    except (TypeError, ValueError, tomlkit.exceptions.TOMLKitError) as error:
        raise SettingsError(refusal) from error
    if not is_right:
        raise SettingsError(refusal)
    return changed


def changed_strings(text: str, change: Callable[[str], str], *, name: str | Path) -> str:
    """Return the TOML text of the file `name`, with a function applied to each string value.

    Raises:
        SettingsError: The text is not TOML.
    """
    import tomlkit

    try:
        document = tomlkit.parse(text)
    except tomlkit.exceptions.TOMLKitError as error:
        raise SettingsError(f"{name}: cannot change this file: edit it by hand") from error
    return document.as_string() if _change_strings(document, change) else text


def _change_strings(values: dict[Any, Any] | list[Any], change: Callable[[str], str]) -> bool:
    """Change the strings of a table or an array at any depth, and return whether any differ."""
    has_changed = False
    for key, value in list(values.items() if isinstance(values, dict) else enumerate(values)):
        if isinstance(value, dict | list):
            has_changed |= _change_strings(value, change)
        elif isinstance(value, str) and (changed := change(value)) != value:
            values[key] = changed
            has_changed = True
    return has_changed


def replace_text(path: Path, text: str) -> None:
    """Replace a settings file atomically. It keeps its permissions, since it may hold secrets."""
    try:
        mode = stat.S_IMODE(path.stat().st_mode)
        with whole_file(path) as file:
            Path(file.name).chmod(mode)
            file.write(text.encode())
    except OSError as error:
        raise SettingsError(f"cannot write {path}: {error.strerror}") from error


def _set(table: MutableMapping[str, Any], key: str, value: object) -> None:
    first, _, rest = key.partition(".")
    if rest and first in table:
        if not isinstance(table[first], MutableMapping):
            raise TypeError(f"{first} is not a table")
        _set(table[first], rest, value)
    elif value is None:
        table.pop(first, None)
    elif rest:
        inner: dict[str, Any] = {}
        _set(inner, rest, value)
        table[first] = inner
    elif table.get(first) != value:
        table[first] = value
