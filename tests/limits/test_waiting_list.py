"""The waiting list is bounded, and delays only the cars that are on it."""

import msgspec

from tangleway.basics.limits import WAITING_CARS
from tangleway.negotiation import Cancel, CarDetails
from tangleway.runtime.sessions import waiting_list
from tests.limits.repeating import key, repeated
from tests.limits.strangers import CALL, OUTLETS, charges, lower, street
from tests.support.town.shops import charger
from tests.support.town.town import key_of

QUEUES = msgspec.structs.replace(CALL, car=CarDetails(queues=True))
SITE = charger(outlets=OUTLETS[:1])


async def free_outlet_behind(town, strangers, numbers):
    """Let silent cars join the list of a full site, whose outlet then becomes free."""
    first = await strangers.offered(key_of("ben"), CALL)
    await first.accept()
    for number in numbers:
        assert (await strangers.offered(key(number), QUEUES)).offer is None
    await first.send(Cancel(reason="not now"))
    await town.clock.sleep(0.5)


@repeated(WAITING_CARS, short=20)
async def test_full_waiting_list_does_not_block_a_buyer_that_is_not_on_it(town, monkeypatch, flood):
    lower(monkeypatch, waiting_list, "WAITING_CARS", 10)
    async with street(town, SITE) as (shop, anna, strangers):
        await free_outlet_behind(town, strangers, flood.owners())
        assert len(shop.desk._offers.waiting_list) == min(10, flood.keys)
        assert await charges(anna)


async def test_car_that_has_an_offer_is_not_counted_as_waiting(town):
    async with street(town, SITE) as (shop, _, strangers):
        first = await strangers.offered(key_of("ben"), QUEUES)
        assert (first.offer is not None, shop.desk.queue_length) == (True, 0)

        await first.accept()
        assert (await strangers.offered(key(1), QUEUES)).offer is None
        assert shop.desk.queue_length == 1


async def test_unresponsive_waiting_car_holds_a_free_outlet_only_until_its_turn_expires(town):
    async with street(town, SITE) as (_, _, strangers):
        await free_outlet_behind(town, strangers, [1])
        assert (await strangers.offered(key(2), QUEUES)).offer is None
        await town.clock.sleep(waiting_list.CALL_S + 0.5)
        assert (await strangers.offered(key(2), QUEUES)).offer is not None


async def test_waiting_car_that_never_accepts_its_offers_loses_its_turn(town):
    async with street(town, SITE) as (_, _, strangers):
        await free_outlet_behind(town, strangers, [1, 2])
        offers = []
        for _ in range(12):
            await strangers.offered(key(1), QUEUES)
            offers.append((await strangers.offered(key(2), QUEUES)).offer)
            await town.clock.sleep(1)
    assert offers[0] is None
    assert offers[-1] is not None


async def test_car_already_plugged_in_gets_its_outlet_ahead_of_the_waiting_list(town):
    async with street(town, SITE) as (shop, _, strangers):
        await free_outlet_behind(town, strangers, [1])
        await shop.backend._places.see(shop.backend.site.outlets["a"], has_car=True)
        assert (await strangers.offered(key(2), QUEUES)).offer.terms.place == "a"
