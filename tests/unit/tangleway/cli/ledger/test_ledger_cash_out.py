"""A repeated cash-out of a site with several accounts pays what its first run has not reached."""

import pytest

from tangleway.cli.ledger.cash_out import account_shares

TOKEN = 1_000_000


def in_base_units(tokens):
    return {name: each * TOKEN for name, each in tokens.items()}


@pytest.mark.parametrize(
    ("typed", "balances", "earlier", "shares"),
    [
        ("100", {"charger": 60, "parking": 50}, {}, {"charger": 60, "parking": 40}),
        ("100", {"charger": 0, "parking": 50}, {"charger": 60}, {"charger": 60, "parking": 40}),
        ("100", {"charger": 9, "parking": 50}, {"charger": 60}, {"charger": 60, "parking": 40}),
        ("40", {"charger": 9, "parking": 10}, {"parking": 40}, {"parking": 40}),
        ("all", {"charger": 0, "parking": 50}, {}, {"parking": 50}),
        ("all", {"charger": 0, "parking": 50}, {"charger": 60}, {"charger": 60, "parking": 50}),
        ("all", {"charger": 70, "parking": 0}, {"charger": 60}, {"charger": 70}),
    ],
)
def test_shares_of_a_cash_out_add_up_to_its_amount(typed, balances, earlier, shares):
    found = account_shares(typed, in_base_units(balances), earlier=in_base_units(earlier))
    assert found == in_base_units(shares)
