"""Lets a seller see the balance of its buyer on a private ledger, for one purchase."""

from ledger_core.units import US_PER_S
from tangleway.node.client import balance_permit
from tangleway.runtime.ledger import is_private
from tangleway.runtime.runtime import Runtime

MARGIN_US = 60 * US_PER_S
"""How much longer than needed a permit lasts, in case the node's clock is ahead. [µs]"""


def permit_for(seller: bytes, runtime: Runtime, *, until_us: int) -> bytes:
    """Return the buyer's permit for a seller; empty if the ledger is public."""
    if not is_private(runtime.ledger):
        return b""
    return balance_permit(runtime.key_pair, seller=seller, until_us=max(0, until_us) + MARGIN_US)
