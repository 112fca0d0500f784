"""The manual and the examples of the last release, which come from the project's history."""

import io
import re
import subprocess
import tarfile
from functools import cache
from textwrap import dedent

import pytest

from tests.released.releases import LAST_RELEASE
from tests.support.project import ROOT
from tests.support.shares import slow_after

PROGRAM = re.compile(r"^ *```python\n(.*?)^ *```", re.MULTILINE | re.DOTALL)


def programs_in(text):
    return [dedent(each) for each in PROGRAM.findall(text)]


@cache
def released_files():
    """Return the content of the README, and of each file in `docs` and `examples`, by its path."""
    command = ["git", "archive", LAST_RELEASE, "README.md", "docs", "examples"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"this copy of the project has no history back to {LAST_RELEASE}")
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        return {each.name: archive.extractfile(each).read() for each in archive if each.isfile()}


def released_programs(page):
    return programs_in(released_files()[page].decode())


def todays_programs(page):
    return programs_in((ROOT / page).read_text("utf-8"))


with_both_manuals = pytest.mark.parametrize(
    "programs_of", slow_after(1, [todays_programs, released_programs])
)
"""Runs a test with a page's programs of today, and in `make long` also with the last release's."""


def copy_example(name, folder):
    """Copy a folder of the release's examples into another, and return that."""
    for path, content in released_files().items():
        if path.startswith(f"examples/{name}/"):
            file = folder / path.removeprefix(f"examples/{name}/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
    return folder
