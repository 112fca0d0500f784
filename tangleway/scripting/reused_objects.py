"""Warns if a user's hook object starts a run in the state that an earlier run has left it in."""

import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from types import BuiltinFunctionType, FunctionType, MemberDescriptorType, MethodType
from typing import NamedTuple

from tangleway.scripting.fingerprints import fingerprint

OBJECTS_MAX = 16
"""Only the latest changed objects are remembered, because those with slots are kept alive."""


class _Change(NamedTuple):
    subject: Callable[[], object]
    """Returns the object, or None if it no longer exists."""
    left: dict[str, bytes]
    """The attributes that a run has changed, with the digests of their values at the end."""


_CHANGES: dict[int, _Change] = {}


@contextmanager
def watched_objects(functions: Iterable[object]) -> Iterator[tuple[str, ...]]:
    """Yield the warnings for a run's functions, and record what the `with` block changes."""
    objects = {id(each): each for function in functions for each in _objects_of(function)}
    before = {key: _state(each) for key, each in objects.items()}
    try:
        yield tuple(filter(None, map(reuse_warning, objects.values())))
    finally:
        for key, each in objects.items():
            after = _state(each).items()
            if left := {name: now for name, now in after if before[key].get(name) != now}:
                _CHANGES.pop(key, None)
                _CHANGES[key] = _Change(_reference(each), left)
        for key in list(_CHANGES)[:-OBJECTS_MAX]:
            del _CHANGES[key]


def reuse_warning(subject: object) -> str:
    """Return the warning for any object that is about to be used; usually it is empty."""
    change = _CHANGES.get(id(subject))
    if change is None or change.subject() is not subject:
        return ""
    state = _state(subject)
    kept = [name for name, left in change.left.items() if state.get(name) == left]
    if not kept:
        return ""
    return (
        f"the {type(subject).__name__} object keeps the state of an earlier run"
        f" ({', '.join(kept)}), so the results may differ: create a new one for each run"
    )


def _objects_of(function: object) -> list[object]:
    """Return the instance behind a callable, if there is one."""
    if isinstance(function, partial):
        return _objects_of(function.func)
    if isinstance(function, MethodType):
        return _objects_of(function.__self__)
    is_plain = isinstance(function, type | FunctionType | BuiltinFunctionType | str | None)
    return [] if is_plain else [function]


def _state(subject: object) -> dict[str, bytes]:
    """Return a digest for each attribute. Those of its class count as one."""
    attributes = {"its class": type(subject), **getattr(subject, "__dict__", {})}
    for kind in type(subject).__mro__:
        slots = (name for name, each in vars(kind).items() if type(each) is MemberDescriptorType)
        attributes |= {name: getattr(subject, name, None) for name in slots}
    return {name: fingerprint(value).digest for name, value in attributes.items()}


def _reference(subject: object) -> Callable[[], object]:
    try:
        return weakref.ref(subject)
    except TypeError:  # It has slots.
        return lambda: subject
