"""A fresh account for each trip: sellers see strangers, and no token is ever left behind."""

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack

import pytest

from ledger_core import ZERO, Kind, Records
from tangleway.buying import TripAccounts, trip_account_group, trip_accounts
from tangleway.buying.trip_accounts import NOTE
from tangleway.runtime import MemoryJournal, Runtime
from tests.support.shares import one_in
from tests.support.town.cars import car
from tests.support.town.shops import open_shop
from tests.support.town.tasks import CHARGE, NAMES, PARK, SHOPS, services
from tests.support.town.town import GRANT, Town, key_of
from tests.support.town.visits import CrashError
from vehicle_agent import Drive, Itinerary
from vehicle_agent.simulated.agent import VehicleAgent

pytestmark = pytest.mark.heavy

DAY: Itinerary = (CHARGE, PARK, Drive(to="far"))
"""Two trips: one up to the drive, one with it."""


async def test_old_trip_accounts_are_found_and_emptied_after_the_journal_is_lost(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car finds them on the ledger when it takes the next number, however old they are."""
    monkeypatch.setattr(trip_accounts, "LATEST_TRIPS", 0)

    async def scenario() -> None:
        mine = car(itinerary=(CHARGE,), fresh_account=True)
        async with open_shop(town, SHOPS[0]) as shop:
            async with town.runtime(mine, "vehicle") as runtime:
                life = asyncio.create_task(VehicleAgent(mine, runtime).run())
                while not town.ledger.ledger.balance(fresh(1)):
                    await town.clock.sleep(0.05)
                life.cancel()
                await asyncio.gather(life, return_exceptions=True)
            town.journals["anna"] = MemoryJournal()
            async with town.runtime(mine, "vehicle") as runtime:
                await VehicleAgent(mine, runtime).run()
            await town.until_idle(shop.desk)

    await town.play(scenario(), limit_s=1_800)
    assert town.ledger.ledger.balance(fresh(1)) == 0
    assert town.balance("anna") + town.balance("mill") == 2 * GRANT


async def test_expired_hold_of_a_trip_account_is_recovered_after_the_journal_is_lost(
    town: Town,
) -> None:
    """The account of that trip is kept in mind until its hold has ended."""
    mine = car(fresh_account=True)

    async def put_on_hold() -> None:
        async with town.runtime(mine, "vehicle") as runtime:
            accounts = await accounts_of(town, runtime)
            await accounts.fund(5_000)
            (wallet,) = accounts.wallets.values()
            async with wallet.turn():
                hold = await wallet.sign_hold(
                    target=key_of("mill").public_key, amount=5_000, digest=ZERO, valid_for_s=600
                )
                await wallet.submit(hold)

    async def begin_and_end() -> None:
        async with town.runtime(mine, "vehicle") as runtime:
            await (await accounts_of(town, runtime)).close()

    await town.play(put_on_hold())
    town.journals["anna"] = MemoryJournal()
    await town.play(begin_and_end())
    assert town.balance("anna") == GRANT - 5_000
    await town.clock.advance(600)
    await town.play(begin_and_end())
    await check_all_is_back(town)
    assert town.balance("anna") == GRANT


async def run(town: Town, itinerary: Itinerary = DAY) -> None:
    """Let a car live its itinerary, each trip on an account of its own."""
    async with AsyncExitStack() as stack:
        shops = [await stack.enter_async_context(open_shop(town, each)) for each in SHOPS]
        mine = car(itinerary=itinerary, fresh_account=True, again=True)
        async with town.runtime(mine, "vehicle") as runtime:
            await VehicleAgent(mine, runtime).run()
        for shop in shops:
            await town.until_idle(shop.desk)


def fresh(number: int) -> bytes:
    """Return the account of one of the car's trips."""
    return trip_account_group(key_of("anna")).fresh_account(number).public_key


async def check_all_is_back(town: Town) -> None:
    """Check that no account of a trip holds anything, and that all books agree."""
    await town.check_books(*NAMES)
    assert [town.ledger.ledger.balance(fresh(number)) for number in range(1, 9)] == [0] * 8
    assert await town.journals["anna"].notes(NOTE) == {}


async def test_sellers_see_a_fresh_account_per_trip_and_the_remainder_is_returned(
    town: Town,
) -> None:
    await town.play(run(town), limit_s=1_800)
    assert await services(town) == [
        ("charge", "settled"), ("park", "settled"), ("toll", "settled")
    ]  # fmt: skip
    seen = {
        name: {entry.partner for entry in await town.entries(name) if entry.agreed}
        for name in ("mill", "square", "gate")
    }
    assert seen == {"mill": {fresh(1).hex()}, "square": {fresh(1).hex()}, "gate": {fresh(2).hex()}}
    assert town.balance("anna") < GRANT
    await check_all_is_back(town)


async def test_trip_account_is_never_reused_across_restarts_or_a_lost_journal(town: Town) -> None:
    await town.play(run(town, (CHARGE,)), limit_s=1_800)
    await town.play(run(town, (CHARGE,)), limit_s=1_800)
    town.journals["anna"] = MemoryJournal()
    await town.play(run(town, (CHARGE,)), limit_s=1_800)
    seen = [entry.partner for entry in await town.entries("mill") if entry.agreed]
    assert seen == [fresh(number).hex() for number in (1, 2, 3)]


@pytest.mark.parametrize("by_command", [True, False])
async def test_refund_to_a_finished_trips_account_is_moved_to_the_main_account(
    town: Town, *, by_command: bool
) -> None:
    await town.play(run(town, (CHARGE,)), limit_s=1_800)
    before, deadline_us = town.balance("anna"), town.clock.now_us() + 600_000_000

    async with town.playing(), town.runtime(car(fresh_account=True), "vehicle") as runtime:
        seller = runtime.wallet_of(key_of("mill"))
        await seller.pay(fresh(1), 70, digest=bytes([1] * 32), deadline_us=deadline_us)
        accounts = TripAccounts(runtime)
        if by_command:
            assert await accounts.cash_in() == before + 70
        else:
            await accounts.load()
            await accounts.close()

    assert town.balance("anna") == before + 70
    assert await town.journals["anna"].notes(NOTE) == {}


def crash_at(town: Town, count: int, *, after: bool) -> Callable[[], bool]:
    """Let the car die at its `count`th note or submission, before or after that was done.

    Returns:
        Whether it has come to that.
    """
    journal = town.journals["anna"] = MemoryJournal()
    note, submit = journal.note, town.ledger.submit
    seen = 0

    def is_now() -> bool:
        nonlocal seen
        seen += 1
        return seen == count

    async def noting(name: str, value: bytes | None) -> None:
        dies = name.startswith("trip_account") and is_now()
        if not dies or after:
            await note(name, value)
        if dies:
            raise CrashError

    mine = {key_of("anna").public_key, *(fresh(number) for number in range(1, 9))}

    async def submitting(records: Records) -> object:
        record = records[0]  # What the car has signed and a seller submits is no step of the car.
        is_own = record["kind"] == Kind.HOLD or record["target"].tobytes() in mine
        dies = record["issuer"].tobytes() in mine and is_own and is_now()
        if dies and not after:
            raise CrashError
        answers = await submit(records)
        if dies:
            raise CrashError
        return answers

    journal.note = noting  # type: ignore[method-assign]
    town.ledger.submit = submitting  # type: ignore[method-assign,assignment]
    return lambda: seen >= count


@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.parametrize("count", one_in(4, range(1, 16)))
async def test_crash_at_any_step_loses_no_money(town: Town, count: int, *, after: bool) -> None:
    """The next start returns all money to the main account."""
    has_come = crash_at(town, count, after=after)
    try:
        await town.play(run(town), limit_s=1_800)
    except CrashError:
        assert has_come()
    await town.play(run(town, ()), limit_s=30_000)
    await check_all_is_back(town)


async def accounts_of(town: Town, runtime: Runtime) -> TripAccounts:
    """Return the accounts of a car that has begun a trip."""
    accounts = TripAccounts(runtime)
    await accounts.load()
    await accounts.begin()
    return accounts


async def test_funding_transfer_with_a_lost_answer_is_recovered_at_the_next_start(
    town: Town,
) -> None:
    mine = car(fresh_account=True)

    async def first() -> None:
        async with town.runtime(mine, "vehicle") as runtime:
            accounts = await accounts_of(town, runtime)
            town.ledger.lost_transfer = 10**6
            funding = asyncio.create_task(accounts.fund(5_000))
            await town.clock.sleep(1)
            funding.cancel()
            await asyncio.gather(funding, return_exceptions=True)

    await town.play(first())
    assert town.ledger.ledger.balance(fresh(1)) == 5_000
    town.ledger.offline = 0
    await town.play(run(town, ()))
    assert town.balance("anna") == GRANT
    await check_all_is_back(town)


async def test_trip_account_is_topped_up_only_by_the_shortfall(town: Town) -> None:
    """The main account's balance is the limit."""
    mine = car(fresh_account=True)

    async with town.playing(), town.runtime(mine, "vehicle") as runtime:
        accounts = await accounts_of(town, runtime)
        assert await accounts.fund(5_000) == 5_000
        assert await accounts.fund(3_000) == 5_000
        assert await accounts.fund(7_000) == 7_000
        assert await accounts.balance() == GRANT
        assert await accounts.fund(10 * GRANT) == GRANT
        await accounts.close()

    assert town.ledger.kinds() == [Kind.TRANSFER] * 4
    await check_all_is_back(town)


async def test_offline_node_does_not_block_shutdown_and_funds_return_at_the_next_start(
    town: Town,
) -> None:
    mine = car(fresh_account=True)

    async with town.playing(limit_s=10_000, step_s=5), town.runtime(mine, "vehicle") as runtime:
        accounts = await accounts_of(town, runtime)
        await accounts.fund(5_000)
        town.ledger.offline = 10**9
        await accounts.close()
        assert list(accounts.wallets) == [fresh(1)]

    town.ledger.offline = 0
    await town.play(run(town, ()))
    await check_all_is_back(town)
