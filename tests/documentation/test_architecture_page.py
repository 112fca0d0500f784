"""The architecture page names code that exists, with its real size."""

import re

import pytest

from tests.support.project import ROOT, sources

PAGE = (ROOT / "docs/concepts/architecture.md").read_text("utf-8")
CONTRIBUTING = (ROOT / "CONTRIBUTING.md").read_text("utf-8")
NEW_CODE = CONTRIBUTING.split("### Where new code goes\n")[1].partition("\n#")[0]


@pytest.mark.parametrize(
    ("tour", "length"),
    [("A charge", 9), ("A parking session", 9), ("A toll", 7), ("A simulation", 9)],
)
def test_code_tour_mentions_only_identifiers_that_exist_in_the_named_files(tour, length):
    section = PAGE.partition(f"### {tour}\n")[2].partition("\n#")[0]
    steps = re.findall(r"^\d+\. (.+(?:\n +.+)*)", section, re.MULTILINE)
    assert len(steps) == length
    for step in steps:
        file, *names = re.findall(r"`([\w./]+)`", step)
        words = set(re.findall(r"\w+", (ROOT / file).read_text("utf-8")))
        assert {part for name in names for part in name.split(".")} <= words, file


@pytest.mark.parametrize("text", [PAGE, NEW_CODE], ids=["architecture", "where new code goes"])
def test_named_paths_and_identifiers_exist(text):
    assert [
        path for path in re.findall(r"`(\w+/[\w./]+)`", text) if not (ROOT / path).exists()
    ] == []
    for name, file in re.findall(r"`(\w+)`\sin\s`([\w/]+\.py)`", text):
        assert name in (ROOT / file).read_text("utf-8"), file


def test_stated_line_counts_of_components_are_within_ten_percent():
    rows = re.findall(r"\| ([^|]+) \| ([\d,]+) \|$", PAGE, re.MULTILINE)
    stated = {cell: int(lines.replace(",", "")) for cell, lines in rows}
    cells = {folder: cell for cell in stated for folder in re.findall(r"`(.+?)`", cell)}
    # A folder comes after its parent, and so takes its files from the parent's row.
    homes = {file: cells[folder] for folder in sorted(cells) for file in sources(folder)}

    counted = dict.fromkeys(stated, 0)
    for file, cell in homes.items():
        counted[cell] += file.read_bytes().count(b"\n")
    assert stated
    assert stated == pytest.approx(counted, rel=0.1)
