"""The page on errors and each package's drawing of its errors are complete."""

import ast
import inspect
import re
from pathlib import Path

import pytest

from ledger_core import errors
from tests.support.manual_pages import ROOT
from tests.support.project import PACKAGES

PAGE = (ROOT / "docs" / "formats/errors.md").read_text("utf-8")

SIGNALS = {130, 143}
"""What shells expect of a program that Ctrl+C or SIGTERM ended."""


def error_classes() -> list[type[errors.TanglewayError]]:
    """Return all classes of the tree that `ledger_core` defines."""
    return [
        value
        for value in vars(errors).values()
        if inspect.isclass(value) and issubclass(value, errors.TanglewayError)
    ]


def branches() -> list[type[errors.TanglewayError]]:
    """Return the classes with an exit code of their own, the root first."""
    return [error for error in error_classes() if "exit_code" in vars(error)]


@pytest.mark.parametrize("error", branches())
def test_each_error_category_is_documented_with_its_exit_code(
    error: type[errors.TanglewayError],
) -> None:
    assert f"| {error.exit_code} | `{error.__name__}` |" in PAGE


def test_exit_codes_are_documented() -> None:
    """The page's table has exactly the exit codes that there are."""
    cells = re.findall(r"^\| (\d[\d, ]*) \| [`|]", PAGE, re.MULTILINE)
    documented = {int(code) for cell in cells for code in cell.split(",")}
    assert documented == {error.exit_code for error in branches()} | SIGNALS | {0}


def test_each_error_category_has_its_own_exit_code() -> None:
    codes = [error.exit_code for error in branches()]
    assert len(codes) == len(set(codes))


def undrawn(text: str) -> list[str]:
    """Return the error classes of a module that its docstring does not name."""
    tree = ast.parse(text)
    drawing = ast.get_docstring(tree) or ""
    names = [node.name for node in tree.body if isinstance(node, ast.ClassDef)]
    return [name for name in names if not re.search(rf"\b{name}\b", drawing)]


@pytest.mark.parametrize(
    "path",
    [path for name in PACKAGES for path in sorted((ROOT / name).rglob("errors.py"))],
    ids=lambda path: str(path.parent.name),
)
def test_each_errors_module_lists_all_its_classes_in_its_docstring_tree(path: Path) -> None:
    assert undrawn(path.read_text("utf-8")) == []


def test_checker_finds_an_error_class_missing_from_the_docstring_tree() -> None:
    assert undrawn('"""InputError\n└── A"""\nclass A: ...\nclass B: ...') == ["B"]
