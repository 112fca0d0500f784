"""Random outages of a node that prunes: whoever has delivered is paid, whatever strangers send.

Each seed is a street of several sellers and a node on real files. The node is away for 1 to 100
minutes at a time, while sellers go on delivering. Strangers fill notes with made-up signatures,
hand in forged records and old ones, and show a disk that was put back its own old checkpoint.
"""

import random
from dataclasses import replace
from pathlib import Path
from shutil import copytree, rmtree

import pytest

from ledger_core import SIGNATURES_MAX, KeyPair, Note, Records, Verdict, cosign, hold, settle
from ledger_core.units import US_PER_S
from tangleway.node.cosigning import OldCopyGuard
from tangleway.node.server import Node
from tangleway.node.server.service_gate import SELLERS_FIRST_US
from tests.support.node.small_street import (
    EVERY,
    OPERATORS,
    POLICY,
    Street,
    signed_by,
    small_street,
)
from tests.support.node.street import (
    ANN,
    HandClock,
    id_of,
    pay,
    read_verdicts,
    request,
    sign,
    signed,
)
from tests.support.shares import slow_after

SELLERS = [KeyPair.from_seed(bytes([number]) * 32) for number in range(20, 24)]
OUTAGES = 4
WINDOW = EVERY + 5
"""Few ids in memory, so that old records leave it while they are handed in again."""


class Town:
    """What a seed has come to: the records so far, and what sellers have to get."""

    def __init__(self, path: Path, seed: int) -> None:
        self.path = path
        self.chance = random.Random(seed)
        self.clock = HandClock()
        self.paid: list[Records] = []
        self.sequence = 0

    async def play(self) -> None:
        """Let the node go away and return several times."""
        holds: list[Records] = []
        for _ in range(OUTAGES + 1):
            async with small_street(self.path, POLICY, clock=self.clock, window=WINDOW) as street:
                await self.collect(street, holds)
                holds = [self.hold() for _ in range(5)]
                await self.expect_accepted(street, [*holds, *self.payments(EVERY)])
                await self.gather_snapshot(street)
                await self.repeat_old(street)
                self.gather_checkpoint(street)
            await self.put_disk_back()
            self.clock.now_us += self.chance.randint(61, 6_000) * US_PER_S

    def hold(self) -> Records:
        """Put money on hold for a seller, for minutes or hours."""
        self.sequence += 1
        return signed(
            hold,
            ANN,
            target=self.chance.choice(SELLERS).public_key,
            amount=50,
            sequence=self.sequence - 1,
            issued_at=self.clock.now_us,
            valid_for=self.chance.randint(30, 9_000),
        )

    def payments(self, count: int) -> list[Records]:
        """Sign payments that expire soon."""
        some = [
            pay(ANN, SELLERS[0], sequence=self.sequence + n, issued_at=self.clock.now_us)
            for n in range(count)
        ]
        self.sequence += count
        self.paid += some
        return some

    async def expect_accepted(self, street: Street, records: list[Records]) -> None:
        """Hand in records that are right."""
        assert set((await street.take(records)).verdicts) == {Verdict.ACCEPTED}

    async def collect(self, street: Street, holds: list[Records]) -> None:
        """Let each seller hand in what it was promised, in any order and beside strangers."""
        came = self.chance.sample(holds, len(holds))
        answers: list[Verdict] = []
        for number, one in enumerate(came):
            ends_us = int(one["issued_at"]) + int(one["valid_for"]) * US_PER_S
            voucher = signed(
                settle,
                ANN,
                hold_id=id_of(one),
                amount=40,
                number=1,
                issued_at=self.chance.randint(
                    int(one["issued_at"]), min(ends_us, self.clock.now_us)
                ),
                valid_for=9_000,
            )
            forged = voucher.copy()
            forged["signature"] = 0
            street.node.receive(request([forged], number=number, peer=b"stranger"))
            street.node.receive(request([voucher], number=number, peer=b"seller"))
            if self.chance.random() < 0.3:
                answers += await judged(street.node)
        answers += await judged(street.node)
        self.clock.now_us += SELLERS_FIRST_US
        answers += await judged(street.node)
        assert answers == [Verdict.ACCEPTED] * len(holds), "each seller is paid"

    async def gather_snapshot(self, street: Street) -> None:
        """Let a stranger be quicker than the validators, who sign all the same; then prune."""
        latest = street.snapshots.latest
        assert latest is not None
        [own, *_] = latest.signatures
        made_up = (replace(own, key_id=bytes([n] * 4)) for n in range(SIGNATURES_MAX - 1))
        street.snapshots.receive(Note(latest.text, (own, *made_up)))
        street.snapshots.receive(signed_by(latest, *OPERATORS))
        assert street.snapshots.final is not None, "validators have room"
        if self.chance.random() < 0.7:
            await street.prune_all()

    async def repeat_old(self, street: Street) -> None:
        """Hand in what was pruned, with new payments that push it out of memory."""
        old = self.chance.choice(self.paid[-EVERY:])
        answer = await street.take([old, *self.payments(EVERY)])
        assert answer.verdicts[1:] == [Verdict.ACCEPTED] * EVERY

    def gather_checkpoint(self, street: Street) -> None:
        """Let validators sign all that there is."""
        sign(street.notary)
        for note in self.signed_now(street):
            street.notary.add_cosignatures(note)

    def signed_now(self, street: Street) -> list[Note]:
        """Return the latest checkpoint with the signature of each validator."""
        note, at_s = street.notary.latest.note, self.clock.now_us // US_PER_S
        return [
            Note(note.text, (cosign(pair, name, note, at_s=at_s),))
            for name, pair in OPERATORS.items()
        ]

    async def put_disk_back(self) -> None:
        """Start on a copy, to which a stranger shows its own last checkpoint."""
        copy = self.path.with_name("copy")
        copytree(self.path, copy)
        self.clock.now_us += 2 * US_PER_S
        async with small_street(copy, POLICY, clock=self.clock, window=WINDOW) as street:
            guard = OldCopyGuard(
                POLICY, street.notary.sizes_since_start, clock=self.clock, on_confirmed=lambda: None
            )
            final = street.notary.final
            assert final is not None
            street.notary.add_cosignatures(final.note)
            assert not guard.may_continue(), "an old signature is no sign of life"
            for note in self.signed_now(street):
                street.notary.add_cosignatures(note)
            assert guard.may_continue()
        rmtree(copy)


async def judged(node: Node) -> list[Verdict]:
    """Let a node judge what it can, and return what sellers hear."""
    found = []
    while node.has_records:
        replies = await node.judge_batch()
        found += [read_verdicts(one).verdicts[0] for one in replies if one[0] == b"seller"]
        node.finish_batch()
    return found


@pytest.mark.seeds(*slow_after(2, range(5)))
async def test_every_seller_that_delivered_is_paid_after_a_ledger_outage(
    tmp_path: Path, seed: int
) -> None:
    """In any order, also when the hold has ended meanwhile."""
    await Town(tmp_path / "data", seed).play()


async def test_checks_detect_a_node_that_treats_an_old_cosignature_as_fresh(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The scenario `dark_ledger` detects the other bugs that can be injected here."""
    monkeypatch.setattr("tangleway.node.cosigning.notary.cosigned_at_s", lambda _: 1 << 40)
    with pytest.raises(AssertionError, match="no sign of life"):
        await Town(tmp_path / "data", 0).play()
