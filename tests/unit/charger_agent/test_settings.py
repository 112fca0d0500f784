"""A charger's settings file becomes a site, or says what is wrong with it."""

import re
from pathlib import Path

import msgspec
import pytest

from charger_agent import ChargerSettings, SharedLimit
from tangleway.negotiation import Limits
from tangleway.settings import SettingsError, load, settings_warnings

FILE = """
name = "harbour"
network = "test"
key_file = "harbour.key"
position_m = [10, 20]
site_power_w = 60_000

[ledger]
endpoint = "tcp://127.0.0.1:7000"
node_key = "{key}"

[pricing]
floor_percent = 85
tariff.elements = [{{ kind = "energy", price = 400_000 }}]

[[outlets]]
name = "left"
power_w_max = 50_000
options.ripple = 0.02

[[outlets]]
name = "right"
""".format(key="ab" * 32)


def read(folder: Path, text: str) -> ChargerSettings:
    """Return the settings that a text holds."""
    path = folder / "charger.toml"
    path.write_text(text, "utf-8")
    return load(path, ChargerSettings, environment={})


def test_settings_file_yields_a_site_with_its_outlets_prices_and_driver_options(
    tmp_path: Path,
) -> None:
    settings = read(tmp_path, FILE)
    site = settings.new_site()
    assert [(each.name, each.power_w_max) for each in site.outlets.values()] == [
        ("left", 50_000),
        ("right", 22_000),
    ]
    assert (site.power_w_max, settings.outlets[0].options) == (60_000, {"ripple": 0.02})
    assert settings.pricing.floor_percent == 85


def test_amount_per_payment_is_set_in_energy_or_money_and_capped_by_the_session_maximum(
    tmp_path: Path,
) -> None:
    """Money takes precedence."""
    settings = read(tmp_path, FILE)
    tariff, limits = settings.pricing.tariff, Limits(amount_max=1_000_000)
    assert settings.slice_of(tariff, limits) == 200_000
    for amount, worth in ((70_000, 70_000), (9_000_000, 1_000_000)):
        fixed = msgspec.structs.replace(settings, slice_amount=amount)
        assert fixed.slice_of(tariff, limits) == worth


CIRCUITS = """
[[circuits]]
name = "row"
power_w_max = "40 kW"
parent = "feeder"

[[circuits]]
name = "feeder"
power_w_max = "50 kW"
"""


def test_circuits_are_read_as_a_tree_of_shared_limits(tmp_path: Path) -> None:
    """Without circuits, all outlets share the connection's limit."""
    assert read(tmp_path, FILE).limit == SharedLimit(power_w=60_000, outlets=("left", "right"))
    text = FILE.replace('name = "left"', 'name = "left"\ncircuit = "row"') + CIRCUITS
    row = SharedLimit(name="row", power_w=40_000, outlets=("left",))
    feeder = SharedLimit(name="feeder", power_w=50_000, below=(row,))
    assert read(tmp_path, text).new_site().limit == SharedLimit(
        power_w=60_000, outlets=("right",), below=(feeder,)
    )


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({'name = "row"': 'name = "feeder"'}, "two circuits have the same name"),
        (
            {'"feeder"\npower': '"street"\npower'},
            "circuit 'row' names the circuit 'feeder', which the site does not have",
        ),
        (
            {'circuit = "row"': 'circuit = "rwo"'},
            "outlet 'left' names the circuit 'rwo', which the site does not have",
        ),
        (
            {'circuit = "row"': 'circuit = "feeder"'},
            "no outlet uses the circuit 'row': delete it, or name it in an outlet",
        ),
        (
            {'"50 kW"': '"50 kW"\nparent = "row"'},
            "the circuit 'row' contains itself: correct its parent",
        ),
        (
            {'"left"': '"left"\nfallback_w = 45_000'},
            "the circuit 'row' carries less than the sum of its outlets' fallback_w,",
        ),
    ],
)
def test_invalid_circuit_tree_is_refused_naming_the_mistake(
    tmp_path: Path, changes: dict[str, str], sentence: str
) -> None:
    text = FILE.replace('name = "left"', 'name = "left"\ncircuit = "row"') + CIRCUITS
    for old, new in changes.items():
        assert old in text
        text = text.replace(old, new, 1)
    with pytest.raises(SettingsError, match=sentence):
        read(tmp_path, text)


@pytest.mark.parametrize(
    ("old", "new", "sentence"),
    [
        ('name = "right"', 'name = "left"', "two outlets have the same name"),
        ("power_w_max = 50_000", "power_w_max = 0", r"outlets\[0\].power_w_max"),
        ("power_w_max = 50_000", "fallback_w = 99_000", "fallback_w must not be above power_w_max"),
        ("floor_percent = 85", "floor = 85", "pricing.floor is unknown.*floor_percent"),
        ("site_power_w = 60_000", "", "site_power_w is missing"),
        ("price = 400_000", "price = -1", "price must be between 0 and"),
    ],
)
def test_invalid_settings_file_is_refused_naming_the_key(
    tmp_path: Path, old: str, new: str, sentence: str
) -> None:
    with pytest.raises(SettingsError, match=sentence):
        read(tmp_path, FILE.replace(old, new))


def test_default_energy_per_payment_follows_outlet_power_and_the_shortest_limit_duration(
    tmp_path: Path,
) -> None:
    """Without `slice_wh` it is a minute of power, or what the device can keep; with it, that."""
    settings = read(tmp_path, FILE)
    tariff = settings.pricing.tariff
    for power_w, shortest_s, slice_wh in (
        (22_000, 0.0, 367),
        (150_000, 0.0, 2_500),
        (22_000, 10.0, 367),
        (22_000, 60.0, 1_467),
    ):
        limits = Limits(amount_max=10**9, power_w_max=power_w)
        worth = settings.slice_of(tariff, limits, shortest_limit_s=shortest_s)
        assert worth == slice_wh * 400
        said = msgspec.structs.replace(settings, slice_wh=200)
        assert said.slice_of(tariff, limits, shortest_limit_s=shortest_s) == 80_000


def test_small_sale_at_a_high_power_outlet_is_still_split_into_several_payments(
    tmp_path: Path,
) -> None:
    """A false meter is detected before a car's whole charge is billed."""
    settings = read(tmp_path, FILE)
    limits = Limits(amount_max=10**9, power_w_max=500_000, energy_wh_max=5_000)
    assert settings.slice_of(settings.pricing.tariff, limits) == 625 * 400


def test_prices_and_powers_accept_decimal_commas_and_units(tmp_path: Path) -> None:
    text = FILE.replace("price = 400_000", 'price = "0,42"')
    text = text.replace("site_power_w = 60_000", 'site_power_w = "60 kW"\nslice_wh = "0.2 kWh"')
    text = text.replace("power_w_max = 50_000", 'power_w_max = "50 kW"')
    settings = read(tmp_path, text)
    assert settings.prices == {"energy": "0.42 tokens/kWh"}
    assert (settings.site_power_w, settings.slice_wh) == (60_000, 200)
    assert settings.outlets[0].power_w_max == 50_000


def test_price_of_a_few_base_units_probably_meant_as_whole_tokens_gets_a_warning(
    tmp_path: Path,
) -> None:
    """`price = 3` gives energy away, and so does a session that costs 5 at most: both are named."""
    for wrong, key in (("price = 3", "price"), ("price = 400_000 }]\ntariff.maximum = 5 #", "max")):
        settings = read(tmp_path, FILE.replace("price = 400_000", wrong))
        [warning] = settings_warnings(settings)
        assert re.search(rf"tariff\..*{key}.* tokens: write", warning)
