"""Serialises a script's functions and lambdas for other processes."""

import io
import marshal
from types import CodeType

import cloudpickle  # type: ignore[import-untyped]  # it has no types


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]  # it has no types
    """Keeps the file names of functions, which cloudpickle drops, for the user's tracebacks."""

    def reducer_override(self, value: object) -> object:
        if isinstance(value, CodeType):
            return marshal.loads, (marshal.dumps(value),)
        return super().reducer_override(value)


def pickled_with_code(value: object) -> bytes:
    """Return a pickle that the same version of Python can load without the script."""
    file = io.BytesIO()
    _Pickler(file).dump(value)
    return file.getvalue()
