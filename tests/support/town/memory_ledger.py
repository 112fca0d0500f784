"""A node in memory, behind the port that agents see: with outages and lost answers on demand."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from ledger_core import (
    Checkpoint,
    KeyPair,
    Kind,
    Ledger,
    Note,
    Policy,
    Receipt,
    Records,
    RefusedError,
    UnavailableError,
    Verdict,
    genesis,
    inclusion_proof,
    log_key,
    network_origin,
    record_ids,
    sign_checkpoint,
)
from tangleway.node import Account, Answer, HoldStatus, Transaction
from tangleway.runtime.clock import ManualClock
from tests.support.ledger.signing import signed
from tests.support.ledger.stored_tree import StoredTree, tree_of

NETWORK = 7
"""Number of the network."""

SUPPLY = 10_000_000
"""What the treasury begins with. [base units]"""

TREASURY = KeyPair.from_seed(bytes([9] * 32))
"""Who begins with all of it."""

NETWORK_KEY = KeyPair.from_seed(bytes([8] * 32))
"""Who says so."""

LOG = KeyPair.from_seed(bytes([7] * 32))
"""Who signs the log's checkpoints."""

CLOSINGS = frozenset({Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM})
"""Kinds that close a hold."""

WINDOW = 1_000
"""Records and closed holds that it remembers: more than a test makes, and made in no time."""

POLICY = Policy(log_key("town", LOG.public_key))
"""The log alone is trusted."""


@dataclass
class MemoryLedger:
    """A node in memory.

    `final_size` is how many records are final, None for all, and `pruned` which ones are gone;
    `away` counts down the requests that are not answered; of those, `lost_answers` first do what
    they ask. `door` is what the next submissions get instead of a judgement.
    """

    clock: ManualClock
    offline: int = 0
    lost_answers: int = 0
    next_answers: list[Answer] = field(default_factory=list)
    submitted: list[bytes] = field(default_factory=list)
    final_size: int | None = None
    pruned: set[bytes] = field(default_factory=set)
    first: int = 0
    """The first position that a pruning node has kept."""

    def __post_init__(self) -> None:
        """Begin the ledger."""
        first = signed(
            genesis,
            NETWORK_KEY,
            target=TREASURY.public_key,
            amount=SUPPLY,
            issued_at=self.clock.now_us(),
        )
        self.begin(first)

    def begin(self, first: Records) -> None:
        """Begin a ledger, and forget the one before."""
        self.ledger = Ledger(first, window=WINDOW, closed_holds=WINDOW)
        self.records: dict[bytes, Transaction] = {}
        self.holds: dict[bytes, HoldStatus] = {}
        # Without these two, each question would read all records of a long scenario.
        self._ids_by_party: dict[bytes, list[bytes]] = {}
        self._tree = StoredTree()
        self._keep(first, at_us=self.clock.now_us())

    async def tips(self) -> tuple[bytes, bytes]:
        """Return the two latest ids."""
        self._answer()
        latest = list(self.records)[-2:]
        return latest[0], latest[-1]

    async def submit(self, records: Records) -> Sequence[Answer]:
        """Judge records."""
        self.submitted.extend(row.tobytes() for row in records)
        if self.lost_answers:
            self.lost_answers -= 1
            self._judge(records)
            raise UnavailableError("the answer was lost")
        self._answer()
        if self.next_answers:
            return [self.next_answers.pop(0)]
        if any(identity.tobytes() in self.pruned for identity in record_ids(records)):
            return [Answer(Verdict.EXPIRED, None)]  # A node forgets what it has accepted.
        return self._judge(records)

    async def account(self, public_key: bytes) -> Account:
        """Return how an account stands."""
        self._answer()
        return Account(
            balance=self.ledger.balance(public_key),
            next_sequence=self.ledger.next_sequence(public_key),
            exists=self.ledger.has_account(public_key),
        )

    async def transaction(
        self, transaction_id: bytes, *, issued_at_us: int | None = None
    ) -> Transaction | None:
        """Return an accepted record."""
        self._answer()
        if transaction_id in self.pruned:
            raise RefusedError("the node has pruned this transaction")
        return self.records.get(transaction_id)

    async def history(
        self, public_key: bytes, *, after: int = -1, limit: int = 100
    ) -> Sequence[Transaction]:
        """Return the records that an account has signed or got, or whose hold was its own."""
        self._answer()
        mine = (self.records[each] for each in self._ids_by_party.get(public_key, ()))
        return [each for each in mine if each.position > after][:limit]

    async def last_history(
        self, public_key: bytes, *, before: int | None = None, after: int = -1, limit: int = 100
    ) -> Sequence[Transaction]:
        found = await self.history(public_key, after=after, limit=len(self.records))
        return [each for each in found if before is None or each.position < before][-limit:]

    async def receipt(self, transaction_id: bytes) -> Receipt | None:
        """Return the proof of a record, under a checkpoint that the log alone has signed."""
        self._answer()
        if transaction_id in self.pruned:
            raise RefusedError("the node has pruned this transaction")
        found = self.records.get(transaction_id)
        if found is None:
            return None
        tree = self._final_tree()
        if found.position >= tree.size:
            raise UnavailableError("no quorum stands over it yet")
        opening = self.records.get(found.record["target"].tobytes())
        checkpoint = Checkpoint(network_origin("town"), tree.size, tree.frontier.root())
        return Receipt(
            record=found.record.tobytes(),
            position=found.position,
            path=tuple(inclusion_proof(found.position, tree.size, tree.read)),
            note=self.signed(checkpoint),
            hold=b"" if opening is None else opening.record.tobytes(),
        )

    async def hold(self, hold_id: bytes) -> HoldStatus | None:
        """Return how a hold stands or ended."""
        self._answer()
        return self.holds.get(hold_id)

    def signed(self, checkpoint: Checkpoint) -> Note:
        """Sign a checkpoint, as the log does."""
        return sign_checkpoint(LOG, checkpoint)

    def _final_tree(self) -> StoredTree:
        if self.final_size is not None:
            return tree_of(list(self.records)[: self.final_size])
        if new := list(self.records)[self._tree.size :]:
            self._tree.append(new)
        return self._tree

    def _answer(self) -> None:
        """Be away for as long as the test asked for."""
        if self.offline:
            self.offline -= 1
            raise UnavailableError("the node is away")

    def _judge(self, records: Records, *, at: int | None = None) -> list[Answer]:
        """Apply records, now or at another time, and remember those that were accepted."""
        at = self.clock.now_us() if at is None else at
        answers = []
        for record in records:
            (code,) = self.ledger.apply(np.ascontiguousarray(record.reshape(1)), at=at)
            if Verdict(int(code)) is Verdict.ACCEPTED:
                self._keep(record, at_us=at)
            position = self.ledger.position(record_ids(record).tobytes())
            answers.append(Answer(Verdict(int(code)), position))
        return answers

    def _keep(self, record: Records, *, at_us: int) -> None:
        identity, target = record_ids(record).tobytes(), record["target"].tobytes()
        if record["kind"] == Kind.HOLD:
            opened = self.ledger.hold(identity)
            assert opened is not None, "a hold is open after it was accepted"
            self.holds[identity] = HoldStatus(hold=opened, open=True, closed_by=None)
        elif int(record["kind"]) in CLOSINGS:
            self.holds[target] = replace(self.holds[target], open=False, closed_by=identity)
        for party in self._parties(record):
            self._ids_by_party.setdefault(party, []).append(identity)
        self.records[identity] = Transaction(
            id=identity, record=record, position=len(self.records), at_us=at_us
        )

    def _parties(self, record: Records) -> set[bytes]:
        parties = {record["issuer"].tobytes(), record["target"].tobytes()}
        if int(record["kind"]) in CLOSINGS:
            closed = self.holds[record["target"].tobytes()].hold
            parties |= {closed.payer, closed.payee}
        return parties
