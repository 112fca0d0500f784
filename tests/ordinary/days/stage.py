"""Plays a day with the product's agents on the road of `tests/cars`, and records what happened."""

import asyncio
from contextlib import AsyncExitStack, nullcontext

from ledger_core import TOKEN
from tangleway.negotiation import DialogueState
from tangleway.runtime import end_tasks
from tests.cars.road import Road
from tests.cars.toll_road import OFFLINE
from tests.cars.toll_visitors import open_kiosk
from tests.ordinary.days.drivers import Car, stranger_at_outlet, visitors_at_gate
from tests.ordinary.days.evening import play_evening
from tests.ordinary.days.judge import Bill, Outcome, TollOutcome
from tests.ordinary.days.plan import GOAL_PERCENT, VisitorPlan
from tests.ordinary.days.shortcuts import SAMPLE_S, cheap_day, nobody_comes, spare_values
from tests.support.town.town import key_of
from tests.visits.virtual_time import HOUR, MINUTE, SkippingLoop, now, wait

STAY_S_MAX = 4 * HOUR

HOPELESS_S = 75 * MINUTE
"""A stay ends when nothing has flowed for so long, and no gap has ended: no timer is later."""

REFUND_S = 17 * MINUTE
"""By then, an unused toll must be back on its card."""


def play(day, *, is_exact=False):
    """Return each car's `Outcome`, and then a `TollOutcome` for each other driver at the gate."""

    async def run():
        async with AsyncExitStack() as stack:
            road = Road(stack)
            if not is_exact:
                stack.enter_context(cheap_day(road))
            try:
                return await _live(road, day, is_exact=is_exact)
            finally:
                ended = [each for each in road.tasks if each.done() and not each.cancelled()]
                await end_tasks(*road.tasks)
                for task in ended:
                    task.result()

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        return runner.run(run())


async def _live(road, day, *, is_exact):
    sellers = await _open_sellers(road, day, is_exact=is_exact)
    for stranger in day.strangers:
        road.beside(stranger_at_outlet(road, stranger))
    cars = [await Car.on(road, each) for each in day.cars]
    for car in cars:
        car.has_roof = day.has_roof
    kiosk = await open_kiosk(road) if day.toll_visitors else None
    groups = [road.beside(visitors_at_gate(road, kiosk, each)) for each in day.toll_visitors]
    await asyncio.gather(*(each.arrive() for each in cars), *groups)
    refunded_s = now() + REFUND_S * bool(groups)
    await wait(30)

    with nullcontext() if is_exact else nobody_comes():
        await _stay(road, day, cars)
        await wait(max(0, refunded_s - now()))
    await wait(MINUTE)

    await asyncio.gather(*(each.depart() for each in cars))
    for stranger in day.strangers:
        road.station.unplug(stranger.outlet)
    await wait(MINUTE)
    sales = {seller: await road.town.entries(seller) for seller in sellers}
    outcomes = [_outcome(each, sales) for each in cars]

    visitors = [each for group in groups for each in group.result()]
    plans = [each for group in day.toll_visitors for each in group.visitors]
    others = [
        TollOutcome(plan, await each.spent(), each.wait_s)
        for plan, each in zip(plans, visitors, strict=True)
    ]

    if drivers := [each for each in cars if each.plan.motorway]:
        with nullcontext() if is_exact else nobody_comes():
            evenings = await play_evening(road, day, drivers)
        for each in outcomes:
            each.evening = evenings.get(each.plan.name)
    others += [TollOutcome(VisitorPlan(each), None, 0) for each in road.lanes["bridge"].free_riders]
    return outcomes + others


async def _open_sellers(road, day, *, is_exact):
    sellers = ["mill"]
    if day.toll_visitors or any(each.moving_s for each in day.cars):
        await road.toll_gate(has_camera="bridge" in day.cameras, offline=OFFLINE)
        await road.car_park(has_camera="square" in day.cameras)
        sellers += ["bridge", "square"]
    options = {} if is_exact else {"sample_s": SAMPLE_S}
    await road.site(outlets=day.outlets, start_fee=day.start_fee, options=options)
    if not is_exact:
        spare_values(road.station)
    return sellers


async def _stay(road, day, cars):
    """Wait until all cars have their charge, or nothing more will happen."""
    flowed_s = now()
    hoped_s = now()
    for car in cars:
        car.is_quiet = True
    while now() < min(STAY_S_MAX, hoped_s + HOPELESS_S):
        await wait(MINUTE)
        if any(road.outlet(each + 1).power_w for each in range(day.outlets)):
            flowed_s = now()
        waiting = [each for each in cars if not _is_done(each)]
        hoped_s = max([flowed_s, *(each.gap_ends_s for each in waiting)])
        if now() > flowed_s + 150 and not waiting:
            break
    for car in cars:
        car.is_quiet = False


def _is_done(car):
    if car.plan.elsewhere_s:
        return car.percent > car.plan.first_percent and not car.is_charging()
    return car.percent >= GOAL_PERCENT - 1


def _outcome(car, sales):
    key = key_of(car.name).public_key.hex()
    bills = [
        _bill(seller, each)
        for seller, entries in sales.items()
        for each in entries
        if each.partner == key and (each.paid or (seller == "mill" and each.quantity))
    ]
    return Outcome(
        plan=car.plan,
        waits_s=car.waits_s,
        passed_s=car.passed_s,
        plugged_s=car.plugged_s,
        percent=car.percent,
        got_wh=car.got_wh,
        is_asleep=car.is_asleep,
        spent=car.spent,
        bills=bills,
        lines=car.lines.with_times(),
        stops_s=car.stops_s,
    )


def _bill(seller, sale):
    memory = DialogueState.decode(sale.snapshot)
    paid, refunded = sale.paid / TOKEN, memory.credited / TOKEN
    return Bill(seller, paid, _outlet_of(sale), sale.quantity, refunded, memory.reason)


def _outlet_of(sale):
    return int(sale.agreed.get("place") or sale.agreed["outlet"]) if sale.service == "charge" else 0
