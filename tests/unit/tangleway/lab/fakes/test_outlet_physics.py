"""An outlet counts exactly what flows, however rarely anybody looks."""

import random

from tangleway.lab.fakes import OutletPhysics
from tests.support.bench_clock import BenchClock


def outlet_with_car(clock: BenchClock, demand_w: int = 22_000) -> OutletPhysics:
    """Return an outlet of 11 kW that gives power to a car."""
    outlet = OutletPhysics(clock, rated_w=11_000, energy_wh=1_000)
    outlet.plug_in(demand_w)
    outlet.switch(on=True)
    return outlet


def test_power_is_the_minimum_of_car_demand_limit_and_rating() -> None:
    outlet = outlet_with_car(BenchClock())
    assert outlet.power_w == 11_000
    outlet.limit(7_000)
    assert outlet.power_w == 7_000
    outlet.plug_in(3_000)
    assert outlet.power_w == 3_000
    outlet.limit(50_000)
    assert outlet.limit_w == 11_000


def test_no_power_flows_with_an_open_contactor_a_fault_or_no_car() -> None:
    """A repair leaves the contactor open."""
    outlet = outlet_with_car(BenchClock())
    outlet.switch(on=False)
    assert outlet.power_w == 0
    outlet.switch(on=True)
    outlet.break_down("welded")
    outlet.switch(on=True)
    assert (outlet.power_w, outlet.fault, outlet.is_closed) == (0, "welded", False)
    outlet.repair()
    assert (outlet.power_w, outlet.fault) == (0, "")
    outlet.switch(on=True)
    assert outlet.power_w == 11_000
    outlet.unplug()
    assert (outlet.power_w, outlet.is_plugged) == (0, False)


def test_total_meter_keeps_counting_while_session_energy_restarts_with_each_car() -> None:
    """An hour at 11 kW is 11 kWh, and the session begins with the car."""
    clock = BenchClock(5.0)
    outlet = outlet_with_car(clock)
    clock.advance(3_600)
    assert (outlet.energy_wh, outlet.session_wh) == (12_000, 11_000)
    outlet.unplug()
    outlet.plug_in(1)
    assert (outlet.energy_wh, outlet.session_wh) == (12_000, 0)


def test_timers_fire_at_their_exact_time_and_in_order() -> None:
    """A single reading after all of them counts each interval at its own power."""
    clock = BenchClock()
    outlet = outlet_with_car(clock)
    order: list[str] = []

    def halve() -> None:
        order.append("halve")
        outlet.limit(5_500)

    def stop() -> None:
        order.append("stop")
        outlet.switch(on=False)

    outlet.after(7_200, stop)
    outlet.after(3_600, halve)
    outlet.after(1_800, stop).cancel()
    clock.advance(36_000)
    assert outlet.session_wh == 11_000 + 5_500
    assert order == ["halve", "stop"]


def test_timer_set_by_a_timer_counts_from_when_the_first_one_fired() -> None:
    clock = BenchClock()
    outlet = outlet_with_car(clock)

    def wait_again() -> None:
        outlet.after(1_800, lambda: outlet.switch(on=False))

    outlet.after(1_800, wait_again)
    clock.advance(36_000)
    assert outlet.session_wh == 11_000


def test_energy_trigger_fires_at_the_exact_meter_value() -> None:
    clock = BenchClock()
    outlet = outlet_with_car(clock)
    outlet.when_counted(5_000, lambda: outlet.switch(on=False))
    clock.advance(600)
    outlet.limit(1_234)
    clock.advance(36_000)
    assert 5_000 <= outlet.session_wh < 5_000.01


def test_a_full_car_draws_nothing() -> None:
    clock = BenchClock()
    outlet = outlet_with_car(clock)
    outlet.plug_in(11_000, needs_wh=2_000)
    clock.advance(36_000)
    assert 2_000 <= outlet.session_wh < 2_000.01
    assert (outlet.power_w, outlet.is_plugged) == (0, True)
    outlet.unplug()
    outlet.plug_in(11_000)
    assert outlet.power_w == 11_000


def test_reading_the_meter_often_does_not_change_the_energy_counted() -> None:
    chance = random.Random(3)
    clock, watched, left = BenchClock(), None, None
    watched, left = (outlet_with_car(clock) for _ in range(2))
    for outlet in (watched, left):
        outlet.after(777.7, lambda outlet=outlet: outlet.limit(3_333))  # type: ignore[misc]
    for _ in range(200):
        clock.advance(chance.random() * 10)
        assert watched.energy_wh >= 1_000
    assert watched.energy_wh == left.energy_wh


def test_clock_set_back_neither_reduces_nor_double_counts_energy() -> None:
    clock = BenchClock()
    outlet = outlet_with_car(clock)
    clock.advance(3_600)
    assert outlet.session_wh == 11_000
    clock.advance(-1_800)
    assert outlet.session_wh == 11_000
    clock.advance(1_800)
    assert outlet.session_wh == 11_000


def test_resetting_the_meter_register_keeps_session_energy_non_negative() -> None:
    """A replaced meter can start at any value."""
    clock = BenchClock()
    outlet = outlet_with_car(clock)
    clock.advance(3_600)
    outlet.reset_register(5)
    assert (outlet.energy_wh, outlet.session_wh) == (5, 0)


def test_simulated_car_obeys_its_start_timer_6_a_minimum_and_taper() -> None:
    clock = BenchClock()
    outlet = OutletPhysics(clock, rated_w=22_080, phases=3)
    outlet.switch(on=True)
    outlet.plug_in(3_680, needs_wh=2_000, taper_wh=1_000, timer_s=600, phases=1)
    assert outlet.power_w == 0

    clock.advance(600)
    for limit_a, current_a in ((5, 0), (6, 6), (32, 16)):
        outlet.limit(limit_a * 690)
        assert outlet.currents_a == (current_a, 0, 0)

    clock.advance(1_800)
    assert outlet.currents_a[0] == 8
    clock.advance(3_600)
    assert (outlet.power_w, round(outlet.energy_wh)) == (0, 2_000)
