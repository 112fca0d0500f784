"""Gives generators their seeds. A plugin of pytest.

A generator is a test that draws its whole case from its argument `seed`. It is marked with the
seeds that every check plays, such as `@pytest.mark.seeds(0, 1, 364)`. `--seeds` replaces these, to
search for faults (`tests/search.py`) or to repeat one.
"""

import shlex
import time
from collections import Counter

import pytest


def seed_range(text):
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def pytest_addoption(parser):
    parser.addoption(
        "--seeds", type=seed_range, metavar="FIRST[-LAST]", help="give generators these seeds"
    )
    parser.addoption("--seeds-for", type=float, metavar="SECONDS", help="begin no later seed")


def pytest_configure(config):
    config.addinivalue_line("markers", "seeds(*seeds): a generator, with its fixed seeds")
    if config.getoption("seeds"):
        config.pluginmanager.register(ChosenSeeds(config.getoption("seeds_for")))


def pytest_generate_tests(metafunc):
    if mark := metafunc.definition.get_closest_marker("seeds"):
        if mark.kwargs:
            raise TypeError("the mark seeds takes no keywords: write seeds(*slow_after(1, SEEDS))")
        metafunc.parametrize("seed", metafunc.config.getoption("seeds") or mark.args)


class ChosenSeeds:
    """Plays only generators, seed by seed, and prints the command that repeats each failure."""

    def __init__(self, seconds):
        self._end_s = time.monotonic() + (seconds or float("inf"))
        self._commands = {}
        self._played = 0
        self._outcomes = Counter()

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        generators = [test for test in items if test.get_closest_marker("seeds")]
        items[:] = sorted(generators, key=seed_of)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self):
        if self._played and time.monotonic() > self._end_s:
            return True  # Tells pytest that this test needs no run.
        self._played += 1
        return None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        if report.when == "call":  # A judge may record that the threat model accepts its case.
            outcome = dict(item.user_properties).get("outcome", "right")
            self._outcomes["wrong" if report.failed and outcome != "empty" else outcome] += 1
        if report.failed:
            words = (".venv/bin/pytest", "-m", "", item.nodeid, "--seeds", str(seed_of(item)))
            self._commands[item.nodeid] = shlex.join(words)
        return report

    def pytest_terminal_summary(self, terminalreporter):
        names = ("right", "accepted", *["empty"] * bool(self._outcomes["empty"]), "wrong")
        counts = (f"{self._outcomes[each]} {each}" for each in names)
        terminalreporter.line(f"seeds: {', '.join(counts)}")
        for command in self._commands.values():
            terminalreporter.line(f"repeat: {command}")


def seed_of(test):
    return test.callspec.params["seed"]
