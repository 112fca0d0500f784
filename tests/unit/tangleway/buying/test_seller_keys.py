"""A buyer follows the first successor that a seller's key announces, and nobody else's."""

from types import SimpleNamespace

from ledger_core import KeyPair, data
from tangleway.buying import follow_seller
from tangleway.buying.buyer import SELLER_NOTE
from tangleway.node.client import PrunedError, successor_channel
from tangleway.runtime import MemoryJournal
from tangleway.runtime.ledger.questions import LedgerQuestions

OLD, NEW, THIEF = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2, 3))


class Announcements:
    """A node's history of DATA records, by their target."""

    def __init__(self) -> None:
        self.records = []
        self.first = 0

    def add(self, issuer: KeyPair, successor: KeyPair) -> None:
        fields = {"network": 1, "parents": (bytes(32),) * 2, "sequence": 0, "issued_at": 1}
        channel = successor_channel(OLD.public_key)
        record = data(issuer, valid_for=1, digest=successor.public_key, target=channel, **fields)
        self.records.append(SimpleNamespace(record=record, position=len(self.records)))

    async def history(self, public_key: bytes, *, after: int = -1, limit: int = 100):
        if after < self.first - 1:
            raise PrunedError("pruned", first=self.first)
        later = self.records[after + 1 :]
        return [each for each in later if each.record["target"].tobytes() == public_key][:limit]


async def test_buyer_follows_only_a_sellers_first_key_change_even_after_ledger_pruning() -> None:
    node, journal = Announcements(), MemoryJournal()
    runtime = SimpleNamespace(journal=journal, questions=LedgerQuestions(node))
    await journal.note(SELLER_NOTE + "mill", OLD.public_key)
    old_name, new_name = (f"mill@{key.public_key.hex()[:12]}" for key in (OLD, NEW))

    node.add(THIEF, THIEF)
    assert await follow_seller(runtime, "mill") == "mill"

    node.add(OLD, NEW)
    node.add(OLD, THIEF)
    assert await follow_seller(runtime, "mill") == new_name
    assert await journal.notes(SELLER_NOTE) == {SELLER_NOTE + "mill": NEW.public_key}

    node.first = 2
    assert await follow_seller(runtime, old_name) == new_name
