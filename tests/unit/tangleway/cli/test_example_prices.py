"""Whoever starts from an example asks one published price."""

from tangleway.cli.example import examples_folder
from tangleway.settings import read_table


def test_all_examples_use_a_fixed_published_tariff():
    pricings = {
        file: read_table(file).get("pricing", {}) for file in examples_folder().glob("*/*.toml")
    }
    tariffs = {file: pricing for file, pricing in pricings.items() if "tariff" in pricing}
    assert tariffs
    assert [file for file, pricing in tariffs.items() if not pricing.get("published")] == []
