"""A path names a value in a device's JSON message."""

import random

import pytest

from parking_agent.drivers.push_sensor import has_path
from tangleway.devices import value_at


@pytest.mark.parametrize(
    ("document", "path", "value"),
    [
        ({"16.7.0": 5}, "16.7.0", 5),
        ({"SML": {"1-0:16.7.0*255": {"value": 0}}}, "SML.1-0:16.7.0*255.value", 0),
        ({"16": {"8": 1}, "16.7": 2, "16.7.0": 5}, "16.7.0", 5),
        ({"a.b": 1, "a": {"b": 2}}, "a.b", 2),
        ({"a.b": [3, 4]}, "a.b.1", 4),
        ({"16.7.0": 5}, "16.7", None),
        ([1, 2, 3], "²", None),
        (7, "", 7),
    ],
)
def test_a_key_may_contain_dots(document, path, value):
    assert value_at(document, path) == value


def test_each_value_is_found_by_its_keys_joined_with_dots():
    chance = random.Random(1)
    for _ in range(300):
        document, steps = "found", []
        for _ in range(chance.randint(1, 4)):
            if chance.random() < 0.3:
                document, step = [None, document], "1"
            else:
                step = ".".join(chance.choices(("1", "16", "a", "b:0"), k=chance.randint(1, 3)))
                document = {step.partition(".")[0]: {"other": 0}, step: document}
            steps.insert(0, step)
        assert value_at(document, ".".join(steps)) == "found", document


@pytest.mark.parametrize(
    ("document", "is_about_it"),
    [({"bay.1": True}, True), ({"bay.1": None}, True), ({"bay": 5}, True), ({"bay": {}}, False)],
)
def test_has_path_matches_a_message_with_a_dotted_key(document, is_about_it):
    assert has_path(document, "bay.1") == is_about_it
