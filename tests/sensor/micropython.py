"""Runs the files of `examples/sensor` in the official build of MicroPython for Node.js.

`python -m tests.sensor.micropython` prints the sensor's memory and the time of one signature.
"""

import json
import subprocess
from pathlib import Path

from tangleway.basics.terminal_lines import say
from tests.support.processes.foreign_station import FOLDER, foreign_package
from tests.support.project import ROOT

SENSOR = ROOT / "examples" / "sensor"

USED = "print(gc.mem_alloc() - before)"
"""This build collects garbage between programs, so `gc.collect()` must end the one before."""


def run_micropython(*programs: str) -> list[str]:
    """Run programs one after the other in one interpreter, and return the printed lines."""
    node, _ = foreign_package("@micropython/micropython-webassembly-pyscript")
    done = subprocess.run(
        [node, FOLDER / "micropython.mjs", SENSOR, Path(__file__).parent],
        input=json.dumps(programs),
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    return done.stdout.splitlines()


def measure() -> tuple[int, int, int]:
    """Return the memory in use, the garbage of a signature, and its time. [bytes, ms]"""
    sign = "t = time.ticks_ms(); key.sign(bytes(200)); times.append(time.ticks_ms() - t)"
    kept, garbage, median_ms = run_micropython(
        "import gc, time; times = []; gc.collect()",
        "before = gc.mem_alloc()",
        "import p1_meter, signed_channel, small_crypto",
        "channel = signed_channel.SignedChannel('street', 'anna', bytes(32)); key = channel._key",
        "channel.slice_of(bytes(70), 1, bytes(32)); gc.collect()",
        USED,
        f"before = gc.mem_alloc(); {sign}; {USED}",
        *[f"{sign}; gc.collect()"] * 10,
        "print(sorted(times)[5])",
    )
    return int(kept), int(garbage), int(median_ms)


if __name__ == "__main__":
    kept, garbage, median_ms = measure()
    say(f"{kept:,} bytes stay in use; a signature: {median_ms} ms, {garbage:,} bytes of garbage")
