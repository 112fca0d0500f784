"""Packages that load a name only when it is first used; a stub file lists the names."""

from collections.abc import Callable
from typing import Any

import lazy_loader  # type: ignore[import-untyped]


def attach_stub(
    package: str, file: str
) -> tuple[Callable[[str], Any], Callable[[], list[str]], list[str]]:
    """Return `__getattr__`, `__dir__` and `__all__` for a package.

    Python understands every AttributeError from `__getattr__` as a missing name. An AttributeError
    from inside a module would be hidden behind "cannot import name", so it is raised as another
    error.

    Args:
        package: The package's `__name__`.
        file: The package's `__file__`; the stub is in the same folder.
    """
    find, directory, names = lazy_loader.attach_stub(package, file)

    def load(name: str) -> object:
        try:
            return find(name)
        except AttributeError as error:
            if name not in names:
                raise
            raise ImportError(f"{package}.{name} cannot be loaded: {error}") from error

    return load, directory, [*names]
