"""Checks of `doctor` on the machine: versions, processor, clock, terminal and limits.

Each check tries what will be used, not just what is installed, and names a remedy. None needs more
rights than an agent has, and none shows a secret.
"""

import ctypes
import locale
import os
import platform
import re
import resource
import shutil
import sys
from collections.abc import Mapping
from enum import StrEnum
from importlib import metadata

import msgspec

from ledger_core import EngineChoice, EngineName
from tangleway.node.process import EngineStart

# Size of the smallest terminal on which every screen of the dashboard shows everything.
COLUMNS_MIN = 80
LINES_MIN = 24

DESCRIPTORS_MIN = 1_024
"""A process should be allowed to open at least this many files and sockets. A node needs three for
each connected agent, and the largest scenario on one machine has 200 agents."""

CLOCK_UNSET = 5
"""Result of Linux's `adjtimex` if the clock is not synchronized (`TIME_ERROR`)."""

TIMEX_BYTES = 512
"""Size of the buffer for the result of `adjtimex`, more than twice what Linux writes. [bytes]"""


class CheckStatus(StrEnum):
    """The result of a check."""

    OK = "ok"
    """Everything is fine."""
    WARNING = "warning"
    """The checked part works, with a drawback."""
    AWAY = "away"
    """Something that is needed is missing, offline or used by another program."""
    FAILED = "failed"
    """The checked part will not work until the user has changed something."""


DISTRIBUTION = "tangleway"


class MachineFinding(msgspec.Struct, frozen=True):
    """One check and its result."""

    text: str
    """The result of the check."""
    advice: str = ""
    """The recommended action; empty if nothing is necessary."""
    standing: CheckStatus = CheckStatus.OK
    """The result."""
    name: str = ""
    """Name of the check in the output of `doctor`."""


def check_versions() -> MachineFinding:
    """Check that all libraries are installed, and that sockets can be encrypted."""
    import zmq

    needed = metadata.requires(DISTRIBUTION) or []
    names = [re.split(r"[^\w.-]", each)[0] for each in needed if "extra ==" not in each]
    missing = [name for name in names if not _is_installed(name)]
    if missing:
        return MachineFinding(
            f"missing packages: {', '.join(missing)}",
            f"install {DISTRIBUTION} again, with `make setup` or pip",
            CheckStatus.FAILED,
        )
    if not zmq.has("curve"):
        return MachineFinding(
            f"libzmq {zmq.zmq_version()} has no CURVE encryption, which every socket needs",
            "install pyzmq from PyPI, whose libzmq has it",
            CheckStatus.FAILED,
        )
    text = f"{DISTRIBUTION} {metadata.version(DISTRIBUTION)}, Python {platform.python_version()},"
    system = f"{platform.system()} {platform.release()} on {platform.machine()}"
    return MachineFinding(f"{text} libzmq {zmq.zmq_version()}, {system}")


def _is_installed(name: str) -> bool:
    try:
        metadata.version(name)
    except metadata.PackageNotFoundError:
        return False
    return True


def check_processor(engine: EngineName = "auto") -> MachineFinding:
    """Report which engine will verify signatures: our own code, or libsodium.

    Args:
        engine: The node's setting.
    """
    cores = f"{os.cpu_count()} cores"
    if engine == "sodium":
        return MachineFinding(f"{cores}; signatures are verified by libsodium")
    reported: list[EngineChoice] = []
    with EngineStart("auto", on_choice=reported.append) as start:
        start.wait_briefly()
        choices = list(reported)
    if not choices:
        text = (
            "libsodium verifies signatures until the first node or large batch has compiled the"
            " vector engine, which is installed"
        )
        return MachineFinding(f"{cores}; {text}")
    [choice] = choices
    how = "by the vector engine, several at a time" if choice.name == "lanes" else "by libsodium"
    return MachineFinding(f"{cores}; signatures are verified {how}. {choice.reason}")


def check_clock() -> MachineFinding:
    """Check whether the clock is synchronized, according to Linux."""
    ask = getattr(ctypes.CDLL(None), "adjtimex", None)
    answer = ask(ctypes.create_string_buffer(TIMEX_BYTES)) if ask else -1
    if answer == CLOCK_UNSET:
        return MachineFinding(
            "no time service keeps this machine's clock right; transactions are refused if it is a"
            " minute off",
            "install chrony, or run `timedatectl set-ntp true`",
            CheckStatus.WARNING,
        )
    if answer < 0:
        return MachineFinding("this system does not report whether a time service runs")
    return MachineFinding("a time service keeps the clock right")


def check_descriptors() -> MachineFinding:
    """Check how many files and sockets a process may open."""
    allowed, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if allowed != resource.RLIM_INFINITY and allowed < DESCRIPTORS_MIN:
        return MachineFinding(
            f"a process may open only {allowed} files and sockets, too few for many agents",
            f"run `ulimit -n {DESCRIPTORS_MIN}` before you start a node",
            CheckStatus.WARNING,
        )
    return MachineFinding(f"a process may open {allowed} files and sockets")


def check_terminal(environment: Mapping[str, str]) -> MachineFinding:
    """Check whether the dashboard can use the terminal."""
    if not sys.stderr.isatty() and not sys.stdout.isatty():
        return MachineFinding("no terminal: events are printed as lines")
    kind = environment.get("TERM", "dumb")
    columns, lines = shutil.get_terminal_size()
    encoding = locale.getpreferredencoding(do_setlocale=False)
    text = f"{columns}x{lines}, {_colours_text(environment)}, {encoding} ({kind})"
    if kind == "dumb":
        advice = "set TERM to your terminal's type, or use `tangleway watch --plain`"
    elif encoding.upper().replace("-", "") != "UTF8":
        advice = "set LANG to a locale with UTF-8, or use `tangleway dashboard --ascii`"
    elif columns < COLUMNS_MIN or lines < LINES_MIN:
        advice = f"enlarge it to {COLUMNS_MIN}x{LINES_MIN}: smaller screens show fewer columns"
    else:
        return MachineFinding(text)
    return MachineFinding(text, advice, CheckStatus.WARNING)


def _colours_text(environment: Mapping[str, str]) -> str:
    """Return how many colours a terminal has."""
    if environment.get("NO_COLOR"):
        return "no colours (NO_COLOR)"
    if environment.get("COLORTERM", "") in {"truecolor", "24bit"}:
        return "all colours"
    return "256 colours" if "256" in environment.get("TERM", "") else "16 colours"
