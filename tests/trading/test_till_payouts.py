"""A till's payment for trip tokens ends as paid or as impossible, and no token is lost."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pytest

from ledger_core import Kind, Records, RefusedError, UnavailableError, transfer
from tangleway.node import Answer
from tangleway.node.server.admission import AdmissionLimits
from tangleway.node.settings import LimitSettings
from tangleway.runtime import MemoryJournal
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.till import (
    VALUE,
    CrashError,
    be_near_next_epoch,
    check_all_is_there,
    die_at,
    live_again,
    open_till,
    token_store,
    trip,
)
from tests.support.town.town import Town, key_of
from tests.trading.busy_node import refuse_once


@contextmanager
def first_payments_of(town: Town, tokens: int) -> Iterator[None]:
    """Let the node open accounts only for payments that are worth so many tokens."""
    limits = AdmissionLimits(town.ledger.ledger, LimitSettings(first_payment=tokens * VALUE))
    judge = town.ledger.submit

    async def submit(records: Records) -> Sequence[Answer]:
        limits.check(records.tobytes())
        return await judge(records)

    town.ledger.submit = submit
    yield
    town.ledger.submit = judge


async def test_payout_that_the_node_refuses_costs_the_car_no_token(town: Town) -> None:
    """The car is advised to redeem more at once, and its tokens stay valid."""
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 8)
        with first_payments_of(town, 5):
            for number in (1, 2):
                with pytest.raises(RefusedError, match="return more trip tokens at once"):
                    await tokens.redeem(trip(number), 3)
            assert await tokens.count() == 8
            await tokens.redeem(trip(3), 5)
        await tokens.redeem(trip(1), 3)

    assert [town.balance(f"trip {number}") for number in (1, 2, 3)] == [3 * VALUE, 0, 5 * VALUE]
    assert town.balance("till") == 0


@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.parametrize("who", ["anna", "till"])
async def test_crash_during_a_refused_payout_costs_the_car_no_token(
    who: str, town: Town, *, after: bool
) -> None:
    """The car or the till crashes at each step, and restarts."""

    async def buy() -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 5)

    async def spend(number: int, count: int) -> None:
        async with open_till(town), token_store(town) as (tokens, _):
            await tokens.redeem(trip(number), count)

    await town.play(buy())
    with first_payments_of(town, 5):
        for count in range(1, 40):
            die_at(town, who, count, after=after)
            try:
                await town.play(spend(1, 3), limit_s=90)
            except (CrashError, UnavailableError):
                live_again(town, who)
            except RefusedError:
                break
        live_again(town, who)
        assert count > 2
        await check_all_is_there(town, 1)
        await town.play(spend(2, 5))
    assert (town.balance("trip 2"), town.balance("till")) == (5 * VALUE, 0)


async def test_payout_is_retried_if_a_delayed_payment_takes_its_sequence_number(town: Town) -> None:
    """The till had sent it before an outage; the next car's payment gets another number."""
    judge, till = town.ledger.submit, key_of("till")

    async def submit(records: Records) -> Sequence[Answer]:
        if (
            records[0]["kind"] == Kind.TRANSFER
            and records[0]["issuer"].tobytes() == till.public_key
        ):
            town.ledger.submit = judge
            late = transfer(
                till,
                network=NETWORK,
                parents=await town.ledger.tips(),
                target=trip(9),
                amount=VALUE,
                sequence=int(records[0]["sequence"]),
                issued_at=town.clock.now_us(),
                valid_for=300,
            )
            assert (await judge(late.reshape(1)))[0].is_accepted
        return await judge(records)

    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 3)
        town.ledger.submit = submit
        await tokens.redeem(trip(1), 2)

    assert (town.balance("trip 9"), town.balance("trip 1")) == (VALUE, 2 * VALUE)


@pytest.mark.parametrize("place", range(1, 5))
async def test_busy_node_at_startup_does_not_make_the_till_treat_its_journal_as_outdated(
    town: Town, place: int
) -> None:
    """A till that starts then asks again, instead of paying nothing until its next start."""

    async def buy() -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 3)
            await tokens.redeem(trip(1), 1)

    await town.play(buy())
    refuse_once(town, place)
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, _):
        await tokens.redeem(trip(2), 2)
        assert till.is_old_copy is False
    assert town.balance("trip 2") == 2 * VALUE


async def restore_empty_journal_in_next_quarter(town: Town, *, spent: int, is_pruned: bool) -> None:
    """Sell three tokens, and then replace the till's journal by one from before its first start."""

    async def buy() -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 3)
            if spent:
                await tokens.redeem(trip(1), spent)

    await town.play(buy())
    await be_near_next_epoch(town)
    await town.clock.advance(120)
    if is_pruned:
        town.ledger.pruned |= set(town.ledger.records)
    town.journals["till"] = MemoryJournal()


@pytest.mark.parametrize("is_pruned", [False, True])
async def test_till_from_an_early_backup_accepts_the_tokens_of_earlier_quarters(
    town: Town, *, is_pruned: bool
) -> None:
    await restore_empty_journal_in_next_quarter(town, spent=0, is_pruned=is_pruned)

    async with town.playing(), open_till(town), token_store(town) as (tokens, _):
        await tokens.redeem(trip(2), 3)

    assert town.balance("trip 2") == 3 * VALUE


@pytest.mark.alerts("till-journal-old")
@pytest.mark.parametrize("is_pruned", [False, True])
async def test_till_from_an_early_backup_that_lacks_payouts_alerts_and_cars_keep_their_tokens(
    town: Town, *, is_pruned: bool
) -> None:
    await restore_empty_journal_in_next_quarter(town, spent=1, is_pruned=is_pruned)

    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, _):
        with pytest.raises(RefusedError, match="keep your trip tokens"):
            await tokens.redeem(trip(2), 2)
        assert await tokens.count() == 2
        assert "restore the latest journal" in till._runtime.faults["journal"]
