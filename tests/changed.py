"""Runs the tests that most likely find a fault in what has changed since a revision.

    python -m tests.changed REVISION MINUTES [options of pytest]

Nearly every test imports nearly all code in the end. So each test file gets a relevance, and those
with the most relevance for their processor time run first, until the time is used.
"""

import ast
import re
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path

from tests.costs import recorded
from tests.import_graph import ImportGraph, is_test
from tests.support.project import PACKAGES, ROOT

OTHER_TESTS = {
    "docs": "tests/documentation",
    "README.md": "tests/documentation",
    "CONTRIBUTING.md": "tests/documentation",
    "CHANGELOG.md": "tests/documentation",
    "Makefile": "tests/documentation",
    "examples": "tests/documentation/test_examples.py",
    "deployment": "tests/integration/deployment/test_deployment.py",
    "pyproject.toml": "tests/architecture",
}
"""The tests of the files and folders that are no Python packages."""

CERTAIN = 1_000.0
"""The relevance of a test file that has changed itself."""

FADING = 3.0
"""Each further import between a test and a changed file divides its relevance by this."""

WORKERS = 2

LOADING_S = 0.6
"""The cost of a test file beyond its recorded time; a new one has only this. [processor s]"""

HISTORY_MAX = 30
"""How many of a file's latest commits show which tests belong to it."""

HUNK = re.compile(r"^@@ \S+ \+(\d+)(?:,(\d+))? @@", re.MULTILINE)


def git(*words, root):
    return subprocess.check_output(["git", *words], cwd=root, text=True)


def changed_files(revision, root=ROOT):
    """Return the files that differ from a revision, including new and deleted ones."""
    names = git("diff", "-z", "--name-only", "--no-renames", "--merge-base", revision, root=root)
    names += git("ls-files", "-z", "--others", "--exclude-standard", root=root)
    return [Path(name) for name in names.split("\0") if name]


def changed_names(file, revision, root):
    """Return the names of the functions, classes and constants that have a changed line."""
    hunks = HUNK.findall(git("diff", "-U0", "--merge-base", revision, "--", file, root=root))
    spans = [(int(first), int(first) + max(int(count or 1) - 1, 0)) for first, count in hunks]
    names = set()
    with suppress(OSError, SyntaxError):
        tree = ast.parse((root / file).read_text("utf-8"))
        constants = [it for node in tree.body for it in getattr(node, "targets", ())]
        for node in ast.walk(tree):
            name = getattr(node, "id" if node in constants else "name", None)
            if name and any(node.lineno <= b and a <= node.end_lineno for a, b in spans):
                names.add(name)
    return names


def changed_words(file, revision, root):
    """Return the words of a file's changed lines."""
    lines = git("diff", "-U0", "--merge-base", revision, "--", file, root=root).splitlines()
    changed = (line for line in lines if re.match(r"[-+](?![-+])", line))
    return {word for line in changed for word in re.findall(r"[a-z]{4,}", line.lower())}


def committed_together(file, root):
    """Return the test files that were committed with a file. Large commits count less."""
    log = ["log", f"-{HISTORY_MAX}", "--full-diff", "--name-only", "--format=%x00", "--", file]
    shares = Counter()
    for commit in git(*log, root=root).split("\0"):
        files = [Path(name) for name in commit.split()]
        shares.update({each: 3 / len(files) for each in files if is_test(each)})
    return shares


def relevance_for(file, graph, revision, root=ROOT):
    """Return how relevant each test file is for a changed file."""
    tests = [each for each in graph.texts if is_test(each)]
    if (place := OTHER_TESTS.get(file.parts[0])) is not None:
        return Counter({each: 1.0 for each in tests if each.is_relative_to(place)})
    if is_test(file):
        return Counter({file: CERTAIN} if file in graph.texts else {})

    relevance = committed_together(file, root)
    relevance.update(dict.fromkeys(_tests_beside(file, tests), 0.5))
    if file.suffix == ".py":
        distances = {it: far for it, far in graph.distances_to(file).items() if is_test(it)}
        relevance.update({each: FADING ** (1 - far) for each, far in distances.items()})
        for name in changed_names(file, revision, root):
            word = re.compile(rf"\b{name}\b")
            users = [each for each in distances if word.search(graph.texts[each])]
            relevance.update({each: min(1, 5 / len(users)) for each in users})
        for word in changed_words(file, revision, root) - {"test", "tests"}:
            named = [each for each in distances if word in each.stem.split("_")]
            relevance.update({each: min(0.5, 2.5 / len(named)) for each in named})
    return Counter({each: relevance[each] for each in tests if each in relevance})


def _tests_beside(file, tests):
    """Return the tests in the innermost folder around a file, or its unit tests, that has any."""
    path = file if file.parts[0] == "tests" else Path("tests/unit", file)
    for folder in path.parents[:-3] or path.parents[:1]:
        if beside := [each for each in tests if each.parent == folder]:
            return beside
    return []


def in_order(relevance, costs_s, *, budget_s):
    """Return the most promising test files that fit a processor time; changed ones always do."""

    def cost_s(file):
        return costs_s[str(file)] + LOADING_S

    chosen = []
    for file in sorted(relevance, key=lambda it: (-relevance[it] / cost_s(it) ** 0.5, it)):
        if relevance[file] >= CERTAIN or cost_s(file) <= budget_s:
            chosen.append(file)
            budget_s -= cost_s(file)
    return chosen


def main(revision="HEAD", minutes="5", *options):
    try:
        files = changed_files(revision)
    except subprocess.CalledProcessError:
        sys.exit(f"git cannot compare with {revision}: name a branch or commit with SINCE")
    graph = ImportGraph(ROOT, {*(each.partition(".")[0] for each in PACKAGES), "tests"})
    relevance = sum((relevance_for(file, graph, revision) for file in files), Counter())
    tests = in_order(relevance, recorded("processor_s"), budget_s=WORKERS * 60 * float(minutes))
    if not tests:
        print(f"No file with tests has changed since {revision}: try SINCE=main")  # noqa: T201
        return 0
    print(f"{len(tests)} of {len(relevance)} related files fit {minutes} minutes", flush=True)  # noqa: T201
    command = [sys.executable, "-m", "pytest", "-n", str(WORKERS), "--keep-order", *options]
    return subprocess.run([*command, *tests], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
