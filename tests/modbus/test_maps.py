"""Register maps: what they say is read and written as a device means it."""

import re
import sys
from importlib import resources
from pathlib import Path

import pytest

from charger_agent import UnknownDriverError, load_driver
from charger_agent.drivers.modbus.register_map import ChargerMap, WrittenRegister
from tangleway.devices.modbus import MeterMap, ModbusRegister, load_map
from tangleway.devices.modbus.register_map import known_maps
from tests.support.drivers.setups import driver_setup
from tests.support.modbus.device import words_of

PAGE = Path(__file__).parents[2] / "docs" / "charging/modbus.md"


def test_each_bundled_register_map_loads_and_is_listed_in_the_manual():
    page = PAGE.read_text("utf-8")
    for kind, package in (
        (ChargerMap, "charger_agent.drivers.modbus"),
        (MeterMap, "tangleway.devices.modbus"),
    ):
        for name in known_maps(package):
            file = resources.files(package).joinpath(f"maps/{name}.toml")
            assert load_map(name, kind, package=package) == load_map(str(file), kind)
            assert f"`{name}`" in page, name


@pytest.mark.parametrize(
    ("fields", "words", "number"),
    [
        ({}, [160], 160),
        ({"scale": 0.1}, [160], 16),
        ({"type": "u32"}, words_of("I", 70_000), 70_000),
        ({"type": "u32", "low_first": True}, words_of("I", 70_000, low_first=True), 70_000),
        ({"type": "i16"}, words_of("h", -1), -1),
        ({"type": "f64"}, words_of("d", 1_234.5), 1_234.5),
        ({"type": "u64", "low_first": True}, words_of("Q", 5_000_000_000, low_first=True), 5e9),
        ({"mask": 0xFF}, [0x4143], 0x43),
        ({}, [0xFFFF], None),
        ({"type": "u32"}, [0xFFFF, 0xFFFF], None),
        ({"type": "i32"}, [0x8000, 0], None),
        ({"type": "f32"}, words_of("f", float("nan")), None),
    ],
)
def test_registers_decode_by_type_scale_word_order_and_mask(fields, words, number):
    """All bits set mean that the device has no such value: no meter shows them."""
    assert ModbusRegister(at=0, **fields).number(tuple(words)) == number


@pytest.mark.parametrize(
    ("fields", "value", "words"),
    [
        ({"scale": 0.1}, 16, [160]),
        ({"scale": 0.1}, 15.99, [159]),
        ({"scale": 0.001}, 16, [16_000]),
        ({}, 15.99, [15]),
        ({"type": "f32"}, 6.5, words_of("f", 6.5)),
        ({"type": "u32", "low_first": True}, 70_000, words_of("I", 70_000, low_first=True)),
    ],
)
def test_current_limits_are_rounded_down_when_written_to_a_register(fields, value, words):
    assert WrittenRegister(at=0, **fields).words(value) == tuple(words)


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"map": "nobody"}, "there is no register map 'nobody'"),
        ({"map": "missing.toml"}, "missing.toml: this file does not exist"),
        ({"address": "http://box"}, "is not a Modbus address"),
        ({"map": "eastron_sdm630"}, "there is no register map 'eastron_sdm630'"),
        ({"unit": 256}, "<= 255"),
    ],
)
def test_invalid_modbus_options_raise_an_error_with_the_reason(options, reason):
    usual = {"map": "heidelberg", "address": "127.0.0.1"}
    with pytest.raises(UnknownDriverError, match=reason):
        load_driver("modbus")(driver_setup(options=usual | options))


def test_missing_pymodbus_raises_an_error_naming_the_extra_to_install(monkeypatch):
    """Plain Tangleway has no Modbus library."""
    monkeypatch.setitem(sys.modules, "pymodbus", None)
    for name in [each for each in sys.modules if ".modbus" in each]:
        monkeypatch.delitem(sys.modules, name)
    with pytest.raises(UnknownDriverError, match=r"install .*\[modbus\]"):
        load_driver("modbus")


def test_wallbox_without_a_meter_requires_an_external_one(tmp_path):
    own = tmp_path / "own.toml"
    own.write_text('title = "Own"\nstates = [{ at = 1, available = [0] }]\nlimit = { at = 2 }\n')
    options = {"map": str(own), "address": "127.0.0.1"}
    with pytest.raises(UnknownDriverError, match="install a separate one"):
        load_driver("modbus")(driver_setup(options=options))
    options["meter"] = {"map": "eastron_sdm630", "address": "127.0.0.2"}
    assert load_driver("modbus")(driver_setup(options=options))


def test_example_map_in_the_manual_loads(tmp_path):
    (text,) = re.findall(r"```toml\n(title = .*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    (tmp_path / "my-box.toml").write_text(text)
    assert load_map(str(tmp_path / "my-box.toml"), ChargerMap).limit.read_back.at == 110
