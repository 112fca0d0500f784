"""Cars that slow down under a cloud must not be paused to test the meter's direction."""

from tangleway.capacity.building_load import OutletReading
from tangleway.capacity.meter_reading import CheckedReading

START_W = 4_140
CLOUD = [(60, 1_000, 0), (300, -11_000, 0), (60, -11_000, 6_210), (180, -11_000, 10_350)]
CLOUD += [(45, 1_000, 10_350), (60, 1_000, 6_210), (600, 1_000, START_W)]
"""Seconds, and the watts of building and car. The cloud takes twice what the car gives up."""


def lowest_limit_w(*, cars_follow_sun):
    reading = CheckedReading(22_000, start_w=START_W, counts_outlets=True)
    reading.cars_follow_sun = cars_follow_sun
    powers_w = [each for lasts_s, *each in CLOUD for _ in range(lasts_s // 5)]
    limits_w = []
    for at, (building_w, cars_w) in enumerate(powers_w):
        phases_w = ((building_w + cars_w) / 3 + at % 3,) * 3
        result = reading.add(5 * at, phases_w, OutletReading.of(cars_w), is_sent=True)
        limits_w.append(result.limit_w)
    return min(limits_w)


def test_cloud_does_not_trigger_a_pause_to_test_for_a_reversed_building_meter():
    assert lowest_limit_w(cars_follow_sun=False) < START_W <= lowest_limit_w(cars_follow_sun=True)
