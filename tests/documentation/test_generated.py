"""What the manual says about verbs, documents and figures is what the program has."""

import json

import pytest

from tests.documentation.generated import FOLDER, PAGES, written
from tests.support.manual_pages import ROOT
from tests.support.project import PACKAGES

README_FIGURES = {
    "node.json": {"node.throughput": "99,500 signed", "node.singly": "13,100 singly"},
    "site.json": {"site.processor_s": "2.08 s"},
}
"""README's figures by the document and the name that they come from."""


@pytest.mark.parametrize("name", PAGES)
def test_pages_are_up_to_date(name: str) -> None:
    """Each generated page is what the code gives now."""
    if (FOLDER / name).read_text("utf-8") != written(name):
        pytest.fail("write anew: python -m tests.documentation.generated", pytrace=False)


def test_the_house_has_its_floors() -> None:
    """The table of the packages has each of them, from the top down as pyproject.toml does."""
    page = (ROOT / "docs/concepts/architecture.md").read_text("utf-8")
    table = page[page.index("| layer | packages |") :]
    names = [package.removeprefix("tangleway") for package in PACKAGES]
    floors = [table.index(f"`{name}`") for name in names]
    assert floors == sorted(floors)


@pytest.mark.parametrize("file", README_FIGURES)
def test_readme_has_the_measured_figures(file: str) -> None:
    """README rounds what the committed documents say."""
    readme = (ROOT / "README.md").read_text("utf-8")
    results = json.loads((ROOT / "docs/reference/performance" / file).read_bytes())["results"]
    medians = {result["name"]: result["median"] for result in results}
    for name, words in README_FIGURES[file].items():
        number = float(words.split()[0].replace(",", ""))
        assert words in readme
        assert medians[name] == pytest.approx(number, rel=0.01), name
