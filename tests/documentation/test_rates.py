"""The README's success rates are those of the page that it links."""

import re

from tests.support.manual_pages import ROOT, cells


def test_the_readme_gives_the_rates_of_the_page():
    readme = (ROOT / "README.md").read_text("utf-8")
    rates = readme.partition("\n[Success rates]")[2].partition("\n[Speed]")[0]
    lines = (ROOT / "docs" / "concepts" / "rates.md").read_text("utf-8").splitlines()

    def percent(counted):
        (result,) = (cells(line)[1] for line in lines if line.startswith(f"| {counted}"))
        held, played = re.match(r"(\d+) of (\d+)", result.replace(",", "")).groups()
        return f"{100 * int(held) / int(played):.1f}"

    rows = ("tolls at barriers, parking", "cars in an apartment garage", "sites", "buildings")
    assert re.findall(r"([\d.]+) %", rates) == [*map(percent, rows)]
