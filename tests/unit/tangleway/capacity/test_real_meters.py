"""The limit behind a meter that may be late, frozen or reversed. The fuse has 25 A."""

import asyncio
import random
from collections import deque
from contextlib import asynccontextmanager

import pytest

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.capacity.building_load import (
    CarDraw,
    OutletReading,
    PhasePowers,
    SiteDraw,
    building_load_w,
)
from tangleway.capacity.free_power import FreePower
from tangleway.capacity.saved_direction import DIRECTION_NOTE
from tangleway.runtime import MemoryJournal, end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock

VOLTS, A = 230, 690
STEP_S = 5
BALANCED_W = (600, -300, -200)
"""What a coarse meter shows while a home battery holds the sum at 0."""


class OwnMeter:
    """A driver whose values the test passes to the `BuildingMeter` itself."""

    def __init__(self, setup):
        pass

    async def run(self, receive):
        await asyncio.Event().wait()


class House:
    """A building, and a three-phase car that takes whole amperes up to `wants_a`."""

    def __init__(self, building_a, *, journal=None, **settings):
        self.building_a, self.wants_a, self.car_a = building_a, 0, 0
        self.signs, self.lag_s, self.noise_w = (1, 1, 1), 0, 9
        self.shown, self.is_offline = PhasePowers, False
        self.cars_a, self.fuse_a, self.was_silent = [], [], False
        self._history, self._noise = deque(), random.Random(1)

        self.clock = ManualClock()
        self.capacity = ImportCapacity(25 * A, clock=self.clock)
        self.meter = BuildingMeter(
            MeterSettings(driver=f"{__name__}:OwnMeter", **settings),
            self.capacity,
            setup=ConnectionSetup(options={}, clock=self.clock, random=random.Random(1)),
            outlets_w=lambda: self.car_a * A,
            read_outlets=self._read_outlets,
            journal=journal,
        )

    def _read_outlets(self):
        measured = OutletReading.of(self.car_a * A).measured
        possible = OutletReading.of(max(self.car_a, *self.cars_a[-25:], 0) * A).measured
        if self.is_offline:
            return OutletReading(SiteDraw(), possible, has_offline=True)
        return OutletReading(measured, possible)

    @property
    def limit_a(self):
        return self.capacity.power_w() // A

    async def run_for(self, seconds):
        for _ in range(seconds // STEP_S):
            self.car_a = min(self.wants_a, self.limit_a) if self.limit_a >= 6 else 0
            self.cars_a.append(self.car_a)
            self.fuse_a.append(self.building_a + self.car_a)
            self._history.appendleft(self.fuse_a[-1])
            grid_w = VOLTS * self._history[min(self.lag_s // STEP_S, len(self._history) - 1)]
            noise_w = self._noise.randint(-self.noise_w, self.noise_w)
            value = self.shown([round(sign * grid_w) + noise_w for sign in self.signs])
            if value is not None:
                self.meter.receive(value)
            await self.clock.advance(STEP_S)
            self.was_silent |= bool(self.capacity.silent_sources)


@asynccontextmanager
async def house(building_a, **keys):
    site = House(building_a, **keys)
    running = asyncio.create_task(site.meter.run())
    await pass_turns()
    try:
        yield site
    finally:
        await end_tasks(running)


async def let_meter_show_a_charge(site):
    """Start and stop the car once, so that the site need not test the meter."""
    wants_a = site.wants_a
    for site.wants_a in (0, 10, 0):
        await site.run_for(160)
    site.wants_a = wants_a
    site.cars_a.clear()


@pytest.mark.parametrize("shown", [PhasePowers, sum], ids=["phases", "a plain number"])
@pytest.mark.parametrize("lag_s", [0, 60])
async def test_overload_lowers_the_cars_limit_once_and_it_is_restored_two_minutes_after_it_ends(
    shown, lag_s
):
    async with house(8.5) as site:
        site.shown, site.lag_s, site.wants_a = shown, lag_s, 32
        await let_meter_show_a_charge(site)
        await site.run_for(200)
        site.building_a = 14.5
        await site.run_for(lag_s + STEP_S)
        assert site.limit_a == 10

        await site.run_for(200)
        site.building_a = 8.5
        await site.run_for(lag_s + 120)
        assert site.limit_a == 10
        await site.run_for(15)
        assert site.limit_a == 16
        assert set(site.cars_a[1:]) == {10, 16}


async def test_limit_is_recomputed_not_restored_after_the_meter_was_silent():
    async with house(8.5) as site:
        site.wants_a = 32
        await site.run_for(60)
        site.shown, site.building_a = lambda _: None, 17.5
        await site.run_for(160)
        assert (site.limit_a, site.was_silent) == (0, True)
        site.shown = PhasePowers
        await site.run_for(STEP_S)
        assert (site.limit_a, site.capacity.silent_sources) == (7, {})


@pytest.mark.parametrize(
    ("noise_w", "first_a", "then_a"),
    [(9, 10, 10), (0, 0, 10), (0, 6, 12), (0, 12, 0)],
    ids=["no more ripple", "a car starts", "it takes more", "it stops"],
)
async def test_a_frozen_meter_counts_as_silent(noise_w, first_a, then_a):
    async with house(12, silent_w=1_000) as site:
        site.noise_w, site.wants_a = noise_w, first_a
        await let_meter_show_a_charge(site)
        await site.run_for(200)
        frozen = PhasePowers([round(VOLTS * (12 + first_a)) + noise_w * 2] * 3)
        site.shown, site.wants_a = lambda _: frozen, then_a
        await site.run_for(180)
        assert site.capacity.power_w() == 1_000
        await site.run_for(90)
        assert list(site.capacity.silent_sources.values()) == [1_000]
        assert max(site.fuse_a) <= 25


@pytest.mark.parametrize(
    ("ripple_s", "frozen_w"), [(0, (30, 30, 20)), (60, (900, -450, -450)), (60, BALANCED_W)]
)
async def test_meter_frozen_near_zero_is_not_mistaken_for_a_home_battery(ripple_s, frozen_w):
    async with house(0) as site:
        await site.run_for(ripple_s)
        site.shown, site.wants_a = lambda _: PhasePowers(frozen_w), 16
        await site.run_for(270)
        assert (site.car_a, site.was_silent) == (0, True)


@pytest.mark.parametrize("habit", ["constant load", "home battery", "only changes", "slow gateway"])
async def test_healthy_meter_with_repeating_values_is_not_treated_as_frozen(habit):
    async with house(3, valid_for_s=400 if habit == "only changes" else 30) as site:
        sent = [(0, None)]

        def when_due(phases_w):
            now_s, (sent_s, value) = site.clock.story_s(), sent[-1]
            is_news = habit == "only changes" and value != PhasePowers(phases_w)
            if not value or is_news or now_s >= sent_s + (300 if habit == "only changes" else 60):
                sent.append((now_s, PhasePowers(phases_w)))
            elif habit == "only changes":
                return None
            return sent[-1][1]

        ways = {"constant load": PhasePowers, "home battery": lambda _: PhasePowers(BALANCED_W)}
        site.noise_w, site.shown = 0, ways.get(habit, when_due)
        site.lag_s = 60 * (habit != "only changes")
        await let_meter_show_a_charge(site)
        await site.run_for(200)
        site.wants_a = 16
        await site.run_for(900)
        assert set(site.cars_a[40:]) == {16}
        assert (site.was_silent, site.meter.fault) == (False, "")


@pytest.mark.parametrize(
    ("signs", "remedy", "building_a"),
    [
        ((-1, -1, -1), "`inverted`, or turn", 12),
        ((-1, -1, -1), "`inverted`, or turn", 21),
        ((1, -1, 1), "clamps on L2,", 12),
    ],
)
async def test_reversed_meter_causes_no_lasting_overload_and_is_reported_until_fixed(
    signs, remedy, building_a
):
    async with house(building_a) as site:
        site.signs, site.wants_a = signs, 32
        await site.run_for(300)
        assert remedy in site.meter.fault
        assert sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 150
        assert max(site.fuse_a) <= 27

        site.signs, site.building_a, site.wants_a = (1, 1, 1), 5, 0
        await site.run_for(300)
        site.wants_a = 16
        await site.run_for(30)
        assert (site.meter.fault, site.car_a) == ("", 16)


async def test_solar_surge_as_a_car_starts_is_not_mistaken_for_a_reversed_meter():
    async with house(-2) as site:
        await site.run_for(200)
        site.building_a, site.wants_a = -22, 10
        await site.run_for(400)
        assert (site.meter.fault, site.car_a) == ("", 10)
        await site.run_for(600)
        assert (site.meter.fault, site.limit_a) == ("", 25)


async def test_reversed_meter_that_passes_one_test_by_chance_is_not_trusted():
    async with house(24, journal=(journal := MemoryJournal())) as site:
        site.signs = (-1, -1, -1)
        await site.run_for(200)
        site.building_a, site.wants_a = 12, 32  # A heater stops just as the car starts with 6 A.
        await site.run_for(600)
        assert max(site.fuse_a) <= 25
        assert site.meter.fault
    assert b'"follows_cars":false' in (await journal.notes(""))[DIRECTION_NOTE]


async def learned_direction(journal, building_a=-22):
    async with house(building_a, journal=journal) as site:
        await site.run_for(10)
        assert site.limit_a == 6
        site.wants_a = 32
        await site.run_for(30)
        assert site.limit_a == 6  # One test is not enough.
        site.wants_a = 0
        await site.run_for(30)
        assert site.limit_a == 25  # An export never adds to the connection.


@pytest.mark.parametrize("building_a", [-22, -40])
@pytest.mark.parametrize(("settings", "limit_a"), [({}, 25), ({"options": {"inverted": 1}}, 6)])
async def test_learned_meter_direction_survives_a_restart_but_not_a_settings_change(
    building_a, settings, limit_a
):
    await learned_direction(journal := MemoryJournal(), building_a)
    async with house(building_a, journal=journal, **settings) as site:
        await site.run_for(STEP_S)
        assert site.limit_a == limit_a


async def test_corrupt_saved_meter_direction_is_ignored_and_learned_again():
    journal = MemoryJournal()
    await journal.note(DIRECTION_NOTE, b"{")
    await learned_direction(journal)


@pytest.mark.parametrize("building_a", [5, 12])
async def test_meter_reversed_after_its_direction_was_learned_is_detected_at_the_next_charge(
    building_a,
):
    await learned_direction(journal := MemoryJournal())
    async with house(building_a, journal=journal) as site:
        site.signs = (-1, -1, -1)
        await site.run_for(200)
        site.wants_a = 20
        await site.run_for(600)
        assert site.meter.fault
        assert sum(each > 25.1 for each in site.fuse_a) <= 1


async def test_reversed_meter_that_excludes_the_outlets_does_not_take_a_load_for_an_export():
    async with house(-5, counts_outlets=False) as site:
        site.signs = (-1, -1, -1)
        await site.run_for(200)
        site.building_a = 21.5
        await site.run_for(10)
        assert site.limit_a == 3


@pytest.mark.parametrize(("night_a", "limit_a"), [(1, 25), (-1, 9)], ids=["right", "reversed"])
async def test_import_at_night_proves_the_sign_of_a_meter_that_excludes_the_outlets(
    night_a, limit_a
):
    async with house(night_a, counts_outlets=False, journal=(journal := MemoryJournal())) as site:
        site.meter.learn_direction_at_night(lambda: True)
        await site.run_for(20)
    async with house(-15.5, counts_outlets=False, journal=journal) as site:
        await site.run_for(10)
        assert site.limit_a == limit_a


def without_car(site):
    return lambda phases_w: PhasePowers([each - VOLTS * site.car_a for each in phases_w])


async def test_meter_that_lacks_the_outlets_is_reported_and_overloads_only_once():
    async with house(4.5, journal=(journal := MemoryJournal())) as site:
        site.shown, site.wants_a = without_car(site), 20
        await site.run_for(60)
        site.building_a = 14.5
        await site.run_for(800)
        assert sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 120
        assert site.car_a == 0
        assert "`counts_outlets = false`" in site.meter.fault

    async with house(4.5, journal=journal) as site:
        await site.run_for(10)
        site.building_a = 14.5
        await site.run_for(10)
        site.shown, site.wants_a = without_car(site), 20
        await site.run_for(600)
        assert max(site.fuse_a) <= 25
        assert (set(site.cars_a), site.meter.fault != "") == ({0, 6}, True)

        site.shown = PhasePowers  # Its clamps have been moved.
        await site.run_for(900)
        assert (site.car_a, site.meter.fault) == (10, "")


async def test_load_that_starts_with_the_car_does_not_hide_that_the_meter_lacks_the_outlets():
    async with house(2) as site:
        site.shown = without_car(site)
        await site.run_for(200)
        site.building_a, site.wants_a = 18, 16
        await site.run_for(900)
        assert sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 330
        assert "`counts_outlets = false`" in site.meter.fault


async def test_step_that_confirms_a_new_meter_is_small_and_made_only_once():
    journal = MemoryJournal()
    for lowered_s in (15, 0):
        async with house(3, journal=journal) as site:
            await site.run_for(200)
            site.wants_a = 16
            await site.run_for(900)
            assert [each for each in site.cars_a[40:] if each < 16] == [13] * (lowered_s // STEP_S)


OTHER_POWERS = {
    "one phase": lambda phases_w: phases_w[0],
    "one leg": lambda phases_w: sum(phases_w) / 2,
    "a heat pump": lambda phases_w: 2_000 + phases_w[0] % 19,
    "an unused channel": lambda phases_w: phases_w[0] % 19 / 10,
}


@pytest.mark.parametrize("name", OTHER_POWERS)
async def test_path_of_another_power_overloads_only_for_minutes_and_is_reported(name):
    async with house(14.5) as site:
        site.shown = lambda _: 0.9 if name == "an unused channel" else 500
        await site.run_for(STEP_S)
        site.shown = OTHER_POWERS[name]
        await site.run_for(200)
        site.wants_a = 16
        await site.run_for(1_800)
        assert sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 240
        assert "`path`" in site.meter.fault


async def test_meter_in_amperes_that_excludes_the_outlets_causes_no_overload():
    journal = MemoryJournal()
    for _ in range(2):
        async with house(14.5, counts_outlets=False, journal=journal) as site:
            site.shown = lambda phases_w: PhasePowers([w / VOLTS - site.car_a for w in phases_w])
            site.wants_a = 16
            await site.run_for(300)
            assert (site.car_a, max(site.fuse_a) <= 25) == (9, True)


@pytest.mark.parametrize("factor", [0, 0.001], ids=["zeros", "kilowatts"])
async def test_car_tests_the_unit_in_a_full_building_only_until_the_meter_has_measured_it(factor):
    async with house(24) as site:
        site.shown = lambda phases_w: factor * sum(phases_w)
        await site.run_for(60)
        site.wants_a = 16
        await site.run_for(600)
        assert 0 < sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 30
        assert "`unit`" in site.meter.fault


async def test_late_meter_of_a_quiet_building_proves_its_unit_after_the_trial_has_ended():
    async with house(0.15) as site:
        site.shown, site.lag_s = sum, 60
        await site.run_for(100)
        site.wants_a = 16
        await site.run_for(200)
        assert (site.car_a, site.meter.fault) == (16, "")


@pytest.mark.parametrize("shown", [PhasePowers, lambda volts: volts[0]], ids=["three", "one"])
async def test_path_of_a_voltage_leaves_the_cars_silent_w_and_is_reported(shown):
    async with house(14.5, silent_w=1_000) as site:
        site.shown = lambda phases_w: shown([VOLTS + each % 19 / 10 for each in phases_w])
        site.wants_a = 20
        await site.run_for(550)
        assert sum(each > 25.1 for each in site.fuse_a) * STEP_S <= 150
        assert site.capacity.power_w() == 1_000
        assert "`path`" in site.meter.fault


async def test_outages_of_a_charging_station_are_not_steps_that_the_meter_has_ignored():
    async with house(3) as site:
        await let_meter_show_a_charge(site)
        await site.run_for(200)
        site.wants_a, site.noise_w = 16, 20
        for site.is_offline in (False, True) * 3:
            await site.run_for(50 if site.is_offline else 300)
        assert (set(site.cars_a[40:]), site.meter.fault) == ({16}, "")


async def test_start_of_the_site_during_a_charge_behind_an_untested_meter_pauses_no_car():
    async with house(3) as site:
        site.car_a = site.wants_a = 16
        site.meter.receive(PhasePowers([19 * VOLTS] * 3))
        await site.run_for(400)
        assert (min(site.cars_a), site.car_a, site.meter.fault) == (8, 16, "")


async def test_load_that_hides_a_cars_start_costs_one_short_reduction_and_raises_no_alert():
    async with house(8.5) as site:
        await site.run_for(200)
        site.building_a, site.wants_a = 3.5, 16
        await site.run_for(600)
        assert (site.car_a, site.meter.fault) == (16, "")
        assert min(site.cars_a[40:]) >= 6
        assert sum(each < 16 for each in site.cars_a[40:]) * STEP_S <= 30


@pytest.mark.parametrize("lag_s", [0, 30])
async def test_second_rise_of_the_load_is_followed_within_the_meters_learned_delay(lag_s):
    async with house(2.5) as site:
        site.lag_s = lag_s
        await let_meter_show_a_charge(site)
        await site.run_for(200)
        site.wants_a = 20
        await site.run_for(200)
        site.building_a = 10.5
        await site.run_for(lag_s + STEP_S)
        site.building_a = 17.5
        await site.run_for(lag_s + 40)
        assert site.limit_a == 7
        await site.run_for(200)
        assert min(site.cars_a[40:]) == 7


ONE, TWO_KW = (1,), 2_000


@pytest.mark.parametrize(
    ("grid_w", "cars", "is_alone", "phase_w"),
    [
        ((2_500, 500, 500), [CarDraw(TWO_KW, ONE)], False, 500),
        ((2_500, 2_500, 500), [CarDraw(TWO_KW, ONE)] * 2, False, 500),
        ((2_500, 2_400, 500), [CarDraw(TWO_KW, ONE)], False, 2_400),
        ((2_500, 2_400, 500), [CarDraw(TWO_KW, ONE)], True, 500),
        ((2_500, 3_000, 500), [CarDraw(TWO_KW, ONE, (0, 1, 2))], False, 3_000),
        ((2_500, 2_500, 2_500), [CarDraw(6_000, (2, 3))], True, 500),
        ((3_500,), [CarDraw(TWO_KW, ONE)], True, 500),
    ],
    ids=[
        "a single-phase car",
        "two on different phases",
        "an oven on another phase",
        "which a lone car may ignore",
        "a known rotation",
        "an outlet without currents",
        "a sum",
    ],
)
def test_the_buildings_load_is_counted_phase_by_phase(grid_w, cars, is_alone, phase_w):
    assert building_load_w(grid_w, SiteDraw(tuple(cars), is_alone)) == 3 * phase_w


def test_repeated_stale_overload_readings_of_a_lagging_meter_lower_the_limit_only_once():
    free = FreePower(25 * A)
    for tenth, (grid_a, car_a) in enumerate([(25, 10), (25, 10), (28, 10), (28, 7), (28, 7)]):
        free.add(tenth / 10, [grid_a * A], OutletReading.of(car_a * A))
    assert free.limit_w == 7 * A


def draw(*cars_a):
    return SiteDraw(tuple(CarDraw(each * A) for each in cars_a))


def limit_after_a(*rows):
    """Return the limit after values every 5 s: the meter's, and the measured and possible draws."""
    free = FreePower(25 * A)
    for number, (grid_a, measured, possible) in enumerate(rows):
        free.add(number * STEP_S, [grid_a * A], OutletReading(measured, possible))
    return free.limit_w / A


@pytest.mark.parametrize(("shown_a", "limit_a"), [(24, 14), (14, 4)], ids=["shown", "not shown"])
def test_start_that_only_the_buildings_meter_has_shown_is_not_the_buildings_load(shown_a, limit_a):
    one, both = draw(10), draw(10, 10)
    rows = (14, one, one), (14, one, both), (shown_a, one, both), (31, one, both)
    assert limit_after_a(*rows) == limit_a


def test_value_from_before_a_cars_start_is_the_buildings_load_alone():
    free = FreePower(25 * A)
    for at_s, grid_a, car_a in ((0, 5, 0), (5, 5, 0), (30, 5, 16), (60, 17, 16)):
        free.add(at_s, [grid_a * A], OutletReading.of(car_a * A), shown_until_s=at_s - 60)
    assert free.limit_w == 8 * A


def test_early_value_that_rises_by_just_the_cars_new_power_does_not_take_it_back():
    free = FreePower(25 * A)
    for at_s, grid_a, possible_a in ((0, 13, 8), (10, 13, 8), (11, 25, 20)):
        outlets = OutletReading(draw(8), draw(possible_a))
        free.add(at_s, [grid_a * A], outlets, shown_until_s=at_s - 5)
    assert free.limit_w == 20 * A


def test_load_that_looks_like_the_cars_new_power_lowers_the_limit_with_the_first_overload():
    free = FreePower(25 * A)
    values = ((0, 13, 8, 8), (10, 13, 8, 8), (11, 25, 8, 20), (21, 37, 20, 20))
    for at_s, grid_a, measured_a, possible_a in values:
        outlets = OutletReading(draw(measured_a), draw(possible_a))
        free.add(at_s, [grid_a * A], outlets, shown_until_s=at_s - 5)
    assert free.limit_w == 8 * A


def test_car_without_currents_counts_as_single_phase_behind_a_meter_that_gives_only_a_sum():
    outlets = OutletReading(SiteDraw((CarDraw(16 * VOLTS, (1, 2, 3)),)), draw(16))
    free = FreePower(25 * A)
    for at_s, building_a in ((0, 5), (5, 17)):
        free.add(at_s, [building_a * A + 16 * VOLTS], outlets)
    assert free.limit_w == 8 * A


def test_tiny_excess_in_a_value_from_before_a_reduction_does_not_stop_the_cars():
    before, after = draw(16), draw(6)
    assert limit_after_a((25, before, before), (25, after, after), (25.1, after, after)) > 15
