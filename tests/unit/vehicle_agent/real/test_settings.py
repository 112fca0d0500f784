"""What is refused before a car starts."""

import pytest

from ledger_core import InputError
from vehicle_agent.real import CarSettings, files_for_car


@pytest.mark.parametrize(
    ("wrong", "told"),
    [
        ({"plate": "M-1"}, "plate"),
        ({"sellers": ("mill",)}, "name@key"),
        ({"notify": "me"}, "notify"),
    ],
)
def test_an_invalid_setting_is_named(wrong, told):
    with pytest.raises(ValueError, match=told):
        CarSettings(card="anna", **wrong)


def test_each_open_car_needs_40_files_of_the_raised_limit(monkeypatch):
    limits = [0]
    monkeypatch.setattr(
        "vehicle_agent.real.file_limit.allow_many_files", lambda: limits.append(144)
    )
    monkeypatch.setattr("vehicle_agent.real.file_limit.allowed_files", lambda: limits[-1])
    for _ in range(2):
        with files_for_car(), files_for_car(), pytest.raises(InputError, match="car number 3"):
            files_for_car().__enter__()
