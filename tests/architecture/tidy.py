"""The style rules that apply to a single file, and their checker.

`check` takes a path and a text, and returns findings. It reads no file, so tests can give it bad
snippets. Rules that ruff, mypy or import-linter check are not repeated here.
"""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePath

from tests.support.project import statements

FUNCTION_LINES_MAX = 70
"""Maximum lines of code in a function, without docstring, comments and blank lines."""

POSITIONAL_MAX = 3
"""Further arguments must be keyword-only."""

JUNK_NAMES = frozenset({"common", "helper", "helpers", "misc", "util", "utils"})
"""Names that do not say what a file or folder contains."""

LEFTOVERS = re.compile(r"\b(?:TO(?:DO)|FIX(?:ME)|X(?:XX)|NotImplemented(?:Error))\b")
"""Unfinished work belongs in an issue, not on the main branch."""

NATURAL_PAIRS = frozenset({("x", "y"), ("latitude", "longitude"), ("width", "height")})
"""Targets that belong together, and may share an assignment."""

FunctionNode = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass(frozen=True, order=True, slots=True)
class Finding:
    """A place that breaks a rule."""

    path: str
    """File, relative to the project's root."""
    line: int
    """Line, counted from 1."""
    what: str
    """One sentence that says what is wrong."""

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.what}"


def check(path: PurePath, text: str) -> list[Finding]:
    """Return the findings in one Python file, sorted by line.

    Args:
        path: The file's path, relative to the project's root.
        text: The file's content.
    """
    tree = ast.parse(text)
    is_test = path.parts[0] == "tests"
    problems = [
        *_layout(path, text),
        *_functions(tree, text.splitlines(), is_test=is_test),
        *_changed_imports(tree),
        *(() if is_test else _packed_assignments(tree)),
        *(_sleeps(tree) if is_test and "sleep" in text else ()),
    ]
    return sorted(Finding(str(path), line, what) for line, what in problems)


def _layout(path: PurePath, text: str) -> Iterator[tuple[int, str]]:
    """Find vague file names, and marks of unfinished work."""
    for name in (*path.parent.parts, path.stem):
        if JUNK_NAMES & set(name.strip("_").split("_")):
            yield 1, f"the name '{name}' says nothing: name what is inside"
    for number, line in enumerate(text.splitlines(), 1):
        if leftover := LEFTOVERS.search(line):
            yield number, f"'{leftover[0]}' is left over: finish it or open an issue"


def _functions(tree: ast.Module, lines: list[str], *, is_test: bool) -> Iterator[tuple[int, str]]:
    """Find functions that are too long or take too many arguments by position."""
    for node in statements(tree):
        if not isinstance(node, FunctionNode):
            continue
        if (length := _code_lines(node, lines)) > FUNCTION_LINES_MAX:
            yield node.lineno, f"{node.name} has {length} lines, more than {FUNCTION_LINES_MAX}"
        positional = [
            argument.arg
            for argument in (*node.args.posonlyargs, *node.args.args)
            if argument.arg not in {"self", "cls"}
        ]
        if len(positional) > POSITIONAL_MAX and not is_test and node.name != "__init__":
            count = f"{len(positional)} arguments by position, more than {POSITIONAL_MAX}"
            yield node.lineno, f"{node.name} takes {count}: make the rest keyword-only"


def _changed_imports(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """Find modules that patch other modules at import time."""
    imported = {
        alias.asname or alias.name.split(".")[0]
        for node in tree.body
        if isinstance(node, ast.Import | ast.ImportFrom)
        for alias in node.names
    }
    for node in tree.body:
        for target in node.targets if isinstance(node, ast.Assign) else ():
            name = ast.unparse(target)
            if isinstance(target, ast.Attribute) and name.split(".")[0] in imported:
                yield node.lineno, f"{name} is changed for the whole process: patch it where needed"


def _packed_assignments(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """Find `a = b = 0` and `a, b = 1, 2`. Swaps, unpacking and natural pairs are allowed."""
    for node in statements(tree):
        match node:
            case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)):
                is_packed = _are_independent(targets, values)
            case ast.Assign(targets=[_, _, *_]):
                is_packed = True
            case _:
                is_packed = False
        if is_packed:
            yield node.lineno, "several assignments in one statement: give each its own"


def _are_independent(targets: list[ast.expr], values: list[ast.expr]) -> bool:
    """Return whether each target has a value of its own, which reads no other target."""
    names = tuple(map(ast.unparse, targets))
    is_unpacking = any(isinstance(each, ast.Starred) for each in (*targets, *values))
    if is_unpacking or names in NATURAL_PAIRS:
        return False
    for own, value in zip(targets, values, strict=True):
        others = [each for each in targets if each is not own]
        written = {ast.unparse(part) for each in others for part in getattr(each, "elts", [each])}
        read = {ast.unparse(part) for part in ast.walk(value) if isinstance(part, ast.expr)}
        if read & written:
            return False
    return True


def _sleeps(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """Find tests that sleep in real time; `sleep(0)` only yields to other tasks."""
    for node in ast.walk(tree):
        if not isinstance(node, ast.Call):
            continue
        source = ast.unparse(node.func)
        waits = source in {"time.sleep", "asyncio.sleep", "sleep"}
        if waits and [ast.unparse(argument) for argument in node.args] != ["0"]:
            yield node.lineno, f"{source}() in a test: wait for what should happen instead"


def _code_lines(node: FunctionNode, lines: list[str]) -> int:
    """Return the number of a function's lines that have code."""
    last = node.end_lineno or node.lineno
    docstring = node.body[0] if _is_text(node.body[0]) else None
    return sum(
        not lines[number - 1].strip().startswith("#") and bool(lines[number - 1].strip())
        for number in range(node.lineno, last + 1)
        if docstring is None or not docstring.lineno <= number <= (docstring.end_lineno or last)
    )


def _is_text(node: ast.stmt) -> bool:
    """Return whether a statement is only a string."""
    return (
        isinstance(node, ast.Expr)
        and isinstance(node.value, ast.Constant)
        and isinstance(node.value.value, str)
    )
