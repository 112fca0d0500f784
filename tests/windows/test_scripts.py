"""Scripts give the same results on Windows as on Linux.

`make windows` installs a Python for Windows, and runs these tests with it under Wine.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tangleway.cli.example import examples_folder
from tests.support.project import ON_CI

pytestmark = pytest.mark.slow

WINDOWS_PYTHON = shlex.split(os.environ.get("WINDOWS_PYTHON", ""))

STOPS = """
import _winapi, os, pathlib, signal, subprocess, sys, threading, time

def case(mark):
    pathlib.Path(mark).write_text(str(os.getpid()))
    time.sleep(600)

def worker(mark):
    mark = pathlib.Path(mark)
    while not (mark.exists() and mark.read_text()):
        time.sleep(0.1)
    handle = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, int(mark.read_text()))
    return lambda: _winapi.WaitForSingleObject(handle, 30_000) == 0

if sys.argv[1:]:
    import tangleway as tw

    found = []
    def interrupt():
        found.append(worker("first"))
        signal.raise_signal(signal.SIGINT)
    threading.Thread(target=interrupt).start()
    try:
        tw.sweep(lambda: case("first"), processes=2)
    except KeyboardInterrupt:
        print("ended after an interrupt:", found[0](), flush=True)
    threading.Thread(target=lambda: (sys.stdin.readline(), os._exit(9))).start()
    tw.sweep(lambda: case("second"), processes=2)
else:
    with subprocess.Popen([sys.executable, __file__, "caller"], stdin=subprocess.PIPE) as caller:
        has_ended = worker("second")
    print("ended after a crash:", has_ended())
"""


@pytest.fixture(autouse=True)
def needs_windows():
    if not WINDOWS_PYTHON:
        (pytest.fail if ON_CI else pytest.skip)("WINDOWS_PYTHON is not set: run `make windows`")


def output(python: list[str], *words: object, folder: Path) -> str:
    """Run Python in a copy of the example scenarios, and return its output with plain line ends."""
    shutil.copytree(examples_folder() / "scenarios", folder, dirs_exist_ok=True)
    command = [*python, *map(str, words)]
    done = subprocess.run(command, cwd=folder, input=b"", capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode(errors="replace")
    return done.stdout.decode().replace("\r\n", "\n")


def on_both(*words: object, folder: Path) -> tuple[str, str]:
    """Return the output on Linux, and that on Windows."""
    with ThreadPoolExecutor(1) as thread:
        linux = thread.submit(output, [sys.executable], *words, folder=folder / "linux")
        windows = output(WINDOWS_PYTHON, *words, folder=folder / "windows")
    return linux.result(), windows


def test_simulations_replays_and_sweeps_give_the_same_rows_as_on_linux(tmp_path):
    script = Path(__file__).with_name("studies.py")
    linux, windows = map(json.loads, on_both(script, folder=tmp_path))
    assert linux["sweep"]
    assert windows == linux


def test_simulate_command_gives_the_same_digest_as_on_linux(tmp_path):
    outputs = on_both("-m", "tangleway", "simulate", "town.toml", "--json=-", folder=tmp_path)
    linux, windows = (json.loads(each)["digests"] for each in outputs)
    assert linux
    assert windows == linux


def test_price_sweep_example_writes_the_same_csv_as_on_linux(tmp_path):
    linux, windows = on_both("price_sweep.py", folder=tmp_path)
    assert windows == linux != ""


def test_workers_end_with_their_caller(tmp_path):
    (tmp_path / "stops.py").write_text(STOPS)
    assert output(WINDOWS_PYTHON, "stops.py", folder=tmp_path).splitlines() == [
        "ended after an interrupt: True",
        "ended after a crash: True",
    ]


def test_live_agents_recommend_wsl_when_run_in_a_windows_virtual_environment(tmp_path):
    script = """
import asyncio, sys, tangleway as tw
print(sys.platform, sys.prefix != sys.base_prefix)
async def drive():
    async with tw.Vehicle.open():
        pass
sell = lambda: tw.sell("wash", name="foam", price="8", card="foam.toml")
for call in (lambda: tw.run("town.toml"), sell, lambda: asyncio.run(drive())):
    try:
        call()
    except tw.TanglewayError as error:
        print(error)
"""
    advice = "run it there, for example in a virtual machine or in WSL"
    (tmp_path / "live.py").write_text(script)
    assert output(WINDOWS_PYTHON, "live.py", folder=tmp_path).splitlines() == [
        "win32 True",
        *(f"`tangleway.{name}` needs Linux: {advice}" for name in ("run", "sell", "Vehicle")),
    ]
