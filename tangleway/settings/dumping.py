"""Writes settings as TOML text that `load` can read."""

import json
import math
import re
import tomllib
from typing import Any

import msgspec

from tangleway.settings.errors import SettingsError

_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")


def dump(value: msgspec.Struct | dict[str, Any]) -> str:
    """Return settings as TOML text. Reading this text gives equal settings.

    Args:
        value: The settings; keys whose value is None are left out.

    Raises:
        SettingsError: TOML cannot express a value, such as NaN, or None if the default is not None.
    """
    text = _file_text(msgspec.to_builtins(value))
    try:
        is_equal = msgspec.convert(tomllib.loads(text), type(value)) == value
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise SettingsError(f"{type(value).__name__} cannot be written as TOML: {error}") from error
    if not is_equal:
        raise SettingsError(
            f"{type(value).__name__} cannot be written as TOML without loss: only keys whose"
            " default is None may be None"
        )
    return text


def _file_text(table: dict[str, Any]) -> str:
    """Return a complete TOML file as text."""
    return "\n".join(_table_lines(table, "")).strip("\n") + "\n"


def _table_lines(table: dict[str, Any], path: str) -> list[str]:
    """Return the lines of a table: its own keys first, then the tables inside."""
    own = [
        f"{_key_text(key)} = {_value_text(value)}"
        for key, value in table.items()
        if _is_single_value(value)
    ]
    inner: list[str] = []
    for key, value in table.items():
        name = f"{path}.{_key_text(key)}" if path else _key_text(key)
        if isinstance(value, dict):
            inner += ["", f"[{name}]", *_table_lines(value, name)]
        elif _is_list_of_tables(value):
            for item in value:
                inner += ["", f"[[{name}]]", *_table_lines(item, name)]
    return own + inner


def _is_single_value(value: Any) -> bool:  # noqa: ANN401 (any value that TOML knows)
    """Return whether a value is written behind its key (`key = value`), not as a table."""
    return value is not None and not isinstance(value, dict) and not _is_list_of_tables(value)


def _is_list_of_tables(value: Any) -> bool:  # noqa: ANN401
    """Return whether a value is a list of tables."""
    return (
        isinstance(value, list | tuple) and bool(value) and all(isinstance(v, dict) for v in value)
    )


def _value_text(value: Any) -> str:  # noqa: ANN401
    """Return a value in TOML's format for a single line."""
    match value:
        case bool():
            return "true" if value else "false"
        case float():
            return repr(value) if math.isfinite(value) else str(value)
        case int():
            return str(value)
        case list() | tuple():
            return f"[{', '.join(_value_text(item) for item in value)}]"
        case dict():
            pairs = (
                f"{_key_text(k)} = {_value_text(v)}" for k, v in value.items() if v is not None
            )
            return f"{{{', '.join(pairs)}}}"
        case _:
            return _string_text(str(value))


def _key_text(key: str) -> str:
    """Return a key, with quotes if TOML requires them."""
    return key if _BARE_KEY.fullmatch(key) else _string_text(key)


def _string_text(text: str) -> str:
    """Return a text as a TOML string.

    The escapes are those of JSON, except for one control character.
    """
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007F")
