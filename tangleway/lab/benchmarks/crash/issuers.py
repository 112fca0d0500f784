"""An issuer: an account that submits records under load, whatever happens to the node.

All its records are valid: transfers, data with payloads, holds, and records that settle, release or
reclaim them. So a refusal shows that the node has lost something: the account's sequence number, a
parent, a hold. A submission without an answer is repeated byte for byte. Now and then an old,
answered one is repeated too, and must get the same answer.
"""

import asyncio
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from random import Random

import numpy as np

from ledger_core import (
    KeyPair,
    Records,
    Verdict,
    data,
    hold,
    reclaim,
    record_ids,
    release,
    settle,
    transfer,
)
from ledger_core.units import US_PER_S
from tangleway.lab.benchmarks.crash.witness import Witness
from tangleway.node import LedgerClient, NodeSilentError

NETWORK = 1
"""Number of the network."""

VALID_FOR_S = 600
"""How long records and most holds are valid. This is longer than any round of the benchmark, but
not by much, because the node remembers a closed hold until it expires. [s]"""

SHORT_HOLD_S = 30
"""Length of a hold that expires and is then reclaimed. No outage of a node lasts this long. [s]"""

SHORT_HOLDS = 0.1
"""Share of holds (reserved money) that are not paid out, but expire and are reclaimed."""

HOLDS_MAX = 16
"""Maximum number of open holds of an account; with more, the oldest is closed next."""

HOLD_AMOUNT = 10
"""Amount of a hold. [base units]"""

PAYLOAD_SIZE_MAX = 2_000
"""Size of the largest payload. It is small because the trial only checks that payloads are kept.
[bytes]"""

BATCH_MAX = 8
"""Maximum number of records in one submission."""

REMEMBERED = 64
"""Number of old submissions and payloads that are kept, to repeat or check them later."""

REPEAT_SHARE = 0.1
"""Share of submissions that repeat an old one."""

TRY_LATER = frozenset({Verdict.RATE_LIMITED, Verdict.BUSY})
"""Verdicts that say nothing about the record, but ask the client to try again."""


@dataclass(frozen=True, slots=True)
class IssuedHold:
    """The data needed to close a hold."""

    hold_id: bytes
    payee: KeyPair
    expires_at_s: float
    is_short: bool
    """Whether this hold is left to expire and then reclaimed."""


@dataclass(slots=True)
class SignedBatch:
    """Records that are submitted together, and the data to save once they are accepted."""

    records: list[Records] = field(default_factory=list)
    payloads: dict[int, bytes] = field(default_factory=dict)
    """Payloads of DATA records, by index."""
    holds: list[IssuedHold] = field(default_factory=list)


class Issuer:
    """One account with its connection to the node.

    Args:
        key_pair: The account's keys; the account must already have money.
        payees: Accounts that it pays.
        client: An open client of the node.
        witness: Checks every answer, and supplies accepted records as parents.
        chance: Random generator that chooses what is submitted.
    """

    def __init__(
        self,
        key_pair: KeyPair,
        payees: Sequence[KeyPair],
        *,
        client: LedgerClient,
        witness: Witness,
        chance: Random,
    ) -> None:
        self.payloads: deque[tuple[bytes, bytes]] = deque(maxlen=REMEMBERED)
        """Ids of recently accepted DATA records, each with its payload."""
        self.unanswered = 0
        """How many submissions got no answer in time."""
        self.repeated = 0
        """How many old submissions were repeated."""
        self.waits_for = ""
        """The result that the issuer is waiting for, and the node's latest answer about it."""

        self._key_pair = key_pair
        self._payees = payees
        self._client = client
        self._witness = witness
        self._chance = chance
        self._sequence = 0
        self._holds: list[IssuedHold] = []
        self._done: deque[SignedBatch] = deque(maxlen=REMEMBERED)

    async def work(self, turns: Iterator[object]) -> None:
        """Submit one batch for each item of an iterator; issuers may share one iterator."""
        for _ in turns:
            if self._done and self._chance.random() < REPEAT_SHARE:
                self.repeated += 1
                await self._submit(self._chance.choice(self._done))
            else:
                await self.submit_new(self._sign_mixed_batch())

    async def submit_new(self, batch: SignedBatch) -> None:
        """Submit new records; after a refusal, ask the node for the account's sequence number."""
        if await self._submit(batch):
            self._done.append(batch)
            self._holds += batch.holds
            for index, payload in batch.payloads.items():
                self.payloads.append((record_ids(batch.records[index]).tobytes(), payload))
            return
        # Valid records are only refused after a long sleep, when the holds have expired too.
        self._holds.clear()
        try:
            account = await self._client.account(self._key_pair.public_key)
        except NodeSilentError:
            self.unanswered += 1
        else:
            self._sequence = account.next_sequence

    async def _submit(self, batch: SignedBatch) -> bool:
        """Submit records until each has its verdict; return whether all are accepted."""
        records = np.stack(batch.records)
        ids = record_ids(records)
        self.waits_for = f"an answer to {len(records)} transactions"

        while True:
            try:
                answers = await self._client.submit(records, batch.payloads)
            except NodeSilentError as error:
                self.unanswered += 1
                self.waits_for = f"{len(records)} transactions, {error}"
                continue
            for row, answer in zip(ids, answers, strict=True):
                if answer.position is not None:
                    self._witness.receive(row.tobytes(), answer.position, source="an answer")
            self.waits_for = f"{len(records)} transactions, last {answers[-1].verdict.name}"
            if not any(answer.verdict in TRY_LATER for answer in answers):
                break
            await asyncio.sleep(max(answer.retry_after_s or 0.0 for answer in answers))

        self.waits_for = ""
        refused = [answer.verdict for answer in answers if not answer.is_accepted]
        if refused and refused[0] is not Verdict.EXPIRED:  # which happens if the machine slept
            self._witness.record_finding(
                f"valid records {ids.tobytes().hex()} were refused: {refused[0].name}"
            )
        return not refused

    def transfers(self, count: int) -> SignedBatch:
        """Sign transfers to be submitted together."""
        batch = SignedBatch()
        for _ in range(count):
            self._add_transfer(batch)
        return batch

    def _sign_mixed_batch(self) -> SignedBatch:
        batch = SignedBatch()
        for _ in range(self._chance.randint(1, BATCH_MAX)):
            draw = self._chance.random()
            closable = (
                self._pop_closable_hold() if draw < 0.2 or len(self._holds) > HOLDS_MAX else None
            )
            if closable is not None:
                batch.records.append(self._sign_closing_record(closable))
            elif draw < 0.4:
                self._add_hold(batch)
            elif draw < 0.6:
                payload = self._chance.randbytes(self._chance.randint(1, PAYLOAD_SIZE_MAX))
                batch.payloads[len(batch.records)] = payload
                digest = sha256(payload).digest()
                batch.records.append(
                    self._sign_record(data, sequence=self._use_next_sequence(), digest=digest)
                )
            else:
                self._add_transfer(batch)
        return batch

    def _add_transfer(self, batch: SignedBatch) -> None:
        """Add a payment to another account.

        If there is a record before the payment in the batch, it becomes one of its parents.
        """
        parents = self._choose_parents()
        if batch.records:
            parents = (record_ids(batch.records[-1]).tobytes(), parents[1])
        payee = self._chance.choice(self._payees).public_key
        batch.records.append(
            self._sign_record(
                transfer,
                parents=parents,
                target=payee,
                amount=1,
                sequence=self._use_next_sequence(),
            )
        )

    def _add_hold(self, batch: SignedBatch) -> None:
        is_short = self._chance.random() < SHORT_HOLDS
        payee = self._chance.choice(self._payees)
        now_us = _now_us()
        lasts_s = SHORT_HOLD_S if is_short else VALID_FOR_S
        record = self._sign_record(
            hold,
            target=payee.public_key,
            amount=HOLD_AMOUNT,
            sequence=self._use_next_sequence(),
            issued_at=now_us,
            valid_for=lasts_s,
        )
        batch.records.append(record)
        expires_at_s = now_us / US_PER_S + lasts_s
        batch.holds.append(IssuedHold(record_ids(record).tobytes(), payee, expires_at_s, is_short))

    def _pop_closable_hold(self) -> IssuedHold | None:
        """Remove and return the oldest hold that can be closed now.

        A short hold can only be closed after it has expired.
        """
        now_s = time.time()
        for index, issued in enumerate(self._holds):
            if not issued.is_short or issued.expires_at_s + 1 < now_s:
                return self._holds.pop(index)
        return None

    def _sign_closing_record(self, issued: IssuedHold) -> Records:
        """Settle, release or reclaim a hold."""
        if issued.is_short:
            return self._sign_record(reclaim, hold_id=issued.hold_id)
        if self._chance.random() < 0.3:
            return self._sign_record(release, signer=issued.payee, hold_id=issued.hold_id)
        amount = self._chance.randint(0, HOLD_AMOUNT)
        return self._sign_record(settle, hold_id=issued.hold_id, amount=amount, number=1)

    def _sign_record(
        self, build: Callable[..., Records], *, signer: KeyPair | None = None, **fields: object
    ) -> Records:
        """Create and sign a record.

        Args:
            build: Creates a record of one kind.
            signer: The signer's keys; None for the issuer's own.
            fields: The fields of this kind of record. Network, parents and times are added.
        """
        usual = {
            "network": NETWORK,
            "parents": self._choose_parents(),
            "issued_at": _now_us(),
            "valid_for": VALID_FOR_S,
        }
        return build(signer or self._key_pair, **(usual | fields))

    def _use_next_sequence(self) -> int:
        self._sequence += 1
        return self._sequence - 1

    def _choose_parents(self) -> tuple[bytes, bytes]:
        first, second = self._chance.sample(self._witness.latest(), 2)
        return first, second


def _now_us() -> int:
    return time.time_ns() // 1_000
