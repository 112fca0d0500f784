"""What a real car makes of its files and of gpsd's lines."""

import random
from contextlib import suppress
from types import SimpleNamespace

import pytest

from ledger_core import InputError
from tangleway.cli.command import run_command
from tangleway.runtime.clock import ManualClock
from vehicle_agent.drivers import CarSignals, GpsdReceiver
from vehicle_agent.real.listed_sellers import read_sellers

FIX = b'{"class":"TPV","mode":3,"lat":48.1,"lon":11.5,"speed":0.2,"track":90.0}\r\n'
SELLERS = '# Köln\r\nmill@09BE41D7A3C5  # home\r\n\r\n    "bridge@c76a5db0e1f2",'


def after(line):
    signals = CarSignals(clock := ManualClock())
    GpsdReceiver("", signals, SimpleNamespace(clock=clock, log=None)).take(line)
    return signals


def damaged(text, chance):
    at = chance.randrange(len(text))
    return text[:at] + chance.randbytes(chance.randrange(3)) + text[at + chance.randrange(3) :]


def test_only_a_valid_gpsd_fix_sets_the_position():
    signals = after(FIX)
    assert (signals.location, signals.heading, signals.is_standing) == ((48.1, 11.5), 90, True)
    for right, wrong in ((b":3", b":1"), (b"TPV", b"GST"), (b"48.1", b"148.1"), (b"}", b"")):
        assert after(FIX.replace(right, wrong)).location is None


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_sellers_file_is_read_in_utf_8_or_utf_16_with_or_without_bom(tmp_path, encoding):
    (file := tmp_path / "sellers.txt").write_bytes(SELLERS.encode(encoding))
    assert read_sellers(file) == ["mill@09be41d7a3c5", "bridge@c76a5db0e1f2"]


@pytest.mark.parametrize("line", ["mill", "mill@09be", "mill@09be41d7a3c5 bridge@c76a5db0e1f2"])
def test_sellers_file_needs_one_name_with_a_full_key_per_line(tmp_path, line):
    (file := tmp_path / "sellers.txt").write_text(f"\n{line}")
    with pytest.raises(InputError, match=r"line 2: .* is not a seller: write name@key"):
        read_sellers(file)


def test_corrupted_gpsd_or_sellers_input_gives_valid_values_or_an_input_error(tmp_path):
    chance, file = random.Random(1), tmp_path / "sellers.txt"
    for _ in range(200):
        latitude, longitude = after(damaged(FIX, chance)).location or (0, 0)
        assert (abs(latitude) <= 90, abs(longitude) <= 180) == (True, True)
        file.write_bytes(damaged(SELLERS.encode(), chance))
        with suppress(InputError):
            assert all(len(each.partition("@")[2]) >= 12 for each in read_sellers(file))


@pytest.mark.parametrize(
    ("text", "options", "reported"),
    [
        ('key = "00"\nnode = "tcp://"', [], "is a card: first run"),
        ('card = "a"', [], "has no table [data]"),
        ('card = "a"\nsellers = ["mill"]', [], "write name@key"),
        ('card = "a"\nplate = "M"', [], "3 to 16 letters"),
        ('card = "a"\n[data]\nlatitude = "x"', [], "both latitude and longitude"),
        ("# mine", ["--from-card", "a"], "exists: edit it"),
        ("# mine", ["--seller", "mill"], "need --from-card"),
    ],
)
def test_invalid_car_file_or_option_exits_with_advice_and_keeps_the_file(
    tmp_path, capsys, text, options, reported
):
    (file := tmp_path / "car.toml").write_text(text)
    assert run_command(["vehicle", str(file), *options]) == 2
    assert reported in capsys.readouterr().err
    assert file.read_text() == text
