"""A real car at toll gates while node and broker are down."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN, RefusedError, UnavailableError
from parking_agent import TollPricing
from parking_agent.gates.uncollected_tolls import UncollectedTolls
from tangleway.runtime import Wallet
from tests.cars.road import MONEY, TOLL, trip
from tests.cars.toll_road import OFFLINE, TollSeller, backup_of, outage, restore
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import key_of
from tests.visits.virtual_time import MINUTE, wait


async def offline_gate(road, name="bridge", *, within_s=86_400, **settings):
    limits = replace(OFFLINE, within_s=within_s)
    seller = TollSeller(road, name, offline=limits, listen=f"tcp://{name}:7410", **settings)
    return await seller.start()


async def known_car(road, *gates, **settings):
    car = await road.car(**({"plate": ""} | settings))
    await pay(car, *gates)
    return car


async def pay(car, *gates):
    for gate in gates:
        assert (await car.agent.toll(gate)).paid == TOLL


async def pay_from_second_device(road, amount):
    wallet = Wallet(key_of("anna"), road.town.ledger, clock=road.clock, network_number=NETWORK)
    shop, until_us = key_of("shop").public_key, road.clock.now_us() + 10**7
    await wallet.pay(shop, int(amount * TOKEN), digest=bytes(32), deadline_us=until_us)


@pytest.mark.heavy
@trip
async def test_two_offline_gates_open_for_a_known_car_and_later_collect_out_of_order(road):
    bridge, _ = await offline_gate(road), await offline_gate(road, "tunnel")
    car, stranger = (
        await known_car(road, "bridge", "bridge", "tunnel"),
        await road.car("ben", plate=""),
    )
    await wait(1)
    async with outage(road.town):
        await pay(car, "bridge", "tunnel")
        await bridge.stop()
        await bridge.start()
        await car.restart()
        await pay(car, "bridge")
        for each in (car, stranger):
            with pytest.raises(RefusedError, match="only what it has paid here"):
                await each.agent.toll("bridge")
        restarting, bridge.link.is_cut = road.beside(car.restart(after_s=2 * MINUTE)), True
        await wait(1)

    await wait(30)
    bridge.link.is_cut = False
    await wait(30)
    assert (road.earned("bridge"), road.earned("tunnel")) == (4 * TOLL, 2 * TOLL)
    await restarting
    await pay(car, "tunnel")
    assert (car.spent, stranger.spent) == (7 * TOLL, 0)


@pytest.mark.heavy
@trip
async def test_offline_tolls_of_a_nearly_empty_card_are_each_paid_once_after_a_top_up(road):
    await offline_gate(road, gate=road._barrier("bridge", True))
    car = await road.car()
    await pay_from_second_device(road, MONEY - 2 * TOLL - 1)

    async def go_round(times):
        for _ in range(times):
            await car.pass_barrier("bridge")
            await car.drive_to(0)

    await go_round(2)
    async with outage(road.town):
        await car.restart()
        await go_round(2)
    await wait(40)
    await road.town.grant("anna", 20 * TOKEN)
    await wait(25)
    await go_round(1)
    await wait(30)
    assert (road.earned("bridge"), road.lanes["bridge"].openings) == (5 * TOLL, 5)


@pytest.mark.heavy
@trip
async def test_offline_tolls_not_collected_in_time_are_added_to_the_next_despite_the_price_limit(
    road,
):
    await offline_gate(road, within_s=30)
    car = await known_car(road, "bridge", "bridge", purse={"toll_max": "3"})
    async with outage(road.town):
        await pay(car, "bridge", "bridge")
        await wait(3 * MINUTE)
    await wait(30)
    await car.restart()
    assert (await car.agent.toll("bridge")).paid == 3 * TOLL
    async with outage(road.town):
        await pay(car, "bridge")
    await wait(30)
    assert car.spent == 6 * TOLL


@pytest.mark.heavy
@trip
async def test_offline_toll_whose_sequence_number_another_device_used_is_paid_once(road):
    await offline_gate(road)
    car = await known_car(road, "bridge", "bridge")
    await pay_from_second_device(road, 1)
    async with outage(road.town):
        await pay(car, "bridge", "bridge")
    await wait(30)
    assert (await car.agent.toll("bridge")).paid == 2 * TOLL
    await pay(car, "bridge")
    assert road.earned("bridge") == 6 * TOLL


@pytest.mark.heavy
@trip
async def test_offline_toll_is_paid_once_although_the_ledger_lost_and_regained_earlier_payments(
    road,
):
    await offline_gate(road)
    car, ledger = await known_car(road, "bridge"), road.town.ledger
    kept = len(ledger.records)
    await road.town.grant("ben")
    await pay(car, "bridge")
    lost = [each.record for each in ledger.records.values()][kept:]
    async with outage(road.town):
        await pay(car, "bridge")
        ledger.lose(kept)
    await wait(20)
    for record in lost:  # as the node's clients do
        await ledger.submit(record.reshape(1))
    await car.restart()
    await wait(20)
    await pay(car, "bridge")
    assert car.spent == 4 * TOLL


@pytest.mark.heavy
@trip
async def test_offline_toll_is_refused_above_the_spending_limit_and_at_online_only_gates(road):
    await offline_gate(road)
    await TollSeller(road, "tunnel").start()
    car = await known_car(road, "bridge", "bridge", "tunnel", purse={"daily_spend_max": "11"})
    async with outage(road.town, of_broker=False):
        with pytest.raises(UnavailableError, match="node is offline"):
            await car.agent.toll("tunnel")
        await pay(car, "bridge")
        with pytest.raises(RefusedError, match="limits"):
            await car.agent.toll("bridge")


async def uncollected(road):
    tolls = (await UncollectedTolls.load(road.town.journals["bridge"])).for_staff()
    return [(each["state"], each["amount"] / TOKEN) for each in tolls]


@trip
async def test_gate_refuses_a_first_time_car_before_it_signs_a_payment_if_the_node_is_silent(road):
    bridge, _ = await offline_gate(road), await offline_gate(road, "tunnel")
    car = await known_car(road, "tunnel")
    bridge.link.notices = False
    async with outage(road.town):
        with pytest.raises(RefusedError, match="node is offline"):
            await car.agent.toll("bridge")
        assert await uncollected(road) == []
    await wait(5)
    await pay(car, "bridge")
    assert road.earned("bridge") == TOLL


@pytest.mark.heavy
@trip
async def test_gate_trusts_only_returning_cars_while_the_node_answers_but_accepts_no_payments(road):
    await offline_gate(road)
    car, stranger = await known_car(road, "bridge", "bridge"), await road.car("ben", plate="")
    with patch.object(road.town.ledger, "submit", side_effect=UnavailableError("disk full")):
        await pay(car, "bridge", "bridge")
        with pytest.raises(RefusedError, match="node is offline"):
            await stranger.agent.toll("bridge")
        assert await uncollected(road) == [("trusted", TOLL)] * 2
    await wait(5)
    await pay(stranger, "bridge")
    assert (car.spent, stranger.spent, await uncollected(road)) == (4 * TOLL, TOLL, [])


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(("is_accepted", "restarts"), [(False, False), (True, False), (True, True)])
async def test_a_refused_toll_never_opens_the_gate_and_costs_nothing(road, is_accepted, restarts):
    bridge = await offline_gate(road, gate=road._barrier("bridge", False, has_sensor=False))
    car, link = await known_car(road), bridge.link
    link.notices, link.is_cut, link.loses_only_answers = False, True, is_accepted
    with pytest.raises(UnavailableError, match="call the staff"):
        await car.agent.toll("bridge")
    assert await uncollected(road) == [("refused", TOLL)]
    if restarts:
        await restore(bridge, backup_of(road, "bridge"))
        await car.restart()
        with pytest.raises(UnavailableError, match="not refunded yet"):
            await car.agent.toll("bridge")

    await wait(5)
    link.is_cut = False
    await wait(10)
    assert (car.spent, road.lanes["bridge"].openings, await uncollected(road)) == (0, 0, [])
    assert not any(line.startswith("Paid") for line in car.lines)
    await pay(car, "bridge")
    assert (car.spent, road.lanes["bridge"].openings) == (TOLL, 1)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("crashes", [False, True])
async def test_online_only_gate_refunds_a_toll_that_is_confirmed_too_late(road, crashes):
    bridge = await TollSeller(road, "bridge", gate=road._barrier("bridge", False)).start()
    car = await known_car(road)
    bridge.link.is_cut = bridge.link.loses_only_answers = True
    paying = road.beside(car.agent.toll("bridge"))
    await car.until(lambda: car.spent)
    paying.cancel()
    await (restore(bridge, backup_of(road, "bridge"), after_s=70) if crashes else wait(40))
    bridge.link.is_cut = False
    await wait(10)
    assert (car.spent, road.lanes["bridge"].openings) == (0, 0)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("copied", ["trusted", "owed"])
@pytest.mark.parametrize("is_repaid", [True, False])
async def test_gate_restored_from_a_backup_collects_an_unpaid_toll_only_once(
    road, copied, is_repaid
):
    bridge = await offline_gate(road)
    car = await known_car(road, "bridge")
    await pay_from_second_device(road, 1)
    async with outage(road.town):
        await pay(car, "bridge")
        backups = {"trusted": backup_of(road, "bridge")}
    await wait(5)
    backups["owed"] = backup_of(road, "bridge")
    assert await uncollected(road) == [("owed", TOLL)]
    if is_repaid:
        await car.agent.toll("bridge")

    await restore(bridge, backups[copied])
    await car.agent.toll("bridge")
    assert (road.earned("bridge"), await uncollected(road)) == ((3 + is_repaid) * TOLL, [])


@trip
async def test_api_call_to_pay_a_gate_whose_toll_is_zero_reports_a_free_crossing(road):
    await TollSeller(road, "bridge", pricing=TollPricing(classes={"car": 0})).start()
    car = await known_car(road)
    for call in (car.agent.toll, car.agent.buy):
        bought = await call("bridge")
        assert (bought.paid, bought.reason) == (0, "the crossing is free")
