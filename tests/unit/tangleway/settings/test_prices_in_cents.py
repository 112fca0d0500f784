"""A price that was written in cents is doubted, and the warning offers the probable one."""

import re

import pytest

from charger_agent.policy import Pricing
from ledger_core import Currency, using_currency
from parking_agent.policy import ParkingPricing, TollPricing
from tangleway.cli.command import run_command
from tangleway.cli.doctor.settings_checks import settings_file_warnings
from tangleway.settings import load

ENERGY = Pricing, 'tariff.elements = [{ kind = "energy", price = PRICE }]'
MARGIN = Pricing, ENERGY[1].replace("PRICE", '"0.4"') + '\nprices_file = "p"\nprices_plus = PRICE'
IDLE = Pricing, 'tariff.elements = [{ kind = "parking_time", price = PRICE }]'
HOUR = '[{ kind = "time", price = PRICE, whole_stay = true }]'
PARKING = ParkingPricing, f"tariff.elements = {HOUR}"
CHEAP_HOUR = HOUR.replace("PRICE", '"2"')
RATE = (
    ParkingPricing,
    f'tariff.elements = {CHEAP_HOUR}\n[[rates]]\ndays = ["sunday"]\nelements = {HOUR}',
)
TOLL = TollPricing, "classes.car = PRICE"
TRUCK = TollPricing, 'classes = { car = "2.50", truck = PRICE }'
TOLL_RATE = TollPricing, 'classes.car = "2"\n[[rates]]\ndays = ["sunday"]\nclasses.car = PRICE'


def warnings(folder, goods, price, currency="EUR"):
    kind, text = goods
    (file := folder / "pricing.toml").write_text(text.replace("PRICE", price))
    with using_currency(Currency(currency)):
        return settings_file_warnings(load(file, kind), file)


@pytest.mark.parametrize("currency", ["EUR", "GBP", "CHF", "USD"])
@pytest.mark.parametrize(
    ("goods", "price", "meant"),
    [
        (ENERGY, '"49"', "0.49"),
        (ENERGY, "49", "0.49"),
        (ENERGY, '"49.9"', "0.499"),
        (ENERGY, '"4900"', "4.90"),
        (MARGIN, '"18"', "0.18"),
        (IDLE, '"600"', "6.00"),
        (PARKING, '"200"', "2.00"),
        (PARKING, '"50"', "0.50"),
        (PARKING, "2", "2"),
        (RATE, "150", "1.50"),
        (TOLL, '"250"', "2.50"),
        (TOLL, '"250.5"', "2.5050"),
        (TOLL, "3", "3"),
        (TRUCK, '"750"', "7.50"),
        (TOLL_RATE, '"250"', "2.50"),
    ],
)
def test_writing_the_offered_price_ends_the_warning(tmp_path, goods, price, meant, currency):
    (warning,) = warnings(tmp_path, goods, price, currency)

    assert re.findall(r'"(.*?)"', warning) == [meant]
    assert warnings(tmp_path, goods, f'"{meant}"', currency) == ()


@pytest.mark.parametrize(
    ("goods", "price", "currency"),
    [
        (ENERGY, '"1.29"', "EUR"),
        (ENERGY, '"0"', "EUR"),
        (ENERGY, '"189"', "HUF"),
        (ENERGY, '"49"', None),
        (IDLE, '"60"', "USD"),
        (PARKING, '"35"', "USD"),
        (TOLL, '"68"', "EUR"),
        (TRUCK, '"400"', "EUR"),
    ],
)
def test_high_prices_that_exist_are_not_doubted(tmp_path, goods, price, currency):
    assert warnings(tmp_path, goods, price, currency) == ()


def test_whole_number_in_forints_is_offered_as_it_is(tmp_path):
    (warning,) = warnings(tmp_path, ENERGY, "189", "HUF")
    assert 'write "189" in quotes' in warning


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--price 49", '49 EUR for a kWh is probably meant in cents: write "0.49"'),
        ("--parking-price 200 --currency GBP", 'write "2.00"'),
        ("--toll 250", 'write "2.50"'),
        ("--price 0.49", ""),
        ("--price 189 --currency HUF", ""),
    ],
)
def test_new_site_warns(tmp_path, capsys, options, words):
    assert run_command(["site", "new", str(tmp_path / "a"), "--emulated", *options.split()]) == 0

    said = capsys.readouterr().err
    assert words in said
    assert ("WARNING" in said) is ("up_to" in said) is bool(words)
