"""Short forms become what they stand for, and everything else is left to the format's checks."""

import random

import pytest

from scenarios.errors import ScenarioError
from scenarios.schema.shorthand import spelled_out

JUNK = [0, -1, 10**9, True, 0.5, "", "7:5", "1 h", [], [[]], ["x", 1], {}, {"a": 1}]


def test_departure_times_of_day_become_ordered_offsets_from_the_scenario_start():
    chance = random.Random(1)
    for _ in range(100):
        begins, *minutes = (chance.randrange(24 * 60) for _ in range(5))
        steps = [{"depart_s": f"{each // 60}:{each % 60:02}"} for each in minutes]
        scenario = {
            "begins_at": f"{begins // 60}:{begins % 60:02}",
            "vehicle": [{"itinerary": steps}],
        }

        times_s = [step["depart_s"] for step in spelled_out(scenario)["vehicle"][0]["itinerary"]]
        assert [(begins + each // 60) % (24 * 60) for each in times_s] == minutes
        assert 0 <= times_s[0] < 86_400
        assert times_s == sorted(times_s)


@pytest.mark.parametrize("time", ["24:00", "9:45 AM", "9 pm", "09:45:41+02:00"])
def test_unreadable_time_of_day_is_refused_with_a_format_hint(time):
    with pytest.raises(ScenarioError, match=r"itinerary\[0\].leaves_s: write .* as a time of day"):
        spelled_out({"vehicle": [{"itinerary": [{"leaves_s": time}]}]})


def test_invalid_values_pass_through_shorthand_expansion_unchanged():
    for junk in JUNK:
        vehicles = [junk, {"itinerary": junk, "vary": junk}, {"itinerary": [{"depart_s": junk}]}]
        sites = [] if type(junk) is int else [{"outlets": junk}]  # A wrong number is refused.
        scenario = {"begins_at": "08:00", "charger": sites, "vehicle": vehicles}
        assert spelled_out(scenario) == scenario
        assert spelled_out({"fault": junk}) == {"begins_at": "08:00", "fault": junk}
