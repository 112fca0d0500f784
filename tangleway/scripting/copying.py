"""Copies a script's functions, classes and lambdas for other processes, and results back."""

import datetime as dt
import io
import linecache
import marshal
import pickle
from collections.abc import Callable
from functools import cache, lru_cache
from types import CodeType, FunctionType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary

import cloudpickle  # type: ignore[import-untyped]  # it has no types

from tangleway.scripting.fingerprints import names_in
from tangleway.scripting.reused_objects import reuse_warning
from tangleway.scripting.seeding import GENERATOR_TYPES, global_generators

_CACHED_FUNCTION: type = type(cache(len))

_CLASS_MAKERS = frozenset({"_make_skeleton_class", "_make_skeleton_enum"})
"""cloudpickle's functions that rebuild a class. Their last argument but one identifies it."""

_TIMES = frozenset({dt.date, dt.datetime, dt.timedelta})
"""Tables have millions of these, and they need no care."""

_ORIGINALS: WeakValueDictionary[str, type] = WeakValueDictionary()
"""The classes that this process has copied, by their ids."""

_ORIGINAL_IDS: WeakKeyDictionary[type, str] = WeakKeyDictionary()
"""For each copy of a class in this process, the id of its original."""


class Copy(NamedTuple):
    """A pickle, and what was noticed while making it."""

    data: bytes
    names: frozenset[str]
    """The names that its code mentions, and those of the functions and classes that it imports."""
    has_generator: bool
    """Whether it contains a random generator, other than the global ones."""
    warnings: tuple[str, ...]
    """A sentence for each of its objects that an earlier simulation has changed."""


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]  # it has no types
    """Adds sources for tracebacks and functions with a cache to what cloudpickle copies.

    If cloudpickle loads a class in the process that defined it, it overwrites the original's
    methods. Here, each load makes a new class instead.
    """

    def __init__(self, *, is_result: bool) -> None:
        self._file = io.BytesIO()
        super().__init__(self._file)
        self._is_result = is_result
        self.names: set[str] = set()
        self.has_generator = False
        self.warnings: list[str] = []

    def copy_of(self, value: object) -> Copy:
        self.dump(value)
        names = frozenset(self.names)
        warnings = tuple(self.warnings)
        return Copy(self._file.getvalue(), names, self.has_generator, warnings)

    def reducer_override(self, value: Any) -> object:  # noqa: ANN401 (any value)
        if type(value) in _TIMES:
            return NotImplemented
        if warning := reuse_warning(value):
            self.warnings.append(warning)
        if isinstance(value, CodeType):
            self.names |= names_in(value)
            return _code_with_source, (marshal.dumps(value), _unsaved_source(value.co_filename))

        if isinstance(value, GENERATOR_TYPES):
            # `from random import uniform` is a method of the global generator, which cases seed.
            for index, generator in enumerate(global_generators()):
                if value is generator:
                    return _global_generator, (index,)
            self.has_generator = True

        if isinstance(value, type | FunctionType | _CACHED_FUNCTION):
            self.names.update(getattr(value, "__qualname__", "").split("."))
        if isinstance(value, type):
            return self._reduced_class(value)
        if type(value) is _CACHED_FUNCTION and _is_unnamed(value):
            return _with_cache, (value.__wrapped__, value.cache_parameters())  # type: ignore[attr-defined]  # its type has no name
        return super().reducer_override(value)

    def _reduced_class(self, kind: type) -> object:
        if self._is_result and kind in _ORIGINAL_IDS:
            return _original_class, (_ORIGINAL_IDS[kind],)
        reduced = super().reducer_override(kind)
        if reduced is NotImplemented or reduced[0].__name__ not in _CLASS_MAKERS:
            return reduced
        make, (*arguments, class_id, extra), *state = reduced
        _ORIGINALS[class_id] = kind
        return _new_class, (make, (*arguments, None, extra), class_id), *state


def _is_unnamed(function: object) -> bool:
    return function.__module__ == "__main__" or "<" in getattr(function, "__qualname__", "<")


def _with_cache(function: Callable[..., object], parameters: dict[str, Any]) -> object:
    return lru_cache(maxsize=parameters["maxsize"], typed=parameters["typed"])(function)


def _new_class(make: Callable[..., type], arguments: tuple[object, ...], class_id: str) -> type:
    kind = make(*arguments)
    _ORIGINAL_IDS[kind] = class_id
    return kind


def _original_class(class_id: str) -> type:
    return _ORIGINALS[class_id]


def _global_generator(index: int) -> object:
    return global_generators()[index]


def _unsaved_source(file_name: str) -> list[str] | None:
    """Return the lines of a source that is in no file, such as a notebook's cell."""
    match linecache.cache.get(file_name):
        case (_, None, list(lines), _):
            return lines
    return None


def _code_with_source(data: bytes, lines: list[str] | None) -> CodeType:
    code: CodeType = marshal.loads(data)  # noqa: S302 (from the user's own script)
    if lines is not None:
        linecache.cache[code.co_filename] = (sum(map(len, lines)), None, lines, code.co_filename)
    return code


def copy_of(value: object, *, is_result: bool = False) -> Copy:
    """Return a copy that the same version of Python can load without the script.

    Args:
        is_result: Whether the value goes back to the script, and should have its classes again.
    """
    return _Pickler(is_result=is_result).copy_of(value)


class CommonCopy:
    """The copy of a value that many other copies build on, without repeating its content."""

    def __init__(self, value: object) -> None:
        self._pickler = _Pickler(is_result=False)
        self.copy = self._pickler.copy_of(value)

    def sequel(self, value: object) -> Copy:
        """Return a copy that shares objects and global variables with this one; see `load_all`."""
        pickler = _Pickler(is_result=False)
        pickler.memo = self._pickler.memo
        pickler.globals_ref = dict(self._pickler.globals_ref)
        return pickler.copy_of(value)


def load_all(common: bytes, sequel: bytes) -> tuple[Any, Any]:
    """Return new copies of the value of a `CommonCopy`, and of one of its sequels."""
    unpickler = pickle.Unpickler(io.BytesIO(common + sequel))  # noqa: S301 (the user's own script)
    return unpickler.load(), unpickler.load()


def copied_ids(value: object) -> set[int]:
    """Return the ids of all objects that a copy of this value contains."""
    pickler = _Pickler(is_result=False)
    pickler.dump(value)
    return set(pickler.memo.copy())


def pickled_with_code(value: object) -> bytes:
    """Return the pickle of `copy_of`."""
    return copy_of(value).data
