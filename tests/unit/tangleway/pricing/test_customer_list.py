from pathlib import Path

import structlog
from structlog.testing import capture_logs

from ledger_core import KeyPair
from tangleway.pricing.buyer_prices import CustomerList
from tangleway.pricing.settings import CustomerPricing, PriceGroup
from tangleway.wallet import encode_address


def test_unreadable_customers_file_is_logged_once_and_read_again_at_the_next_lookup(
    tmp_path, monkeypatch
):
    """It is logged once, although each offer tries."""
    address = encode_address(KeyPair.generate().public_key, network="town")
    (file := tmp_path / "customers.txt").write_text(f"{address} club\n")
    club = PriceGroup(name="club", discount_percent=20)
    pricing = CustomerPricing(groups=(club,), customers_file=str(file))

    def refuse(*_):
        raise PermissionError(13, "Permission denied")

    with capture_logs() as logged:
        with monkeypatch.context() as patch:
            patch.setattr(Path, "open", refuse)
            customers = CustomerList(pricing, network="town", log=structlog.get_logger())
            before = set(customers.accounts("club"))
        assert len(customers.accounts("club") - before) == 1
    assert [each["event"] for each in logged] == ["cannot read the customers' file"]
