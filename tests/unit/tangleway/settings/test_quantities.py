"""Amounts, powers, energies and times are read as people write them, and never guessed."""

from pathlib import Path
from typing import Annotated, Any

import msgspec
import pytest

from tangleway.settings import MONEY, SettingsError, load, settings_warnings

PRICE = msgspec.Meta(extra={"unit": "token", "doubted_below": 1_000})


class Outlet(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A table in a list."""

    power_w_max: Annotated[int, msgspec.Meta(gt=0, extra={"doubted_below": 1_000})] = 22_000
    options: dict[str, Any] = {}


class Site(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Keys of every kind that has a unit, and some that have none."""

    price: Annotated[int, PRICE] = 0
    budget: Annotated[int, MONEY, msgspec.Meta(le=10**15)] | None = None
    classes: dict[str, Annotated[int, MONEY]] = {}
    slice_wh: int = 0
    wait_s: float = 0.0
    pulse_s: int = 0
    name_s: str = ""
    count: int = 0
    outlets: tuple[Outlet, ...] = ()


def read(folder: Path, text: str, **environment: str) -> Site:
    """Return the settings that a text holds."""
    path = folder / "site.toml"
    path.write_text(text, "utf-8")
    return load(path, Site, environment=environment)


@pytest.mark.parametrize(
    ("line", "value"),
    [
        ("price = 420_000", 420_000),
        ('price = "0.42"', 420_000),
        ('price = "0,42"', 420_000),
        ('price = "3"', 3_000_000),
        ('price = " 0.42 Tokens "', 420_000),
        ('price = "1\u202f250,5 tokens"', 1_250_500_000),
        ('price = "3 base units"', 3),
        ('budget = "6"', 6_000_000),
        ('budget = "1.250,50"', 1_250_500_000),
        ('budget = "1\u2019250.50"', 1_250_500_000),
        ('slice_wh = "5 kWh"', 5_000),
        ('slice_wh = "0,2\u00a0KWH"', 200),
        ('slice_wh = "200 Wh"', 200),
        ('slice_wh = "1 MWh"', 1_000_000),
        ("wait_s = 1.5", 1.5),
        ('wait_s = "1.5 s"', 1.5),
        ('wait_s = "90 min"', 5_400),
        ('pulse_s = "1 h 30 min"', 5_400),
        ('name_s = "22 kW"', "22 kW"),
    ],
)
def test_quantities_are_parsed_with_units_and_any_number_separators(
    tmp_path: Path, line: str, value: object
) -> None:
    """A whole number is taken as it is."""
    assert getattr(read(tmp_path, line), line.partition(" ")[0]) == value


def test_quantities_are_parsed_in_nested_tables_driver_options_and_variables(
    tmp_path: Path,
) -> None:
    text = """
        classes = { car = "2", truck = 7_000_000 }
        [[outlets]]
        power_w_max = "11 kW"
        options = { heartbeat_s = "5 min", pin = "22 kW", label_s = "five minutes" }
    """
    site = read(tmp_path, text, TANGLEWAY_BUDGET="0,5", TANGLEWAY_SLICE_WH="2 kWh")
    assert site.classes == {"car": 2_000_000, "truck": 7_000_000}
    assert site.outlets[0].power_w_max == 11_000
    assert site.outlets[0].options == {
        "heartbeat_s": 300,
        "pin": "22 kW",
        "label_s": "five minutes",
    }
    assert (site.budget, site.slice_wh) == (500_000, 2_000)


@pytest.mark.parametrize(
    ("line", "sentence"),
    [
        ("price = 0.42", 'amounts are in base units; write "0.42" for 0.42 tokens, or 420_000'),
        ("budget = 6.0", 'amounts are in base units; write "6" for 6 tokens, or 6_000_000'),
        ("slice_wh = 0.2", 'is counted in whole Wh; write "0.2 kWh", or 200'),
        ('budget = "1.250"', '"1.250" is ambiguous, 1250 or 1.250: write "1250" or "1.25"'),
        ('budget = "1,234"', '"1,234" is ambiguous, 1234 or 1.234: write "1234" or "1.2340"'),
        (
            'slice_wh = "22.000 Wh"',
            '"22.000 Wh" is ambiguous, 22000 or 22.000: write "22000 Wh" or "22 Wh"',
        ),
        ('slice_wh = "5"', '"5" has no unit; write "5 Wh" or "5 kWh"'),
        ('slice_wh = "5 kW"', '"5 kW": kW is not a unit of energy here: write Wh, kWh or MWh'),
        ('slice_wh = "5 mWh"', '"5 mWh": mWh is not a unit of energy here: write Wh, kWh or MWh'),
        (
            'slice_wh = "a lot"',
            "'a lot' is not an amount of energy: write a number and its unit, like \"22 kWh\"",
        ),
        (
            'budget = "6000000"',
            (
                '"6000000" in quotes means tokens, but looks like base units: write 6_000_000'
                ' without quotes for 6 tokens, or "6000000 tokens"'
            ),
        ),
        ('budget = "6 EUR"', '"6 EUR": EUR is not a unit of money here: write "6" for tokens'),
        (
            'budget = "0.1234567"',
            (
                "'0.1234567' is finer than a whole base unit, a millionth of a token: write"
                " fewer decimals"
            ),
        ),
        ('budget = "1,2,3"', '"1,2,3" is not a number: write its digits without separators'),
        (
            'pulse_s = "1:30"',
            "'1:30' is not an amount of time: write a number and its unit, like \"22 min\"",
        ),
        ("price = 420000.0", "amounts are in base units, without decimals; write 420_000"),
        ("slice_wh = 5000.5", "is counted in whole Wh, without decimals; write 5_000"),
        ("pulse_s = 0.5", "must be a whole number, not a number"),
        ("count = 0.5", "must be a whole number, not a number"),
    ],
)
def test_ambiguous_or_invalid_quantity_is_refused_with_a_suggested_fix(
    tmp_path: Path, line: str, sentence: str
) -> None:
    with pytest.raises(SettingsError) as caught:
        read(tmp_path, line)
    key = line.partition(" ")[0]
    assert str(caught.value) == f"{tmp_path}/site.toml: {key}: {sentence}"


def test_tiny_integer_price_is_read_as_base_units_with_a_warning(tmp_path: Path) -> None:
    site = read(tmp_path, "price = 3")
    assert site.price == 3
    [warning] = settings_warnings(site)
    assert warning.startswith("price: 3 base units are only 0.000003 tokens: write")
    assert settings_warnings(read(tmp_path, "price = 0")) == ()


def test_implausibly_small_amounts_and_powers_get_warnings() -> None:
    """Defaults, zero and plausible values get none."""
    site = Site(
        price=2_000,
        budget=6,
        classes={"car": 0, "van": 2},
        outlets=(Outlet(power_w_max=22), Outlet()),
    )
    assert settings_warnings(site) == (
        ('budget: 6 base units are only 0.000006 tokens: write "6" in quotes for 6 tokens'),
        ('classes.van: 2 base units are only 0.000002 tokens: write "2" in quotes for 2 tokens'),
        'outlets[0].power_w_max: 22 W is probably a mistake: write "22 kW", or 22_000',
    )
    assert settings_warnings(Site()) == ()
