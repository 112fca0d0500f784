"""Settings files become a car park or a toll gate, or say what is wrong with them."""

from pathlib import Path

import msgspec
import pytest

from parking_agent import ParkingSettings, TollSettings
from tangleway.negotiation import Limits
from tangleway.settings import SettingsError, load

COMMON = """
name = "centre"
network = "test"
key_file = "centre.key"
position_m = [10, 20]
"""

LEDGER = """
[ledger]
endpoint = "tcp://127.0.0.1:7000"
node_key = "{key}"
""".format(key="ab" * 32)

PARKING = """
[pricing]
tariff.elements = [{ kind = "time", price = 1_000 }, { kind = "parking_time", price = 2_000 }]
[entry]
pulse_s = 8
options.move_s = 2
"""

TOLL = """
[pricing.classes]
car = 1_000
truck = 4_000
"""


def path_of(folder: Path, text: str) -> Path:
    """Write a settings file and return its path."""
    path = folder / "agent.toml"
    path.write_text(text, "utf-8")
    return path


def parking(folder: Path, text: str) -> ParkingSettings:
    """Return the car park that a text holds."""
    return load(path_of(folder, text), ParkingSettings, environment={})


def toll(folder: Path, text: str) -> TollSettings:
    """Return the toll gate that a text holds."""
    return load(path_of(folder, text), TollSettings, environment={})


def test_settings_file_yields_a_car_park_with_its_bays_and_barriers(tmp_path: Path) -> None:
    """An exit opens on a fault; an entry does not."""
    settings = parking(tmp_path, COMMON + "bays = 3\n" + LEDGER + PARKING)
    assert list(settings.new_car_park().bays) == ["bay-1", "bay-2", "bay-3"]
    assert (settings.entry.pulse_s, settings.entry.options) == (8, {"move_s": 2})
    assert (settings.entry.opens_on_fault, settings.exit.opens_on_fault) == (None, True)


def test_amount_per_payment_is_set_in_time_or_money_and_capped_by_the_session_maximum(
    tmp_path: Path,
) -> None:
    """Money takes precedence."""
    settings = parking(tmp_path, COMMON + "bays = 3\nslice_s = 900\n" + LEDGER + PARKING)
    tariff, limits = settings.pricing.tariff, Limits(amount_max=5_000)
    assert settings.slice_of(tariff, limits) == 500
    for amount, worth in ((70, 70), (9_000, 5_000)):
        fixed = msgspec.structs.replace(settings, slice_amount=amount)
        assert fixed.slice_of(tariff, limits) == worth


def test_settings_file_yields_a_toll_gate_with_its_prices(tmp_path: Path) -> None:
    """By default, the gate is a traffic light."""
    settings = toll(tmp_path, COMMON + LEDGER + TOLL)
    assert settings.pricing.classes == {"car": 1_000, "truck": 4_000}
    assert settings.gate.options == {"move_s": 0}


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (COMMON + LEDGER + PARKING, "bays is missing"),
        (COMMON + "bays = 0\n" + LEDGER + PARKING, "bays: must be"),
        (
            COMMON + "bays = 1\n" + LEDGER + PARKING.replace("2_000", "900"),
            "overstay must cost as much as booked time",
        ),
        (COMMON + "bays = 1\n" + LEDGER + PARKING.replace("= 8", "= 99"), "entry.pulse_s"),
    ],
)
def test_invalid_car_park_settings_are_refused_naming_the_key(
    tmp_path: Path, text: str, sentence: str
) -> None:
    with pytest.raises(SettingsError, match=sentence):
        parking(tmp_path, text)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (
            COMMON + LEDGER + "[pricing]\nclasses = {}\n",
            "a toll gate needs a price for at least one vehicle class",
        ),
        (COMMON + LEDGER + TOLL.replace("1_000", "-1"), "pricing.classes.car"),
        (COMMON + "bays = 1\n" + LEDGER + TOLL, "bays is unknown"),
    ],
)
def test_invalid_toll_gate_settings_are_refused_naming_the_key(
    tmp_path: Path, text: str, sentence: str
) -> None:
    with pytest.raises(SettingsError, match=sentence):
        toll(tmp_path, text)


def test_published_tariff_turns_off_bargaining_and_occupancy_surcharges(tmp_path: Path) -> None:
    text = COMMON + "bays = 3\n" + LEDGER + PARKING
    usual = parking(tmp_path, text)
    assert usual.moves == {"a full park": "up to 50 % dearer", "haggling": "up to 10 % cheaper"}
    published = parking(tmp_path, text.replace("[pricing]", "[pricing]\npublished = true"))
    assert published.moves == {}
    assert (published.pricing.floor_percent, published.pricing.occupancy_percent) == (100, 0)
    for key in ("floor_percent = 80", "occupancy_percent = 20"):
        wrong = text.replace("[pricing]", f"[pricing]\npublished = true\n{key}")
        with pytest.raises(SettingsError, match=f"leave out {key.split()[0]}, or published"):
            parking(tmp_path, wrong)


def test_unknown_time_zone_is_refused_by_name(tmp_path: Path) -> None:
    """That happens at startup, not when a car comes."""
    text = COMMON + "bays = 3\n" + LEDGER + PARKING
    with pytest.raises(
        SettingsError,
        match="unknown time zone 'Berlin': write one like Europe/Berlin, and check that this"
        " machine has the package tzdata",
    ):
        parking(tmp_path, text.replace("[pricing]", '[pricing]\ntime_zone = "Berlin"'))


def test_toll_rate_for_a_class_without_a_base_price_is_refused(tmp_path: Path) -> None:
    rate = '[[pricing.rates]]\nfrom_time = "05:30"\nclasses = { lorry = 5_000 }\n'
    with pytest.raises(SettingsError, match="the class 'lorry', which has no usual price"):
        toll(tmp_path, COMMON + LEDGER + TOLL + rate)
    rate = rate.replace("lorry", "truck")
    assert toll(tmp_path, COMMON + LEDGER + TOLL + rate).moves == {"hours": "by the clock of UTC"}
