"""A fixed seed keeps its plan when its generator changes."""

import json

import pytest

from tests.ordinary import pins
from tests.ordinary.sites.failed_seeds import CHECKED, OTHERS


@pytest.mark.parametrize("generator", pins.GENERATORS)
def test_generated_test_plan_round_trips_through_its_stored_json(generator):
    plan = pins.GENERATORS[generator](7)
    stored = pins.decoded(json.loads(json.dumps(pins.encoded(plan))))
    assert repr(vars(stored)) == repr(vars(plan))


@pytest.mark.parametrize("generator", pins.GENERATORS)
def test_stored_scenario_of_a_seed_is_used_even_if_the_generator_changes(generator, monkeypatch):
    monkeypatch.setitem(pins.GENERATORS, generator, lambda seed: "another plan")
    assert pins.plan_of(generator, -1) == "another plan"
    assert "another plan" not in [
        pins.plan_of(generator, it) for it in pins.pinned_lines(generator)
    ]


def test_every_regression_seed_of_the_site_tests_has_its_scenario_stored():
    assert {*CHECKED, *OTHERS} <= pins.pinned_lines("sites").keys()
