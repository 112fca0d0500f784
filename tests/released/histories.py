"""Records the folder of a channel's publisher with its history, and the file of a reader.

The reader has stopped before the last readings. The channel is restricted, and has MQTT topics.
Run `PYTHONPATH=. python tests/released/histories.py FILE` in a release's source, with mosquitto.
"""

import asyncio
import json
import shutil
import sys
import tempfile
from base64 import b64encode
from pathlib import Path

from tests.integration.data_channels.data_bench import DataBench
from tests.support.patience import until

PUBLISHING = ("--topic", "tele/#", "--keep", "air.jsonl", "--readers", "readers.toml")
READING = ("--keep", "city.jsonl", "--key-file", "city.key")


async def fill(bench):
    """Publish four readings in two runs; return those that the reader has printed."""
    city = bench.key("city").public_key.hex()
    (bench.folder / "readers.toml").write_text(f'[[reader]]\nname = "city"\nkey = "{city}"\n')
    await bench.start_broker()
    reader = await bench.reader(*READING)
    for run, numbers in enumerate([(1, 2), (3, 4)], 1):
        publisher = await bench.publisher(*PUBLISHING)
        await bench.broker.tells("tele/#", run)
        for number in numbers:
            await bench.send("tele/hall", f"pm10 {number}")
            await until(lambda number=number: bench.slices("air.jsonl") == number)
        if run == 1:
            await until(lambda: bench.slices("city.jsonl") == len(reader.lines) == 2)
            await reader.stop()
        await publisher.stop()
    return reader.lines


async def record(folder):
    bench = DataBench(folder, shutil.which("mosquitto") or "/usr/sbin/mosquitto")
    try:
        printed = await fill(bench)
    finally:
        bench.close()
    paths = sorted([*folder.glob("air.*"), *folder.glob("city.*"), folder / "readers.toml"])
    files = {path.name: b64encode(path.read_bytes()).decode() for path in paths}
    return {"key": bench.channel, "printed": printed, "files": files}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        cases = asyncio.run(record(Path(temporary)))
    lines = [json.dumps(each) for each in cases.items()]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
