"""The manual mentions each new public name, and CONTRIBUTING.md lists the releases."""

import re
from importlib import import_module

from tests.released.offered import PACKAGES
from tests.released.offered_list import LIST, read_list, write_list
from tests.released.releases import RELEASES
from tests.support.project import ROOT

CODE = re.compile(r"```.*?```|`[^`]+`", re.DOTALL)


def words_in_code(text):
    """Return the words in a page's code. In prose, a name could be an ordinary word."""
    return {word for code in CODE.findall(text) for word in re.findall(r"\w+", code)}


def test_every_public_name_added_since_the_last_release_is_mentioned_in_the_docs():
    """A released name must be kept for ever, so explain it or do not export it."""
    released = {(row[0], row[1]) for rows in read_list().values() for row in rows if len(row) == 3}
    pages = (ROOT / "docs").rglob("*.md")
    mentioned = set().union(*(words_in_code(page.read_text("utf-8")) for page in pages))
    undocumented = [
        f"{package}.{name}"
        for package in PACKAGES
        for name in getattr(import_module(package), "__all__", ())
        if (package, name) not in released and name not in mentioned
    ]
    assert undocumented == []


def test_only_names_in_code_spans_and_code_blocks_count_as_documented():
    text = "Sale and `tw.buy()`\n\n```python\nimport Bay\n```\nVisit"
    assert words_in_code(text) == {"tw", "buy", "python", "import", "Bay"}


def test_contributing_lists_each_release_with_its_commit():
    page = (ROOT / "CONTRIBUTING.md").read_text("utf-8")
    rows = re.findall(r"(?m)^\| \d+ \| (\S+) \| `(\w+)` \|$", page)
    assert rows == [(version, commit) for commit, version in RELEASES.items()]


def test_recording_a_release_keeps_the_rows_of_all_others(tmp_path):
    rows = read_list()
    latest = list(RELEASES)[-1]
    rows[latest] = [["shop", "Till", {"": "price"}]]
    write_list(rows, tmp_path / LIST.name)
    assert read_list(tmp_path / LIST.name) == rows
