"""Expands a sweep's parameters and seeds to its cases."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from numbers import Integral
from typing import Any, NamedTuple

import numpy as np

from ledger_core import InputError
from tangleway.basics.visible_text import visible

CASES_MAX = 1_000_000
"""A larger sweep is a mistake, and its rows would fill the memory."""

COMPARED_CASES_MAX = 5_000
"""Up to this size, a sweep keeps each case's figures for its plot and page."""

COMPARED_PARAMETERS_MAX = 2

MAPPED_COMBINATIONS_MAX = 8
"""Up to this number, it also keeps the settings and the traffic on each road, which are large."""

TEXT_LENGTH_MAX = 40
"""Messages and displays shorten longer values, which may be whole tables."""


class SweepCase(NamedTuple):
    """One value of each parameter, and one seed."""

    arguments: dict[str, Any]
    columns: dict[str, Any]
    """The parameters and the seed, as rows show them."""

    def __str__(self) -> str:
        return ", ".join(f"{name}={short_text(value)}" for name, value in self.columns.items())


class Grid:
    """All combinations, numbered in the order of nested loops with the seeds innermost.

    Raises:
        InputError: The parameters or the seeds are invalid.
    """

    def __init__(self, parameters: object, seeds: object) -> None:
        if not isinstance(parameters, Mapping) or not all(
            isinstance(key, str) for key in parameters
        ):
            raise InputError('parameters must map names to values, as in {"outlets": [1, 2, 3]}')
        if "seed" in parameters:
            raise InputError("seed cannot be a parameter: pass seeds=[1, 2, 3] instead")

        self.seeds = _seeds(seeds)
        self._axes = {name: _labelled(name, values) for name, values in parameters.items()}
        self._count = math.prod(map(len, self._axes.values())) * len(self.seeds)
        if self._count > CASES_MAX:
            raise InputError(
                f"the sweep has more than {CASES_MAX:,} cases: use fewer values or seeds"
            )

    def __len__(self) -> int:
        return self._count

    def __getitem__(self, number: int) -> SweepCase:
        number, index = divmod(number, len(self.seeds))
        point = [("seed", self.seeds[index], self.seeds[index])]
        for name, axis in reversed(self._axes.items()):
            number, index = divmod(number, len(axis))
            point.insert(0, (name, *axis[index]))
        return SweepCase(
            arguments={name: value for name, _, value in point},
            columns={name: label for name, label, _ in point},
        )

    @property
    def is_compared(self) -> bool:
        """Whether the sweep has a plot and a page."""
        return 0 < len(self._axes) <= COMPARED_PARAMETERS_MAX and len(self) <= COMPARED_CASES_MAX

    @property
    def is_mapped(self) -> bool:
        """Whether its page also shows settings and traffic."""
        return self.is_compared and len(self) <= MAPPED_COMBINATIONS_MAX * len(self.seeds)

    def values(self) -> Iterator[object]:
        """Yield each value of each parameter."""
        return (value for axis in self._axes.values() for _, value in axis)

    @property
    def column_types(self) -> dict[str, type]:
        """The type of each column of a case; `object` unless all labels have one plain type."""
        types: dict[str, type] = {}
        for name, axis in self._axes.items():
            kind, *others = {type(label) for label, _ in axis}
            types[name] = kind if not others and kind in {bool, int, float, str} else object
        return types | {"seed": int}


def short_text(value: object, as_text: Callable[[object], str] = repr) -> str:
    """Return a value as one short line."""
    text = " ".join(visible(as_text(value)[: 2 * TEXT_LENGTH_MAX]).split())
    return text if len(text) <= TEXT_LENGTH_MAX else f"{text[: TEXT_LENGTH_MAX - 3]}..."


def _labelled(name: str, values: object) -> list[tuple[object, object]]:
    """Return the label and the value of each of a parameter's alternatives."""
    if isinstance(values, Mapping):
        pairs = list(values.items())
    else:
        listed = _listed(values)
        names = [_function_name(each) for each in listed if callable(each)]
        pairs = []
        for number, value in enumerate(listed, start=1):
            label = _function_name(value) if callable(value) else value
            is_ambiguous = callable(value) and names.count(str(label)) > 1
            pairs.append((f"{label} {number}" if is_ambiguous else label, value))
    if not pairs:
        raise InputError(f"parameter {name!r} has no values: give it at least one")
    return pairs


def _function_name(function: object) -> str:
    return str(getattr(function, "__name__", type(function).__name__)).strip("<>")


def _listed(values: object) -> list[object]:
    if isinstance(values, str | bytes) or not isinstance(values, Iterable):
        return [values]
    first = islice(values, CASES_MAX + 1)
    return [each.item() if isinstance(each, np.number | np.str_) else each for each in first]


def _seeds(seeds: object) -> list[Any]:
    listed = _listed(range(1, int(seeds) + 1) if isinstance(seeds, Integral) else seeds)
    if not listed or not all(isinstance(seed, int) and seed >= 0 for seed in listed):
        raise InputError(
            "seeds must be a number of repetitions, such as 5, or whole numbers, such as [0, 7]"
        )
    return listed
