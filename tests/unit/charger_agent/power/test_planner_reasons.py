"""What cars wait for, and when they start, at a site whose energy is cheap from the second hour."""

import asyncio
import dataclasses
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from charger_agent.power.planner import PlannedCar, Planner
from charger_agent.visit import CarIdentity
from tangleway.negotiation import CarDetails, Cfp, Needs, Schedule, Service, Tariff
from tangleway.runtime import end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.cast import ENERGY, TERMS, bill, reading
from tests.support.dialogues.memories import memory_of
from tests.unit.charger_agent.power.bench import A, PowerBench

START_US, HOUR_US = ManualClock().now_us(), 3_600 * 10**6
SCHEDULE = Schedule(starts_us=(START_US, START_US + HOUR_US), levels=(400_000, 200_000))
SCHEDULED = replace(
    TERMS, tariff=Tariff(elements=(replace(ENERGY.elements[0], schedule=SCHEDULE),))
)
SUPPLY = SimpleNamespace(prices=lambda: [2] * 8 + [1] * 88, rooms_w=lambda: [50_000] * 96)
"""What the site buys is cheap from the third hour."""


class PlannedSite(PowerBench):
    def __init__(self, site_a=64, **options):
        super().__init__(site_a, **options)
        self.planner = Planner(self.power, self.clock, self)

    def left_s(self):
        return 900 - self.clock.story_s() % 900

    def plan(self, visit, *, ready_h=8, power_w=11_000, proves=False, restored=None):
        visit.outlet.reserve(visit.terms.dialogue, until_s=60)
        visit.agreed = dataclasses.replace(
            visit.agreed, ready_by_us=ready_h and START_US + round(ready_h * HOUR_US)
        )
        call = Cfp(
            service=Service.CHARGE,
            needs=Needs(energy_wh=10_000, power_w_max=power_w, time_s=8 * 3_600),
            car=CarDetails(proves_cable=True) if proves else None,
            ready_by_us=visit.agreed.ready_by_us,
        )
        self.planner.add(visit, call, demand_w=11_000, restored=restored)
        return visit

    def start_h(self, visit):
        until_us = self.planner.waits_until_us(visit)
        return until_us and round((until_us - START_US) / HOUR_US, 2)


@pytest.mark.parametrize(
    ("terms", "ready_h", "supply", "start_h"),
    [
        (SCHEDULED, 8, None, 1),
        (SCHEDULED, 8, SUPPLY, 1),
        (SCHEDULED, 0, SUPPLY, 0),
        (TERMS, 8, None, 0),
        (TERMS, 0, SUPPLY, 2),
    ],
)
async def test_start_is_planned_by_the_cars_tariff_or_else_by_the_sites_supply_prices(
    terms, ready_h, supply, start_h
):
    site = PlannedSite()
    site.planner.supply = supply
    await site.clock.advance(100)
    visit = site.plan(site.visit("a", terms=terms), ready_h=ready_h)
    assert site.start_h(visit) == start_h
    visit.car = CarIdentity.AWAITED
    assert site.start_h(visit) == 0


@pytest.mark.parametrize("speed", [1, 2])
async def test_deferred_car_starts_automatically_when_the_price_falls(speed):
    site = PlannedSite(speed=speed)
    running = asyncio.create_task(site.planner.run())
    await site.clock.advance(3_220)
    site.plan(site.visit("a", terms=SCHEDULED))
    await pass_turns()
    await site.clock.advance(380)
    assert site.site.waiting == {"a"}
    await site.clock.advance(1)
    assert (site.site.waiting, site.clock.sleepers) == (set(), 0)
    await end_tasks(running)


@pytest.mark.parametrize("terms", [TERMS, SCHEDULED])
async def test_custom_rule_overrides_price_planning_but_never_pauses_a_started_car(terms):
    site, waits = PlannedSite(), {"a": True}
    site.planner.rule = SimpleNamespace(decide=lambda _: waits)
    visit = site.plan(site.visit("a", terms=terms))
    running = asyncio.create_task(site.planner.run())
    await pass_turns()
    waits["a"] = False
    await site.clock.advance(14)
    assert (site.site.waiting, site.start_h(visit)) == ({"a"}, 0)
    await site.clock.advance(1)
    waits["a"] = True
    site.planner.decide()
    assert not site.site.waiting
    await end_tasks(running)


@pytest.mark.parametrize(("idle", "within_s"), [("", 3), ("a", 60)])
async def test_trial_charge_ends_soon_after_the_cable_is_verified(idle, within_s):
    site = PlannedSite()
    site.site.resting = idle
    visit = site.plan(site.visit("a", terms=SCHEDULED), proves=True)
    running = asyncio.create_task(site.planner.run())
    await pass_turns()
    site.planner.end_proof(visit.terms.dialogue)
    for seconds, start_h in ((within_s - 1, 0), (1, 1)):
        await site.clock.advance(seconds)
        assert site.start_h(visit) == start_h
    await end_tasks(running)


@pytest.mark.parametrize(
    ("got_wh", "proves", "saved", "starts_h"),
    [
        pytest.param(0, False, {}, [1, 1], id="had nothing"),
        pytest.param(50, False, {}, [0, 0], id="had started"),
        pytest.param(50, False, {"waits_until_us": 1}, [1, 1], id="waited after a trial"),
        pytest.param(50, True, {}, [0, 1], id="was proving its cable"),
        pytest.param(50, True, {"is_cable_proved": True}, [0, 0], id="had proved it and started"),
    ],
)
def test_car_keeps_waiting_or_charging_after_a_site_restart(got_wh, proves, saved, starts_h):
    site, billed = PlannedSite(), bill(reading(0, 0), reading(got_wh, 60))
    restored = replace(memory_of(Service.CHARGE, Needs(), 1), bill=billed, **saved)
    visit = site.plan(site.visit("a", terms=SCHEDULED), proves=proves, restored=restored)
    before_h = site.start_h(visit)
    site.planner.end_proof(visit.terms.dialogue)
    site.planner.decide()
    assert [before_h, site.start_h(visit)] == starts_h


@pytest.mark.parametrize(
    ("terms", "got_wh", "is_paused", "alerts"),
    [
        (SCHEDULED, 999, True, ["a"]),
        (SCHEDULED, 1_000, True, []),
        (SCHEDULED, 999, False, []),
        (TERMS, 999, True, []),
    ],
)
def test_car_asleep_since_its_trial_charge_raises_an_alert_after_a_restart(
    terms, got_wh, is_paused, alerts
):
    site, billed = PlannedSite(), bill(reading(0, 0), reading(got_wh, 600))
    visit = site.visit("a", terms=terms)
    visit.meter.add(got_wh)
    visit.power.site_pause.is_running, site.site.resting = is_paused, "a"
    site.plan(visit, restored=replace(memory_of(Service.CHARGE, Needs(), 1), bill=billed))
    assert list(site.planner.alerts) == alerts


@pytest.mark.parametrize(
    ("order_wh", "power_w", "named_wh", "is_visitor", "left_wh"),
    [
        (30_000, 0, 0, False, 25_000),
        (30_000, 0, 8_000, True, 3_000),
        (4_000, 0, 8_000, False, 0),
        (100_000, 11_000, 0, False, 95_000),
        (100_000, 0, 0, False, 80_000),
        (200_000, 0, 5_000, True, 80_000),
    ],
)
def test_energy_still_needed_is_estimated_from_the_amounts_ordered_expected_and_delivered(
    *, order_wh, power_w, named_wh, is_visitor, left_wh
):
    terms = replace(TERMS, limits=replace(TERMS.limits, energy_wh_max=order_wh, amount_max=10**9))
    visit = PowerBench().visit("a", terms=terms, is_for_visitor=is_visitor, demand_w=50_000)
    visit.meter.add(5_000)
    needs = Needs(energy_wh=order_wh, power_w_max=power_w)
    call = Cfp(service=Service.CHARGE, needs=needs, car=CarDetails(expected_wh=named_wh))
    assert PlannedCar(visit=visit, call=call, stays_until_s=500).load(100) == (
        32 * A,
        left_wh,
        400,
        "a",
    )


@pytest.mark.parametrize(
    ("ready_h", "after_s", "waiting"), [(8, 0, "ab"), (3, 179, "b"), (3, 180, "")]
)
async def test_trial_charges_run_only_if_the_plan_needs_them_and_three_minutes_apart(
    ready_h, after_s, waiting
):
    site = PlannedSite()
    await site.clock.advance(100)
    for name in "ab":
        site.plan(site.visit(name, terms=SCHEDULED), ready_h=ready_h, power_w=0)
    await site.clock.advance(after_s)
    site.planner.decide()
    assert site.site.waiting == set(waiting)


@pytest.mark.parametrize(("power_w", "quarters"), [(8 * A, 4), (8 * 460, 6), (8 * 230, 11)])
async def test_trial_charge_at_8_a_reveals_how_many_phases_a_car_uses(power_w, quarters):
    site = PlannedSite()
    visit = await site.come("a", terms=SCHEDULED, demand_w=8 * A, power_w=power_w)
    site.plan(visit, power_w=0, proves=True)
    await site.clock.advance(30)
    visit.meter.at_s = 30
    assert sum(map(bool, site.planner.decide().powers_w)) == quarters


@pytest.mark.parametrize(("terms", "quarters"), [(SCHEDULED, 2), (TERMS, 4)])
async def test_power_forecast_assumes_charging_since_the_last_reading_only_with_a_price_schedule(
    terms, quarters
):
    site = PlannedSite()
    await site.clock.advance(3_600)
    site.plan(site.visit("a", terms=terms, power_w=11_000))
    await site.clock.advance(1_800)
    assert site.planner.decide().powers_w == [11_000] * quarters + [0] * (96 - quarters)


def test_adding_a_sale_twice_or_without_the_buyers_request_does_not_change_the_plan():
    site = PlannedSite()
    visit = site.plan(site.visit("a", terms=SCHEDULED))
    site.planner.add(visit, Cfp(service=Service.CHARGE, needs=Needs()), demand_w=1)
    site.planner.add(site.visit("b"), None, demand_w=1)
    assert site.site.waiting == {"a"}
