"""Finds code that reads the real clock or a global random generator.

The same agents run live and in simulations, where time is virtual and randomness has a seed. One
forgotten `time.time()` breaks that silently: the simulation still runs, but is not repeatable.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import PurePath

from tests.architecture.tidy import Finding
from tests.support.project import statements

AMBIENT = re.compile(
    r"time\.((time|monotonic|perf_counter)(_ns)?|sleep|localtime|gmtime)"
    r"|asyncio\.sleep"
    r"|datetime\.(datetime\.(now|utcnow|today)|date\.today)"
    r"|random\.(?!Random$)\w+"
    r"|numpy\.random\.(?!Generator$)\w+"
    r"|secrets\.\w+"
    r"|os\.(urandom|getrandom)"
    r"|uuid\.uuid[14]"
)
"""Functions whose results are not repeatable. A generator that is passed in is allowed."""

SOURCES = ("time", "asyncio", "datetime", "random", "numpy", "secrets", "os", "uuid")
"""The modules that define these functions."""


def ambient(path: PurePath, text: str) -> list[Finding]:
    """Return the places where a file reads the real clock or global randomness.

    Args:
        path: The file's path, relative to the project's root.
        text: The file's content.
    """
    tree = ast.parse(text)
    imported = _imported(tree)
    meaning = {name: whole for name, whole in imported if whole.split(".")[0] in SOURCES}
    if not meaning:
        return []
    return sorted(
        {
            Finding(str(path), line, f"{name}: take the clock or the generator as an argument")
            for line, name in _mentioned(tree, meaning)
            if AMBIENT.fullmatch(name)
        }
    )


def _imported(tree: ast.Module) -> Iterator[tuple[str, str]]:
    """Yield each imported name with the full name that it stands for."""
    for node in statements(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                top = alias.name.split(".")[0]
                yield (alias.asname, alias.name) if alias.asname else (top, top)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            for alias in node.names:
                yield alias.asname or alias.name, f"{node.module}.{alias.name}"


def _mentioned(tree: ast.Module, meaning: dict[str, str]) -> Iterator[tuple[int, str]]:
    """Yield the line and full name of each dotted name that begins with an imported one."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute | ast.Name) and _first(node) in meaning:
            first, *rest = ast.unparse(node).split(".")
            yield node.lineno, ".".join([meaning[first], *rest])


def _first(node: ast.expr) -> str:
    """Return the first part of a dotted name; empty if the expression is not a name."""
    while isinstance(node, ast.Attribute):
        node = node.value
    return node.id if isinstance(node, ast.Name) else ""
