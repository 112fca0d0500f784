"""Finds the line on which a key of a TOML text stands, for messages about mistakes."""

import re
import tomllib
from bisect import bisect_left
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, TypeAlias

KeyPath: TypeAlias = Sequence[str | int]
"""The names and indexes that lead to a value: `("outlets", 2, "name")`."""

CLOSINGS = ("", "\n]", "\n]}", "\n]]", "\n]}]")
"""What may complete the beginning of a text that ends inside a list."""


def key_path(dotted: str) -> KeyPath:
    """Return the path of a key as messages write it.

    >>> key_path("outlets[2].name")
    ['outlets', 2, 'name']
    """
    return [int(index) if index else name for index, name in _STEP.findall(dotted)]


_STEP = re.compile(r"\[(\d+)]|([^.\[]+)")


def line_of(text: str, path: KeyPath) -> int | None:
    """Return the line on which a key begins, or else its nearest table; None if there is neither.

    Python's parser reports no positions, so this looks for the shortest beginning of the text that
    has the key.
    """
    lines = text.split("\n")
    whole = _parsed(lines)
    while path and not _has(whole, path):
        path = path[:-1]
    if not path:
        return None
    counts = range(len(lines) + 1)
    return bisect_left(counts, True, key=lambda count: _has(_parsed(lines[:count]), path))


def _parsed(lines: list[str]) -> dict[str, Any]:
    """Return the table of some first lines, without a last value that cannot be completed."""
    for count in range(len(lines), 0, -1):
        for closing in CLOSINGS:
            with suppress(ValueError):
                return tomllib.loads("\n".join([*lines[:count], ""]) + closing)
    return {}


def _has(value: Any, path: KeyPath) -> bool:  # noqa: ANN401 (any value that TOML knows)
    try:
        for step in path:
            value = value[step]
    except (LookupError, TypeError):
        return False
    return True
