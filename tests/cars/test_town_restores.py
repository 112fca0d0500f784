"""After a town's restore, nobody pays twice, and no money stays on hold for a finished sale."""

import pytest

from tests.cars.restored_town import Purchase, RestorableTown, TownDay, overpaid
from tests.cars.road import AT_M, HOUR_PRICE, trip
from tests.support.shares import slow_after
from tests.support.town.town import key_of
from tests.visits.virtual_time import HOUR, MINUTE, wait

pytestmark = pytest.mark.heavy


@trip
@pytest.mark.seeds(*slow_after(2, [2, 856026, 0, 856010, 856022, 856025]))
async def test_random_restore_of_a_town_repeats_no_payment_and_leaves_no_hold(road, seed):
    day = TownDay(road, seed)
    await day.play()
    assert day.faults() == [], day.plan


@pytest.mark.parametrize(
    ("second", "lost_us", "is_wrong"),
    [(1, range(0), False), (2, range(0), False), (2, range(10**8), True), (2.1, range(0), True)],
)
def test_judge_notices_a_payment_for_a_lost_or_an_invented_purchase(second, lost_us, is_wrong):
    purchases = [Purchase("anna", "mill", at * 10**8, at * 10**8 + 1, price=1) for at in (0, 2)]
    assert bool(overpaid(purchases, [(3 * 10**8, second)], lost_us=lost_us)) is is_wrong


@trip
@pytest.mark.parametrize("has_sale", [True, False], ids=["ledger alone", "site too"])
async def test_seller_releases_the_hold_of_a_finished_charge_on_a_restored_ledger(road, has_sale):
    town = RestorableTown(road)
    await road.site(outlets=1)
    anna = await town.car("anna")
    anna.at_m = AT_M["mill"]
    backup = await town.back_up([] if has_sale else ["mill"])
    anna.plug(1)
    await wait(3 * MINUTE)
    backup.ledger_size = len(road.town.ledger.records)
    anna.unplug()
    await wait(2 * MINUTE)
    cost = anna.spent

    await town.restore(backup, loses_ledger=True)
    assert anna.spent > cost > 0
    await wait(4 * MINUTE)

    assert anna.spent == 0


@trip
async def test_car_reclaims_a_hold_that_has_expired_on_a_restored_ledger(road):
    town = RestorableTown(road)
    anna = await town.car("anna")
    wallet = anna.agent._car.buyer.runtime.wallet
    async with wallet.turn():
        seller = key_of("mill").public_key
        hold = await wallet.sign_hold(target=seller, amount=5, digest=bytes(32), valid_for_s=60)
        await wallet.submit(hold)
    await wait(2 * MINUTE)
    assert town.open_holds()

    await anna.restart()
    await wait(10)

    assert not town.open_holds()


@trip
@pytest.mark.parametrize("was_parked", [True, False], ids=["earlier stay", "no stay"])
async def test_car_restored_just_before_the_exit_pays_only_for_its_time(road, was_parked):
    async def enter():
        anna.at_m = AT_M["entry"] - 100
        await wait(5)
        await anna.pass_barrier("entry", within_s=120)

    town = RestorableTown(road)
    await road.car_park(has_camera=not was_parked)
    anna = await town.car("anna")
    if was_parked:
        await enter()
        await wait(MINUTE)
    backup = await town.back_up(["anna"])
    if was_parked:
        await anna.pass_barrier("exit")
        await wait(3 * MINUTE)
    await enter()
    await wait(3 * MINUTE)

    await town.restore(backup)
    await anna.pass_barrier("exit", within_s=5 * MINUTE)
    await wait(MINUTE)

    assert 0 < anna.spent < HOUR_PRICE * 10 * MINUTE / HOUR, anna.lines
