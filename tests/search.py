"""Gives each generator fresh seeds for its share of the time, and prints how to repeat failures.

    python -m tests.search --minutes 30 [--first-seed SEED] [WORD ...]

Generators are the tests with the mark `seeds` (see `tests/seeds.py`). The property tests get one
share together. Words choose the generators that have one of them in their file or name. Add the
seed of a failure to the generator's mark, so that it stays in every check.
"""

import argparse
import ast
import os
import random
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from tests.support.project import ROOT

PROCESSES = 2

SEEDS_PER_S_MAX = 10
"""About what the quickest generator plays. All seeds are collected first, which takes time."""

INTERRUPT_AGAIN_S = 30
"""Long enough for pytest to write its summary."""

FRESH_SEEDS = range(10**6, 10**9)
"""Above all seeds that were chosen by hand."""

PYTEST = (sys.executable, "-m", "pytest", "-q", "--tb=short", "-m", "")
PROPERTY_TESTS = "the property tests"


class Finding(NamedTuple):
    summary: str
    commands: list[str]


def generators():
    """Return the ids of all generators, without loading their files."""
    files = sorted((ROOT / "tests").rglob("test_*.py"))
    return [
        f"{file.relative_to(ROOT).as_posix()}::{function.name}"
        for file in files
        if "mark.seeds(" in (text := file.read_text("utf-8"))
        for function in ast.parse(text).body
        for mark in getattr(function, "decorator_list", ())
        if ast.unparse(mark).startswith("pytest.mark.seeds(")
    ]


def search_seeds(generator, seed, seconds):
    seeds = f"{seed}-{seed + round(seconds * SEEDS_PER_S_MAX)}"
    command = [*PYTEST, generator, "--seeds", seeds, "--seeds-for", str(seconds)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    commands = re.findall("^repeat: (.*)", done.stdout, re.MULTILINE)
    if done.returncode and not commands:  # It did not load, or crashed.
        commands = [f".venv/bin/pytest -m '' {generator} --seeds {seeds}"]
    return Finding(last_line(done.stdout + done.stderr), commands)


def search_properties(seed, seconds):
    """Run property tests with many examples, beginning with other files for each seed."""
    files = [
        str(file.relative_to(ROOT))
        for file in sorted((ROOT / "tests").rglob("test_*.py"))
        if "from hypothesis" in file.read_text("utf-8")
    ]
    random.Random(seed).shuffle(files)
    options = ["--hypothesis-profile=night", f"--hypothesis-seed={seed}"]
    command = [*PYTEST, "-m", "hypothesis", "--timeout=0", "-rf", *options, *files]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        output = None
        while output is None:  # Python drops an interrupt that arrives in a finalizer or callback.
            try:
                output, _ = process.communicate(timeout=seconds)
            except subprocess.TimeoutExpired:
                process.send_signal(signal.SIGINT)
                seconds = INTERRUPT_AGAIN_S
    failed = re.findall(r"^FAILED ([^\s\[]+)", output, re.MULTILINE)
    commands = [f".venv/bin/pytest -m '' {test} {' '.join(options)}" for test in failed]
    return Finding(last_line(output), commands)


def last_line(output):
    return output.strip().rpartition("\n")[2].strip("= ")


def say(*lines):
    print(*lines, sep="\n", flush=True)  # noqa: T201


def main():
    parser = argparse.ArgumentParser(
        prog="python -m tests.search",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("words", nargs="*")
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--first-seed", type=int, default=random.choice(FRESH_SEEDS))
    options = parser.parse_args()

    names = [*generators(), PROPERTY_TESTS]
    names = [name for name in names if any(word in name for word in options.words or [""])]
    if not names:
        parser.error("no generator has one of these words in its file or name")
    seed, share_s = options.first_seed, options.minutes * 60 / -(-len(names) // PROCESSES)
    os.environ.pop("CI", None)  # A generator whose servers are missing is skipped.
    signal.signal(signal.SIGINT, signal.default_int_handler)  # also in a background job
    say(f"{len(names)} generators get {share_s:.0f} s each, with seeds from {seed} on")

    def search(name):
        if name == PROPERTY_TESTS:
            found = search_properties(seed, share_s)
        else:
            found = search_seeds(name, seed, share_s)
        say(f"{name}: {found.summary}", *(f"    {command}" for command in found.commands))
        return found.commands

    pool = ThreadPoolExecutor(PROCESSES)
    try:
        commands = [command for found in pool.map(search, names) for command in found]
    finally:
        pool.shutdown(cancel_futures=True)
    say(f"\nfailures: {len(commands)}", *commands)
    return bool(commands)


if __name__ == "__main__":
    sys.exit(main())
