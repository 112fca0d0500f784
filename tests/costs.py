"""What each file of tests costs. A plugin of pytest.

With several workers, the files that took longest start first, so that no worker ends late, and the
run ends with a list of its costliest files. `--save-costs FILE` writes a new `costs.txt` there.
"""

import os
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import pytest

RECORD = Path(__file__).with_name("costs.txt")
"""A line for each file: its seconds on the clock and of a processor, and its name."""

COLUMNS = ("wall_s", "processor_s")

FILES_SHOWN = 15


def pytest_addoption(parser):
    parser.addoption("--save-costs", type=Path, metavar="FILE", help=f"write a new {RECORD.name}")
    parser.addoption("--keep-order", action="store_true", help="run the files as they are named")


def pytest_configure(config):
    if config.getoption("dist") != "no" or hasattr(config, "workerinput"):
        config.pluginmanager.register(Costs())


class Costs:
    def __init__(self):
        self.wall_s, self.processor_s = Counter(), Counter()
        self._used_s = 0.0
        self._ends_file = False

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config, items):
        if not config.getoption("keep_order"):
            seconds = recorded("wall_s")
            items.sort(key=lambda test: -seconds[file_of(test)])
        self._used_s = used_s()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self, item, nextitem):
        self._ends_file = nextitem is None or file_of(nextitem) != file_of(item)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        if report.when == "teardown" and self._ends_file:
            before_s, self._used_s = self._used_s, used_s()
            report.processor_s = max(0.0, self._used_s - before_s)
        return report

    def pytest_runtest_logreport(self, report):
        self.wall_s[file_of(report)] += report.duration
        self.processor_s[file_of(report)] += getattr(report, "processor_s", 0)

    def pytest_terminal_summary(self, terminalreporter, config):
        if hasattr(config, "workerinput"):
            return
        terminalreporter.section("costliest files: seconds of a processor, and on the clock")
        for file, seconds in self.processor_s.most_common(FILES_SHOWN):
            terminalreporter.line(f"{seconds:6.0f} {self.wall_s[file]:6.0f}  {file}")
        terminalreporter.line(f"{self.processor_s.total():6.0f} {self.wall_s.total():6.0f}  in all")
        if target := config.getoption("save_costs"):
            save(*({**recorded(it), **getattr(self, it)} for it in COLUMNS), target)


def file_of(test):
    return test.nodeid.partition("::")[0]


def recorded(column):
    rows = map(str.split, RECORD.read_text("utf-8").splitlines())
    return Counter({row[-1]: int(row[COLUMNS.index(column)]) for row in rows})


def save(wall_s, processor_s, target):
    lines = (
        f"{seconds:4.0f} {processor_s[file]:4.0f} {file}\n"
        for file, seconds in sorted(wall_s.items())
        if (RECORD.parents[1] / file).exists()
    )
    target.write_text("".join(lines), "utf-8")


def used_s():
    """Return the processor time of this process and of all that it has started."""
    times = os.times()
    own_s = time.process_time() + times.children_user + times.children_system
    return own_s + sum(map(_family_s, children_of(os.getpid())))


def children_of(process):
    """Return the ids of a process's children, on systems that tell."""
    found = set()
    with suppress(OSError):
        for thread in Path(f"/proc/{process}/task").iterdir():
            with suppress(OSError):  # This thread has just ended.
                found.update(map(int, (thread / "children").read_text().split()))
    return found


def _family_s(process):
    try:
        fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return 0.0
    ticks = sum(map(int, fields[11:15]))  # user and system time: its own, and its ended children's
    return ticks / os.sysconf("SC_CLK_TCK") + sum(map(_family_s, children_of(process)))
