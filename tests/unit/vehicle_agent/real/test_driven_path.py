"""Which paths cross a gantry for cars that drive to the east."""

import math
import random

import pytest

from tangleway.basics.locations import GantryLocation
from vehicle_agent.real.driven_path import DrivenPath, Fix, PathLeg

GANTRY = GantryLocation(location=(0, 0), heading=90)


def crossed_s(*reports):
    """Return the times of the crossings. A report has seconds, metres east and north, a heading."""
    path = DrivenPath()
    legs = [
        path.extend(Fix((north / 111_195, east / 111_195), int(at_s * 1e6), *heading))
        for at_s, east, north, *heading in reports
    ]
    return [round(at_us / 1e6) for leg in legs if leg and (at_us := leg.crossed_us(GANTRY))]


PATHS = {
    "under it": ([(0, -100, 0), (15, 400, 0)], [3]),
    "a position on its line": ([(0, -100, 0), (3, 0, 0), (6, 100, 0)], [3]),
    "in the outer lane": ([(0, -100, 35), (15, 400, 35)], [3]),
    "beside it": ([(0, -100, -45), (15, 400, -45)], []),
    "the other way": ([(0, 400, 15), (15, -100, 15)], []),
    "across it": ([(0, -20, -200), (15, 20, 200)], []),
    "a jump on the opposite carriageway": ([(0, -40, 15, 270), (1, 40, 15, 270)], []),
    "through a tunnel": ([(0, -2_000, 0), (200, 2_000, 0)], [100]),
    "seen again after an hour": ([(0, -2_000, 0), (3_600, 2_000, 0)], []),
    "from far away": ([(0, -90_000, 0), (1, 100, 0)], []),
    "the longest tunnel": ([(0, -2_000, 0), (300, 2_000, 0)], [150]),
    "at a slant": ([(0, -100, -60), (16, 300, 180)], [4]),
    "at a slant beside it": ([(0, -300, -30), (16, 100, 90)], []),
    "before a sharp turn": ([(0, -200, 0, 90), (16, 200, 0, 180)], [8]),
    "through a tunnel with an even bend": ([(0, -600, -100, 71), (40, 600, -100, 109)], [20]),
    "a gap at a bend, with one heading": ([(0, -600, -60, 75), (40, 600, -60, 90)], []),
    "after a silent night": ([(0, -100, 0), (30_000, 100, 0)], [29_980]),
}


@pytest.mark.parametrize("name", PATHS)
def test_gantry_crossing_is_detected_at_the_expected_time_for_each_path(name):
    reports, expected_s = PATHS[name]
    assert crossed_s(*reports) == expected_s


@pytest.mark.parametrize("has_heading", [True, False])
@pytest.mark.parametrize(("aside_m", "count"), [(0, 1), (100, 0), (-100, 0)])
def test_positions_every_15_s_on_a_700_m_bend_detect_only_the_gantrys_own_road(
    has_heading, aside_m, count
):
    radius_m = 700 + aside_m
    for first_s in range(15):
        reports = []
        for at_s in range(first_s, 61, 15):
            angle = (at_s - 30) * 36 / radius_m
            lag = 0 if has_heading else 7.5 * 36 / radius_m  # It is that of the last leg.
            east, north = radius_m * math.sin(angle), radius_m * math.cos(angle) - 700
            reports.append((at_s, east, north, 90 + math.degrees(angle - lag)))
        assert len(crossed_s(*reports)) == count


@pytest.mark.parametrize(("speed_m_s", "count"), [(0.5, 1), (-0.5, 0)])
def test_noisy_gps_in_a_jam_counts_one_crossing_and_none_in_the_opposite_direction(
    speed_m_s, count
):
    error = random.Random(1).gauss
    reports = [(at_s, error((at_s - 300) * speed_m_s, 8), error(0, 8)) for at_s in range(600)]
    assert len(crossed_s(*reports)) == count


@pytest.mark.parametrize(
    ("from_m", "to_m", "north_m", "may_have"),
    [
        (-1_000, 1_000, 450, True),
        (-1_000, 1_000, 470, False),
        (-900, 0, 0, True),
        (0, 900, 0, False),
    ],
)
def test_gantry_is_possibly_crossed_in_a_gps_gap_if_it_is_at_most_a_10_percent_detour(
    from_m, to_m, north_m, may_have
):
    leg = PathLeg(*(Fix((north_m / 111_195, each / 111_195), 0) for each in (from_m, to_m)))
    assert leg.may_have_crossed(GANTRY) is may_have
