"""The benchmark of the dashboard: its processor time and reaction time while it watches a city.

The dashboard runs on a terminal of 120x40. It watches a real node with 50 payments a second, and a
broker with 200 agents. Its processor time is measured by the kernel, so other processes hardly
disturb the result; reactions to key presses are measured with the clock. After that, there are
1,000 agents and 5,000 payments a second. Then the dashboard may show only some of them, but must
still react.
"""

import os
import pty
import select
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from fcntl import ioctl
from pathlib import Path
from statistics import median
from termios import TIOCSWINSZ

from ledger_core import CheckFailedError
from tangleway.lab.benchmarks.crowd import CROWD_NETWORK, crowd, payments
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.machine import processor_s
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import Traffic

# The size of a normal terminal. [characters]
COLUMNS = 120
LINES = 40

# The normal load: as many agents and payments as in a busy city.
AGENTS = 200
PAYMENTS_PER_S = 50

# The overload, with more events than anybody can read.
FLOOD_AGENTS = 1_000
FLOOD_PAYMENTS_PER_S = 5_000

# Duration of the start, of the measurement, and of the overload. [s]
WARM_UP_S = 5.0
MEASURED_S = 20.0
FLOOD_S = 8.0

QUICK = 0.25
"""Share of the usual durations in a quick run."""

KEYS = 20
"""The number of key presses from which the median is taken."""

FLOOD_KEYS = 6
"""Number of key presses during the overload; the slowest response counts."""

PAUSE_S = 0.11
"""Pause between a screen update and the next key press, about as long as a person needs. A key
pressed at once would wait for the rest of the update. The dashboard's polling interval is not a
multiple of this pause, so that keys arrive at any time between two polls. [s]"""

ANSWER_S = 30.0
"""If a dashboard does not react for this long, it counts as frozen. [s]"""

PICTURE = b"overview"
"""Text that is on every screen."""

# Keys that open the table of agents and reverse it, and its heading in either order.
AGENTS_KEY = b"2"
REVERSE_KEY = b"r"
HEADS = ("agent▲".encode(), "agent▼".encode())

PEER = "importing Textual, same runs"
"""Name of the reference: the time to import Textual, which every program with Textual needs."""

_COMMAND = "from tangleway.cli.command import main; main()"


class SilentScreenError(CheckFailedError):
    """The dashboard has ended, or did not react to a key."""


class Screen:
    """A dashboard that runs on a pseudo-terminal.

    Args:
        arguments: Arguments of the dashboard command.
    """

    def __init__(self, *arguments: str) -> None:
        self._screen, line = pty.openpty()
        ioctl(line, TIOCSWINSZ, struct.pack("HHHH", LINES, COLUMNS, 0, 0))
        self._process = subprocess.Popen(  # noqa: S603 (our own program)
            [sys.executable, "-c", _COMMAND, "dashboard", *arguments],
            stdin=line,
            stdout=line,
            stderr=line,
            start_new_session=True,
            env={**os.environ, "TERM": "xterm-256color"},
        )
        os.close(line)

    @property
    def core_s(self) -> float:
        """Processor time that the dashboard has used so far. [s]"""
        return processor_s(self._process.pid)

    @property
    def resident_mb(self) -> float:
        """The dashboard's resident memory, shared libraries included. [MB]"""
        pages = int(Path(f"/proc/{self._process.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 1e6

    def watch(self, seconds: float) -> None:
        """Read the dashboard's output for a given time, as a terminal does.

        Args:
            seconds: How long to read. [s]
        """
        until_s = time.monotonic() + seconds
        while (left_s := until_s - time.monotonic()) > 0:
            self._next_output(left_s)

    def wait_for(self, text: bytes) -> None:
        """Read the output until it contains some text.

        Raises:
            SilentScreenError: The text did not appear.
        """
        seen = b""
        while text not in seen:
            chunk = self._next_output(ANSWER_S)
            if not chunk:
                raise SilentScreenError(
                    f"The dashboard did not show {text.decode()!r}; its last output was"
                    f" {seen[-200:].decode(errors='replace')!r}."
                )
            seen = seen[-1_000:] + chunk

    def key_ms(self, key: bytes, text: bytes) -> float:
        """Press a key, and return how long it took until the effect was visible. [ms]"""
        begin_s = time.perf_counter()
        os.write(self._screen, key)
        self.wait_for(text)
        return (time.perf_counter() - begin_s) * 1_000

    def close(self) -> None:
        """Kill the dashboard and close its terminal."""
        self._process.kill()
        self._process.wait()
        os.close(self._screen)

    def _next_output(self, seconds: float) -> bytes:
        """Return the next output; empty after the time limit or at the end."""
        if not select.select([self._screen], [], [], seconds)[0]:
            return b""
        try:
            return os.read(self._screen, 65_536)
        except OSError:  # Linux reports the end of output in this way
            raise SilentScreenError("The dashboard has ended by itself.") from None


@dataclass(frozen=True, slots=True, kw_only=True)
class _Figures:
    """Results of one run."""

    textual_ms: float
    paint_ms: float
    core_percent: float
    resident_mb: float
    key_ms: float
    flood_key_ms: float


def run(options: Options) -> list[Result]:
    """Measure the dashboard.

    Returns:
        ``dashboard.paint_ms`` (time on a core until the first picture), ``dashboard.core_percent``,
        ``dashboard.resident_mb``, ``dashboard.key_ms`` (median time from a key press to the new
        picture) and ``dashboard.flood_key_ms`` (the slowest such time while many events arrive).

    Raises:
        SilentScreenError: The dashboard no longer reacts.
    """
    part = QUICK if options.is_quick else 1.0

    found = []
    for done in range(options.runs):
        options.progress(done, options.runs, "watching a busy city")
        found.append(_measure(options, part))

    options.progress(options.runs, options.runs, "done")
    textual = [figures.textual_ms for figures in found]
    return [
        summarize(
            "dashboard.paint_ms",
            [figures.paint_ms for figures in found],
            unit="ms",
            peer_name=PEER,
            peer_figures=textual,
        ),
        summarize("dashboard.core_percent", [figures.core_percent for figures in found], unit="%"),
        summarize("dashboard.resident_mb", [figures.resident_mb for figures in found], unit="MB"),
        summarize("dashboard.key_ms", [figures.key_ms for figures in found], unit="ms"),
        summarize("dashboard.flood_key_ms", [figures.flood_key_ms for figures in found], unit="ms"),
    ]


def _measure(options: Options, part: float) -> _Figures:
    """Measure a busy city, then a flood."""
    seconds = (WARM_UP_S + MEASURED_S) * part + ANSWER_S
    with _watched_city(options, agents=AGENTS, rate=PAYMENTS_PER_S, seconds=seconds) as screen:
        screen.wait_for(PICTURE)
        paint_ms = screen.core_s * 1_000
        screen.watch(WARM_UP_S * part)

        began_s = time.monotonic()
        core_s = screen.core_s
        screen.watch(MEASURED_S * part)
        share = (screen.core_s - core_s) / (time.monotonic() - began_s)
        keys_ms = _time_keys_ms(screen, KEYS)
        resident_mb = screen.resident_mb

    seconds = FLOOD_S * part + ANSWER_S / 3
    with _watched_city(
        options, agents=FLOOD_AGENTS, rate=FLOOD_PAYMENTS_PER_S, seconds=seconds
    ) as screen:
        screen.wait_for(PICTURE)
        screen.watch(FLOOD_S * part)
        flood_ms = _time_keys_ms(screen, FLOOD_KEYS)

    return _Figures(
        textual_ms=_time_textual_import_ms(),
        paint_ms=paint_ms,
        core_percent=100 * share,
        resident_mb=resident_mb,
        key_ms=median(keys_ms),
        flood_key_ms=max(flood_ms),
    )


@contextmanager
def _watched_city(options: Options, *, agents: int, rate: int, seconds: float) -> Iterator[Screen]:
    """Run a dashboard that shows a city with this many agents and payments a second."""
    traffic = Traffic()
    submissions = traffic.single_payments(round(rate * seconds))
    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        LedgerSite(Path(name), traffic.genesis, engine="sodium", is_public=True) as site,
    ):
        with LoadGenerator(site.endpoint, node_key=site.node_key) as load:
            load.send_all(traffic.funding(), in_flight=1)
        with (
            crowd(agents) as broker,
            payments(site.endpoint, node_key=site.node_key, submissions=submissions, rate=rate),
            closing(
                Screen(
                    *("--ledger", site.endpoint, "--node-key", site.node_key.hex()),
                    *("--mqtt", broker, "--network", CROWD_NETWORK),
                )
            ) as screen,
        ):
            yield screen


def _time_keys_ms(screen: Screen, keys: int) -> list[float]:
    """Reverse the order of the table of agents several times.

    Return how long each change took. [ms]
    """
    screen.key_ms(AGENTS_KEY, HEADS[0])
    found = []
    for number in range(keys):
        screen.watch(PAUSE_S)
        found.append(screen.key_ms(REVERSE_KEY, HEADS[(number + 1) % 2]))
    return found


def _time_textual_import_ms() -> float:
    """Return the processor time needed to import Textual. [ms]"""
    code = "import textual.app, textual.widgets, time; print(time.process_time())"
    done = subprocess.run(  # noqa: S603 (our own Python)
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    )
    return float(done.stdout) * 1_000
