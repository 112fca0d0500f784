"""Keeps the import paths that packages had in earlier releases, such as `tangleway.till`."""

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType

MOVED = {
    "tangleway.grid.charging_plan": "vehicle_agent.simulated.market.charging_plan",
    "tangleway.grid.quarters": "tangleway.capacity.quarters",
}
"""Modules that are now in the core."""


def redirect(old: str, new: str) -> None:
    """Make an old package, and each module in it, another name of the new one.

    Without the finder, Python would load each module a second time, with classes of its own.
    """
    sys.modules[old] = import_module(new)
    sys.meta_path.insert(0, _OldModules(old, new))
    for name in MOVED:
        if name.startswith(f"{old}."):
            import_module(name)  # `from old import module` would only search the new package.


def redirect_modules(moved: Mapping[str, str]) -> None:
    """Keep the old names of single modules.

    Args:
        moved: The new name of each module, by its old one.
    """
    sys.meta_path.append(_MovedModules(moved))


class _OldModules(Loader):
    """Finds and loads the modules of one old package."""

    def __init__(self, old: str, new: str) -> None:
        self._old = old
        self._new = new

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if not name.startswith(f"{self._old}.") or not (spec := find_spec(self._new_name(name))):
            return None
        return ModuleSpec(name, self, origin=spec.origin)

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._new_name(module.__name__))

    def get_code(self, name: str) -> object:
        """Return a module's code, for `python -m`."""
        new = self._new_name(name)
        return find_spec(new).loader.get_code(new)  # type: ignore[union-attr]

    def _new_name(self, name: str) -> str:
        return MOVED.get(name, self._new + name.removeprefix(self._old))


class _MovedModules(Loader):
    """Finds and loads modules that have moved within their package."""

    def __init__(self, moved: Mapping[str, str]) -> None:
        self._moved = moved

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in self._moved else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._moved[module.__name__])
