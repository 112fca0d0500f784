"""Converts the attributes of a user's seller to plain data for its journal, and back.

Values keep their types, so that code behaves the same after a restart. Anything but a plain scalar
is stored as `[type name, content]`.
"""

import datetime as dt
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from decimal import Decimal
from typing import Any

import numpy as np

_FACTORIES = {kind.__name__: kind for kind in (int, float, list, set, dict)}
"""The default values that a `defaultdict` may have."""

_FORMATS: dict[type, tuple[Callable[[Any], object], Callable[[Any], object]]] = {
    tuple: (list, tuple),
    set: (lambda value: sorted(value, key=repr), set),
    frozenset: (lambda value: sorted(value, key=repr), frozenset),
    dict: (lambda value: [list(pair) for pair in value.items()], dict),
    Counter: (dict, Counter),
    defaultdict: (
        lambda value: [value.default_factory.__name__, dict(value)],
        lambda content: defaultdict(_FACTORIES[content[0]], content[1]),
    ),
    deque: (lambda value: [list(value), value.maxlen], lambda content: deque(*content)),
    int: (hex, lambda content: int(content, 16)),  # MessagePack has only 64 bits.
    Decimal: (str, Decimal),
    dt.datetime: (str, dt.datetime.fromisoformat),
    dt.date: (str, dt.date.fromisoformat),
    dt.time: (str, dt.time.fromisoformat),
    dt.timedelta: (
        lambda value: [value.days, value.seconds, value.microseconds],
        lambda content: dt.timedelta(*content),
    ),
}
"""By type: how to turn a value into a simpler one, and how to restore it."""

_READERS = {kind.__name__: read for kind, (_, read) in _FORMATS.items()}


def pack(value: object) -> object:
    """Return a value as data that MessagePack preserves.

    Raises:
        TypeError: The value, or a part of it, cannot be saved.
    """
    if isinstance(value, np.generic):
        value = value.item()
    kind = type(value)
    if value is None or kind in {bool, float, str, bytes}:
        return value
    if type(value) is list:
        return ["list", [pack(each) for each in value]]
    if isinstance(value, defaultdict) and value.default_factory not in _FACTORIES.values():
        raise TypeError("it holds a defaultdict with a custom default")
    if kind not in _FORMATS:
        raise TypeError(f"it holds a value of the type {kind.__name__}")
    simplify, _ = _FORMATS[kind]
    return [kind.__name__, pack(simplify(value))]


def as_text(value: object) -> str:
    """Return a text to compare values by; unlike `repr`, it orders sets alike in each process."""
    try:
        return repr(pack(value))
    except TypeError:
        return repr(value)


def unpack(packed: object) -> object:
    """Return the value that was given to `pack`."""
    if not isinstance(packed, list):
        return packed
    kind, content = packed
    return [unpack(each) for each in content] if kind == "list" else _READERS[kind](unpack(content))
