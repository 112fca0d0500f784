"""A day's evening: along a motorway with a gantry and back, perhaps while the node is down.

In an outage, the cars then pass the morning's toll gate again, which knows them.
"""

import asyncio
import math

from ledger_core import TOKEN
from tests.cars.road import AT_M
from tests.cars.toll_road import GantryCamera, TollSeller, outage
from tests.ordinary.days.judge import Evening
from tests.support.town.town import key_of
from tests.visits.virtual_time import MINUTE, wait

GANTRY_M, TURN_M, TOWN_M = 3_000, 4_600, 1_400

TUNNEL_M, JAM_M = 300, 60
"""How far each reaches to both sides of the gantry."""

OPPOSITE_M = 15
"""How far the opposite carriageway lies to the north."""

HEADWAY_S = 5
"""The least time between two cars that turn into the gate's single lane."""


async def play_evening(road, day, cars):
    """Return each car's `Evening` by its name."""
    # A car may warn of the gantry as soon as it advertises, before its start has returned.
    lines_before = {each.name: len(each.lines) for each in cars}
    gantry = await TollSeller.gantry(road, at_m=GANTRY_M)
    paid_before = {each.name: _paid(road, each, "bridge") for each in cars}
    for car in cars:
        car.waits_s, car.passed_s, car.has_roof = {}, {}, False

    await wait(MINUTE)
    trips = asyncio.gather(*(_there_and_back(each, day) for each in cars))
    if day.outage_s:
        await wait(day.outage_s)
        async with outage(road.town, of_broker=day.is_broker_down):
            await trips
            junction = asyncio.Lock()
            known = [each for each in cars if paid_before[each.name]]
            await asyncio.gather(*(_to_gate(each, junction) for each in known))
    were_down = await trips
    await wait(2 * MINUTE)

    return {
        car.name: Evening(
            gantry_paid=_paid(road, car, "ring"),
            is_listed=car.plate in gantry.unpaid,
            was_agent_down=was_down,
            gate_paid=_paid(road, car, "bridge") - paid_before[car.name],
            gate_wait_s=car.waits_s.get("bridge"),
            gate_passed_s=car.passed_s.get("bridge", 0),
            lines=car.lines.with_times()[lines_before[car.name] :],
        )
        for car, was_down in zip(cars, were_down, strict=True)
    }


def _paid(road, car, seller):
    """Return what the ledger has moved from a car to a seller."""
    parties = key_of(car.name).public_key, key_of(seller).public_key
    records = [each.record for each in road.town.ledger.records.values()]
    paid = [it for it in records if (it["issuer"].tobytes(), it["target"].tobytes()) == parties]
    return sum(int(each["amount"]) for each in paid) / TOKEN


async def _there_and_back(car, day):
    """Return whether the agent was down within one report of the gantry."""
    plan, was_down = car.plan.motorway, False
    car.is_parked = False
    await wait(plan.starts_s)
    restart = car.road.beside(_restart(car, at_s=plan.restarts_s))
    while car.at_m < TURN_M:
        is_jammed = plan.has_jam and abs(car.at_m - GANTRY_M) < JAM_M
        before_m = car.at_m
        await _move(car, day, 2 if is_jammed else plan.speed_m_s, aside_m=plan.aside_m)
        if before_m < GANTRY_M <= car.at_m and plan.passes_gantry:
            GantryCamera.passing.append(car.plate)
        is_near = abs(car.at_m - GANTRY_M) < TUNNEL_M + plan.speed_m_s * car.plan.moving_s
        was_down |= is_near and car.agent is None
    while car.at_m > TOWN_M:
        await _move(car, day, -plan.speed_m_s, aside_m=OPPOSITE_M)

    car.speed_kmh = 0
    await car.until(lambda: car.agent, within_s=2 * MINUTE)
    restart.cancel()
    return was_down


async def _restart(car, *, at_s):
    if at_s:
        await wait(at_s)
        await car.restart(after_s=car.plan.down_s)


async def _move(car, day, step_m, *, aside_m):
    """Drive for a second."""
    car.at_m += step_m
    north_m, slope = _course(car.at_m, day.bend_radius_m)
    car.north_m, car.speed_kmh = north_m + aside_m, round(abs(step_m) * 3.6)
    car.heading = round((90 if step_m > 0 else 270) - math.degrees(math.atan(slope)))
    car.is_in_tunnel = day.has_tunnel and abs(car.at_m - GANTRY_M) < TUNNEL_M
    await wait(1)


def _course(east_m, radius_m):
    """Return how far north the motorway is, and its slope: a wave with the gantry on a crest."""
    phase = (east_m - GANTRY_M) / (GANTRY_M - TOWN_M) * 2 * math.pi
    if not radius_m or abs(phase) > 2 * math.pi:
        return 0, 0
    reach_m = (GANTRY_M - TOWN_M) / 2 / math.pi
    return reach_m**2 / radius_m * (math.cos(phase) - 1), -reach_m / radius_m * math.sin(phase)


async def _to_gate(car, junction):
    if car.plan.motorway.restarts_in_outage:
        await car.restart(after_s=car.plan.down_s)
    car.north_m, car.speed_kmh, car.heading = 150, 100, 270  # on a bypass
    while car.at_m > AT_M["bridge"] - 400:
        car.at_m -= 28
        await wait(1)
    car.speed_kmh = 0
    async with junction:
        await wait(HEADWAY_S)
    car.north_m, car.heading = 0, 90
    await car.through("bridge")
    await car.park_at(AT_M["bridge"] + 100)
