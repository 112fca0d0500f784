"""Hashes a user's values and code, so that two processes or two moments can be compared.

A pickle would not do: its bytes depend on the order of sets, and on which strings are shared.
"""

import hashlib
import marshal
import re
import sys
import sysconfig
from collections.abc import Iterable
from functools import cache
from itertools import islice
from pathlib import Path
from types import CodeType, FunctionType, GeneratorType, MethodType, ModuleType
from typing import Any, NamedTuple

import numpy as np

from tangleway.basics.own_code import LIBRARY_PACKAGES
from tangleway.scripting.seeding import GENERATOR_TYPES, global_generators

OBJECTS_MAX = 200_000
"""Only this many parts of a value are compared, which takes about a fifth of a second."""

_PLAIN_TYPES = frozenset({type(None), bool, float, complex, str})

_ADDRESS = re.compile(r" at 0x\w+")

NAMED_FUNCTIONS: set[str] = set()
"""The names that scenarios have given as `module:name`; a sweep checks what these functions use."""


class Fingerprint(NamedTuple):
    """The hash of a value, and what was noticed while computing it."""

    digest: bytes
    names: frozenset[str]
    """The names that the user's code in it mentions."""
    has_generator: bool
    """Whether it contains a random generator, other than the global ones."""


def fingerprint(value: object) -> Fingerprint:
    """Return the fingerprint of any value. Parts that cannot be read count by their type."""
    digest = hashlib.blake2b(digest_size=16)
    names = set[str]()
    has_generator = False
    seen: dict[int, object] = {id(each): each for each in global_generators()}
    waiting = [value]

    for _ in range(OBJECTS_MAX):
        if not waiting:
            break
        part = waiting.pop()
        kind = type(part)
        digest.update(kind.__name__.encode())
        if kind in _PLAIN_TYPES:
            digest.update(repr(part).encode())
        elif type(part) is int:
            digest.update(hex(part).encode())  # `repr` refuses very long numbers.
        elif type(part) is bytes:
            digest.update(part)
        elif kind is tuple or id(part) not in seen:
            seen[id(part)] = part  # This keeps its id from being used again.
            inner = _parts(part)
            waiting += [*inner, len(inner)]
            has_generator |= issubclass(kind, GENERATOR_TYPES)
            if type(part) is CodeType:
                names |= names_in(part)

    return Fingerprint(digest.digest(), frozenset(names), has_generator)


def _parts(value: object) -> list[object]:
    try:
        return list(islice(_code_parts(value) or _data_parts(value), OBJECTS_MAX))
    except Exception:  # noqa: BLE001 (such as a lock or an open file, which has no state to read)
        return []


def _code_parts(value: object) -> list[object]:
    """Return the parts of a module, class or function; those of a library count by their name."""
    if isinstance(value, ModuleType):
        return [value.__name__]
    if isinstance(value, CodeType):
        return [value.co_code, value.co_consts, value.co_names]
    if isinstance(value, MethodType):
        return [value.__func__, value.__self__]
    if isinstance(value, staticmethod | classmethod):
        return [value.__func__]
    if isinstance(value, property):
        return [value.fget, value.fset]

    if isinstance(value, type):
        if not _is_own(value.__module__):
            return [value.__name__]
        members = vars(value).items()
        own = {name: each for name, each in members if name[:2] != "__" or callable(each)}
        return [value.__bases__, own]
    if isinstance(value, FunctionType) and _is_own(value.__globals__.get("__name__", "")):
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        return [value.__code__, value.__defaults__, value.__kwdefaults__, vars(value), cells]
    if "__wrapped__" in getattr(value, "__dict__", ()):  # by a library's decorator
        return [vars(value)["__wrapped__"]]
    return [value.__name__] if isinstance(value, FunctionType) else []


def _data_parts(value: Any) -> Iterable[object]:  # noqa: ANN401 (any value)
    if type(value) in {list, tuple}:
        is_plain = set(map(type, value)) <= {int, *_PLAIN_TYPES}
        # This is much faster for a table. Version 2 does not mark shared values.
        return [marshal.dumps(value, 2)] if is_plain else list(value)
    if type(value) is dict:
        return (each for pair in value.items() for each in pair)
    if isinstance(value, set | frozenset):
        return sorted(_ADDRESS.sub("", repr(each)) for each in value)
    if isinstance(value, np.ndarray) and not value.dtype.hasobject:
        return [value.shape, value.dtype.str, hashlib.blake2b(value.tobytes()).digest()]
    if isinstance(value, GeneratorType):
        return [value.gi_frame.f_lasti, dict(value.gi_frame.f_locals)]  # type: ignore[union-attr]  # None if it has ended

    reduced = value.__reduce_ex__(4)
    if isinstance(reduced, str):
        return [reduced]
    items = [list(islice(each or (), OBJECTS_MAX)) for each in reduced[3:5]]
    return [*reduced[:3], *items]


def names_in(code: CodeType) -> set[str]:
    """Return the variables and attributes that code may use, also as text: `module:name`."""
    names = set(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            names |= names_in(constant)
        elif isinstance(constant, str) and (name := constant.rpartition(":")[2]).isidentifier():
            names.add(name)
    return names


def own_modules() -> set[str]:
    """Return the imported modules that are neither the script nor an installed library."""
    return set(filter(_is_own_module, list(sys.modules)))


def _is_own(module: str) -> bool:
    return module == "__main__" or module not in sys.modules or _is_own_module(module)


def _is_own_module(name: str) -> bool:
    module = sys.modules.get(name)
    if name[:2] == "__" or name.partition(".")[0] in LIBRARY_PACKAGES:
        return False
    # Plain access to an attribute would load a lazy module.
    is_module = issubclass(type(module), ModuleType)
    file = is_module and object.__getattribute__(module, "__dict__").get("__file__")
    return isinstance(file, str) and _is_own_file(file)


@cache
def _is_own_file(file: str) -> bool:
    path = Path(file)
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(path.parts)
    return not (is_installed or path.is_relative_to(sysconfig.get_path("stdlib")))
