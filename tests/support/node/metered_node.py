"""A node at which accounts have stakes, with a disk that the test fills."""

import random
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from ledger_core import KeyPair, Records, Verdict, data, hold
from tangleway.basics.limits import STAKE
from tangleway.node.server import AdmissionQueue, Node
from tangleway.node.server.stakes import StakeMeter
from tangleway.node.settings import LimitSettings
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    HandClock,
    notary_of,
    opened,
    pay,
    read_verdicts,
    request,
    signed,
)

EVE = CLEO

DAY_US = 86_400_000_000


@dataclass
class MeteredNode:
    """A node with a meter, and a disk whose free space a test sets."""

    node: Node
    clock: HandClock
    spare_bytes: int = 10**9
    is_disk_nearly_full: bool = False

    async def send(self, record: Records, payloads: Mapping[int, bytes] | None = None) -> Verdict:
        answer = self.node.receive(request([record], payloads=payloads))
        while self.node.has_records:
            [answer] = await self.node.judge_batch()
            self.node.finish_batch()
        return read_verdicts(answer).verdicts[0]

    async def store(self, issuer: KeyPair, sequence: int) -> Verdict:
        """Submit a payload of 1,000 bytes."""
        payload = bytes(1_000)
        record = signed(data, issuer, sequence=sequence, digest=sha256(payload).digest())
        return await self.send(record, {0: payload})


@asynccontextmanager
async def metered(path: Path, **limits: int) -> AsyncIterator[MeteredNode]:
    """Run a node at which Eve and Ben have two stakes each; Ann's next number is 2."""
    clock, server = HandClock(), None
    async with opened(path, clock) as state:
        with notary_of(state, path, clock=clock) as notary:
            stakes = StakeMeter(
                state.ledger,
                LimitSettings(**limits),
                lookups=state.lookups,
                clock=clock,
                spare_bytes=lambda: server.spare_bytes,
                is_disk_nearly_full=lambda: server is not None and server.is_disk_nearly_full,
            )
            node = Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=clock,
                random=random.Random(1),
                stakes=stakes,
            )
            server = MeteredNode(node, clock)
            for number, payee in enumerate((EVE, BEN)):
                paid = pay(ANN, payee, sequence=number, amount=2 * STAKE.most)
                assert await server.send(paid) is Verdict.ACCEPTED
            yield server


def held(payer: KeyPair, sequence: int, *, amount: int = 1) -> Records:
    return signed(hold, payer, target=ANN.public_key, amount=amount, sequence=sequence)
