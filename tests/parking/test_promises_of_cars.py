"""A car park never answers that nothing is due while a promise is open: the buyer would drop it."""

import pytest

from parking_agent.passes.barrier import DRIVE_OFF_S
from tangleway.negotiation import PAID_LATER, UNKNOWN_STAY, WAY_IS_FREE, Needs
from tangleway.negotiation.messages import PAY_LATER
from tests.parking import bench
from tests.parking.real_cars import LEFT, PASS_S, Car, RealPark, Start, debtor, fee, unknown_exit
from tests.support.parking.loop_gate import LOOP_GATE, RELAY_GATE

PROMISE = Needs(time_s=60, place=PAID_LATER)


async def test_promised_payment_is_still_due_while_the_car_is_under_the_exit_barrier(
    start: Start,
) -> None:
    park = await start("relay")
    car, park.is_node_online = await debtor(park, owes_s=600), False
    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    assert fee(await park.ask(car, Needs())) == park.backend.status["promised"] > 600


@pytest.mark.parametrize("is_node_back", [True, False])
async def test_promised_payment_does_not_grow_while_the_car_waits_at_a_broken_exit(
    start: Start, *, is_node_back: bool
) -> None:
    park = await start("relay")
    car, park.is_node_online = await debtor(park, owes_s=600), False
    park.exit.is_broken = True
    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    due = car.paid + park.backend.status["promised"]
    await park.wait(2 * PASS_S)

    park.exit.is_broken, park.is_node_online = False, is_node_back
    await park.pay_to_leave(car)
    await park.wait(DRIVE_OFF_S)
    assert (car.is_inside, car.paid + park.backend.status["promised"]) == (False, due)


async def test_exit_reopens_without_a_session_id_for_a_car_that_promised_to_pay_but_missed_it(
    start: Start,
) -> None:
    park = await start("relay")
    car, park.is_node_online = await debtor(park, owes_s=60), False
    await park.pay_to_leave(car)
    await park.wait(DRIVE_OFF_S)
    await park.pay(car, await park.ask(car, Needs(), stay=b""))
    assert park.exit.is_open


async def test_car_without_a_session_id_can_make_its_promised_payment(start: Start) -> None:
    """It has left with a `leave` step."""
    park = await start("relay")
    car, park.is_node_online = await debtor(park, owes_s=600), False
    await park.drive_to_exit(car)
    await park.pay(car, await park.ask(car, Needs(), stay=b""))
    await park.wait(2 * DRIVE_OFF_S)
    park.is_node_online = True
    await park.pay(car, await park.ask(car, Needs(), stay=b""))
    assert (car.paid > 600, park.backend.status["promised"]) == (True, 0)


async def test_car_that_promised_to_pay_still_gets_out_if_another_car_took_its_exit_opening(
    start: Start,
) -> None:
    park = await start("relay")
    second, first = await debtor(park, owes_s=60), await park.enter("first")
    await park.drive_to_exit(first)
    park.is_node_online = False
    await park.pay_to_leave(second)
    await park.drive_to_exit(second, waits_s=2 * DRIVE_OFF_S)
    await park.pay(second, await park.ask(second, Needs(), stay=b""))
    await park.wait(DRIVE_OFF_S)
    assert not second.is_inside


async def test_driver_without_a_session_id_gets_the_same_price_when_asking_twice(
    start: Start,
) -> None:
    """`tangleway buy --left` asks twice."""
    park = await start("relay")
    car = await debtor(park, owes_s=600)
    await unknown_exit(park)
    price = fee(await park.ask(car, LEFT, stay=bytes(16)))
    assert fee(await park.ask(car, LEFT, stay=bytes(16))) == price > 600


async def promise_unseen(park: RealPark) -> tuple[Car, int]:
    """Let a car's pass expire after an opening that no sensor saw it use; return its promise."""
    car, park.is_node_online = await debtor(park, owes_s=600), False
    await park.pay_to_leave(car)
    promised = park.backend.status["promised"]
    await park.ask(car, Needs(), stay=UNKNOWN_STAY)
    await park.skip(3_600)
    park.is_node_online = True
    return car, promised


async def test_car_that_may_have_left_unseen_still_owes_its_promised_payment_after_a_restart(
    start: Start,
) -> None:
    park = await start("relay")
    car, promised = await promise_unseen(park)
    await park.restart()
    offer = await park.ask(car, PROMISE)
    assert fee(offer) == promised > 600
    await park.pay(car, offer)
    assert (park.last_pass_ends_us, park.backend.status["promised"]) == (0, 0)
    assert await park.ask(car, PROMISE) == await park.ask(car, LEFT) == WAY_IS_FREE
    assert park.backend.cars == ()


@pytest.mark.parametrize("pays_promise", [True, False])
async def test_car_that_stays_after_promising_to_pay_is_billed_once_for_its_time(
    start: Start, *, pays_promise: bool
) -> None:
    park = await start("relay")
    car, _ = await promise_unseen(park)
    offer = await park.ask(car, PROMISE)
    if pays_promise:
        await park.pay(car, offer)
    await park.pay_to_leave(car)
    assert not await park.accept(car, offer)
    assert car.paid == pytest.approx(park.now_s - car.entered_s, abs=5)


@pytest.mark.parametrize("restarts", [True, False])
async def test_car_can_leave_while_its_promised_payment_waits_for_the_node(
    start: Start, *, restarts: bool
) -> None:
    park = await start("relay")
    car, _ = await promise_unseen(park)
    late_payment = await park.ask(car, PROMISE)
    await park.accept(car, late_payment)
    park.is_node_online = False
    await park.pay(car, late_payment)
    assert not park.exit.is_open

    await park.drive_to_exit(car)
    await park.pay_to_leave(car)
    stayed_s = park.now_s - car.entered_s
    await park.wait(2 * DRIVE_OFF_S)
    assert not car.is_inside

    if restarts:
        await park.restart()
    park.is_node_online = True
    await park.settle(car, late_payment)
    await park.pay(car, await park.ask(car, PROMISE))
    assert (car.paid, park.backend.status["promised"]) == (pytest.approx(stayed_s, abs=5), 0)


async def test_promised_payment_made_without_a_session_id_survives_a_restart(start: Start) -> None:
    park = await start("relay")
    car, promised = await promise_unseen(park)
    sale, paid_before = await park.ask(car, PROMISE, stay=b""), car.paid
    await park.accept(car, sale)
    await park.sign(sale, leaves=True)
    await park.restart()
    await park.settle(car, sale)
    assert (car.paid - paid_before, park.backend.status["promised"]) == (promised, 0)


@pytest.mark.parametrize("is_node_online", [True, False])
async def test_making_a_promised_payment_never_opens_the_exit(
    start: Start, *, is_node_online: bool
) -> None:
    """Without a duration and a session ID, it would otherwise look like a `leave` step."""
    park, keeps_promise = await start("relay"), Needs(place=PAID_LATER)
    car, park.is_node_online = await debtor(park, owes_s=60), False
    await park.pay_to_leave(car)
    assert await park.ask(car, keeps_promise, stay=b"") == PAY_LATER
    assert not park.exit.is_open

    await park.drive_to_exit(car, waits_s=4 * DRIVE_OFF_S)
    await park.drive_to_exit(follower := Car(name="follower", entered_s=0))
    park.is_node_online = is_node_online
    await park.pay(car, await park.ask(car, keeps_promise, stay=b""))
    await park.wait(2 * DRIVE_OFF_S)
    assert (car.is_inside, follower.is_inside) == (False, True)
    assert (park.backend.status["promised"] == 0) == is_node_online


@pytest.mark.parametrize("node_is_first", [True, False])
def test_car_makes_its_promised_payment_although_the_exit_opened_late(
    *, node_is_first: bool
) -> None:
    async def scenario(park: bench.Bench) -> None:
        await park.lose_agent("anna", after_s=10, for_s=150)
        await park.world.ledger.crash()
        bench.Relay.offline.add("exit")
        park.world.process("anna").start()
        await park.until(lambda: park.backend.status["promised"])
        if node_is_first:
            await park.world.ledger.start()
        await park.sleep(20)
        bench.Relay.offline.clear()
        await park.until(lambda: park.exits)
        if not node_is_first:
            await park.world.ledger.start()

    park = bench.play(bench.car("anna", 60), script=scenario)
    assert park.backend.status["promised"] == 0
    park.check()


async def promise_of_anna(park: bench.Bench) -> None:
    await park.lose_agent("anna", after_s=10, for_s=150)
    await park.world.ledger.crash()
    park.world.process("anna").start()
    await park.until(lambda: park.backend.status["promised"])


def test_car_that_may_have_left_pays_only_the_promised_amount_and_the_exit_stays_closed() -> None:
    """The barrier has stayed open above the slow car, which a relay cannot tell."""
    seen = []

    async def scenario(park: bench.Bench) -> None:
        await promise_of_anna(park)
        promised, gate = park.backend.status["promised"], park.backend._exit
        gate.vehicle_comes()
        await park.sleep(3 * DRIVE_OFF_S)
        gate.vehicle_leaves()
        await park.sleep(2 * PASS_S)
        await park.world.ledger.start()
        await park.sleep(60)
        (parked,) = park.backend.cars
        seen.append((promised in await park.paid(), parked.promised, parked.exit_by_us))

    site = {"exit": {"driver": RELAY_GATE, "opens_on_fault": False}, "leave_within_s": PASS_S}
    assert bench.play(bench.car("anna", 60), script=scenario, **site).cars_done
    assert seen == [(True, 0, 0)]


def test_car_that_promised_to_pay_but_missed_its_exit_pass_gets_another() -> None:
    """It has waited in a queue, and its started hour still costs no more than it has promised."""

    async def scenario(park: bench.Bench) -> None:
        await promise_of_anna(park)
        await park.sleep(PASS_S + 20)
        async with park.clock.timeout(60):
            await park.backend._exit.drive_through()
        await park.world.ledger.start()

    site = {"exit": {"driver": LOOP_GATE, "opens_on_fault": False}, "leave_within_s": PASS_S}
    tariff = [
        {"kind": "time", "price": bench.HOUR},
        {"kind": "parking_time", "price": bench.HOUR, "step": 3_600},
    ]
    park = bench.play(bench.car("anna", 60), script=scenario, tariff=tariff, **site)
    assert (park.cars_done, park.backend.cars, park.backend.status["promised"]) == (True, (), 0)
