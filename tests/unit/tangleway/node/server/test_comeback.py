"""After an outage sellers come first, and their vouchers count as if there had been none."""

import random
from itertools import permutations
from pathlib import Path

import numpy as np
import pytest

from ledger_core import Records, Verdict, hold, reclaim, release, settle
from ledger_core.units import US_PER_S
from tangleway.node.protocol import PAYLOAD_SIZE_MAX, PAYLOADS_SIZE_MAX, AccountState, AskAccount
from tangleway.node.server import Node
from tangleway.node.server.service_gate import SELLERS_FIRST_US
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    START_US,
    STRANGER,
    HandClock,
    ask,
    id_of,
    pay,
    read_verdicts,
    request,
    running,
    signed,
    submit,
)

HOUR_US = 3_600 * US_PER_S
HELD = signed(hold, ANN, target=BEN.public_key, amount=50)


def voucher() -> Records:
    """Sign what Ben has delivered."""
    return signed(
        settle,
        ANN,
        hold_id=id_of(HELD),
        amount=40,
        number=1,
        issued_at=START_US + 300 * US_PER_S,
    )


@pytest.mark.heavy
async def test_voucher_is_paid_although_its_hold_expired_during_a_node_outage(
    tmp_path: Path,
) -> None:
    """The payer's reclaim waits until sellers have had their turn."""
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        assert (await submit(node, [HELD])).verdicts == [Verdict.ACCEPTED]
    clock.now_us += HOUR_US
    taken_back = signed(reclaim, ANN, hold_id=id_of(HELD), issued_at=clock.now_us)
    async with running(tmp_path, clock=clock) as node:
        assert node.receive(request([taken_back], number=7)) is None
        assert not node.has_records
        assert (await submit(node, [voucher()])).verdicts == [Verdict.ACCEPTED]
        clock.now_us += SELLERS_FIRST_US
        assert node.has_records
        [reply] = await node.judge_batch()
        node.finish_batch()
        assert read_verdicts(reply).verdicts == [Verdict.HOLD_CLOSED]
        later = pay(ANN, CLEO, sequence=1, issued_at=clock.now_us)
        assert (await submit(node, [later])).verdicts == [Verdict.ACCEPTED]


@pytest.mark.heavy
async def test_grace_period_for_expired_vouchers_starts_only_when_the_node_serves_again(
    tmp_path: Path,
) -> None:
    """Clients get no replies while the node waits for its validators."""
    clock, is_latest = HandClock(), False
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
    clock.now_us += HOUR_US
    taken_back = signed(reclaim, ANN, hold_id=id_of(HELD), issued_at=clock.now_us)
    async with running(tmp_path, clock=clock, may_serve=lambda: is_latest) as node:
        node.receive(request([taken_back], number=7))
        clock.now_us += SELLERS_FIRST_US
        is_latest = True
        assert not node.has_records
        clock.now_us += SELLERS_FIRST_US - 1
        assert (await submit(node, [voucher()])).verdicts == [Verdict.ACCEPTED]


async def test_sellers_voucher_beats_the_buyers_reclaim_after_a_long_wait_for_validators(
    tmp_path: Path,
) -> None:
    """The node was back at once, but did not know for an hour whether its copy is the latest."""
    clock, is_latest = HandClock(), False
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
    async with running(tmp_path, clock=clock, may_serve=lambda: is_latest) as node:
        for _ in range(120):
            clock.now_us += HOUR_US // 120
            node.gate.check()
            assert not node.has_records
        is_latest = True
        taken_back = signed(reclaim, ANN, hold_id=id_of(HELD), issued_at=clock.now_us)
        node.receive(request([taken_back], number=7))
        assert not node.has_records
        assert (await submit(node, [voucher()])).verdicts == [Verdict.ACCEPTED]


async def test_payments_are_not_delayed_after_an_outage_if_no_hold_is_open(tmp_path: Path) -> None:
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        assert (await submit(node, [pay(ANN, BEN)])).verdicts == [Verdict.ACCEPTED]
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        late = pay(ANN, BEN, sequence=1, issued_at=clock.now_us)
        assert (await submit(node, [late])).verdicts == [Verdict.ACCEPTED]


async def test_voucher_is_paid_after_the_nodes_machine_was_suspended_past_its_hold(
    tmp_path: Path,
) -> None:
    """The node itself never ended, but nobody could reach it."""
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
        clock.now_us += HOUR_US
        node.gate.check()
        assert (await submit(node, [voucher()])).verdicts == [Verdict.ACCEPTED]


async def test_buyer_cannot_reclaim_a_hold_ahead_of_the_sellers_voucher_after_the_node_slept(
    tmp_path: Path,
) -> None:
    """A request from before the suspend is validated as of that time."""
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
        early = signed(
            reclaim,
            ANN,
            hold_id=id_of(HELD),
            issued_at=clock.now_us,
            valid_for=2 * 3_600,
        )
        node.receive(request([early], number=6))
        clock.now_us += HOUR_US
        [reply] = await node.judge_batch()
        node.finish_batch()
        assert read_verdicts(reply).verdicts == [Verdict.HOLD_NOT_EXPIRED]
        assert node.receive(request([early], number=7)) is None
        assert not node.has_records
        assert (await submit(node, [voucher()])).verdicts == [Verdict.ACCEPTED]
        clock.now_us += HOUR_US
        assert node.receive(request([early], number=8)) is None


async def test_payment_still_queued_after_an_outage_is_answered_with_busy_when_the_node_stops(
    tmp_path: Path,
) -> None:
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        node.receive(request([pay(ANN, BEN, sequence=1, issued_at=clock.now_us)]))
        [reply] = node.stop()
        assert read_verdicts(reply).verdicts == [Verdict.BUSY]


def held(number: int, *, ends_s: int) -> Records:
    """Put money of Ann's on hold for Ben."""
    return signed(hold, ANN, target=BEN.public_key, amount=50, sequence=number, valid_for=ends_s)


def voucher_of(one: Records, *, at_s: int, amount: int = 40) -> Records:
    """Sign what was delivered on a hold until some time."""
    signed_us = START_US + at_s * US_PER_S
    return signed(
        settle,
        ANN,
        hold_id=id_of(one),
        amount=amount,
        number=1,
        issued_at=signed_us,
        valid_for=7_200,
    )


async def judged(node: Node) -> list[list[Verdict]]:
    """Let the node judge what it can now, and return its answers."""
    found = []
    while node.has_records:
        found += [read_verdicts(reply).verdicts for reply in await node.judge_batch()]
        node.finish_batch()
    return found


async def judged_later(node: Node, clock: HandClock) -> list[list[Verdict]]:
    """The same, now and behind the seconds for sellers."""
    found = await judged(node)
    clock.now_us += SELLERS_FIRST_US
    return found + await judged(node)


LATE = {
    "ended first": (600, 540),
    "served longer": (1_800, 1_500),
    "still open": (9_000, 3_500),
}
"""Holds of an hour's outage: when each ends, and when its last voucher was signed. [s]"""


@pytest.mark.parametrize("order", list(permutations(LATE)))
async def test_late_vouchers_are_all_paid_in_any_order_of_arrival(
    tmp_path: Path, order: tuple[str, ...]
) -> None:
    """A voucher that was signed later does not end the holds of others."""
    clock = HandClock()
    holds = {name: held(n, ends_s=LATE[name][0]) for n, name in enumerate(LATE)}
    async with running(tmp_path, clock=clock) as node:
        await submit(node, list(holds.values()))
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        answers = []
        for number, name in enumerate(order):
            node.receive(request([voucher_of(holds[name], at_s=LATE[name][1])], number=number))
            if number % 2:
                answers += await judged(node)
        answers += await judged_later(node, clock)
        assert answers == [[Verdict.ACCEPTED]] * len(LATE)


async def test_late_vouchers_for_several_holds_in_one_submission_are_all_accepted(
    tmp_path: Path,
) -> None:
    """Also in front of a payment, which is judged afterwards."""
    clock = HandClock()
    holds = [held(number, ends_s=ends_s) for number, (ends_s, _) in enumerate(LATE.values())]
    async with running(tmp_path, clock=clock) as node:
        await submit(node, holds)
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        vouchers = [
            voucher_of(one, at_s=at_s) for one, (_, at_s) in zip(holds, LATE.values(), strict=True)
        ]
        payment = pay(ANN, CLEO, sequence=len(holds), issued_at=clock.now_us)
        node.receive(request([*reversed(vouchers), payment]))
        assert await judged_later(node, clock) == [[Verdict.ACCEPTED] * 4]


def worthless(kind: str, now_us: int, *, about: Records) -> Records:
    """Make a record that must not decide about time: forged, about nothing, or no voucher."""
    give_back = signed(
        release,
        CLEO if kind == "honest" else STRANGER,
        hold_id=id_of(about) if kind == "honest" else bytes(32),
        issued_at=now_us,
    )
    if kind != "forged":
        return give_back
    forged = voucher_of(about, at_s=3_590).copy()
    forged["signature"] = 0
    return forged


@pytest.mark.parametrize("kind", ["honest", "about nothing", "forged"])
async def test_hold_release_or_forged_voucher_after_an_outage_does_not_block_a_late_voucher(
    tmp_path: Path, kind: str
) -> None:
    clock = HandClock()
    bens, cleos = held(0, ends_s=600), held(1, ends_s=9_000)
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [bens, cleos])
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        node.receive(request([worthless(kind, clock.now_us, about=cleos)], number=7))
        assert not node.has_records
        assert (await submit(node, [voucher_of(bens, at_s=540)])).verdicts == [Verdict.ACCEPTED]


async def test_payer_cannot_block_a_late_voucher_with_an_invalid_one(tmp_path: Path) -> None:
    """The invalid voucher has an unknown parent."""
    clock = HandClock()
    bens, other = held(0, ends_s=1_800), held(1, ends_s=600)
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [bens, other])
    clock.now_us += HOUR_US
    useless = signed(
        settle,
        ANN,
        parents=(id_of(bens), bytes(32)),
        hold_id=id_of(bens),
        amount=0,
        number=9,
        issued_at=START_US + 1_500 * US_PER_S,
    )
    async with running(tmp_path, clock=clock) as node:
        node.receive(request([useless], number=7))
        node.receive(request([voucher_of(bens, at_s=1_500)], number=8))
        assert (await judged_later(node, clock))[0] == [Verdict.ACCEPTED]


@pytest.mark.heavy
async def test_every_valid_voucher_is_paid_after_a_random_outage(tmp_path: Path) -> None:
    """Valid means signed before its hold's end."""
    for seed in range(8):
        chance = random.Random(seed)
        clock, folder = HandClock(), tmp_path / str(seed)
        offline_s = chance.randint(60, 6_000)
        ends_s = [chance.randint(30, 2 * offline_s) for _ in range(12)]
        holds = [held(number, ends_s=each) for number, each in enumerate(ends_s)]
        async with running(folder, clock=clock) as node:
            await submit(node, holds)
        clock.now_us += (offline_s + 1) * US_PER_S
        async with running(folder, clock=clock) as node:
            answers: list[list[Verdict]] = []
            for number in chance.sample(range(12), 12):
                at_s = chance.randint(0, min(ends_s[number], offline_s))
                node.receive(request([voucher_of(holds[number], at_s=at_s)], number=number))
                if chance.random() < 0.3:
                    answers += await judged(node)
            answers += await judged_later(node, clock)
            assert answers == [[Verdict.ACCEPTED]] * 12, f"seed {seed}"


@pytest.mark.heavy
async def test_payloads_queued_before_the_node_serves_are_limited_in_size(tmp_path: Path) -> None:
    """Too large ones are refused at once, and others count by their size."""
    async with running(tmp_path, may_serve=lambda: False) as node:
        too_large = {0: bytes(PAYLOADS_SIZE_MAX)}
        answer = node.receive(request([pay(ANN, BEN)], number=1, payloads=too_large))
        assert read_verdicts(answer).verdicts == [Verdict.PAYLOAD_TOO_LARGE]
        kept = 0
        for number in range(2, 2_000):
            message = request([pay(ANN, BEN)], number=number, payloads={0: bytes(32 * 1_024)})
            kept += node.receive(message) is None
        assert 100 < kept < 130, "4 MiB of them"


async def test_future_dated_voucher_is_refused_and_does_not_advance_ledger_time(
    tmp_path: Path,
) -> None:
    """A hold may last for a century, and its payer can sign any date."""
    clock = HandClock()
    century = held(0, ends_s=(1 << 32) - 1)
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [century])
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        node.receive(request([voucher_of(century, at_s=1 << 31)], number=7))
        assert await judged_later(node, clock) == [[Verdict.NOT_YET_VALID]]
        later = pay(ANN, CLEO, sequence=1, issued_at=clock.now_us)
        assert (await submit(node, [later])).verdicts == [Verdict.ACCEPTED]


@pytest.mark.parametrize("size", [0, 9, PAYLOAD_SIZE_MAX + 1])
async def test_late_voucher_with_a_payload_is_refused(tmp_path: Path, size: int) -> None:
    """The payload would be stored unchecked, and later look like corruption."""
    clock = HandClock()
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [HELD])
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        paid = [voucher(), pay(ANN, CLEO, sequence=1, issued_at=clock.now_us)]
        assert node.receive(request(paid, number=7, payloads={0: bytes(size)})) is None
        refused = Verdict.PAYLOAD_TOO_LARGE if size > 9 else Verdict.PAYLOAD_MISMATCH
        assert await judged_later(node, clock) == [[refused, Verdict.ACCEPTED]]


async def test_tiny_late_vouchers_do_not_displace_a_valuable_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Holds of one base unit cost nothing, so an attacker may have thousands."""
    monkeypatch.setattr("tangleway.node.server.late_vouchers.LATE_VOUCHERS_MAX", 3)
    clock = HandClock()
    holds = [held(number, ends_s=600) for number in range(6)]
    async with running(tmp_path, clock=clock) as node:
        await submit(node, holds)
    clock.now_us += HOUR_US
    async with running(tmp_path, clock=clock) as node:
        for number, one in enumerate(holds):
            paid = voucher_of(one, at_s=300, amount=40 if number == 2 else 1)
            node.receive(request([paid], number=number))
        answers = await judged_later(node, clock)
        account, _ = ask(node, AskAccount(request=9, public_key=BEN.public_key))
    assert isinstance(account, AccountState)
    assert account.balance >= 40
    assert len(answers) == len(holds)
    assert [Verdict.HOLD_EXPIRED] in answers


async def test_slow_signature_checks_do_not_use_up_the_grace_period_for_late_vouchers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A thousand connections may send forged ones, each a few."""
    clock = HandClock()
    holds = [held(number, ends_s=600) for number in range(2)]
    async with running(tmp_path, clock=clock) as node:
        await submit(node, holds)
    clock.now_us += HOUR_US

    def verify_slowly(*_: object) -> np.ndarray[tuple[int], np.dtype[np.bool_]]:
        clock.now_us += SELLERS_FIRST_US
        return np.zeros(1, np.bool_)

    async with running(tmp_path, clock=clock) as node:
        with monkeypatch.context() as slow:
            slow.setattr("tangleway.node.server.late_vouchers.verify_batch", verify_slowly)
            node.receive(request([voucher_of(holds[0], at_s=300)], number=1, peer=b"thief"))
        node.receive(request([voucher_of(holds[1], at_s=300)], number=2, peer=b"seller"))
        assert [Verdict.ACCEPTED] in await judged_later(node, clock)


async def test_after_a_forged_voucher_a_connection_gets_only_one_voucher_checked_per_request(
    tmp_path: Path,
) -> None:
    clock = HandClock()
    bens, cleos, other = held(0, ends_s=1_800), held(1, ends_s=1_800), held(2, ends_s=600)
    async with running(tmp_path, clock=clock) as node:
        await submit(node, [bens, cleos, other])
    clock.now_us += HOUR_US
    vouchers = [voucher_of(one, at_s=1_500) for one in (bens, cleos)]
    forged = vouchers[0].copy()
    forged["signature"] = 0
    async with running(tmp_path, clock=clock) as node:
        node.receive(request([forged], number=1, peer=b"thief"))
        node.receive(request(vouchers, number=2, peer=b"thief"))
        assert len(node.gate._late_vouchers) == 1
        node.receive(request(vouchers, number=3, peer=b"seller"))
        assert len(node.gate._late_vouchers) == 2
