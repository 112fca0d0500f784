"""Explains why the libraries of an extra cannot be imported."""

import traceback
from importlib import import_module

from tangleway.basics.command_name import install_advice

LIBRARIES = {
    "fast": ("numba", "llvmlite"),
    "kiosk": ("aiohttp", "babel", "jinja2", "markupsafe"),
    "maps": ("osmium",),
    "modbus": ("pymodbus",),
    "notify": ("apprise",),
    "ocmf": ("pyocmf",),
    "postgres": ("psycopg", "cryptography"),
}
"""The libraries of each extra. Their modules have the same names as their distributions."""


def import_problem(error: ImportError, extra: str, *, if_missing: str) -> str:
    """Return the cause of a failed import, and its remedy.

    Args:
        if_missing: The cause to name if the library is not installed.
    """
    return f"{broken_library(error, extra) or if_missing}: {install_advice(extra)}"


def broken_library(error: ImportError, extra: str) -> str:
    """Name the installed library that has failed, with its version; empty if one is missing."""
    from importlib.metadata import PackageNotFoundError, version  # slow, and rarely needed

    if isinstance(error, ModuleNotFoundError) and error.name in LIBRARIES[extra]:
        return ""
    frames = traceback.walk_tb(error.__traceback__)
    modules = [frame.f_globals.get("__name__", "") for frame, _ in frames]
    packages = [module.partition(".")[0] for module in (*modules, error.name or "")]
    library = next((each for each in reversed(packages) if each in LIBRARIES[extra]), "")
    if not library:
        return ""
    try:
        installed = version(library)
    except PackageNotFoundError:
        return ""
    reason = str(error).strip().partition("\n")[0]
    return f"{library} {installed} is installed, but cannot be imported ({reason})"


def find_broken_library(extra: str) -> str:
    """Import an extra's libraries, and name one that is installed but fails; otherwise empty."""
    try:
        for library in LIBRARIES[extra]:
            import_module(library)
    except ImportError as error:
        return broken_library(error, extra)
    return ""
