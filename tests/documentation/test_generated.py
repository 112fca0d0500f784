"""What the manual says about verbs, documents and figures is what the program has."""

import pytest

from tests.documentation.generated import FOLDER, PAGES, written
from tests.support.manual_pages import ROOT
from tests.support.project import PACKAGES


@pytest.mark.parametrize("name", PAGES)
def test_generated_pages_are_up_to_date(name: str) -> None:
    if (FOLDER / name).read_text("utf-8") != written(name):
        pytest.fail("write anew: python -m tests.documentation.generated", pytrace=False)


def test_architecture_page_lists_all_packages_in_layer_order() -> None:
    """The order is that of pyproject.toml."""
    page = (ROOT / "docs/concepts/architecture.md").read_text("utf-8")
    table = page[page.index("| layer | packages |") :]
    names = [package.removeprefix("tangleway") for package in PACKAGES]
    floors = [table.index(f"`{name}`") for name in names]
    assert floors == sorted(floors)
