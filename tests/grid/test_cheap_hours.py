"""A site books the cheap hours for cars that stay, and lets them wait for these."""

from collections import Counter
from itertools import pairwise
from pathlib import Path

from scenarios.schema.loading import load_scenario
from scenarios.simulation.empty_world import BEGAN_US
from scenarios.simulation.play import simulate

OTHERS_W, SPEED, BEGINS_H, US_PER_HOUR = 30_000, 600, 20 - 2 * 600 / 3_600, 3_600_000_000
CHEAP = range(2, 4)
"""Hours of the day."""


def test_cars_parked_overnight_charge_in_the_cheap_hours(tmp_path: Path) -> None:
    """Cars in a hurry charge in the evening; the others get all their energy at night."""
    rows = [
        f"2024-01-{1 + at // 24:02} {at % 24:02}:00,{100 - 70 * (at % 24 in CHEAP)}"
        for at in range(48)
    ]
    prices = tmp_path / "prices.csv"
    prices.write_text("\n".join(["Time (UTC),EUR/MWh", *rows]))
    scenario = tmp_path / "night.toml"
    text = Path(__file__).with_name("night.toml").read_text()
    scenario.write_text(text.replace("PRICES", prices.as_posix()))
    outcome = simulate(load_scenario(scenario), 1, is_pictured=True)
    assert [each for each in outcome.findings if not each.ok] == []
    assert outcome.picture is not None
    (feeder,) = outcome.picture.feeders
    drawn_wh: Counter[int] = Counter()
    for before, point in pairwise(feeder.loads_w):
        hours = (point.at_us - before.at_us) / US_PER_HOUR * SPEED
        since_begin = (point.at_us - BEGAN_US) / US_PER_HOUR * SPEED
        drawn_wh[int(BEGINS_H + since_begin) % 24 in CHEAP] += (point.value - OTHERS_W) * hours
    assert drawn_wh[True] > 20_000
    assert drawn_wh[False] < 7_500
