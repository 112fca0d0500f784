"""Free actions are repeated a thousand times, with one key and with many; others are served."""

from hashlib import sha256
from pathlib import Path

import pytest

from ledger_core import KeyPair, Verdict, release
from tangleway.basics.limits import STAKE
from tangleway.node.server.stakes import PERIOD_US, SMALL_HOLD
from tests.support.node.metered_node import DAY_US, EVE, MeteredNode, held, metered
from tests.support.node.street import ANN, BEN, id_of, pay, signed, submit

ATTEMPTS = 1_000


def key(number: int) -> KeyPair:
    return KeyPair.from_seed(sha256(b"%d" % number).digest())


async def open_without_stakes(server: MeteredNode, account: KeyPair) -> None:
    """Let Eve pay an account, and keep too little to lend it a stake."""
    for payment in (pay(EVE, BEN, amount=STAKE.most), pay(EVE, account, sequence=1, amount=5)):
        assert await server.send(payment) is Verdict.ACCEPTED


@pytest.mark.heavy
async def test_one_key_can_open_accounts_beyond_the_free_quota_only_as_its_balance_allows(
    tmp_path: Path,
) -> None:
    async with metered(tmp_path, accounts_per_day=5) as server:
        opened_count = 0
        for number in range(ATTEMPTS):
            verdict = await server.send(pay(EVE, key(number), sequence=opened_count))
            assert verdict in (Verdict.ACCEPTED, Verdict.BUSY)
            opened_count += verdict is Verdict.ACCEPTED

        assert opened_count == 3 + 1, "the rest of the free ones; she has less than two stakes left"
        assert await server.send(pay(BEN, key(-1))) is Verdict.ACCEPTED
        assert await server.send(pay(EVE, BEN, sequence=opened_count)) is Verdict.ACCEPTED


async def test_passing_money_on_to_new_accounts_does_not_bypass_the_rate_limit_on_opening_them(
    tmp_path: Path,
) -> None:
    """Otherwise each new account could open the next."""
    async with metered(tmp_path, accounts_per_day=2) as server:
        assert await server.send(pay(EVE, key(0), amount=2 * STAKE.most)) is Verdict.ACCEPTED
        borrowing = pay(key(0), key(1), amount=2 * STAKE.most)
        assert await server.send(borrowing) is Verdict.ACCEPTED
        onward = pay(key(1), key(2), amount=2 * STAKE.most)
        assert await server.send(onward) is Verdict.BUSY
        server.clock.now_us += PERIOD_US
        assert await server.send(onward) is Verdict.ACCEPTED


async def test_new_account_may_use_its_funders_quota_of_holds_once_the_funding_is_indexed(
    tmp_path: Path,
) -> None:
    async with metered(tmp_path, open_holds=0) as server:
        server.node._indexer._count_max = 100  # as with a window of the usual size
        await server.send(pay(BEN, key(0), amount=5))
        assert await server.send(held(key(0), 0)) is Verdict.BUSY
        assert await server.send(held(key(0), 0)) is Verdict.ACCEPTED


async def test_new_account_may_use_its_funders_quota_for_holds_but_not_for_payload_storage(
    tmp_path: Path,
) -> None:
    """A till pays anybody, and would otherwise lend its stake to a flood of payloads."""
    async with metered(tmp_path, open_holds=0, payload_bytes_per_day=0) as server:
        await server.send(pay(BEN, key(0), amount=5))
        assert await server.store(key(0), 0) is Verdict.BUSY
        assert await server.send(held(key(0), 0, amount=6)) is Verdict.INSUFFICIENT_FUNDS
        assert await server.store(key(0), 0) is Verdict.BUSY, "although that number has a loan now"
        assert await server.send(held(key(0), 0)) is Verdict.ACCEPTED


async def test_quota_of_free_new_accounts_resets_each_day(tmp_path: Path) -> None:
    async with metered(tmp_path, accounts_per_day=3) as server:
        await open_without_stakes(server, key(0))
        assert await server.send(pay(key(0), key(1))) is Verdict.BUSY
        server.clock.now_us += DAY_US
        for _ in range(2):  # After such a pause, the ledger's time follows with the second batch.
            verdict = await server.send(pay(key(0), key(1), issued_at=server.clock.now_us))
        assert verdict in (Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED)


@pytest.mark.heavy
async def test_tiny_holds_from_a_thousand_nearly_empty_accounts_are_limited_but_others_pass(
    tmp_path: Path,
) -> None:
    """A fleet's real holds need no stake, and a small hold of an account with money gets one."""
    keys = [key(number) for number in range(ATTEMPTS)]
    async with metered(tmp_path, open_holds=10) as server:
        await submit(server.node, [pay(EVE, each, sequence=at) for at, each in enumerate(keys)])
        verdicts = [await server.send(held(each, 0)) for each in keys]
        assert verdicts == [Verdict.ACCEPTED] * 11 + [Verdict.BUSY] * (ATTEMPTS - 11), (
            "Eve lends one"
        )

        fleet = [held(ANN, 2 + number, amount=SMALL_HOLD) for number in range(50)]
        assert set((await submit(server.node, fleet)).verdicts) == {Verdict.ACCEPTED}
        assert await server.send(held(BEN, 0)) is Verdict.ACCEPTED


async def test_closing_a_hold_frees_its_place_in_the_quota(tmp_path: Path) -> None:
    async with metered(tmp_path, open_holds=1) as server:
        await open_without_stakes(server, key(0))
        first, second = held(key(0), 0), held(key(0), 1)
        assert [await server.send(each) for each in (first, second, first)] == [
            Verdict.ACCEPTED,
            Verdict.BUSY,
            Verdict.ALREADY_ACCEPTED,
        ]
        assert await server.send(signed(release, ANN, hold_id=id_of(first))) is Verdict.ACCEPTED
        assert await server.send(second) is Verdict.ACCEPTED


@pytest.mark.heavy
async def test_forged_or_replayed_transactions_do_not_use_up_an_accounts_quota_of_holds(
    tmp_path: Path,
) -> None:
    async with metered(tmp_path, open_holds=0) as server:
        first = held(BEN, 0)
        assert await server.send(first) is Verdict.ACCEPTED
        for number in range(1, 20):
            forged = first.copy()
            forged["sequence"] = number
            assert await server.send(forged) is Verdict.BUSY
            assert await server.send(first) is Verdict.ALREADY_ACCEPTED

        assert await server.send(held(BEN, 1)) is Verdict.ACCEPTED
        assert await server.send(held(BEN, 2)) is Verdict.BUSY


@pytest.mark.heavy
async def test_payload_storage_beyond_the_free_quota_is_rationed_by_account_balance(
    tmp_path: Path,
) -> None:
    async with metered(tmp_path, payload_bytes_per_day=3_000) as server:
        verdicts = [await server.store(EVE, min(number, 5)) for number in range(ATTEMPTS)]
        assert verdicts == [Verdict.ACCEPTED] * 5 + [Verdict.BUSY] * (ATTEMPTS - 5)
        assert await server.store(BEN, 0) is Verdict.ACCEPTED


async def test_payloads_are_refused_when_disk_space_is_low_but_payments_continue(
    tmp_path: Path,
) -> None:
    """A repeated record still gets its verdict, and free space ends the refusals."""
    async with metered(tmp_path) as server:
        server.spare_bytes = 3_000
        verdicts = [await server.store(EVE, number) for number in (0, 1, 2, 1)]
        assert verdicts == [*[Verdict.ACCEPTED] * 2, Verdict.BUSY, Verdict.ALREADY_ACCEPTED]
        assert await server.send(pay(BEN, EVE)) is Verdict.ACCEPTED

        server.clock.now_us += 1_000_000
        assert await server.store(EVE, 2) is Verdict.ACCEPTED
