"""Only the conversions and a few readers know of earlier releases."""

import re

from tests.support.project import ROOT, sources

RELEASE = re.compile(
    r"(earlier|older|old|first|former|previous)[\s#]+(release|version|format)s?\b"
    r"|\b0\.[1-9][0-9]?\.0\b|release without|format 4",
    re.IGNORECASE,
)
FILES_MAX = 50


def test_few_files_mention_an_earlier_release_and_none_in_the_architectures_tour():
    found = {
        path.relative_to(ROOT).as_posix()
        for path in sources()
        if RELEASE.search(path.read_text("utf-8"))
    }
    found = {name for name in found if not name.startswith("tests/")}
    tour = re.findall(
        r"`([\w/]+\.py)`", (ROOT / "docs/concepts/architecture.md").read_text("utf-8")
    )

    assert len(tour) > 40
    assert not found.intersection(tour)
    assert len(found) <= FILES_MAX, sorted(found)
