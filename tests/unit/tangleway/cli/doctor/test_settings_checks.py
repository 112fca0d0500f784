"""The doctor reports prices that were probably not meant in base units."""

import pytest

from charger_agent.policy import Pricing
from tangleway.cli.doctor.settings_checks import settings_file_warnings
from tangleway.settings import load


@pytest.mark.parametrize(("price", "count"), [(35, 1), (9_999, 1), (10_000, 0), ('"0.005"', 0)])
def test_an_integer_price_below_a_cent_is_reported_once(tmp_path, price, count):
    file = tmp_path / "pricing.toml"
    file.write_text(f'tariff.elements = [{{ kind = "energy", price = {price} }}]')

    warnings = settings_file_warnings(load(file, Pricing), file)

    assert [each.partition(":")[0] for each in warnings] == ["tariff.elements[0].price"] * count
