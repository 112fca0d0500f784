"""A package's `__init__.py` has its docstring, its exports, and at most one `keep_old_names`."""

import ast

import pytest

from tests.support.project import PACKAGES, ROOT, sources

OLD_NAMES = (
    "from tangleway.basics.old_names.packages import keep_old_names",
    "keep_old_names(__name__)",
)
"""The only statements about compatibility."""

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
            return "old_names" not in ast.unparse(node)
        case ast.Assign(value=ast.Call(func=ast.Name(id="attach_stub"), keywords=[_, *_])):
            return False
    names = defined_names(node)
    return bool(names) and names <= exported | LAZY_EXPORTS


def other_statements(text):
    """Return the first line of each statement that does not belong in an `__init__.py`."""
    body = ast.parse(text).body
    lists = (node.value for node in body if defined_names(node) == {"__all__"})
    parts = (each for names in lists for each in ast.walk(names))
    exported = {each.value for each in parts if isinstance(each, ast.Constant)}
    others = [ast.unparse(node).splitlines()[0] for node in body if not is_export(node, exported)]
    return [] if tuple(others) == OLD_NAMES else others


def test_init_files_contain_only_exports_and_at_most_one_call_that_adds_legacy_aliases():
    tops = {package.partition(".")[0] for package in PACKAGES}
    found = [
        f"{file.relative_to(ROOT)}: {statement}"
        for file in sources(*tops)
        if file.name == "__init__.py" and "old_names" not in file.relative_to(ROOT).parts
        for statement in other_statements(file.read_text("utf-8"))
    ]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize(
    "statement",
    [
        "keep_old_names(__name__)",
        "Purse = Wallet",
        "__path__.append('old')",
        "from shop.old_names.aliases import Purse",
        "__getattr__, __dir__, __all__ = attach_stub(__name__, __file__, old=('trade',))",
    ],
)
def test_checker_flags_extra_backward_compatibility_code_in_an_init_file(statement):
    text = "\n".join(["from shop.money import Wallet", "__all__ = ['Wallet']", *OLD_NAMES])
    assert other_statements(text) == []
    assert statement in other_statements(f"{text}\n{statement}")
