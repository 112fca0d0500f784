"""Self-test of the kernels: each time they are loaded, their results must equal NumPy's."""

from collections.abc import Iterator
from hashlib import sha256

import numpy as np

from ledger_core.engines.numpy_judging import NumpyJudging
from ledger_core.errors import EngineError
from ledger_core.keys import KeyPair
from ledger_core.proofs.merkle import Frontier
from ledger_core.records import (
    ID_SIZE,
    RECORD,
    VERSION,
    Kind,
    Records,
    hash_by_hashlib,
    hash_pairs_by_hashlib,
    record_ids,
    record_rows,
)
from ledger_core.state import EmptyArchive
from ledger_core.transactions import genesis
from ledger_core.units import US_PER_S
from ledger_core.validator import BatchValidator, Judging
from ledger_core.verdicts import Verdict

_NETWORK = 3
_START_US = 1_000_000 * US_PER_S
_SUPPLY = 5_000
_BATCHES = 24
_BATCH = 25
_KINDS = [Kind.TRANSFER] * 3 + [Kind.DATA, Kind.HOLD, Kind.HOLD, Kind.SETTLE, Kind.RELEASE]
_KINDS += [Kind.RECLAIM]
_WINDOW = 60
_CLOSED_HOLDS = 5


def check_kernels(kernels: Judging) -> None:
    """Apply a few hundred records with the kernels and with NumPy, and compare the results.

    This takes 20 ms.

    Raises:
        EngineError: The results differ.
    """
    author = _Author()
    ledgers = [author.ledger(judging) for judging in (NumpyJudging(), kernels)]
    tree = Frontier()
    verdicts = set()
    tree.append(np.frombuffer(ledgers[0].genesis_id, np.uint8).reshape(1, -1))

    for number in range(_BATCHES):
        at = _START_US + 2 * number * US_PER_S
        records = author.batch(ledgers[0], at)
        good = np.array([next(author.numbers) > 2 for _ in records])
        expected, found = (ledger.apply(records, at=at, verified=good) for ledger in ledgers)

        rows = record_rows(records)
        ids = hash_by_hashlib(rows)
        accepted = ids[expected == Verdict.ACCEPTED]
        author.ids += [record_id.tobytes() for record_id in accepted]
        tree.append(accepted)

        states = {ledger.snapshot(at_us=at, frontier=tree).digest() for ledger in ledgers}
        differs = (expected != found).any() or (kernels.hash_rows(rows) != ids).any()
        pairs = ids[len(ids) % 2 :].reshape(-1, 2 * ID_SIZE)
        differs |= (kernels.hash_pairs(pairs) != hash_pairs_by_hashlib(pairs)).any()
        if differs or len(states) > 1:
            raise EngineError(
                "Kernels fail their self-test on this machine: "
                "choose the engine 'sodium', and report this."
            )
        verdicts |= set(expected.tolist())
    assert len(verdicts) > len(_KINDS), "most rules were broken"


class _Author:
    """Generates the test's records: always the same ones, mostly valid, without signatures."""

    def __init__(self) -> None:
        pairs = [KeyPair.from_seed(bytes([number]) * 32) for number in range(1, 6)]
        self._keys = [pair.public_key for pair in pairs]
        self._genesis = genesis(
            pairs[0],
            network=_NETWORK,
            target=self._keys[0],
            amount=_SUPPLY,
            issued_at=_START_US,
        )
        self.ids = [record_ids(self._genesis).tobytes()]
        """Ids of the accepted records, in order."""
        self.numbers = _pseudo_random_bytes()
        """Pseudo-random bytes."""

    def ledger(self, judging: Judging) -> BatchValidator:
        """Create a ledger."""
        return BatchValidator(
            self._genesis,
            window=_WINDOW,
            archive=EmptyArchive(),
            closed_holds=_CLOSED_HOLDS,
            judging=judging,
        )

    def batch(self, ledger: BatchValidator, at: int) -> Records:
        """Generate a batch of records."""
        records: list[Records] = []
        sequences = {key: ledger.next_sequence(key) for key in self._keys}
        for _ in range(_BATCH):
            records.append(self._record(records, sequences, at))
        return np.stack(records)

    def _record(self, earlier: list[Records], sequences: dict[bytes, int], at: int) -> Records:
        """Return the next record of a batch. Each `one_in` below is a rare, deliberate mistake."""
        random_below = self._random_below
        one_in = self._one_in
        keys = self._keys
        record = np.zeros((), RECORD)
        issuer = keys[min(random_below(len(keys)), random_below(len(keys)))]
        kind = _KINDS[random_below(len(_KINDS))]
        record["version"] = VERSION
        record["network"] = _NETWORK + one_in(60)
        record["kind"] = random_below(9) if one_in(60) else kind
        record["valid_for"] = 3 + random_below(9)
        record["issued_at"] = at - random_below(4) * US_PER_S + 70 * one_in(60) * US_PER_S

        record["issuer"] = _as_array(issuer)
        is_closing = kind in (Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM)
        record["target"] = _as_array(
            self._random_id(earlier) if is_closing else keys[random_below(len(keys))]
        )

        if one_in(40):
            record["target"] = _as_array(bytes([1]) + bytes(31))
        if kind in (Kind.TRANSFER, Kind.HOLD, Kind.SETTLE):
            record["amount"] = random_below(40) + 100 * one_in(30)
        if not is_closing:
            record["sequence"] = sequences[issuer]
            sequences[issuer] += not one_in(30)

        record["parent_a"] = _as_array(self._random_id(earlier))
        record["parent_b"] = _as_array(self.ids[-1 - random_below(min(len(self.ids), 4))])

        if earlier and one_in(25):  # a duplicate
            return earlier[-1 - random_below(9) % len(earlier)]
        return record

    def _random_id(self, earlier: list[Records]) -> bytes:
        """Return the id of a random earlier record: an accepted one, or one of this batch."""
        if earlier and self._one_in(6):
            return record_ids(earlier[-1 - self._random_below(len(earlier))]).tobytes()
        return self.ids[-1 - self._random_below(min(len(self.ids), 30))]

    def _one_in(self, count: int) -> bool:
        """Return True in about one of `count` calls."""
        return self._random_below(count) == 0

    def _random_below(self, count: int) -> int:
        """Return a pseudo-random number from 0 to `count` - 1."""
        return (next(self.numbers) << 8 | next(self.numbers)) % count


def _pseudo_random_bytes() -> Iterator[int]:
    digest = b""
    while True:
        digest = sha256(digest).digest()
        yield from digest


def _as_array(key: bytes) -> np.ndarray[tuple[int], np.dtype[np.uint8]]:
    return np.frombuffer(key, np.uint8)
