"""After an upgrade, a publisher and a reader continue the files that a release has written."""

from base64 import b64decode

import pytest

from tests.integration.data_channels.data_bench import DataBench
from tests.released.histories import PUBLISHING, READING
from tests.released.releases import record_files, recorded

STORED = recorded("histories")
"""Recorded by `histories.py`."""


@pytest.mark.parametrize("release", record_files("histories"))
async def test_reader_gets_the_rest_of_a_released_history_and_then_new_readings(
    release, tmp_path, server_program
):
    bench = DataBench(tmp_path, server_program("mosquitto"))
    bench.channel = STORED[f"key at {release}"]
    for name, content in STORED[f"files at {release}"].items():
        (tmp_path / name).touch(0o600)
        (tmp_path / name).write_bytes(b64decode(content))
    try:
        await bench.start_broker()
        publisher = await bench.publisher(*PUBLISHING)
        await bench.broker.tells("tele/#")
        reader = await bench.reader(*READING, "--count", "3")
        await bench.send("tele/hall", "pm10 5")
        assert (await reader.ended(), await publisher.stop()) == (0, 0)
    finally:
        bench.close()

    readings = [f"pm10 {number}" for number in range(1, 6)]
    assert STORED[f"printed at {release}"] + reader.lines == readings
    for file in ("air.jsonl", "city.jsonl"):
        texts, summary = bench.proved(file)
        assert (texts, summary["missing"], summary["gaps"]) == (readings, 0, [])
    assert bench.verify("city.jsonl", "--show").stdout.count("tele/hall") == len(readings)
