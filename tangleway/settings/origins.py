"""The origin of each value of a program's settings, with secrets hidden."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from ledger_core import currency_in_use
from tangleway.settings.environment import with_environment
from tangleway.settings.loading import load, read_table
from tangleway.settings.passwords import HIDDEN, is_secret, without_secrets
from tangleway.settings.quantities import money_in
from tangleway.settings.shapes import StructT

DEFAULT = "default"
"""The origin that is shown for default values."""


class Setting(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One value for display."""

    key: str
    """The key, such as `outlets[0].name`."""
    value: Any
    """The value; secrets are hidden."""
    origin: str
    """The file, a variable's name, or `default`."""
    text: str = ""
    """The formatted value, such as `0.42 tokens`, if it is money."""


def settings_with_origins(
    path: str | Path, shape: type[StructT], *, environment: Mapping[str, str] | None = None
) -> tuple[Setting, ...]:
    """Return all values of a program's settings, each with its origin.

    Args:
        environment: Variables that override the file; None for the process's own.

    Raises:
        SettingsError: The settings are invalid, see `load`.
    """
    environment = os.environ if environment is None else environment
    settings = load(path, shape, environment=environment)
    money = {
        key: currency_in_use().format_price(amount)
        for key, amount in money_in(settings).items()
        if amount
    }

    _, variables = with_environment({}, shape, environment)
    return tuple(
        Setting(
            key=key,
            value=_hide_secrets(key, value),
            origin=variables.get(key) or (str(path) if is_written else DEFAULT),
            text=money.get(key, ""),
        )
        for key, value, is_written in _single_values(
            msgspec.to_builtins(settings), read_table(path), ""
        )
    )


def _single_values(value: Any, written: Any, key: str) -> Iterator[tuple[str, Any, bool]]:  # noqa: ANN401
    """Yield each single value of the settings, with its key, and whether the file contains it.

    Args:
        written: The same part of the file, or None.
        key: The key of this part.
    """
    if isinstance(value, dict) and value:
        table = written if isinstance(written, dict) else {}
        for name, inner in value.items():
            yield from _single_values(inner, table.get(name), f"{key}.{name}" if key else name)
    elif isinstance(value, list | tuple) and any(isinstance(item, dict) for item in value):
        items = written if isinstance(written, list) else []
        for index, inner in enumerate(value):
            item = items[index] if index < len(items) else None
            yield from _single_values(inner, item, f"{key}[{index}]")
    else:
        yield key, value, written is not None


def _hide_secrets(key: str, value: Any) -> Any:  # noqa: ANN401 (a TOML value)
    """Return a value with secrets hidden."""
    if isinstance(value, list | tuple):
        return [_hide_secrets(key, item) for item in value]
    if not isinstance(value, str) or not value:
        return value
    if key in {"notify", "pricing.prices_url"}:  # Any part of these addresses may be a token.
        return HIDDEN
    return HIDDEN if is_secret(key.rpartition(".")[2]) else without_secrets(value)
