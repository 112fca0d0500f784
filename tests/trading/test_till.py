"""Tokens that bear no name: each is paid out once, and none is lost, wherever somebody crashes."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

import msgspec
import pytest

from ledger_core import InputError, Kind, UnavailableError
from tangleway.buying import TripAccounts, trip_account_group
from tangleway.extras.till.key_epochs import change_for
from tangleway.extras.till.reserves import till_reserves
from tangleway.extras.till.till import TILL_ROLE, TillAgent
from tangleway.extras.till.token_store import HELD_NOTE, TokenStore
from tangleway.runtime import MemoryJournal
from tests.support.patience import beside
from tests.support.town.cars import car
from tests.support.town.shops import open_shop
from tests.support.town.tasks import CHARGE, PARK, SHOPS
from tests.support.town.till import (
    TILL,
    VALUE,
    CrashError,
    check_all_is_there,
    die_at,
    live_again,
    open_till,
    token_store,
    trip,
    worth_of_tokens,
)
from tests.support.town.town import GRANT, Town, key_of
from vehicle_agent import Drive
from vehicle_agent.simulated.agent import VehicleAgent


async def test_car_buys_anonymous_ecash_and_redeems_part_of_it_to_a_one_time_account(
    town: Town,
) -> None:
    async with town.playing(), open_till(town) as till, token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 10)
        assert (await tokens.count(), till.sold) == (10, 10)
        await tokens.redeem(trip(1), 4)
        assert (await tokens.count(), till.redeemed) == (6, 4)

    assert town.balance("anna") == GRANT - 10 * VALUE
    assert town.balance("till") == 6 * VALUE
    assert town.balance("trip 1") == 4 * VALUE


async def test_ledger_shows_whether_the_tills_reserves_cover_its_outstanding_tokens(
    town: Town,
) -> None:
    """It also shows an owner who spends the reserves."""
    async with town.playing():
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 10)
            await tokens.redeem(trip(1), 4)
        till = key_of("till")
        honest = await till_reserves(town.ledger, till.public_key)
        until_us = town.clock.now_us() + 10_000_000
        await anna.wallet_of(till).pay(trip(2), VALUE, digest=bytes(32), deadline_us=until_us)
        spent = await till_reserves(town.ledger, till.public_key)

    assert (honest.out, honest.is_enough) == (6 * VALUE, True)
    assert (spent.out, spent.spent, spent.is_enough) == (6 * VALUE, VALUE, False)


async def test_ecash_token_redeemed_twice_is_paid_out_only_once(town: Town) -> None:
    """A second redemption for another account pays nothing, and the car drops the token."""
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 1)
        kept = await anna.journal.notes(HELD_NOTE)
        await tokens.redeem(trip(1), 1)
        await anna.journal.note_all(kept)
        again = TokenStore(anna, "till")
        await again.redeem(trip(2), 1)
        assert await again.count() == 0

    assert (town.balance("trip 1"), town.balance("trip 2")) == (VALUE, 0)


@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.parametrize("who", ["anna", "till"])
async def test_no_money_is_lost_if_car_or_till_crashes_at_any_step(
    who: str, town: Town, *, after: bool
) -> None:
    for count in range(1, 40):
        die_at(town, who, count, after=after)
        try:
            await town.play(_live_a_day(town, f"trip {count}"), limit_s=90)
        except CrashError:
            pass
        except UnavailableError:
            assert who == "till"
        else:
            break
        live_again(town, who)
        await town.play(_finish(town))
        await check_all_is_there(town, count)
    else:
        pytest.fail("it never came to its end")
    assert count > 2
    live_again(town, who)
    await check_all_is_there(town, count)


async def test_token_purchase_that_expires_while_the_till_is_offline_costs_nothing(
    town: Town,
) -> None:

    async def ask_nobody() -> None:
        async with token_store(town) as (tokens, anna):
            async with open_till(town):
                await tokens.value()
            with pytest.raises(UnavailableError):
                await tokens.buy(anna.wallet, 3)

    await town.play(ask_nobody())
    await town.clock.advance(400)
    await town.play(_finish(town))
    assert town.balance("anna") == GRANT
    await town.play(_live_a_day(town, "trip 1"))
    await check_all_is_there(town, 1)


@asynccontextmanager
async def impostor(town: Town) -> AsyncIterator[None]:
    """Run eve's till, which has taken the name of the other one."""
    opening = town.runtime(TILL, TILL_ROLE, journal=MemoryJournal(), key_pair=key_of("eve"))
    async with opening as runtime, beside(TillAgent(TILL, runtime).run()):
        yield


async def test_car_ignores_an_impostor_that_uses_the_name_of_its_known_till(town: Town) -> None:
    async with town.playing():
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 2)
        async with impostor(town), token_store(town) as (tokens, anna):
            with pytest.raises(UnavailableError, match="till 'till' is offline"):
                await tokens.buy(anna.wallet, 2)
            assert await tokens.worth() == 2 * VALUE
        async with impostor(town), open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 2)

    assert town.balance("till") == 4 * VALUE
    assert town.balance("eve") == GRANT


async def test_till_pinned_by_its_public_key_is_used_only_if_the_key_matches(town: Town) -> None:
    async with town.playing(), open_till(town), town.runtime(car("anna"), "vehicle") as runtime:
        stranger = TokenStore(runtime, "till", till_key="ab" * 32)
        with pytest.raises(UnavailableError, match="no till 'till' is online"):
            await stranger.value()
        named = TokenStore(runtime, "till", till_key=key_of("till").public_key.hex())
        assert await named.value() == VALUE


async def test_switching_tills_is_refused_while_the_car_holds_tokens_of_the_old_one(
    town: Town,
) -> None:
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 2)
        with pytest.raises(InputError, match=r"has 2 trip tokens of till 'till', worth 0\.002"):
            await TokenStore(anna, "other").value()
        await tokens.redeem(trip(1), 2)
        with pytest.raises(UnavailableError, match="no till 'other' is online"):
            await TokenStore(anna, "other").value()


async def test_car_cannot_switch_ecash_issuers_while_it_holds_small_change_of_the_old_one(
    town: Town,
) -> None:
    """It is less than one token. Once it is money again, the car may change its till."""
    await town.grant("trip", VALUE // 2)
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        assert await tokens.take_back(anna.wallet_of(key_of("trip"))) == 0
        with pytest.raises(InputError, match=r"and change of till 'till', worth 0\.0005"):
            await TripAccounts(anna, till="other").load()

        assert await TripAccounts(anna, till="till").cash_in() == GRANT + VALUE // 2
        with pytest.raises(UnavailableError, match="no till 'other' is online"):
            await TokenStore(anna, "other").value()


async def test_car_does_not_fall_back_to_its_old_till_if_the_new_one_is_offline(town: Town) -> None:
    """Its new till is offline, also at the second attempt."""
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await tokens.value()
        moved = TokenStore(anna, "other")
        for _ in range(2):
            with pytest.raises(UnavailableError, match="no till 'other' is online"):
                await moved.buy(anna.wallet, 2)

    assert town.balance("anna") == GRANT


async def test_cashing_in_returns_all_ecash_and_one_time_account_balances_to_the_main_account(
    town: Town,
) -> None:
    async with town.playing(), open_till(town), town.runtime(car("anna"), "vehicle") as runtime:
        accounts = TripAccounts(runtime, till="till")
        await accounts.load()
        await accounts.begin()
        await accounts.fund(10 * VALUE)
        assert town.balance("till") > 0
        again = TripAccounts(runtime, till="till")
        assert await again.cash_in() == GRANT
        assert await again.cash_in() == GRANT

    assert (town.balance("anna"), town.balance("till")) == (GRANT, 0)


@pytest.mark.parametrize("is_lost", [False, True], ids=["old", "lost"])
async def test_car_with_an_outdated_or_lost_journal_buys_fresh_tokens_not_spent_ones(
    town: Town, *, is_lost: bool
) -> None:
    """It pays for none that it has spent before, though its journal begins at old numbers."""

    async def trip_of(number: int) -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 5)
            await tokens.redeem(trip(number), 5)

    backup = MemoryJournal()
    if not is_lost:
        async with open_till(town), token_store(town) as (tokens, _):
            await town.play(tokens.value())
        await backup.note_all(await town.journals["anna"].notes(""))
    await town.play(trip_of(1))
    town.journals["anna"] = backup
    await town.play(trip_of(2))
    assert (town.balance("trip 1"), town.balance("trip 2")) == (5 * VALUE, 5 * VALUE)


async def test_two_cars_with_the_same_key_get_distinct_tokens(town: Town) -> None:
    """Each gets what it has paid for, though both begin at the same number."""

    async def run(name: str, account: int) -> None:
        opening = town.runtime(car(name), "vehicle", key_pair=key_of("anna"))
        async with opening as anna:
            tokens = TokenStore(anna, "till")
            await tokens.buy(anna.wallet, 3)
            await tokens.redeem(trip(account), 3)

    async with town.playing(), open_till(town):
        await run("anna", 1)
        await run("anna's twin", 2)

    assert (town.balance("trip 1"), town.balance("trip 2")) == (3 * VALUE, 3 * VALUE)


async def test_whole_balance_of_a_one_time_account_can_be_converted_back_into_ecash(
    town: Town,
) -> None:
    """The balance is a little below the most that one payment can buy."""
    await town.grant("trip", 190 * VALUE)

    async def empty() -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            assert await tokens.take_back(anna.wallet_of(key_of("trip"))) == 0

    await town.play(empty())
    assert town.balance("trip") == 0


async def test_till_refuses_to_start_with_a_changed_token_value(town: Town) -> None:

    async def begin(value: int) -> None:
        settings = msgspec.structs.replace(TILL, value=value)
        async with town.runtime(settings, TILL_ROLE) as runtime:
            running = asyncio.create_task(TillAgent(settings, runtime).run())
            await town.clock.sleep(1)
            running.cancel()
            await running

    with pytest.raises(asyncio.CancelledError):
        await town.play(begin(VALUE))
    with pytest.raises(InputError, match="change the setting `value` back"):
        await town.play(begin(2 * VALUE))


async def _live_a_day(town: Town, name: str) -> None:
    """Buy tokens, pay a trip with some, and take back what is left of them."""
    async with open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 3)
        await tokens.redeem(key_of(name).public_key, 2)
        account = anna.wallet_of(key_of(name))
        until_us = town.clock.now_us() + 10_000_000
        await account.pay(key_of("shop").public_key, 333, digest=bytes(32), deadline_us=until_us)
        await tokens.take_back(account)


async def _finish(town: Town) -> None:
    async with open_till(town), token_store(town) as (tokens, _):
        await tokens.finish()


def paid_by(town: Town) -> dict[str, set[str]]:
    """Return who has paid whom on the ledger, by account."""
    pairs: dict[str, set[str]] = {}
    for each in town.ledger.records.values():
        record = each.record
        if int(record["kind"]) in {Kind.TRANSFER, Kind.HOLD}:
            pairs.setdefault(record["issuer"].tobytes().hex(), set()).add(
                record["target"].tobytes().hex()
            )
    return pairs


async def test_ledger_shows_no_direct_payment_between_a_cars_main_and_one_time_accounts(
    town: Town,
) -> None:
    """A car lives its day: its own account pays the till alone, and the till pays its trips."""
    mine = car("anna", itinerary=(CHARGE, PARK, Drive(to="far")), fresh_account=True, till="till")

    async def day() -> None:
        async with AsyncExitStack() as stack:
            await stack.enter_async_context(open_till(town))
            shops = [await stack.enter_async_context(open_shop(town, each)) for each in SHOPS]
            async with town.runtime(mine, "vehicle") as runtime:
                assert await VehicleAgent(mine, runtime).run() is None
            for shop in shops:
                await town.until_idle(shop.desk)

    async def cash_in() -> None:
        async with open_till(town), town.runtime(mine, "vehicle") as runtime:
            await TripAccounts(runtime, till="till").cash_in()

    await town.play(day(), limit_s=3_600)
    anna, till = (key_of(name).public_key.hex() for name in ("anna", "till"))
    trips = [
        trip_account_group(key_of("anna")).fresh_account(number).public_key for number in (1, 2)
    ]
    pays = paid_by(town)
    assert pays[anna] == {till}
    assert {each.hex() for each in trips} <= pays[till]
    assert anna not in pays[till]
    sold = sum(town.balance(shop.name) - GRANT for shop in SHOPS)
    assert sold > 0
    assert town.balance("till") == await worth_of_tokens(town)
    await town.play(cash_in())
    left = sum(town.ledger.ledger.balance(each) for each in trips)
    assert left < len(trips) * VALUE // change_for(VALUE)
    assert (town.balance("anna") + left + sold, town.balance("till")) == (GRANT, 0)
