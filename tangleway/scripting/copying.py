"""Serialises a script's functions and lambdas for other processes."""

import io
import marshal
from collections.abc import Callable
from functools import cache, lru_cache
from types import CodeType
from typing import Any

import cloudpickle  # type: ignore[import-untyped]  # it has no types

_CACHED_FUNCTION: type = type(cache(len))


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]  # it has no types
    """Adds what cloudpickle leaves out: file names for tracebacks, and functions with a cache."""

    def reducer_override(self, value: object) -> object:
        if isinstance(value, CodeType):
            return marshal.loads, (marshal.dumps(value),)
        if type(value) is _CACHED_FUNCTION:
            cached: Any = value
            if cached.__module__ == "__main__" or "<" in getattr(cached, "__qualname__", "<"):
                return _with_cache, (cached.__wrapped__, cached.cache_parameters())
        return super().reducer_override(value)


def _with_cache(function: Callable[..., object], parameters: dict[str, Any]) -> object:
    return lru_cache(maxsize=parameters["maxsize"], typed=parameters["typed"])(function)


def pickled_with_code(value: object) -> bytes:
    """Return a pickle that the same version of Python can load without the script."""
    file = io.BytesIO()
    _Pickler(file).dump(value)
    return file.getvalue()
