"""pyproject.toml declares every library that the source imports."""

import ast
import sys
import tomllib
from importlib.metadata import packages_distributions

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.support.project import PACKAGES, ROOT, sources, statements

ROOTS = {package.partition(".")[0] for package in PACKAGES}

NOT_DECLARED = {
    "parent_death",  # one of our own files, which the fork server imports from its folder
    "matplotlib",  # Only `plot` needs it, and says so if it is missing.
    "pandas",  # likewise for `to_pandas`
    "_typeshed",  # It exists only for type checkers.
}


def imported_libraries():
    names = set()
    for path in sources(*ROOTS):
        for node in statements(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Import):
                names |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and not node.level:
                names.add(node.module)
    return {name.partition(".")[0] for name in names} - {*ROOTS, *sys.stdlib_module_names}


@pytest.mark.heavy
def test_every_imported_library_is_declared():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    groups = [project["dependencies"], *project["optional-dependencies"].values()]
    declared = {canonicalize_name(Requirement(each).name) for group in groups for each in group}
    providers = packages_distributions()
    undeclared = {
        name
        for name in imported_libraries() - NOT_DECLARED
        if not declared & set(map(canonicalize_name, providers.get(name, [name])))
    }
    assert not undeclared


def test_no_module_has_the_name_of_an_exported_function():
    """Importing such a module would replace the function in its package."""
    clashes = [
        f"{stub.relative_to(ROOT)}: {alias.name}"
        for package in ROOTS
        for stub in (ROOT / package).rglob("__init__.pyi")
        for node in ast.parse(stub.read_text("utf-8")).body
        if isinstance(node, ast.ImportFrom) and node.module
        for alias in node.names
        if stub.with_name(f"{alias.asname or alias.name}.py").exists()
    ]
    assert not clashes
