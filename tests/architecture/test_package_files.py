"""A package's `__init__.py` has only its docstring and its exports."""

import ast

import pytest

from tests.support.project import PACKAGES, ROOT, sources

LAZY_EXPORTS = {"__all__", "__dir__", "__getattr__", "_HOMES", "_imported"}
"""The names with which packages load their exports on first use."""


def defined_names(node):
    """Return the names that a statement defines."""
    match node:
        case ast.FunctionDef(name=name) | ast.AnnAssign(target=ast.Name(id=name)):
            return {name}
        case ast.Assign(targets=[ast.Tuple(elts=targets)]) | ast.Assign(targets=targets):
            return set(map(ast.unparse, targets))
    return set()


def is_export(node, exported):
    match node:
        case ast.Expr(value=ast.Constant()) | ast.If(test=ast.Name(id="TYPE_CHECKING")):
            return True
        case ast.Import() | ast.ImportFrom():
            return True
    names = defined_names(node)
    return bool(names) and names <= exported | LAZY_EXPORTS


def other_statements(text):
    """Return the first line of each statement that does not belong in an `__init__.py`."""
    body = ast.parse(text).body
    lists = (node.value for node in body if defined_names(node) == {"__all__"})
    parts = (each for names in lists for each in ast.walk(names))
    exported = {each.value for each in parts if isinstance(each, ast.Constant)}
    return [ast.unparse(node).splitlines()[0] for node in body if not is_export(node, exported)]


def test_init_files_contain_only_exports():
    tops = {package.partition(".")[0] for package in PACKAGES}
    found = [
        f"{file.relative_to(ROOT)}: {statement}"
        for file in sources(*tops)
        if file.name == "__init__.py"
        for statement in other_statements(file.read_text("utf-8"))
    ]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize(
    "statement",
    [
        "Purse = Wallet",
        "__path__.append('old')",
    ],
)
def test_checker_flags_other_code_in_an_init_file(statement):
    text = "from shop.money import Wallet\n__all__ = ['Wallet']"
    assert other_statements(text) == []
    assert statement in other_statements(f"{text}\n{statement}")
