"""Converts arguments, so that the NumPy values that this package returns can be passed back in."""

import operator
from typing import Any

from ledger_core.errors import InputError

_ADVICE = {"str": "convert it with bytes.fromhex", "KeyPair": "pass its public_key"}


def as_bytes(value: Any, name: str, error: type[InputError] = InputError) -> bytes:  # noqa: ANN401 (checked here)
    """Return bytes for bytes, a row of `record_ids`, a record or one of its fields.

    Raises:
        InputError: When the value has another type; `error` is the exact class.
    """
    if isinstance(value, bytes):
        return value
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    if hasattr(value, "dtype") and (value.dtype == "uint8" or value.dtype.kind == "V"):
        return bytes(value.tobytes())
    kind = type(value).__name__
    advice = _ADVICE.get(kind, "pass bytes or an array of uint8")
    raise error(f"The {name} must be bytes, not {kind}: {advice}.")


def as_id(value: object, name: str, error: type[InputError] = InputError) -> bytes:
    """Return an id or a key like `as_bytes`, and refuse a whole record in its place."""
    if isinstance(value, bytes):
        return value
    if getattr(getattr(value, "dtype", None), "names", None):
        raise error(f"The {name} cannot be a whole transaction: get its id with id_of_record.")
    return as_bytes(value, name, error)


def as_integer(value: Any, name: str, error: type[InputError] = InputError) -> int:  # noqa: ANN401 (checked here)
    """Return a Python integer for any integer, including NumPy's.

    Raises:
        InputError: When the value has another type; `error` is the exact class.
    """
    try:
        return operator.index(value)
    except TypeError:
        advice = ': give base units, as from parse_amount("1.25")' if name == "amount" else ""
        raise error(f"{name} must be an integer, not {type(value).__name__}{advice}.") from None
