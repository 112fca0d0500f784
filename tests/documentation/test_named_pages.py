"""Messages, help texts, templates, examples and comments name only pages that exist."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.manual_pages import ROOT, anchor, anchors

FOLDERS = (
    *("tangleway", "ledger_core", "charger_agent", "parking_agent", "vehicle_agent", "scenarios"),
    *("examples", "deployment"),
)

PAGE = re.compile(
    r"(?<![\w/])(?:\.\./)*(docs/(?!docs/)[\w/-]+\.md)(?:#([\w-]+)|(?:, | \()([A-Z][\w ]*)\))?"
)
"""A page, perhaps with a heading: `docs/a.md#b`, `docs/a.md (B)` or `(docs/a.md, B)`."""


def lost_pages(text: str) -> Iterator[str]:
    """Yield the pages and headings that a text names and the manual lacks."""
    for found in PAGE.finditer(text):
        page, heading = ROOT / found[1], found[2] or found[3]
        if not page.is_file() or (
            heading and anchor(heading) not in anchors(page.read_text("utf-8"))
        ):
            yield found[0]


@pytest.mark.parametrize("folder", FOLDERS)
def test_doc_pages_referenced_in_source_files_exist(folder: str) -> None:
    files = [
        Path(parent, name)
        for parent, _, names in os.walk(ROOT / folder)
        for name in names
        if "__pycache__" not in parent
    ]
    assert files
    texts = {str(file.relative_to(ROOT)): file.read_text("utf-8", "replace") for file in files}
    assert [(name, page) for name, text in texts.items() for page in lost_pages(text)] == []


@pytest.mark.parametrize(
    "named", ["docs/nowhere.md", "docs/README.md#nothing", "docs/README.md (Nothing)"]
)
def test_checker_finds_references_to_missing_pages_or_headings(named: str) -> None:
    assert list(lost_pages(f"see {named}, or docs/README.md.")) == [named]
