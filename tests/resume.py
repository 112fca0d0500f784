"""Lets a long run continue after an interruption or a failure. A plugin of pytest.

`--resume FILE` lists the passed tests in that file, and leaves them out of the next run, unless the
source or the test's own file has changed in between. A run in which all have passed deletes the
file. `python -m tests.resume` prints the digest of the source, with which `.ci/run` resumes steps.
"""

import hashlib
import os
import sys
from functools import cache
from pathlib import Path

import pytest

CODE = (".py", ".toml", ".lock", ".html", ".css", ".tcss", ".js", ".mjs", ".po", ".template")
"""The endings of the files whose change makes all earlier results void."""

NOT_SOURCE = {"build", "docs", "env", "tests"}


def pytest_addoption(parser):
    parser.addoption("--resume", type=Path, metavar="FILE", help="skip what passed last time")


def pytest_configure(config):
    if (file := config.getoption("resume")) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Progress(file, config.rootpath))


def pytest_collection_modifyitems(config, items):
    if file := config.getoption("resume"):
        lines = set(file.read_text("utf-8").splitlines())
        passed = {test for test in items if line_of(test.nodeid, config.rootpath) in lines}
        config.hook.pytest_deselected(items=list(passed))
        items[:] = [test for test in items if test not in passed]


class Progress:
    """Writes the file: the digest of the source, then a line for each passed test."""

    def __init__(self, file, root):
        self._file = file
        self._root = root
        self._unpassed = set()
        digest = digest_of_source(root)
        if not file.exists() or not file.read_text("utf-8").startswith(digest):
            file.write_text(f"{digest}\n", "utf-8")

    def pytest_runtest_logreport(self, report):
        if report.failed or report.skipped:
            self._unpassed.add(report.nodeid)
        if report.when == "teardown" and report.nodeid not in self._unpassed:
            with self._file.open("a", encoding="utf-8") as lines:
                lines.write(f"{line_of(report.nodeid, self._root)}\n")

    def pytest_sessionfinish(self, exitstatus):
        if exitstatus in {pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED}:
            self._file.unlink()


def line_of(test, root):
    return f"{digest_of_file(root / test.partition('::')[0])} {test}"


@cache
def digest_of_file(file):
    return hashlib.sha256(file.read_bytes()).hexdigest()[:12]


def digest_of_source(root):
    digest = hashlib.sha256()
    for folder, inner, names in os.walk(root):
        inner[:] = sorted(it for it in inner if it[0] != "." and it not in NOT_SOURCE)
        for name in sorted(names):
            if name.endswith(CODE):
                digest.update(name.encode() + Path(folder, name).read_bytes())
    return digest.hexdigest()


if __name__ == "__main__":
    sys.stdout.write(f"{digest_of_source(Path.cwd())}\n")
