"""Runs the tests nearest to the files that have changed since a revision, in both tiers.

python -m tests.changed REVISION [options of pytest]
"""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.project import PACKAGES, ROOT

TESTS = Path("tests")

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


def changed_files(revision, root=ROOT):
    """Return the files that differ from a revision, including new and deleted ones."""
    questions = (
        ["diff", "-z", "--name-only", "--no-renames", "--merge-base", revision],
        ["ls-files", "-z", "--others", "--exclude-standard"],
    )
    answers = (subprocess.check_output(["git", *each], cwd=root, text=True) for each in questions)
    return [Path(name) for answer in answers for name in answer.split("\0") if name]


def nearest_tests(file, root=ROOT):
    """Return the files and folders of tests that are nearest to a file."""
    top = file.parts[0]
    if top in OTHER_TESTS:
        return [Path(OTHER_TESTS[top])]
    if top in {package.partition(".")[0] for package in PACKAGES}:
        return _tests_beside(TESTS / "unit" / file, root) or _importers(file, root)
    if top != TESTS.name:
        return []
    if file.match("test_*.py"):
        return [file] if (root / file).exists() else []
    return _importers(file, root) or _tests_beside(file, root)


def _tests_beside(file, root):
    """Return the tests in the innermost folder around a path that has any."""
    for folder in file.parents:
        if tests := sorted((root / folder).glob("test_*.py")):
            return [each.relative_to(root) for each in tests]
    return []


def _importers(module, root):
    *package, name = module.with_suffix("").parts
    imports = (f"from {'.'.join(package)}.{name} ", f"from {'.'.join(package)} import {name}")
    return [
        each.relative_to(root)
        for each in sorted((root / TESTS).rglob("test_*.py"))
        if any(map(each.read_text("utf-8").__contains__, imports))
    ]


def main(revision="HEAD", *options):
    try:
        files = changed_files(revision)
    except subprocess.CalledProcessError:
        sys.exit(f"git cannot compare with {revision}: name a branch or commit with SINCE")
    tests = sorted({str(test) for file in files for test in nearest_tests(file)})
    if not tests:
        print(f"No file with tests has changed since {revision}: try SINCE=main")  # noqa: T201
        return 0
    return pytest.main([*options, *tests])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
