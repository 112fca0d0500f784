"""Other values for each field of a message, derived from its type: new fields are tried at once."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from typing import Any

import msgspec
from msgspec import inspect

from ledger_core import TanglewayError
from scenarios.simulation.empty_world import BEGAN_US
from tests.harm_search.plan import Plan

HOUR_US = 3_600_000_000

OTHER_HOURS = (-1, 1, 2, 24, 72, 24 * 7)
"""Changes of times: within a purchase, within a hold, and beyond the longest hold. [h]"""

BINARY_SIZES = (16, 32)
"""Sizes of ids and keys. [bytes]"""

INVALID_MESSAGE = (ValueError, TypeError, OverflowError, AssertionError, TanglewayError)
"""Errors with which a type refuses a value."""


@cache
def fields_of(struct: type) -> tuple[inspect.Field, ...]:
    """Return the fields of a struct with their types."""
    info = inspect.type_info(struct)
    assert isinstance(info, inspect.StructType)
    return info.fields


def with_planned_fields(value: Any, path: str, plan: Plan) -> tuple[Any, list[str]]:
    """Return a struct with the field values that a plan contains, and the names of these values.

    If its type refuses the values, the struct stays as it is.

    Args:
        value: The honest struct.
        path: Where it belongs, for the plan's questions: `mallory sends.cfp`.
        plan: The plan.
    """
    changes, values = {}, []
    for field in fields_of(type(value)):
        honest, question = getattr(value, field.name), f"{path}.{field.name}"
        others = dict(_other_values(honest, field.type, field.name))
        if not field.required and honest != field.default is not msgspec.NODEFAULT:
            others["left out"] = field.default

        planned, inner = plan.pick(question, honest, others), []
        if planned is not honest:
            values.append(f"{question}: {plan.choices[question].answer}")

        if isinstance(planned, msgspec.Struct):
            planned, inner = with_planned_fields(planned, question, plan)
        elif isinstance(planned, tuple) and planned and isinstance(planned[0], msgspec.Struct):
            first, inner = with_planned_fields(planned[0], f"{question}[0]", plan)
            planned = (first, *planned[1:]) if inner else planned
        if planned is not honest:
            changes[field.name] = planned
            values += inner

    try:
        return (msgspec.structs.replace(value, **changes) if changes else value), values
    except INVALID_MESSAGE:
        return value, []


def other_arguments(name: str, honest: Any, *, own_key: bytes) -> dict[str, Any]:
    """Return other values for an argument with which a ledger record is signed."""
    if isinstance(honest, bytes):
        return {"zeros": bytes(len(honest)), "its own key": own_key}
    if not isinstance(honest, int):
        return {}
    return {text: number for text, number in _other_numbers(honest, name) if number >= 0}


def _other_values(honest: Any, kind: inspect.Type, name: str) -> Iterator[tuple[str, Any]]:
    """Yield further values of a type, each with a name for the plan."""
    match kind:
        case inspect.UnionType(types=types):
            for each in types:
                yield from _other_values(honest, each, name)
        case inspect.BoolType():
            yield "yes" if honest is not True else "no", honest is not True
        case inspect.IntType():
            yield from _other_numbers(honest if isinstance(honest, int) else 0, name)
        case inspect.EnumType(cls=members):
            yield from ((str(each), each) for each in members if each != honest)
        case inspect.BytesType():
            yield "empty", b""
            sizes = (len(honest),) if isinstance(honest, bytes) and honest else BINARY_SIZES
            yield from ((f"{size} zeros", bytes(size)) for size in sizes)
        case inspect.StrType():
            yield from (("empty", ""), ("other", "other"))
        case inspect.VarTupleType():
            yield "none", ()
            if honest:
                yield "twice", honest * 2
        case inspect.StructType() if not isinstance(honest, msgspec.Struct):
            with suppress(*INVALID_MESSAGE):  # Terms, for example, check the sizes of their keys.
                yield "simplest", simplest(kind)


def _other_numbers(honest: int, name: str) -> Iterator[tuple[str, int]]:
    if name.endswith("_us"):
        base_us = honest or now_us()
        yield from ((f"{hours:+} h", base_us + hours * HOUR_US) for hours in OTHER_HOURS)
        return

    numbers = {
        "0": 0,
        "1": 1,
        "a tenth": honest // 10,
        "half": honest // 2,
        "1 less": honest - 1,
        "1 more": honest + 1 if honest else honest,
        "double": 2 * honest,
        "10^9": 10**9,
    }
    yield from ((text, number) for text, number in numbers.items() if number != honest)


def simplest(kind: inspect.Type) -> Any:
    """Return the simplest value of a type."""
    match kind:
        case inspect.StructType(cls=struct, fields=fields):
            return struct(**{each.name: simplest(each.type) for each in fields if each.required})
        case inspect.VarTupleType(item_type=item):
            return (simplest(item),)
        case inspect.EnumType(cls=members):
            return next(iter(members))
        case inspect.BytesType():
            return bytes(BINARY_SIZES[0])
        case inspect.StrType():
            return ""
        case _:
            return 1


def now_us() -> int:
    """Return the current time of the play. [µs since 1970]"""
    return BEGAN_US + round(asyncio.get_running_loop().time() * 1_000_000)
