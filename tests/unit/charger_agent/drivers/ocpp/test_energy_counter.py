"""A transaction's energy is correct, whichever registers a station reports."""

import pytest

from charger_agent.drivers.ocpp.meter.energy_counter import EnergyCounter

RATED_W, EVERY_S = 22_000, 3.0
LIFE_WH = 1_234_000
"""The main meter's value when the car arrives."""


def played(
    start_wh, *, values, stop=None, power_w=None, step_wh=1.0, samples=20, flows_w=RATED_W, old=()
):
    """Return a counter after a charge at full power, and the energy that really flowed. [Wh]

    Args:
        start_wh: What the start says.
        values: Makes of energy and number of a sample the registers that are told.
        stop: Makes of the energy what the stop says.
        power_w: Power that is told beside it.
        step_wh: Steps of the registers.
        samples: How many.
        flows_w: What flows.
        old: Numbers of samples that are told as old ones.
    """
    meter = EnergyCounter(start_wh, at_s=0.0, power_w_max=RATED_W)
    energy_wh = 0.0
    for number in range(1, samples + 1):
        energy_wh = flows_w * number * EVERY_S / 3_600
        if power_w is not None:
            meter.add_power(power_w, at_s=number * EVERY_S)
        for value in values(energy_wh, number):
            meter.add_value(value, at_s=number * EVERY_S, step_wh=step_wh, is_old=number in old)
    if stop is not None:
        meter.finish(stop(energy_wh), at_s=samples * EVERY_S + 0.3)
    return meter, energy_wh


def life(energy_wh, _=0):
    """Return the main meter's values."""
    return [int(LIFE_WH + energy_wh)]


def life_stop(energy_wh):
    """Return the main meter's value in the stop message."""
    return int(LIFE_WH + energy_wh)


@pytest.mark.parametrize(
    ("start_wh", "values", "stop"),
    [
        (LIFE_WH, life, life_stop),
        (LIFE_WH, lambda wh, _: [*life(wh), LIFE_WH], life_stop),
        (LIFE_WH, lambda wh, _: [LIFE_WH, *life(wh)], life_stop),
        (LIFE_WH, lambda wh, _: [int(wh)], life_stop),
        (0, lambda wh, _: [int(wh)], int),
        (0, lambda wh, n: life(wh) if n % 3 else [int(wh)], int),
        (LIFE_WH, lambda wh, n: [0] if n == 8 else life(wh), life_stop),
        (LIFE_WH, lambda wh, n: [9 * LIFE_WH] if n == 8 else life(wh), life_stop),
        (LIFE_WH, life, lambda _: 0),
        (LIFE_WH, life, lambda _: LIFE_WH - 500),
        (LIFE_WH, life, lambda _: 9 * LIFE_WH),
        (LIFE_WH, lambda wh, _: [1_000 * (LIFE_WH + wh)], life_stop),
        (None, life, life_stop),
        (LIFE_WH, lambda wh, _: [], life_stop),
    ],
    ids=[
        "life-time",
        "the begin again, last",
        "the begin again, first",
        "from 0 between life-time start and stop",
        "from 0",
        "session and main meter in turn",
        "one zero",
        "one leap",
        "a stop of 0",
        "a stop below the start",
        "a stop beyond all",
        "Wh called kWh",
        "no register at the start",
        "no values at all",
    ],
)
def test_delivered_energy_is_counted_correctly_despite_each_register_quirk(start_wh, values, stop):
    """Real stations send each of these; at most one interval's energy may be missing."""
    meter, energy_wh = played(start_wh, values=values, stop=stop)
    assert energy_wh - 20 <= meter.energy_wh <= energy_wh + 0.1
    assert not meter.needs_value
    assert not meter.stands_still


def test_counting_continues_after_a_register_restarts():
    """After a power cut it counts from 0 again, also in the stop message."""
    cut_wh = RATED_W * 10 * EVERY_S / 3_600
    meter, energy_wh = played(
        LIFE_WH,
        values=lambda wh, n: life(wh) if n < 10 else [int(wh - cut_wh)],
        stop=lambda wh: int(wh - cut_wh),
    )
    assert energy_wh - 40 <= meter.energy_wh <= energy_wh


@pytest.mark.parametrize(
    ("values", "step_wh"),
    [
        (lambda wh, _: [(LIFE_WH + wh) // 1_000 * 1_000], 1_000),
        (lambda wh, _: [(LIFE_WH + wh) // 1_000], 1),
    ],
    ids=["called kWh", "called Wh"],
)
def test_energy_between_the_steps_of_a_coarse_register_is_estimated_from_power(values, step_wh):
    """The estimate between two steps never exceeds the real energy."""
    meter, energy_wh = played(LIFE_WH, values=values, step_wh=step_wh, power_w=RATED_W, samples=100)
    assert energy_wh - 20 <= meter.energy_wh <= energy_wh + 1
    assert not meter.stands_still


@pytest.mark.parametrize("start_wh", [1_234, LIFE_WH], ids=["kWh called Wh", "broken"])
def test_a_stuck_register_is_detected(start_wh):
    """This takes at most three minutes, and the power counts until then."""
    meter, energy_wh = played(
        start_wh, values=lambda wh, _: [start_wh], power_w=RATED_W, samples=55
    )
    assert meter.stands_still
    assert energy_wh - 20 <= meter.energy_wh <= energy_wh


def test_an_idle_car_does_not_count_as_a_stuck_register():
    """Register and power agree."""
    meter, _ = played(LIFE_WH, values=lambda wh, _: [LIFE_WH], power_w=0, samples=100)
    assert not meter.stands_still
    assert meter.energy_wh == 0


def test_outdated_meter_values_from_the_stations_queue_do_not_change_the_energy():
    """A queued value is already counted, or belongs to an earlier transaction."""
    meter, energy_wh = played(
        LIFE_WH,
        values=lambda wh, n: [LIFE_WH - 300 + 10 * n] if n in range(8, 12) else life(wh),
        old=range(8, 12),
    )
    assert energy_wh - 1 <= meter.energy_wh <= energy_wh


def test_erratic_values_are_reported_as_implausible():
    """The energy is unknown if no value continues another."""
    meter, _ = played(LIFE_WH, values=lambda wh, n: [n * n * n * 1_000_003], samples=6)
    assert meter.is_implausible


def test_fractional_value_after_a_rounded_start_value_is_not_taken_for_power_flow():
    """In OCPP 1.6, EVerest starts with whole watt-hours, and then sends hundredths."""
    meter = EnergyCounter(LIFE_WH, at_s=0.0, power_w_max=RATED_W)
    meter.add_power(0, at_s=0.6)
    meter.add_value(LIFE_WH + 0.4, at_s=0.6)
    assert meter.rising_w == 0
