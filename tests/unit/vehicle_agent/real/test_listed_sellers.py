"""The owner's list of sellers, while keys and its file change."""

import os
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from ledger_core import UnavailableError
from tangleway.buying.buyer import SELLER_NOTE
from tests.unit.vehicle_agent.real.scripted_sellers import (
    entry_of,
)


@pytest.mark.parametrize(
    ("entries", "why"),
    [
        (("mill@" + "0" * 12, "mill" + entry_of("mill")[4:].upper()), None),
        (("mill@" + "0" * 12,), "with another key"),
        ((entry_of("mill").replace("@", "s@"),), "not listed"),
    ],
)
def test_seller_is_admitted_only_if_both_name_and_key_are_listed(car, mill, entries, why):
    car.start(sellers=entries)
    assert car.do(car.agent.sellers.admits(mill.advert)) is (why is None)
    assert [why in each and mill.entry in each for each in car.lines] == [True] * bool(why)


def test_sellers_rotated_key_is_accepted_and_remembered_while_the_node_is_offline(car, mill):
    answers = [[SimpleNamespace(key=mill.advert.public_key)], UnavailableError("offline")]
    car.runtime.questions.successions = AsyncMock(side_effect=answers)
    car.do(car.runtime.journal.note(SELLER_NOTE + "mill", bytes(32)))
    car.start(sellers=("mill@" + "0" * 12,))
    assert [car.do(car.agent.sellers.has(mill.advert)) for _ in answers] == [True, True]


def test_a_changed_file_applies_at_once_unless_it_is_invalid(car, mill, tmp_path):
    (file := tmp_path / "sellers.txt").touch()
    car.start(sellers=str(file))
    versions = {f'"{mill.entry}", # home': [mill.entry], "\nmill": [mill.entry], "# none": []}
    for second, (text, entries) in enumerate(versions.items(), 1):
        file.write_text(text)
        os.utime(file, (second, second))
        assert car.agent.sellers.named("mill") == entries
    assert ["still applies" in each and "line 2" in each for each in car.lines] == [True]
