"""The sensor's own files, run by MicroPython, agree with libsodium and with `tangleway data`."""

import hashlib
import json
import random
from types import SimpleNamespace

import pytest
from nacl import bindings
from nacl.signing import SigningKey

from tangleway.cli.command import run_command
from tangleway.extras.channels import Channel, EvidenceFile, Subscriber
from tests.sensor.micropython import measure, run_micropython


def results(imports, calls):
    """Return the bytes that each of some calls gives in MicroPython."""
    programs = [f"print(({call}).hex()); gc.collect()" for call in calls]
    return [bytes.fromhex(line) for line in run_micropython(f"import gc; {imports}", *programs)]


def crc16(data):
    """CRC-16/ARC as a division of polynomials, which is not how the sensor computes it."""
    rest = int("0" + "".join(f"{byte:08b}"[::-1] for byte in data), 2) << 16
    while rest.bit_length() > 16:
        rest ^= 0x18005 << rest.bit_length() - 17
    return int(f"{rest:016b}"[::-1], 2)


def telegram(*lines):
    body = "\r\n".join(("/ABC5\\2meter", "", "0-0:1.0.0(260528222640S)", *lines, "!")).encode()
    return body + f"{crc16(body):04X}\r\n".encode()


def test_sha512_matches_hashlib_at_every_block_boundary():
    chance = random.Random(1)
    messages = [
        chance.randbytes(size) for size in (0, 1, 111, 112, 113, 127, 128, 129, 239, 240, 600)
    ]
    found = results("from small_crypto import sha512", [f"sha512({each!r})" for each in messages])
    assert found == [hashlib.sha512(each).digest() for each in messages]


def test_keys_and_signatures_match_libsodium():
    chance = random.Random(2)
    seeds = [bytes(32), b"\xff" * 32, *(chance.randbytes(32) for _ in range(8))]
    cases = [(seed, chance.randbytes(size * 37)) for size, seed in enumerate(seeds)]
    calls = [
        f"(key := SigningKey({seed!r})).public_key + key.sign({text!r})" for seed, text in cases
    ]
    assert results("from small_crypto import SigningKey", calls) == [
        bytes(SigningKey(seed).verify_key) + SigningKey(seed).sign(text).signature
        for seed, text in cases
    ]


def test_encryption_matches_libsodium():
    chance = random.Random(3)
    cases = [
        tuple(map(chance.randbytes, (size, chance.choice((0, 16, 27)), 24, 32)))
        for size in (0, 1, 15, 16, 17, 63, 64, 65, 200)
    ]
    calls = [f"encrypt({m!r}, {n!r}, {k!r}, associated={a!r})" for m, a, n, k in cases]
    assert results("from small_crypto import encrypt", calls) == [
        bindings.crypto_aead_xchacha20poly1305_ietf_encrypt(*case) for case in cases
    ]


def test_only_p1_meter_telegrams_with_a_valid_checksum_are_read():
    assert crc16(b"123456789") == 0xBB3D
    swedish = telegram("1-0:1.8.0(00016777.217*kWh)", "1-0:2.8.0(00000001.5*kWh)")
    dutch = telegram("1-0:1.8.1(000100.001*kWh)", "1-0:1.8.2(000200.002*kWh)", "1-0:1.7.0(01.2*kW)")
    chance, damaged = random.Random(4), []
    for _ in range(200):
        changed = bytearray(swedish)
        changed[chance.randrange(len(changed) - 6)] ^= chance.randrange(1, 256)
        damaged.append(bytes(changed))

    inputs = [swedish, dutch, b"3*kWh)/\r\n" + dutch, *damaged]
    program = f"for each in {inputs!r}: print(json.dumps(TelegramBuffer().take(each)))"
    lines = run_micropython("import json; from p1_meter import TelegramBuffer", program)
    assert list(map(json.loads, lines)) == [
        {"drawn_wh": 16_777_217, "fed_wh": 1_500},
        {"drawn_wh": 300_003},
        {"drawn_wh": 300_003},
        *[None] * len(damaged),
    ]


@pytest.mark.parametrize(
    ("line", "ending"),
    [
        ("1-0:1.8.0({kwh:012.3f}*kWh)", "{:04X}\r\n"),
        ("1-0:1.8.0({kwh:012.3f}*kWh)", "{:04X}\0\r\n"),
        ("1-0:1.8.0({wh:09d}*Wh)", "{:X}\r\n\0"),
        ("1-1:1.8.0*255({kwh:.3f}4567*KWH)\r\n1-0:1.8.1(1*kWh)\r\n1-0:3.8.0(7*varh)", "{:04x}\n"),
    ],
)
def test_telegrams_are_parsed_with_varying_units_and_checksum_endings(line, ending):
    counts, inputs = range(4_200_000, 4_200_200), []
    for wh in counts:
        body = telegram(line.format(kwh=wh / 1000, wh=wh))[:-6]
        inputs.append(body + ending.format(crc16(body)).encode())
    program = f"for each in {inputs!r}: print(json.dumps(port.take(each)))"
    setup = "import json; from p1_meter import TelegramBuffer; port = TelegramBuffer()"
    lines = run_micropython(setup, program)
    assert list(map(json.loads, lines)) == [{"drawn_wh": wh} for wh in counts]


def sensor_output(pieces, **settings):
    return "\n".join(
        run_micropython(f"import fake_esp32; fake_esp32.run_sensor({pieces!r}, **{settings!r})")
    )


def test_telegram_without_a_checksum_is_accepted_only_from_a_dsmr_3_meter():
    unchecked = [telegram("1-0:1.8.1(00001.001*kWh)")[:-6] + b"\r\n"] * 310
    assert "/advert" in sensor_output(unchecked[:1], dsmr=3)
    assert "no intact telegram" not in sensor_output(unchecked[:2], dsmr=3)
    assert "no intact telegram: check dsmr" in sensor_output(unchecked)


def test_sensor_without_internet_time_advises_setting_time_server():
    pieces = [telegram("1-0:1.8.0(1.5*kWh)")] * 3
    refused = sensor_output(pieces, servers=("router",))
    assert "set time_server in sensor.json" in refused
    assert "publishing" not in refused

    # The server answers only once. The clock is still good after the broker has failed.
    output = sensor_output(pieces, servers=("router",), time_server="router", failing=(2,))
    assert (output.count("publishing on"), "time server" in output) == (2, False)


def test_data_verify_accepts_the_sensors_readings_although_the_broker_failed_once(tmp_path, capsys):
    """The second reading is lost with the connection; the sensor keeps its key and goes on."""
    telegrams = [telegram(f"1-0:1.8.0(00000100.{number:03}*kWh)") for number in range(4)]
    pieces = [piece for each in telegrams for piece in (each[:30], each[30:-3], each[-3:])]
    lines = run_micropython(f"import fake_esp32; fake_esp32.run_sensor({pieces!r}, (7,))")
    [channel_key] = {line.split()[-1] for line in lines if line.startswith("publishing on")}

    listeners, received, problems, evidence = {}, [], [], tmp_path / "anna.jsonl"
    Subscriber(
        Channel.parse(channel_key),
        heard=received.append,
        told=problems.append,
        keep=EvidenceFile(evidence),
    ).listen(SimpleNamespace(listen=listeners.__setitem__))
    for topic, payload, is_retained in (json.loads(line) for line in lines if line[0] == "["):
        assert is_retained == topic.endswith(("/advert", "/keys", "/annex"))
        if topic.endswith("/advert"):
            assert bytes.fromhex(payload).decode().startswith(f"{channel_key}\n")
        else:
            listeners[topic](topic, bytes.fromhex(payload))

    readings = [json.loads(message.content) for message in received]
    assert [each["drawn_wh"] for each in readings] == [100_000, 100_002, 100_003]
    (gap,) = problems
    assert gap.startswith("1 message between 2026-05-28")
    assert readings[0]["at_s"] == 1_780_000_000
    assert run_command(["data", "verify", str(evidence), "--channel", channel_key]) == 0
    summary = capsys.readouterr().out.splitlines()[-1]
    assert summary.startswith("valid: 3 genuine messages")
    assert summary.endswith("; 1 was not received")


def test_sensor_keeps_less_than_40_kb_of_memory():
    kept, _, _ = measure()
    assert 0 < kept < 40_000
