"""Which cars wait, and until when. Each hour is cheaper than the one before, so they start late."""

from types import SimpleNamespace

import pytest

from charger_agent.outlet_meter import OutletMeter
from charger_agent.power.planner import Planner
from charger_agent.site import Outlet, Site
from charger_agent.visit import AgreedCharge, CarIdentity, ChargingVisit
from tangleway.negotiation import (
    CarDetails,
    Cfp,
    Element,
    ElementKind,
    Limits,
    Needs,
    Schedule,
    Service,
    Tariff,
)
from tangleway.runtime import SteadyTime

HOUR_US = 3_600 * 10**6
FALLING = Schedule(
    starts_us=tuple(hour * HOUR_US for hour in range(24)), levels=tuple(range(400, 160, -10))
)
TARIFF = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=400, schedule=FALLING),))


class Garage:
    """Two outlets of 11 kW at midnight, with the clock and the power that a planner needs."""

    speed, now_s = 1, 0

    def __init__(self, site_w=22_000):
        outlets = tuple(Outlet(name, power_w_max=11_000) for name in "12")
        self.site, self.can_be_short = Site(outlets, power_w_max=site_w), site_w < 22_000
        self.planner = Planner(self, self, self)

    def come(self, name="1", *, ready_h=12, kwh=11, power_w=11_000, phases=3, proves=False):
        outlet, ready_by_us = self.site.outlets[name], round(ready_h * HOUR_US)
        outlet.reserve(name.encode(), until_s=60)
        outlet.connect(3, "")
        outlet.expect_car(phases=phases, power_w=power_w)
        limits = Limits(energy_wh_max=200_000, amount_max=10**9)
        visit = ChargingVisit(
            agreed=AgreedCharge(
                terms=SimpleNamespace(
                    dialogue=name.encode(), tariff=TARIFF, limits=limits, slice_amount=1
                ),
                outlet=outlet,
                goes_on=True,
                has_blocking_fee=False,
                is_for_visitor=True,
                began_at_s=0,
                ready_by_us=ready_by_us,
            ),
            car=CarIdentity.KNOWN,
            meter=OutletMeter(power_w_max=11_000, slice_wh=100, at_s=0),
            reserved_s=0,
            steady_time=SteadyTime(self),
        )
        visit.meter.restore(opening_wh=0, energy_wh=0)
        call = Cfp(
            service=Service.CHARGE,
            needs=Needs(energy_wh=200_000, power_w_max=power_w),
            car=CarDetails(expected_wh=kwh * 1_000, proves_cable=proves),
            ready_by_us=ready_by_us
            or 12 * HOUR_US,  # With `ready_h=0`, the site has not accepted it.
        )
        self.planner.add(visit, call, demand_w=11_000)
        return visit

    def start_h(self, visit):
        self.planner.decide()
        return pytest.approx(self.planner.waits_until_us(visit) / HOUR_US, abs=0.04)

    def can_let_wait(self, name):
        return True

    def limit_w(self, name):
        return 0 if name in self.site.waiting else 11_000

    def defer_charging(self, outlets):
        self.site.waiting = outlets

    def story_s(self):
        return self.now_s

    def now_us(self):
        return round(self.now_s * 10**6)

    def left_s(self):
        return 900 - self.now_s % 900


@pytest.mark.parametrize(
    ("site_w", "car", "start_h"),
    [
        (22_000, {}, 12 - 1.1 - 1 / 6),
        (11_000, {}, 12 - 1.1 - 1),
        (22_000, {"kwh": 22}, 12 - 2.2 - 1 / 6),
        (22_000, {"kwh": 0}, 12 - 8 - 1 / 6),
        (22_000, {"power_w": 5_500}, 12 - 2.2 - 1 / 6),
        (22_000, {"power_w": 7_400, "phases": 1}, 12 - 3.3 - 1 / 6),
        (11_000, {"ready_h": 2}, 0),
        (22_000, {"ready_h": 0}, 0),
    ],
)
def test_planned_start_leaves_enough_time_for_the_cars_energy_power_and_phases(
    site_w, car, start_h
):
    garage = Garage(site_w)
    assert garage.start_h(garage.come(**car)) == start_h
    assert garage.site.waiting == ({"1"} if start_h else set())


@pytest.mark.parametrize(
    ("got_wh", "is_idle", "is_paused", "waits"),
    [
        pytest.param(0, True, False, False, id="has a timer"),
        pytest.param(2_000, True, False, True, id="is full"),
        pytest.param(2_000, True, True, False, id="sleeps after the site's pause"),
        pytest.param(59_000, False, False, True, id="almost has its named energy"),
        pytest.param(60_000, False, False, False, id="takes more than it has named"),
    ],
)
def test_charge_is_deferred_for_hours_only_if_the_other_car_leaves_enough_power_for_that(
    got_wh, is_idle, is_paused, waits
):
    garage = Garage(11_000)
    neighbour, claim = garage.come("2", ready_h=0, kwh=60), garage.site.claims["2"]
    neighbour.meter.add(got_wh)
    neighbour.power.site_pause.is_running = is_paused
    claim.is_resting, claim.has_charged = is_idle, got_wh > 0
    visit = garage.come(ready_h=6)
    assert (garage.planner.waits_until_us(visit) > HOUR_US) is waits


@pytest.mark.parametrize(("stays_s", "start_h"), [(599, 6 - 1.1 - 1), (600, 6 - 2.2 - 1)])
def test_waiting_car_loses_its_start_only_to_a_neighbour_that_stays_for_ten_minutes(
    stays_s, start_h
):
    garage = Garage(11_000)
    visit = garage.come(ready_h=6)
    garage.come("2", ready_h=0, kwh=60)
    garage.now_s = stays_s
    assert garage.start_h(visit) == start_h
    assert garage.planner.starts_early(visit) is (stays_s == 600)

    garage.planner.remove(b"2")
    assert garage.start_h(visit) == 6 - 1.1 - 1


@pytest.mark.parametrize(("power_w", "needs_h"), [(11_000, 1.1), (3_667, 3.3)])
def test_cars_of_unknown_power_charge_briefly_one_at_a_time_to_measure_it(power_w, needs_h):
    garage = Garage()
    first, _ = (garage.come(name, power_w=0) for name in "12")
    assert garage.site.waiting == {"2"}

    first.power_w = power_w
    garage.planner.decide()
    assert ("1" in garage.site.waiting) is (power_w == 11_000)  # A slower car may still ramp up.
    garage.now_s = first.meter.at_s = 30
    assert garage.start_h(first) == 12 - needs_h - 1 / 6
    assert garage.site.waiting == {"1"}


def test_deferral_starts_only_after_the_cars_cable_is_verified_and_ends_with_the_sale():
    garage = Garage()
    visit = garage.come(proves=True)
    assert garage.start_h(visit) == 0
    garage.planner.end_proof(b"1")
    assert garage.start_h(visit) == 12 - 1.1 - 1 / 6
    garage.planner.remove(b"1")
    assert not garage.site.waiting


@pytest.mark.parametrize(
    ("hour", "got_wh", "is_idle", "alerts"),
    [
        pytest.param(11, 100, True, ["1"], marks=pytest.mark.alerts("car-asleep")),
        (11, 101, True, []),
        (11, 0, False, []),
        (10, 0, True, []),
    ],
)
def test_car_that_draws_nothing_at_its_planned_start_raises_an_alert(hour, got_wh, is_idle, alerts):
    garage = Garage()
    visit = garage.come()
    garage.come("2", ready_h=0)
    garage.now_s = hour * 3_600
    garage.planner.decide()
    visit.meter.add(got_wh)
    garage.site.resting = {"1", "2"} if is_idle else set()
    assert list(garage.planner.alerts) == alerts


def test_slow_car_of_unknown_phase_count_is_planned_as_blocking_the_whole_grid_connection():
    """Its 3.7 kW may be 16 A on one phase, so its 3.3 hours add to its neighbour's 1.1."""
    garage = Garage(11_000)
    slow = garage.come(power_w=0)
    slow.power_w = 3_667
    garage.planner.decide()
    garage.now_s = slow.meter.at_s = 30
    garage.planner.decide()
    cars = (slow, garage.come("2"))
    assert garage.start_h(min(cars, key=garage.planner.waits_until_us)) == 12 - 3.3 - 1.1 - 1
