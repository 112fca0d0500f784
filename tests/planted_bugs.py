"""Plants random one-line bugs, and says which of them the quick tests miss.

    python -m tests.planted_bugs AREA COUNT --seed 1

Each bug is planted in a copy of the sources. Answer a survivor that changes behaviour with a small
test, or delete its code if nothing needs it. After a timeout, the verdict is UNCLEAR: try that bug
again on an idle machine, with `--only`.
"""

import argparse
import ast
import copy
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
from importlib.util import cache_from_source
from pathlib import Path
from typing import NamedTuple

from tests.support.project import ROOT
from tests.tiers import is_first_file

AREAS = {
    "book": (
        ("tangleway/runtime/accounts/*.py",),
        ("tests/unit/tangleway/runtime/accounts/test_*.py",),
    ),
    "bills": (
        (
            "tangleway/negotiation/*bill.py",
            "tangleway/negotiation/bands.py",
            "tangleway/negotiation/rates.py",
            "charger_agent/sale/*bill*.py",
            "charger_agent/sale/start_fees.py",
        ),
        (
            "tests/unit/tangleway/negotiation/test_*.py",
            "tests/unit/charger_agent/sale/test_*.py",
            "tests/unit/parking_agent/test_published_tariffs.py",
            "tests/transcripts/test_*.py",
        ),
    ),
    "refunds": (
        ("tangleway/runtime/sessions/*/*refunds.py", "tangleway/kiosk/sales/refunds.py"),
        ("tests/unit/**/test_*refund*.py", "tests/unit/tangleway/runtime/sessions/test_selling.py"),
    ),
    "power": (
        ("charger_agent/power/*.py",),
        ("tests/unit/charger_agent/power/test_*.py", "tests/unit/charger_agent/sale/test_*.py"),
    ),
    "car": (
        ("vehicle_agent/real/*.py",),
        ("tests/unit/vehicle_agent/real/test_*.py", "tests/cars/test_*.py"),
    ),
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
"""When to stop waiting for a test. The machine may be to blame, so the verdict is `UNCLEAR`."""

ENDLESS_S = 60
"""Processor time that only an endless loop needs: several times that of an area's tests."""

CAUGHT, SURVIVED, UNCLEAR = "caught", "SURVIVED", "UNCLEAR"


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


def quick_files(paths):
    files = [file for path in paths for file in sorted(ROOT.glob(path))]
    return [file.relative_to(ROOT) for file in files if is_first_file(file)]


def likeliest_first(tests, module):
    """Sort files of tests: a module's own, then those with a similar name, then its importers."""

    def likelihood(test):
        shared_words = sum(word[:5] in test.stem for word in module.stem.split("_"))
        is_imported = f".{module.stem} import" in (ROOT / test).read_text("utf-8")
        return test.stem == f"test_{module.stem}", shared_words, is_imported

    return sorted(tests, key=likelihood, reverse=True)


def limit_processor_time():
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_CPU, (ENDLESS_S, ENDLESS_S + 1))


def run_tests(tests, folder):
    """Run tests up to the first failure. Return the verdict on a bug, and its reason."""
    options = ["-qx", "--tb=no", "--tier=first", f"--timeout={HANG_S}"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, *tests],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(folder), "HYPOTHESIS_PROFILE": "ci", "COLUMNS": "300"},
        preexec_fn=limit_processor_time,
        capture_output=True,
        text=True,
    )
    if done.returncode == 0:
        return SURVIVED, "all tests pass"
    if done.returncode == -signal.SIGXCPU:
        return CAUGHT, "an endless loop"
    failure = re.search(r"^(?:FAILED|ERROR) (.*)", done.stdout, re.MULTILINE)
    if failure is None:
        return UNCLEAR, f"pytest ended with {done.returncode}: {done.stderr.strip()}"
    return UNCLEAR if "Timeout" in failure[1] else CAUGHT, failure[1]


def rewrite(file, source):
    file.write_bytes(source)
    # Python would miss a change within the same second that keeps the file's size.
    Path(cache_from_source(file)).unlink(missing_ok=True)


def try_bug(bug, tests, folder):
    file = folder / bug.file
    source = file.read_bytes()
    rewrite(file, bug.planted_in(source))
    try:
        return run_tests(likeliest_first(tests, bug.file), folder)
    finally:
        rewrite(file, source)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("area", choices=AREAS)
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", type=int, nargs="+", help="try only the bugs with these numbers")
    options = parser.parse_args()

    sources, test_patterns = AREAS[options.area]
    tests, possible = quick_files(test_patterns), possible_bugs(sources)
    if not 0 < options.count <= len(possible):
        parser.error(f"the count must be from 1 to {len(possible)}")
    bugs = random.Random(options.seed).sample(possible, options.count)

    with tempfile.TemporaryDirectory() as temporary:
        left_out = shutil.ignore_patterns(".*", "node_modules", "build", "env")
        folder = shutil.copytree(ROOT, Path(temporary, "sources"), ignore=left_out)
        verdict, reason = run_tests(tests, folder)
        if verdict != SURVIVED:
            sys.exit(f"The tests fail without a planted bug: mend that first ({reason}).")
        for number, bug in enumerate(bugs, start=1):
            if not options.only or number in options.only:
                verdict, reason = try_bug(bug, tests, folder)
                print(f"{number:3} {verdict:8} {bug}\n{'':12} {reason}", flush=True)  # noqa: T201


if __name__ == "__main__":
    main()
