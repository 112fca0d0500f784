"""A seller on a private ledger that has replaced its key."""

from pathlib import Path

from tests.integration.support.town_owners import owners_in


def test_a_seller_refunds_a_sale_that_was_paid_to_its_replaced_key(tmp_path, monkeypatch):
    gate = "toll --name bridge --price 0.25 --join street/invitation.toml &"
    with owners_in(tmp_path, monkeypatch) as town:
        town.found("city")
        town.type("ledger card street 1 -o ben.toml")
        town.type(gate)
        town.type("buy bridge --yes --card ben.toml")
        (receipt,) = Path("state").rglob("receipts/*.json")
        town.stop("bridge")
        town.type("key site bridge/toll.toml")
        town.type(gate)

        town.type(f"gate refund {receipt.stem[:8]} --config bridge/toll.toml --reason mistake")

        assert town.facts("wallet show --card ben.toml")["balance"] == 1_000_000
