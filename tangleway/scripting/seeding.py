"""Passes the seed of a sweep's case to its simulations, and to the global random generators."""

import random
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

import numpy as np

GENERATOR_TYPES = (
    random.Random,
    np.random.RandomState,
    np.random.Generator,
    np.random.BitGenerator,
)

NUMPY_SEED_BITS = 32


class FileSeed(int):
    """A seed from a scenario's file. A sweep replaces it, unlike one that a script has set."""

    __slots__ = ()


@dataclass
class CaseSeed:
    """The seed of the case that is running."""

    seed: int
    is_overruled: bool = False
    """Whether a scenario of the case has used its own `seed` instead."""


_CASE: ContextVar[CaseSeed | None] = ContextVar("case", default=None)


def global_generators() -> tuple[object, object]:
    """Return the generators behind the functions of `random` and `numpy.random`."""
    return random.uniform.__self__, np.random.uniform.__self__  # type: ignore[attr-defined]  # they are methods


@contextmanager
def kept_generators() -> Iterator[None]:
    """Restore the global generators after a `with` block."""
    python_state, numpy_state = random.getstate(), np.random.get_state(legacy=False)
    try:
        yield
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)


@contextmanager
def seeded_case(seed: int) -> Iterator[CaseSeed]:
    """Seed the global generators, and the simulations of a `with` block."""
    random.seed(seed)
    shifts = range(0, seed.bit_length(), NUMPY_SEED_BITS)
    words = [(seed >> shift) % 2**NUMPY_SEED_BITS for shift in shifts]
    np.random.seed(words if len(words) > 1 else seed)

    case = CaseSeed(seed)
    token = _CASE.set(case)
    try:
        yield case
    finally:
        _CASE.reset(token)


def default_seed(in_table: object) -> object:
    """Return the seed of a simulation that was given none; None for the default one.

    Args:
        in_table: The value of its scenario's key `seed`, if any.
    """
    case = _CASE.get()
    if in_table is None or isinstance(in_table, FileSeed):
        return case.seed if case else in_table
    if case:
        case.is_overruled = True
    return in_table
