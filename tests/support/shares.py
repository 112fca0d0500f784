"""Tests with many values: `make test` and `make check` can try a share of them."""

from collections.abc import Iterable
from typing import Any

import pytest


def one_in(number: int, values: Iterable[Any]) -> list[Any]:
    """Return the values for `parametrize`, of which only the first of so many is no heavy one.

    Args:
        number: Of how many.
        values: Plain values, tuples for several arguments, or what `pytest.param` has made.
    """
    return [
        marked(value, pytest.mark.heavy) if index % number else value
        for index, value in enumerate(values)
    ]


def slow_after(count: int, values: Iterable[Any]) -> list[Any]:
    """Return the values for `parametrize`, of which `make check` tries the first `count`.

    This is for values that show the same thing again, such as further seeds.
    """
    return [
        value if index < count else marked(value, pytest.mark.slow)
        for index, value in enumerate(values)
    ]


def marked(value: Any, mark: pytest.MarkDecorator) -> Any:
    param = value if hasattr(value, "marks") else pytest.param(*as_arguments(value))
    return param._replace(marks=(*param.marks, mark))


def as_arguments(value: Any) -> tuple[Any, ...]:
    """Return a value as `pytest.param` takes it."""
    return value if isinstance(value, tuple) else (value,)
