"""Nobody keeps places free with keys alone; who can pay, and a newcomer, is served."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from itertools import count

import msgspec

from charger_agent import OutletSettings
from tangleway.negotiation import Service, State
from tangleway.runtime.places.places import (
    NEWCOMER_WAIT_S,
    NEWCOMERS_MAX,
    ReservationBook,
    UnfundedBuyer,
)
from tests.support.dialogues.cast import TERMS
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town

OUTLETS = tuple(OutletSettings(name=f"bay {number}") for number in range(1, 5))


async def accepted(stack, town, name):
    """Return whether a site keeps a place for a buyer of this name, and the session."""
    buyer = await stack.enter_async_context(shopper(town, name))
    (session,) = (await buyer.offers(Service.CHARGE, CHARGE)).values()
    return await session.accept(), session


def play(script):
    """Return a test that plays a scenario at a site of four outlets."""

    async def test():
        town = await Town.of("anna", "bert", "mill")

        async def with_shop():
            async with AsyncExitStack() as stack:
                shop = await stack.enter_async_context(open_shop(town, charger(outlets=OUTLETS)))
                await script(stack, town, shop)

        await town.play(with_shop())

    return test


def reserved(shop):
    """Return how many places of a site are kept."""
    states = [each.state for each in shop.backend.site.outlets.values()]
    return states.count("reserved")


async def _strangers(stack, town, shop):
    for number in range(6):
        assert (await accepted(stack, town, f"stranger-{number}"))[0]
    assert reserved(shop) == 0
    assert [(await accepted(stack, town, name))[0] for name in ("anna", "bert")] == [True, True]
    assert reserved(shop) == 2
    await town.clock.sleep_story(NEWCOMER_WAIT_S + 60)
    assert (reserved(shop), len(shop.desk._open)) == (2, 2)


async def _flood(stack, town, shop):
    async def ever_new_keys():
        for number in count():
            await accepted(stack, town, f"stranger-{number}")
            await town.clock.sleep_story(10)

    flood = asyncio.create_task(ever_new_keys())
    is_kept, session = await accepted(stack, town, "newcomer")
    assert is_kept
    await town.clock.sleep_story(60)
    await town.grant("newcomer")
    await town.clock.sleep_story(NEWCOMER_WAIT_S)
    assert reserved(shop) == 1
    assert await session.begin(11_000)
    assert (await session.result()).state is State.SETTLED
    flood.cancel()


async def _newcomer(stack, town, shop):
    is_kept, session = await accepted(stack, town, "newcomer")
    assert is_kept
    others = [await accepted(stack, town, name) for name in ("anna", "bert")]
    assert session.terms.place not in {each.terms.place for _, each in others}
    await town.grant("newcomer")
    assert await session.begin(11_000)  # sooner than anybody has looked for its money
    assert (await session.result()).state is State.SETTLED


async def _false_start(stack, town, shop):
    _, session = await accepted(stack, town, "stranger")
    async with (wallet := session._runtime.wallet).turn():
        unsent = await wallet.sign_hold(
            target=session.terms.seller, amount=1, digest=bytes(32), valid_for_s=60
        )
    session._save_signed_hold(unsent)
    session._dialogue.held()
    assert await session.do(partial(session._dialogue.start, 11_000))
    shown = set()
    while not session.memory.ended:
        shown |= {each.state for each in shop.backend.site.outlets.values()}
        await town.clock.sleep(0.5)
    assert shown == {"free"}
    assert "does not have this hold" in session.memory.reason


async def _greedy(stack, town, shop):
    buyer = await stack.enter_async_context(shopper(town, "poor"))
    await town.grant("poor", 3_000)  # enough for one charge
    for _ in range(4):
        (session,) = (await buyer.offers(Service.CHARGE, CHARGE)).values()
        assert await session.accept()
    assert reserved(shop) == 1


test_keys_without_money_keep_nothing = play(_strangers)
test_a_flood_of_new_keys_keeps_no_newcomer_out = play(_flood)
test_a_newcomer_whose_money_comes_is_served = play(_newcomer)
test_nobody_comes_with_a_hold_that_is_not_there = play(_false_start)
test_one_balance_backs_one_place = play(_greedy)


async def test_reservation_of_a_buyer_without_money_keeps_its_short_expiry_after_a_restart():
    town = await Town.of("anna")

    async with town.playing(), AsyncExitStack() as stack:
        async with open_shop(town, charger(outlets=OUTLETS)):
            for name in ("anna", "stranger"):
                assert (await accepted(stack, town, name))[0]
        async with open_shop(town, charger(outlets=OUTLETS)) as shop:
            await town.clock.sleep_story(NEWCOMER_WAIT_S + 60)
            assert reserved(shop) == 1


async def test_excess_reservations_without_money_are_dropped_from_the_connection_with_the_most():
    """A lone buyer keeps its reservation while another connection brings many keys."""
    town, given_up = Town(), []
    offer = TERMS
    promises = ReservationBook(town.ledger, town.clock)
    for number in range(2 * NEWCOMERS_MAX):
        peer = b"alone" if number == 0 else b"crowd"
        terms = msgspec.structs.replace(offer, dialogue=number.to_bytes(16, "big"))
        newcomer = UnfundedBuyer(peer, partial(given_up.append, number))
        assert not await promises.reserve(terms, newcomer)
    assert given_up == list(range(1, NEWCOMERS_MAX + 1))
    assert promises.is_newcomer(bytes(16))
