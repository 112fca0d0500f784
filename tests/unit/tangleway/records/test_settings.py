"""Rates, prices and addresses mean what the people who type them mean."""

from pathlib import Path

import pytest

from tangleway.extras.community.settings import CommunitySettings
from tangleway.records import RecordSettings
from tangleway.settings import SettingsError, load, settings_warnings

SELLER = 'operator = "Bakery"\naddress = "Oven Lane 3, 4711 Crumb"\n'


def with_rate(folder: Path, typed: str, seller: str = SELLER) -> RecordSettings:
    (file := folder / "records.toml").write_text(f"{seller}[[taxes]]\npercentage = {typed}\n")
    return load(file, RecordSettings)


def with_price(folder: Path, typed: str) -> CommunitySettings:
    text = (
        f'name = "Lane"\ntime_zone = "Europe/Rome"\nprice = {typed}\n[members.ida]\ndraws = ["7"]'
    )
    (file := folder / "community.toml").write_text(text)
    return load(file, CommunitySettings)


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        *((each, "21") for each in ("21", "21.0", '"21"', '"21 %"', '"21%"', '"21\\u00a0%"')),
        *((each, "8.1") for each in ("8.1", '"8,1"', '" 8,1 % "')),
        ("0", "0"),
    ],
)
def test_tax_rate_is_accepted_with_quotes_comma_or_percent_sign(
    tmp_path: Path, typed: str, meant: str
) -> None:
    settings = with_rate(tmp_path, typed)
    assert (settings.taxes[0].percentage, settings_warnings(settings)) == (meant, ())


@pytest.mark.parametrize(
    ("typed", "advice"),
    [("0.21", "write 21 for 21 %"), ('"0,081"', "write 8.1 for 8.1 %"), ("121", "is very high")],
)
def test_implausibly_low_or_high_tax_rate_gets_a_warning(
    tmp_path: Path, typed: str, advice: str
) -> None:
    (warning,) = settings_warnings(with_rate(tmp_path, typed))
    assert advice in warning


@pytest.mark.parametrize("typed", ['"some"', "-7", "nan", '"1,2,3"', '"%"', "true", "1e300"])
def test_invalid_tax_rate_is_refused(tmp_path: Path, typed: str) -> None:
    with pytest.raises(SettingsError, match=r"percentage:? must be a"):
        with_rate(tmp_path, typed)


def test_vat_without_an_address_gets_a_warning(tmp_path: Path) -> None:
    (warning,) = settings_warnings(with_rate(tmp_path, "21", seller='operator = "Bakery"\n'))
    assert warning.startswith("address is missing")
    assert settings_warnings(RecordSettings(operator="Bakery")) == ()


@pytest.mark.parametrize(
    "lines",
    [
        ("Calle Sol, 7", "41001 Sevilla"),
        ("Via Po, 3/B", "10124 Torino"),
        ("5 bis, rue Basse", "59000 Lille"),
        ("Am Wehr 1", "12345", "Mühlbach"),
    ],
)
def test_splitting_an_address_at_commas_keeps_the_house_number_with_its_street(
    lines: tuple[str, ...],
) -> None:
    for separator in (", ", "\n"):
        assert RecordSettings(operator="B", address=separator.join(lines)).address_lines == lines


@pytest.mark.parametrize(
    ("typed", "meant"),
    [("0.15", 150_000), ("1.125", 1_125_000), ('"0,15"', 150_000), ("150_000", 150_000)],
)
def test_community_price_is_accepted_as_number_or_string(
    tmp_path: Path, typed: str, meant: int
) -> None:
    settings = with_price(tmp_path, typed)
    assert (settings.price, settings_warnings(settings)) == (meant, ())


def test_price_without_a_decimal_point_gets_a_warning_that_it_is_not_in_cents(
    tmp_path: Path,
) -> None:
    assert settings_warnings(with_price(tmp_path, "15")) == (
        "price: 15 without a decimal point means 0.000015: write 0.15 for 15 cents",
    )
