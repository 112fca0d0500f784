"""Numbers and examples of the pages about the wallet are the code's."""

import re

from tangleway.wallet import address_prefix, decode_address
from tangleway.wallet.derivation import COIN_TYPE
from tangleway.wallet.sealing import MODERATE
from tests.support.manual_pages import ROOT

GUIDE = (ROOT / "docs" / "visitors/buying.md").read_text("utf-8")

PAGE = (ROOT / "docs" / "formats/files.md").read_text("utf-8")


def test_numbers_and_examples_on_the_wallet_page_match_the_code() -> None:
    assert f"/ {COIN_TYPE}' /" in PAGE
    assert address_prefix("Karlsruhe Nord") in PAGE
    [address] = re.findall(r"^commute1\w+$", GUIDE, re.MULTILINE)
    assert len(decode_address(address, network="commute")) == 32
    cost = f"({MODERATE.operations} and {MODERATE.memory_bytes >> 20} MiB;"
    assert cost in PAGE
