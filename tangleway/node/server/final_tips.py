"""Offers only final records as parents.

A record that is not final can be lost with the node's disk. If its issuer does not submit it again,
every record that names it is lost too, and so are their children.
"""

from ledger_core import Chance, TipPool, parse_records, record_ids
from tangleway.node.cosigning import Notary
from tangleway.node.store import OpenedLedger

ADDED_MAX = 64
"""Number of the latest final records that become tips at once. Only a flood has more between two
checkpoints."""


class FinalTips:
    """The tips among the final records. They are only read when a client asks for parents."""

    def __init__(self, state: OpenedLedger, notary: Notary) -> None:
        self._lookups = state.lookups
        self._notary = notary
        self._pool = TipPool(state.ledger.genesis_id)
        self._size = 1  # A new pool has the genesis record.

    def choose(self, random: Chance, *, at: int) -> tuple[bytes, bytes]:
        """Choose two parents, like `TipPool.choose`."""
        final = self._notary.final
        if final is not None and final.size > self._size:
            positions = range(max(self._size, final.size - ADDED_MAX), final.size)
            if kept := [stored for each in positions if (stored := self._lookups.at_hand(each))]:
                records = parse_records(b"".join(stored.record for stored in kept))
                self._pool.add(records, record_ids(records), at=at)
            self._size = final.size
        return self._pool.choose(random, at=at)
