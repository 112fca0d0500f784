"""Records the file in which a reader keeps the messages of a data channel.

Run `python -m tests.released.channels FILE` with this file in a release's source.
"""

import json
import re
import subprocess
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

from tests.support.processes.servers import free_port

COUNT = 5


def start(command, **pipes):
    return subprocess.Popen([sys.executable, "-m", "tangleway", *command.split()], **pipes)


def kept():
    """Return the channel's key, the messages that a reader has printed, and its kept file."""
    address = f"--zmq tcp://127.0.0.1:{free_port()}"
    start("key new air.key").wait()
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with start(f"data publish air --network berlin --key-file air.key {address}", **pipes) as air:
        key = re.search(r"tangleway/berlin/data/\S+", air.stderr.readline())[0]
        command = f"data subscribe {key} {address} --keep air.jsonl --count {COUNT}"
        with start(command, stdout=subprocess.PIPE, text=True) as reader:
            for number in range(100):
                print(f"pm10 {number}", file=air.stdin, flush=True)
                try:
                    printed, _ = reader.communicate(timeout=0.6)
                    break
                except subprocess.TimeoutExpired:
                    continue
    return {"key": key, "printed": printed, "air.jsonl": Path("air.jsonl").read_text("utf-8")}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, chdir(temporary):
        lines = [json.dumps(each) for each in kept().items()]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
