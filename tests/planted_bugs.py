"""Plants random one-line bugs, and says which of them the quick tests miss.

    python -m tests.planted_bugs AREA COUNT --seed 1

Each bug is planted in a copy of the sources. Answer a survivor that changes behaviour with a small
test, or delete its code if nothing needs it.
"""

import argparse
import ast
import copy
import os
import random
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from tests.support.project import ROOT

AREAS = {
    "book": (("tangleway/runtime/accounts/*.py",), ("tests/unit/tangleway/runtime/accounts",)),
    "power": (("charger_agent/power/*.py",), ("tests/unit/charger_agent/power",)),
    "car": (("vehicle_agent/real/*.py",), ("tests/unit/vehicle_agent/real", "tests/cars")),
}
"""The sources of each area, and its tests."""

PAIRS = (
    (ast.Add, ast.Sub),
    (ast.Mult, ast.FloorDiv),
    (ast.And, ast.Or),
    (ast.Lt, ast.LtE),
    (ast.Gt, ast.GtE),
    (ast.Eq, ast.NotEq),
    (ast.Is, ast.IsNot),
    (ast.In, ast.NotIn),
    ("min", "max"),
    ("any", "all"),
)
OTHER = dict(PAIRS) | {second: first for first, second in PAIRS}

HANG_S = 120
"""A test that takes so long has noticed the bug."""


class Bug(NamedTuple):
    file: Path
    right: ast.AST
    wrong: str

    def __str__(self):
        return f"{self.file}:{self.right.lineno}: {ast.unparse(self.right)}  ->  {self.wrong}"

    def planted_in(self, source):
        lines, at = source.splitlines(keepends=True), self.right
        line = lines[at.lineno - 1]
        wrong = f"({self.wrong})".encode()
        lines[at.lineno - 1] = line[: at.col_offset] + wrong + line[at.end_col_offset :]
        return b"".join(lines)


def mistakes_in(node):
    """Yield what a programmer might have written instead of an expression or a statement."""
    wrong = copy.copy(node)
    match node:
        case ast.BinOp(op=sign) | ast.BoolOp(op=sign) if type(sign) in OTHER:
            wrong.op = OTHER[type(sign)]()
            yield wrong
            yield from getattr(node, "values", ())  # a forgotten condition
        case ast.Compare(ops=[sign, *others]) if type(sign) in OTHER:
            wrong.ops = [OTHER[type(sign)](), *others]
            yield wrong
        case ast.Call(func=ast.Name(id=name)) if name in OTHER:
            wrong.func = ast.Name(OTHER[name])
            yield wrong
        case ast.UnaryOp(op=ast.Not() | ast.USub()):
            yield node.operand
        case ast.Constant(value=bool(value)):
            yield ast.Constant(not value)
        case ast.AugAssign() | ast.Expr(value=ast.Call() | ast.Await()):
            yield ast.Constant(None)  # a forgotten step


def lines_of_functions(node, *, is_inside=False):
    """Yield the parts of functions that stand on one line, without texts and assertions."""
    if is_inside and isinstance(node, ast.expr | ast.stmt) and node.lineno == node.end_lineno:
        yield node
    is_function = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    for part in node.body if is_function else ast.iter_child_nodes(node):
        if not isinstance(part, ast.JoinedStr | ast.Assert):
            yield from lines_of_functions(part, is_inside=is_inside or is_function)


def possible_bugs(patterns):
    return [
        Bug(file.relative_to(ROOT), node, ast.unparse(wrong))
        for pattern in patterns
        for file in sorted(ROOT.glob(pattern))
        for node in lines_of_functions(ast.parse(file.read_bytes()))
        for wrong in mistakes_in(node)
    ]


def do_tests_pass(tests, folder):
    command = [sys.executable, "-B", "-m", "pytest", "-x", "--tier=first", f"--timeout={HANG_S}"]
    variables = os.environ | {"PYTHONPATH": str(folder)}
    done = subprocess.run([*command, *tests], cwd=folder, env=variables, capture_output=True)
    return done.returncode == 0


def survives(bug, tests, folder):
    file = folder / bug.file
    source = file.read_bytes()
    file.write_bytes(bug.planted_in(source))
    try:
        return do_tests_pass(tests, folder)
    finally:
        file.write_bytes(source)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("area", choices=AREAS)
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()

    patterns, tests = AREAS[options.area]
    bugs = random.Random(options.seed).sample(possible_bugs(patterns), options.count)
    with tempfile.TemporaryDirectory() as temporary:
        left_out = shutil.ignore_patterns(".*", "node_modules", "build", "env")
        folder = shutil.copytree(ROOT, Path(temporary, "sources"), ignore=left_out)
        if not do_tests_pass(tests, folder):
            sys.exit("The tests fail without a planted bug: mend that first.")
        for bug in bugs:
            verdict = "SURVIVED" if survives(bug, tests, folder) else "caught  "
            print(verdict, bug, flush=True)  # noqa: T201


if __name__ == "__main__":
    main()
