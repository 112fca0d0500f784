"""The README's success rates are those of the page that it links."""

import re

from tests.support.manual_pages import ROOT, cells


def test_the_readme_gives_the_rates_of_the_page():
    readme = (ROOT / "README.md").read_text("utf-8")
    rates = readme.partition("\n[Success rates]")[2].partition("\n[Speed]")[0]
    lines = (ROOT / "docs" / "concepts" / "rates.md").read_text("utf-8").splitlines()

    def row(counted):
        (found,) = (cells(line) for line in lines if line.startswith(f"| {counted}"))
        return found

    shares = []
    for counted in ("cars in an apartment garage", "sites", "buildings", "tolls"):
        outcomes = [*map(int, row(counted)[1:4])]
        shares += [each / sum(outcomes) for each in outcomes if each]
    expected = [f"{100 * each:.1f}" for each in shares]
    assert re.findall(r"([\d.]+) %", rates) == expected
