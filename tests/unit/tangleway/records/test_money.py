"""Base units become currency digit by digit: exact, rounded once, and the parts sum up."""

from decimal import Decimal

import msgspec
import pytest
from hypothesis import given, strategies as st

from ledger_core import SUPPLY_MAX
from tangleway.records import Money, RecordSettings, TaxSettings
from tests.support.records.sold import SETTINGS


def settings(token_price: str, *percentages: str) -> RecordSettings:
    """Return settings with a price and taxes."""
    taxes = tuple(TaxSettings(name=f"tax {each}", percentage=each) for each in percentages)
    return msgspec.structs.replace(SETTINGS, token_price=token_price, taxes=taxes)


@pytest.mark.parametrize(
    ("base_units", "token_price", "amount"),
    [
        (1_000_000, "0.42", "0.4200"),
        (1, "0.42", "0.0000"),
        (120, "0.42", "0.0001"),
        (119, "0.42", "0.0000"),
        (250, "0.2", "0.0001"),
        (-250, "0.2", "-0.0001"),
        (10**15, "0.333333333333", "333333333.3330"),
        (3, "1000000", "3.0000"),
    ],
)
def test_token_amounts_convert_exactly_and_round_half_away_from_zero(
    base_units: int, token_price: str, amount: str
) -> None:
    assert str(Money(settings(token_price)).amount(base_units)) == amount


@pytest.mark.heavy
@given(
    st.integers(-SUPPLY_MAX, SUPPLY_MAX),
    st.decimals("0.000001", "1000", places=6),
    st.lists(st.decimals(0, 30, places=1), max_size=3),
)
def test_net_amount_and_taxes_add_up_exactly_to_the_gross_amount(
    base_units: int, token_price: Decimal, rates: list[Decimal]
) -> None:
    money = Money(settings(f"{token_price:f}", *(f"{rate:f}" for rate in rates)))
    price = money.price(base_units)
    taxes = price.get("taxes", [])
    assert isinstance(taxes, list)
    parts = [price["before_taxes"], *(tax["amount"] for tax in taxes)]
    assert sum(parts) == money.amount(base_units)
    assert all(part == round(part, 4) for part in parts)


@pytest.mark.parametrize("token_price", ["0", "-1", "nan", "Infinity", "a lot", ""])
def test_token_price_that_is_not_a_positive_number_is_refused(token_price: str) -> None:
    with pytest.raises(ValueError, match="token_price must be"):
        settings(token_price)
