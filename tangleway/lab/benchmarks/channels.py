"""The benchmark of data channels: how long a message takes from its due time to each reader.

One process publishes, another one runs all readers, and both share the cores. Each reader has its
own connection and receives everything. Of two hundred, twenty decode messages on arrival and the
others after the measurement (`channel_tape` says why).
"""

import socket
import subprocess
import sys
from typing import NamedTuple

import msgspec

from ledger_core import UnavailableError
from tangleway.lab.benchmarks.channel_traffic import ChannelTraffic, TrafficResults
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize

# Length of each measurement. [s]
SECONDS = 10.0
SECONDS_QUICK = 2.0

RUN_TIMEOUT_S = 120.0
"""Time limit for one run. [s]"""


class _Load(NamedTuple):
    """The message rate and the number of readers."""

    name: str
    rate: int
    readers: int
    reading: int


LOADS = (_Load("five", 5_000, 5, reading=5), _Load("many", 100, 200, reading=20))
"""The measured loads: a fast source with few readers, and a source of usual speed with many
readers, of which twenty decode messages as they arrive."""


class ChannelFailedError(UnavailableError):
    """The readers of a channel did not keep up."""


def run(options: Options) -> list[Result]:
    """Measure channels over ZeroMQ.

    Returns:
        ``channels.five_p99_ms`` and ``channels.many_p99_ms``.

    Raises:
        ChannelFailedError: The readers of a channel did not keep up at all.
    """
    seconds = SECONDS_QUICK if options.is_quick else SECONDS
    runs = 1 if options.is_quick else options.runs
    delays_ms: dict[str, list[float]] = {load.name: [] for load in LOADS}

    for done in range(runs):
        for load in LOADS:
            activity = f"{load.rate:,} messages a second to {load.readers} readers"
            options.progress(done, runs, activity)
            place = f"tcp://127.0.0.1:{_free_port()}"
            delays_ms[load.name].append(_measure(load, place, seconds).p99_ms)
    options.progress(runs, runs, "done")

    return [
        summarize(f"channels.{load}_p99_ms", figures, unit="ms")
        for load, figures in delays_ms.items()
    ]


def _measure(load: _Load, place: str, seconds: float) -> TrafficResults:
    """Return the results of the readers in one run.

    Raises:
        ChannelFailedError: Some readers received nothing in time.
    """
    sending = ChannelTraffic(
        end="say",
        place=place,
        rate=load.rate,
        readers=load.readers,
        reading=load.reading,
        seconds=seconds,
    )
    receiving = msgspec.structs.replace(sending, end="hear")

    with subprocess.Popen(  # noqa: S603 (ours)
        _process_command(receiving),
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    ) as readers:
        try:
            done = subprocess.run(  # noqa: S603 (ours, too)
                _process_command(sending),
                stdin=readers.stdout,
                capture_output=True,
                timeout=RUN_TIMEOUT_S,
                check=True,
            )
            return msgspec.json.decode(done.stdout, type=TrafficResults)
        except (subprocess.SubprocessError, msgspec.DecodeError) as error:
            raise ChannelFailedError(
                f"{load.readers} readers at {place} do not keep up: close other programs, and"
                " measure again."
            ) from error
        finally:
            readers.kill()


def _process_command(traffic: ChannelTraffic) -> list[str]:
    options = msgspec.json.encode(traffic).decode()
    return [sys.executable, "-m", "tangleway.lab.benchmarks.channel_process", options]


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])
