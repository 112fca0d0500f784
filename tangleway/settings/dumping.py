"""Writes settings as TOML text that `load` can read."""

import re
import tomllib
from typing import Any

import msgspec

from tangleway.settings.errors import SettingsError


def dump(value: msgspec.Struct | dict[str, Any]) -> str:
    """Return settings as TOML text. Reading this text gives equal settings.

    Args:
        value: The settings; keys whose value is None are left out.

    Raises:
        SettingsError: TOML cannot express a value, such as NaN, or None if the default is not None.
    """
    try:
        text = _file_text(msgspec.to_builtins(value))
        is_equal = msgspec.convert(tomllib.loads(text), type(value)) == value
    except (ValueError, msgspec.ValidationError) as error:
        raise SettingsError(f"{type(value).__name__} cannot be written as TOML: {error}") from error
    if not is_equal:
        raise SettingsError(
            f"{type(value).__name__} cannot be written as TOML without loss: only keys whose"
            " default is None may be None"
        )
    return text


def _file_text(table: dict[str, Any]) -> str:
    import tomlkit  # Most programs only read settings.

    text = tomlkit.dumps(_without_none(table))
    # tomlkit writes the escape character as in TOML 1.1, which Python reads only since 3.15.
    return re.sub(r"\\.", lambda found: r"\u001b" if found[0] == r"\e" else found[0], text)


def _without_none(value: Any) -> Any:  # noqa: ANN401 (any value that TOML knows)
    if isinstance(value, dict):
        return {key: _without_none(each) for key, each in value.items() if each is not None}
    return [_without_none(each) for each in value] if isinstance(value, list | tuple) else value
