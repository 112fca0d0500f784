"""The README's success rates are those of the page that it links."""

from tests.support.manual_pages import ROOT, cells


def row(page, counted):
    lines = (ROOT / page).read_text("utf-8").splitlines()
    (found,) = (cells(line) for line in lines if line.startswith(f"| {counted}"))
    return found


def test_readme_success_rates_match_the_rates_page():
    for counted in ("cars in an apartment garage", "sites with", "buildings", "tolls"):
        right, *others = row("docs/reference/rates.md", counted)[1:5]
        count = sum(int(each) for each in (right, *others) if each.isdecimal())
        assert row("README.md", counted)[1:] == [str(count), *others]
