"""Lets a step say which lines of a release's list of stored fields it converts.

A test requires such a step for each line that changes or goes. See `CONTRIBUTING.md`.
"""

from collections.abc import Callable
from typing import NamedTuple, TypeVar

StepT = TypeVar("StepT", bound=Callable[..., object])


class Conversion(NamedTuple):
    """A step, and the stored fields that it converts."""

    step: Callable[..., object]
    release: str
    lines: tuple[str, ...]
    """The beginnings of lines in that release's list."""


CONVERSIONS: list[Conversion] = []


def converts(release: str, *lines: str) -> Callable[[StepT], StepT]:
    """Mark a step as the one that converts some of a release's stored fields."""

    def mark(step: StepT) -> StepT:
        CONVERSIONS.append(Conversion(step, release, lines))
        return step

    return mark
