"""Passes the seed of a sweep's case to its simulations, and to the global random generators."""

import importlib.util
import random
import sys
from collections import deque
from collections.abc import Container, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cache
from types import BuiltinMethodType, MethodType, ModuleType
from typing import Any

import numpy as np

GENERATOR_TYPES = (
    random.Random,
    np.random.RandomState,
    np.random.Generator,
    np.random.BitGenerator,
)

NUMPY_SEED_BITS = 32

DASK_MODULES = ("dask.sizeof", "distributed.", "tornado.")
"""The beginnings of the modules that run in Dask's own threads, beside a case."""

FileSeed = tuple[int, str]
"""The seed in a scenario's file, and a mark by which its table is recognised in any copy. A sweep
replaces such a seed, unlike one that a script has set."""

_BY_TITLE: set[FileSeed] = set()
_BY_MAP: deque[tuple[FileSeed, object]] = deque(maxlen=32)
"""For tables whose title is missing or changed: the mark of each map, and the map itself."""


@dataclass
class CaseSeed:
    """The seed of the case that is running."""

    seed: int
    file_seeds: frozenset[FileSeed]
    is_overruled: bool = False
    """Whether a scenario of the case has used its own `seed` instead."""


_CASE: ContextVar[CaseSeed | None] = ContextVar("case", default=None)


def global_generators() -> tuple[object, object]:
    """Return the generators behind the functions of `random` and `numpy.random`."""
    return random.uniform.__self__, np.random.uniform.__self__  # type: ignore[attr-defined]  # they are methods


@contextmanager
def kept_generators() -> Iterator[None]:
    """Restore the global generators after a `with` block."""
    python_state = random.getstate()
    numpy_state = np.random.get_state(legacy=False)
    try:
        yield
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)


@contextmanager
def seeded_case(seed: int, of_files: frozenset[FileSeed] = frozenset()) -> Iterator[CaseSeed]:
    """Seed the global generators, and the simulations of a `with` block."""
    if "distributed" in sys.modules:
        _give_dask_own_generator()
    random.seed(seed)
    shifts = range(0, seed.bit_length(), NUMPY_SEED_BITS)
    words = [(seed >> shift) % 2**NUMPY_SEED_BITS for shift in shifts]
    np.random.seed(words if len(words) > 1 else seed)

    case = CaseSeed(seed, of_files)
    token = _CASE.set(case)
    try:
        yield case
    finally:
        _CASE.reset(token)


def _give_dask_own_generator() -> None:
    """Keep Dask from drawing a case's random numbers, as it does to sample a message's size."""
    shared = global_generators()[0]
    own = _second_random_module()
    for name in [each for each in list(sys.modules) if each.startswith(DASK_MODULES)]:
        variables = getattr(sys.modules.get(name), "__dict__", {})
        for key, value in list(variables.items()):
            if value is random:
                variables[key] = own
            elif type(value) in (MethodType, BuiltinMethodType) and value.__self__ is shared:
                variables[key] = getattr(own, value.__name__)


@cache
def _second_random_module() -> ModuleType:
    """Return a copy of the module `random`, which has its own global generator."""
    spec = random.__spec__
    assert spec.loader is not None, "it is an ordinary module"
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def adopt_file_seed(table: dict[str, Any]) -> None:
    """Give a file's table the seed of the running case, or else remember its own."""
    if type(table.get("seed")) is not int:
        return
    if case := _CASE.get():
        table["seed"] = case.seed
        return
    _BY_TITLE.update(_marked_seeds(table, "title"))
    _BY_MAP.extend((each, table["place"]) for each in _marked_seeds(table, "place"))


def file_seeds(used_ids: Container[int]) -> frozenset[FileSeed]:
    """Return the seeds of the files that were read outside of cases.

    Args:
        used_ids: The ids of the objects that the sweep's function uses.
    """
    if case := _CASE.get():
        return case.file_seeds
    return frozenset(_BY_TITLE | {seed for seed, places in _BY_MAP if id(places) in used_ids})


def default_seed(table: Mapping[str, Any]) -> object:
    """Return the seed of a simulation that was given none; None for the default one."""
    case = _CASE.get()
    own = table.get("seed")
    if case is None:
        return own
    if own is None or (
        type(own) is int and case.file_seeds & _marked_seeds(table, "title", "place")
    ):
        return case.seed
    case.is_overruled |= bool(own != case.seed)
    return own


def _marked_seeds(table: Mapping[str, Any], *keys: str) -> set[FileSeed]:
    return {(table["seed"], repr(table[key])) for key in keys if key in table}
