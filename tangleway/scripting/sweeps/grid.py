"""Expands a sweep's parameters and seeds to its cases."""

import math
from collections.abc import Iterable, Mapping
from itertools import islice, product
from numbers import Integral
from typing import Any, NamedTuple

import numpy as np

from ledger_core import InputError

CASES_MAX = 1_000_000
"""A larger sweep is a mistake, and would fill the memory before its first case."""


class SweepCase(NamedTuple):
    """One value of each parameter, and one seed."""

    arguments: dict[str, Any]
    columns: dict[str, Any]
    """The parameters and the seed, as rows show them."""

    def __str__(self) -> str:
        return ", ".join(f"{name}={value!r}" for name, value in self.columns.items())


def cases_of(parameters: object, seeds: object) -> list[SweepCase]:
    """Return all combinations, in the order of nested loops with the seeds innermost.

    Raises:
        InputError: The parameters or the seeds are invalid.
    """
    if not isinstance(parameters, Mapping) or not all(isinstance(key, str) for key in parameters):
        raise InputError('parameters must map names to values, as in {"outlets": [1, 2, 3]}')
    if "seed" in parameters:
        raise InputError("seed cannot be a parameter: pass seeds=[1, 2, 3] instead")

    axes = {name: _labelled(name, values) for name, values in parameters.items()}
    axes["seed"] = [(seed, seed) for seed in _seeds(seeds)]
    if math.prod(map(len, axes.values())) > CASES_MAX:
        raise InputError(f"the sweep has more than {CASES_MAX:,} cases: use fewer values or seeds")
    return [
        SweepCase(
            arguments={name: value for name, (_, value) in zip(axes, point, strict=True)},
            columns={name: label for name, (label, _) in zip(axes, point, strict=True)},
        )
        for point in product(*axes.values())
    ]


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


def _seeds(seeds: object) -> list[object]:
    listed = _listed(range(1, int(seeds) + 1) if isinstance(seeds, Integral) else seeds)
    if not listed or not all(isinstance(seed, int) and seed >= 0 for seed in listed):
        raise InputError(
            "seeds must be a number of repetitions, such as 5, or whole numbers, such as [0, 7]"
        )
    return listed
