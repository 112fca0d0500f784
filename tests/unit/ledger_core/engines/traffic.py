"""Batches of records that make the tables of an engine grow."""

from collections.abc import Iterator

import numpy as np

from ledger_core import RECORD, KeyPair, Kind, Records, genesis, record_ids
from ledger_core.units import US_PER_S

PAIRS = [KeyPair.from_seed(number.to_bytes(32, "big")) for number in range(1, 101)]
KEYS = np.stack([np.frombuffer(pair.public_key, np.uint8) for pair in PAIRS])
AT_US = 1_000 * US_PER_S
ORIGIN = genesis(PAIRS[0], network=1, target=PAIRS[0].public_key, amount=10**12, issued_at=AT_US)


def traffic(size: int) -> Iterator[Records]:
    """Yield batches in which one account pays all others, and its holds come and go, unsigned."""
    sequence = 0
    parents = np.repeat(record_ids(ORIGIN), 2, axis=0)
    holds = np.zeros(0, RECORD)
    while True:
        batch = np.zeros(size, RECORD)
        batch["version"], batch["network"], batch["valid_for"] = 1, 1, 60
        batch["issued_at"] = AT_US
        batch["parent_a"], batch["parent_b"] = parents
        released, own = batch[: len(holds)], batch[len(holds) :]
        released["kind"], released["issuer"] = Kind.RELEASE, holds["target"]
        released["target"] = record_ids(holds)
        own["kind"] = np.resize([Kind.TRANSFER, Kind.HOLD, Kind.DATA], len(own))
        own["issuer"], own["amount"] = KEYS[0], own["kind"] != Kind.DATA
        own["sequence"] = sequence + np.arange(len(own))
        own["target"] = KEYS[own["sequence"] % len(KEYS)]
        yield batch
        sequence += len(own)
        parents = record_ids(batch[-2:])
        holds = own[own["kind"] == Kind.HOLD]
