"""Prices in a file may name the currency of their network, and no other."""

from typing import Annotated

import msgspec
import pytest

from tangleway.settings import MONEY, CurrencyCode, SettingsError, load


class Ledger(msgspec.Struct, frozen=True):
    currency: CurrencyCode | None = None


class Shop(msgspec.Struct, frozen=True):
    price: Annotated[int, MONEY]
    ledger: Ledger


def loaded(tmp_path, price, currency=None, **environment):
    file = tmp_path / "shop.toml"
    key = f'currency = "{currency}"' if currency else ""
    file.write_text(f"price = {price}\n[ledger]\n{key}\n", "utf-8")
    return load(file, Shop, environment=environment)


@pytest.mark.parametrize("price", ['"0.49"', '"0.49 EUR"', '"0,49 €"', '"€0.49"', "490_000"])
def test_euro_price_is_parsed_in_any_notation(tmp_path, price):
    assert loaded(tmp_path, price, "EUR").price == 490_000


def test_environment_variable_can_set_the_currency(tmp_path):
    assert loaded(tmp_path, '"5 SEK"', TANGLEWAY_LEDGER_CURRENCY="SEK").price == 5_000_000


@pytest.mark.parametrize(
    ("price", "currency", "advice"),
    [
        ('"0.49 USD"', "EUR", "this network counts in EUR, not in USD"),
        ('"0.49 EUR"', None, 'or set currency = "EUR" in [ledger]'),
        ('"0.49 EUR"', "Euro", "ledger.currency: 'Euro' is not a currency"),
        ('"1.500 EUR"', "EUR", 'write "1500 EUR" or "1.5 EUR"'),
        ("0.49", "EUR", 'write "0.49" for 0.49 EUR'),
    ],
)
def test_ambiguous_price_or_wrong_currency_is_refused_with_advice(
    tmp_path, price, currency, advice
):
    with pytest.raises(SettingsError) as refusal:
        loaded(tmp_path, price, currency)
    assert advice in str(refusal.value)
