"""The two tiers of tests, and the failures that may be repeated. A plugin of pytest.

A test in one of `FIRST_FOLDERS` is of the first tier, unless it is marked `heavy` or `slow`.
`--tier first` does not even load the files of the second tier. Without `--tier`, both run.
"""

import re
import sys
from functools import cache, wraps
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]

FIRST_FOLDERS = ("unit", "transcripts", "cars", "sales")
SECOND_MARKS = {"heavy", "slow"}

VIRTUAL_TIME = {
    "tangleway.runtime.clock": "ManualClock",
    "scenarios.simulation.loop": "VirtualLoop",
    "tests.visits.virtual_time": "SkippingLoop",
}
"""The classes with which a test keeps its own time, by module."""

MARKED_FILE = re.compile(r"^pytestmark = .*\b(heavy|slow)\b", re.MULTILINE)

MAY_REPEAT = ("may_repeat", True)
"""A property of a test's report, because that gets from a worker to the main process."""


def folder_of(path: Path) -> str:
    """Return the name of the folder in `tests` that a path lies in; empty if there is none."""
    tests = ROOT / "tests"
    return path.relative_to(tests).parts[0] if tests in path.parents else ""


@cache
def is_first_file(file: Path) -> bool:
    """Return whether a file can have tests of the first tier, without loading it."""
    return folder_of(file) in FIRST_FOLDERS and not MARKED_FILE.search(file.read_text("utf-8"))


def tier_of(test: pytest.Item) -> str:
    marks = {mark.name for mark in test.iter_markers()}
    return "first" if is_first_file(test.path) and not marks & SECOND_MARKS else "second"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=("first", "second"), help="collect only this tier")
    parser.addoption(
        "--repeat-list",
        type=Path,
        help="write the failed tests to this file, if each of them may be repeated",
    )


def pytest_configure(config: pytest.Config) -> None:
    if file := config.getoption("repeat_list"):
        config.pluginmanager.register(Repeats(file))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if config.getoption("tier") != "first" or not folder_of(collection_path):
        return None
    if collection_path.is_dir():
        return folder_of(collection_path) not in FIRST_FOLDERS or None
    return (collection_path.match("test_*.py") and not is_first_file(collection_path)) or None


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(collector: pytest.Collector):
    made = yield
    tier = collector.config.getoption("tier")
    if tier is None or not isinstance(made, list):  # A function makes a list, a class does not.
        return made
    return [test for test in made if tier_of(test) == tier]


class Repeats:
    """Lists the failed tests, unless one of them cannot blame a busy machine.

    That is a test of the first tier, or one in virtual time.
    """

    def __init__(self, file: Path) -> None:
        self._file = file
        self._failed: dict[str, bool] = {}
        self._is_virtual = False
        self._patches = pytest.MonkeyPatch()

    def pytest_collection_finish(self) -> None:
        for module, name in VIRTUAL_TIME.items():
            if module in sys.modules:
                self._watch(getattr(sys.modules[module], name))

    def _watch(self, clock_class: type) -> None:
        create = clock_class.__init__

        @wraps(create)
        def note_and_create(*arguments, **options) -> None:
            self._is_virtual = True
            create(*arguments, **options)

        self._patches.setattr(clock_class, "__init__", note_and_create)

    def pytest_runtest_logstart(self) -> None:
        self._is_virtual = False

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item):
        report = yield
        if report.failed and not self._is_virtual and tier_of(item) == "second":
            report.user_properties.append(MAY_REPEAT)
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self._failed[report.nodeid] = MAY_REPEAT in map(tuple, report.user_properties)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self._failed[report.nodeid] = False

    def pytest_sessionfinish(self, session: pytest.Session, exitstatus: int) -> None:
        self._patches.undo()
        if hasattr(session.config, "workerinput"):
            return
        may_repeat = exitstatus == pytest.ExitCode.TESTS_FAILED and all(self._failed.values())
        self._file.write_text("".join(f"{test}\n" for test in self._failed if may_repeat), "utf-8")
