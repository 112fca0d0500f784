"""Supplies and ratings are read as installers write them."""

from random import Random

import pytest

from ledger_core import InputError
from tangleway.operations.sites.supply import GridSupply, outlet_power, power_text, watts


def test_any_notation_of_a_grid_supply_parses_to_the_same_values():
    chance = Random(1)
    voltages = {"240": 240, "120/240": 240, "400": 230, "400V/230": 230, "208Y/120": 208}
    for _ in range(300):
        phases, current_a = chance.choice((1, 3)), chance.randint(6, 2_000)
        times, voltage = chance.choice("xX*\u00d7"), chance.choice([*voltages])
        parts = (phases, times, current_a, "A", chance.choice(",/@ "), voltage, "V")
        text = "".join(f"{each}{' ' * chance.randrange(3)}" for each in parts)
        assert GridSupply.parse(text) == GridSupply(phases, current_a, voltages[voltage])


@pytest.mark.parametrize("text", ["", "80 A", "2 x 80 A, 240 V", "1 x 0 A", "3 x 63 A, 690 V"])
def test_invalid_supply_is_refused_with_an_example(text):
    with pytest.raises(InputError, match="1 x 80 A, 240 V"):
        GridSupply.parse(text)


def test_power_of_a_208_v_supply_uses_the_phase_to_phase_voltage():
    supply = GridSupply.parse("3 x 100 A, 208 V")
    assert (supply.power_w(is_direct=False), supply.power_w(is_direct=True)) == (20_800, 36_026)


@pytest.mark.parametrize(
    ("rating", "phases", "voltage_v", "current_a"),
    [("11,5", 1, 240, 48), ("7.4 kW", 1, 240, 32), ("22kW", 3, 220, 32), ("7 kW", 1, 240, 29)],
)
def test_outlet_rating_in_kw_is_rounded_to_whole_amperes(rating, phases, voltage_v, current_a):
    power = outlet_power(rating, phases=str(phases), voltage_v=voltage_v)
    assert watts(power) == current_a * phases * voltage_v


def test_power_round_trips_through_text_exactly():
    for power_w in Random(1).sample(range(1_000, 2_000_000), 200):
        assert watts(power_text(power_w)) == power_w
