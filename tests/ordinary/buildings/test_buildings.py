"""Generated buildings, and the judge that reads their currents."""

from dataclasses import replace

import pytest

from tangleway.runtime import MemoryJournal
from tests.ordinary.buildings.judge import Verdict
from tests.ordinary.buildings.meter_setup import (
    AMPERES,
    KILOWATTS,
    MISSING_PHASES,
    NO_OUTLETS,
    SEVERAL_TOPICS,
    MeterSetup,
)
from tests.ordinary.buildings.plan import RUN_S, Car, Plan, generated_plan
from tests.ordinary.buildings.stage import play
from tests.ordinary.pins import plan_of
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


@pytest.mark.seeds(
    *slow_after(
        2, [5, 8, 16, 200087, 200148, 200000, 200051, 200168, 98, 26, 720075, 850036, 850047]
    ),
    *slow_after(1, [860144, 860060, 860066, 860079, 860088, 860111, 860149]),
    *slow_after(0, [760089, 760107, 760193, 850031, 861044, 861115]),
    760118,
    84379955,
)
def test_generated_building_has_no_overload_lost_energy_extra_pauses_or_false_alerts(seed):
    plan = plan_of("buildings", seed)
    verdict = Verdict(plan, play(plan))
    assert verdict.misses == [], verdict


@pytest.mark.parametrize("seed", slow_after(1, [2233, 2194]))
def test_building_with_solar_roof_and_one_phase_car_uses_its_spare_power_after_a_restart(seed):
    plan, journal = plan_of("buildings", seed), MemoryJournal()
    play(plan, journal)
    verdict = Verdict(plan, play(plan, journal))
    assert verdict.misses == []
    assert verdict.got_as > 0.97 * verdict.best_as


def house(setup, *, phases=3):
    """Return a house with one car. With three phases, a heater starts after 15 minutes."""
    fuse_a, outlet_a, heater_a = (25, 16, 12) if phases == 3 else (60, 32, 0)
    car = Car(200, phases, 0, outlet_a, delay_s=3, ramp_a=2, follows_s=2, reads_s=10)
    building = [[5 + heater_a * (at_s >= 900)] * phases for at_s in range(RUN_S)]
    meter = {"every_s": 5, "noise_w": 15, "by_phase": phases == 3, "setup": setup}
    return Plan("house", fuse_a, phases, outlet_a, True, cars=[car], building=building, **meter)


HOUSES = {
    "three channels at one phase": house(MeterSetup(channels=3), phases=1),
    "kilowatts": house(MeterSetup(mistake=KILOWATTS)),
    "amperes": house(MeterSetup(mistake=AMPERES)),
    "without the outlets": house(MeterSetup(mistake=NO_OUTLETS)),
    "one of three phases": house(MeterSetup(mistake=MISSING_PHASES, listed=1)),
    "a topic for each phase": house(MeterSetup(mistake=SEVERAL_TOPICS)),
    "keys with dots": house(MeterSetup(has_dots=True)),
}


@pytest.mark.parametrize("name", slow_after(2, HOUSES))
def test_building_meter_setup_works_or_an_alert_names_the_configuration_mistake(name):
    plan = HOUSES[name]
    verdict = Verdict(plan, record := play(plan))
    assert verdict.misses == [], verdict
    if plan.setup.mistake:  # The judge accepts the loss only with the right alert, in time.
        assert verdict.overload_s == 0
        is_due = plan.setup.mistake != NO_OUTLETS
        late = [(at_s + 900, text) for at_s, text in record.alerts if is_due]
        for alerts in ([], [(0, "building meter: it sends nothing")], late):
            misses = Verdict(plan, replace(record, alerts=alerts)).misses
            assert misses == verdict.accepted + ["alert"] * is_due


def test_checker_accepts_no_overload_behind_a_wrong_meter_even_with_its_alert():
    plan = HOUSES["one of three phases"]
    record = play(plan)
    record.wires = [[20] * 3] * RUN_S
    record.grid = [[each + 20 for each in row] for row in plan.building]
    verdict = Verdict(plan, record)
    assert (verdict.misses, verdict.accepted) == (["overload"], ["energy"])


def test_meter_in_kilowatts_beside_solar_panels_is_reported_promptly_and_pauses_no_car():
    plan = house(MeterSetup(mistake=KILOWATTS))
    plan.building = [[-12] * 3] * RUN_S
    verdict = Verdict(plan, record := play(plan))
    assert verdict.pauses == 0
    assert record.alerts[0][0] <= plan.cars[0].comes_s + 240


def test_checker_detects_injected_overload_pauses_lost_energy_and_false_alert():
    plan = generated_plan(1)
    record = play(plan)

    def scaled(rows, factor):
        return [[each * factor(at_s) for each in row] for at_s, row in enumerate(rows)]

    def misses(**changes):
        return Verdict(plan, replace(record, **changes)).misses

    def more(rows):
        return [[each + plan.fuse_a for each in row] for row in rows]

    assert misses() == []
    assert misses(grid=more(record.grid), wires=more(record.wires)) == ["overload"]
    assert misses(cars=scaled(record.cars, lambda at_s: at_s % 60 > 0)) == ["pauses"]
    assert misses(cars=scaled(record.cars, lambda _: 0.5)) == ["energy"]
    assert misses(alerts=[(600, "building meter")]) == ["alert"]
