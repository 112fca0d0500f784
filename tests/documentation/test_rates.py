"""The README's success rates are those of the page that it links."""

import pytest

from tests.support.manual_pages import ROOT, cells


def row(page, counted):
    lines = (ROOT / page).read_text("utf-8").splitlines()
    (found,) = (cells(line) for line in lines if line.startswith(f"| {counted}"))
    return found


@pytest.mark.parametrize(
    ("in_readme", "on_page"),
    [
        ("cars that charge overnight", "cars in an apartment garage"),
        ("charging sites", "sites with imperfect"),
        ("buildings", "buildings with imperfect"),
        ("purchases", "tolls"),
    ],
)
def test_readme_success_rates_match_the_rates_page(in_readme, on_page):
    right, *_ = counts = row("docs/reference/rates.md", on_page)[1:5]
    total = sum(int(each) for each in counts if each.isdecimal())
    assert row("README.md", in_readme)[1:3] == [str(total), right]
