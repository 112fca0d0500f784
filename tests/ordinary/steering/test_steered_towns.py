"""Random changes keep all checks, leave the past alone, and repeat exactly."""

import copy

import pytest

from tests.ordinary.steering.generator import Call, SteeredStudy
from tests.ordinary.steering.judge import faults
from tests.ordinary.steering.play import play
from tests.support.shares import slow_after


def steered(seed, folder):
    (folder / "here").mkdir()
    study = SteeredStudy(seed).write(folder / "here")
    return study, play(study)


@pytest.mark.seeds(*slow_after(1, [*range(12), 27, 37, 875029]))
def test_town_with_random_changes_keeps_its_checks_and_its_past_and_repeats_exactly(seed, tmp_path):
    assert faults(*steered(seed, tmp_path)) == {}


@pytest.fixture(scope="module")
def true_run(tmp_path_factory):
    """A site has a low limit from 08:00 on, and a car is added then."""
    (folder := tmp_path_factory.mktemp("steered") / "here").mkdir()
    study = SteeredStudy(0).write(folder)
    charge = {"step": "charge", "energy_wh": "40 kWh"}
    car = {"place": "centre", "charge_percent": 5, "count": 1, "itinerary": [charge]}
    study.scenario |= {"begins_at": "07:00", "vehicle": [car]}
    study.theme = "work"
    study.calls = [
        Call(3_600, "set", "centre-site", {"limit_w": 6_000}),
        Call(3_600, "add", car | {"itinerary": [charge | {"energy_wh": "2 kWh"}]}, {}),
    ]
    played = play(study)
    assert faults(study, played) == {}
    return study, played


def close_before_the_added_car(played):
    closing = Call(60, "set", "centre-site", {"closed": True})
    played.made.insert(0, (closing, played.made[0][1]))


PLANTED = {
    "past": lambda played: played.saved.tables["ledger"][3].update(amount=1),
    "repetition: rewound": lambda played: played.rewound.tables["sales"].pop(),
    "listed": lambda played: played.steered.tables["changes"].pop(),
    "states": lambda played: played.made[0][1].sellers["centre-site"].update(limit_kw=7),
    "limits": lambda played: played.steered.tables["power"][7].update(kw=6.1),
    "closures": close_before_the_added_car,
}


@pytest.mark.parametrize("cause", PLANTED)
def test_judge_detects_a_planted_error(true_run, cause):
    study, played = true_run[0], copy.deepcopy(true_run[1])
    PLANTED[cause](played)
    assert cause in faults(study, played)
