"""Compares the user's modules in a worker with those in the script.

A worker imports them itself, so it misses what the script has changed in them. Only variables whose
names the sweep's code can reach are compared: others, such as a start time, may differ harmlessly.
"""

import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import contextmanager
from types import FunctionType, ModuleType
from typing import NamedTuple

from tangleway.scripting.fingerprints import NAMED_FUNCTIONS, Fingerprint, fingerprint, own_modules

Variable = tuple[str, str]
"""The names of a module and of one of its variables."""


class ModuleReport(NamedTuple):
    """What a case may have used of its worker's modules."""

    modules: frozenset[str]
    names: frozenset[str]
    digests: frozenset[tuple[Variable, bytes]]
    used_generators: frozenset[Variable]
    """The variables with a random generator from which cases have drawn numbers."""


class ModuleSnapshot:
    """The user's modules in this process, as the first case of a sweep has found them."""

    def __init__(self) -> None:
        self._modules: set[str] = set()
        self._prints: dict[Variable, Fingerprint] = {}
        self._is_complete = True

    def extend(self, *, is_before_case: bool) -> None:
        """Add the modules that were imported since the last call."""
        new = own_modules() - self._modules
        self._modules |= new
        self._prints |= {key: fingerprint(value) for key, value in _variables(new)}
        # The case that has imported a module may already have changed it.
        self._is_complete &= is_before_case or not new

    def report(self, names: Iterable[str]) -> ModuleReport:
        """Describe the variables that code with these names can reach."""
        reached = {*names, *NAMED_FUNCTIONS}
        used: dict[Variable, Fingerprint] = {}
        while new := [key for key in self._prints if key[1] in reached and key not in used]:
            for key in new:
                used[key] = self._prints[key]
                reached |= used[key].names

        generators = {key for key, each in used.items() if each.has_generator}
        drawn = (
            key
            for key, value in _variables({module for module, _ in generators})
            if key in generators and fingerprint(value).digest != used[key].digest
        )
        return ModuleReport(
            modules=frozenset(self._modules),
            names=frozenset(reached),
            digests=frozenset((key, each.digest) for key, each in used.items()),
            used_generators=frozenset(drawn),
        )

    def reset(self) -> bool:
        """Empty the modules' caches, and return whether they are now as after their import."""
        for _, value in _variables(self._modules):
            if callable(clear := getattr(type(value), "cache_clear", None)):
                clear(value)
        as_found = {key: each.digest for key, each in self._prints.items()}
        return self._is_complete and module_digests(self._modules) == as_found


def shared_variables(copied: Container[int]) -> dict[Variable, object]:
    """Return the modules' variables among the objects with these ids, which a case copies.

    After `from config import LIMITS`, script and module share a dict, and must do so in a case too.
    """
    return {
        key: each
        for key, each in _variables(own_modules())
        if id(each) in copied and not issubclass(type(each), type | FunctionType | str | bytes)
    }


@contextmanager
def replaced_variables(values: Mapping[Variable, object]) -> Iterator[None]:
    """Give variables of the imported modules other values during a `with` block."""
    earlier = {key: each for key, each in _variables({key[0] for key in values}) if key in values}
    for module, name in earlier:
        setattr(sys.modules[module], name, values[module, name])
    try:
        yield
    finally:
        for (module, name), value in earlier.items():
            setattr(sys.modules[module], name, value)


def module_digests(modules: Iterable[str]) -> dict[Variable, bytes]:
    """Return a digest for each variable of those modules that this process has imported."""
    return {key: fingerprint(value).digest for key, value in _variables(modules)}


def module_warnings(reports: Iterable[ModuleReport], shared: Container[Variable]) -> Iterator[str]:
    """Yield warnings if the workers' modules were not like those in this process.

    Args:
        shared: The variables that each case has brought along.
    """
    different: set[Variable] = set()
    generators: set[Variable] = set()
    own_digests: dict[Variable, bytes] = {}
    for report in reports:
        generators |= report.used_generators
        theirs = dict(report.digests)
        for key, value in _variables(report.modules):
            if key[1] in report.names and key not in shared:
                own_digests[key] = own_digests.get(key) or fingerprint(value).digest
                if own_digests[key] != theirs.get(key):
                    different.add(key)

    if generators:
        yield (
            f"each worker has its own {_listed(generators)}, so cases may repeat its random"
            " numbers: create the generator in the function, from its argument `seed`"
        )
    if different := different - generators:
        yield (
            f"the workers import your modules again, and saw another {_listed(different)} than"
            " this script: set it inside the function, reload an edited module, or use processes=1"
        )


def _variables(modules: Iterable[str]) -> Iterator[tuple[Variable, object]]:
    for module in modules:
        for name, value in list(getattr(sys.modules.get(module), "__dict__", {}).items()):
            if name[:2] != "__" and not issubclass(type(value), ModuleType):
                yield (module, name), value


def _listed(variables: Iterable[Variable]) -> str:
    return ", ".join(sorted(map(".".join, variables)))
