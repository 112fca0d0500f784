"""A few generated studies are right, and their judge notices errors."""

import copy
import dataclasses

import pytest

from tests.ordinary.studies.generator import Study
from tests.ordinary.studies.judge import Judge
from tests.ordinary.studies.verdicts import play, verdict
from tests.support.shares import slow_after


@pytest.mark.parametrize("seed", slow_after(12, range(20)))
def test_a_generated_study_is_right(seed, tmp_path):
    _, faults = verdict(Study(seed).write(tmp_path), seed)

    assert faults == {}


@pytest.mark.parametrize(
    "seed",
    [11067, 11210, 11245, 11443],
    ids=["one phase and sun", "empty battery", "cut by the daily limit", "a rival too slow"],
)
def test_a_rare_study_is_right(seed, tmp_path):
    story = Study(seed).write(tmp_path).story

    assert Judge(story, play(story)[0]).faults == {}


@pytest.fixture(scope="module")
def true_study(tmp_path_factory):
    story = Study(1).write(tmp_path_factory.mktemp("study")).story
    return story, play(story)[0]


@pytest.fixture(scope="module")
def charge_of_two_purchases(tmp_path_factory):
    story = Study(10200).write(tmp_path_factory.mktemp("study")).story
    return story, play(story)[0]


@pytest.mark.parametrize(
    ("kind", "key", "error", "cause"),
    [
        ("charge", "paid", 0.3, "bill"),
        ("charge", "kwh", 0.3, "battery"),
        ("charge", "end_h", 5 / 60, "departure"),
        ("drive", "end_h", 1 / 60, "drive"),
        ("drive", "km", 0.1, "drive"),
        ("drive", "paid", 0.05, "bill"),
    ],
)
def test_the_judge_notices_a_planted_error(true_study, kind, key, error, cause):
    story, run = true_study
    steps = [dict(row) for row in run.steps]
    next(row for row in steps if row["kind"] == kind and not row["reason"])[key] += error

    faults = Judge(story, dataclasses.replace(run, steps=steps)).faults

    assert any(each.startswith(cause) for each in faults)


@pytest.mark.parametrize(
    ("limit", "earlier_h", "causes"),
    [("6.91", 0, []), ("6.87", 0, ["limit: kept"]), ("6.91", 0.8, ["limit: kept"])],
)
def test_each_purchase_has_its_own_day(charge_of_two_purchases, limit, earlier_h, causes):
    """The first purchase brings the day to 6.88. The second waits until yesterday's has expired."""
    story, run = copy.deepcopy(charge_of_two_purchases[0]), charge_of_two_purchases[1]
    story["vehicle"][1]["purse"]["daily_spend_max"] = limit
    sales = [dict(sale) for sale in run.sales]
    next(sale for sale in sales if sale["kwh"] < 1)["start_h"] -= earlier_h

    assert list(Judge(story, dataclasses.replace(run, sales=sales)).faults) == causes
