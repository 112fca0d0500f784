"""Shows a program's runner, or systemd, that the program has started and is not frozen.

`site run` and `ledger run` get lines on the standard output of their parts.
"""

import asyncio
import os
import select
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from tangleway.basics.service_manager import report_started

VARIABLE = "HEARTBEAT_FOR_TANGLEWAY"
"""The variable by which a runner asks for heartbeats. The usual prefix would make it a setting."""

HEARTBEAT = b'{"event": "heartbeat"}\n'

WAITING = "waiting for the node"
"""The event, and the status for systemd, of a program that cannot open without its node."""

CONVERTING = "converting the journal"
"""The same for a program that is converting its data. A restart would only begin that again."""

HEARTBEAT_INTERVAL_S = 2.0

FROZEN_S = 120.0
"""How long a part may be frozen before it is restarted: longer than a slow disk blocks it. [s]"""


def check_heartbeat(url: str) -> None:
    """Raise a `ValueError` unless the setting `heartbeat` is empty, or a web address."""
    from tangleway.alerts.alert import is_web_address

    if url and not is_web_address(url):
        raise ValueError("heartbeat must be an address like https://hc.example/secret")


def has_runner() -> bool:
    """Return whether `site run` or `ledger run` has started this process."""
    return VARIABLE in os.environ


def start_heartbeat() -> None:
    """Send heartbeats as long as the event loop runs, if a runner or systemd has asked for them."""
    report_started()
    if has_runner():
        _print_heartbeats()


def report_waiting() -> None:
    """Notify systemd or the runner that this program has started, and waits for its node."""
    report_started(WAITING)
    if has_runner():
        _print(f'{{"event": "{WAITING}"}}\n'.encode())


@contextmanager
def reporting_conversion(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Keep notifying systemd or the runner while a block, in another thread, converts data."""
    is_converting = True

    def report() -> None:
        if is_converting:
            report_started(CONVERTING)
            if has_runner():
                _print(f'{{"event": "{CONVERTING}"}}\n'.encode())
            loop.call_later(HEARTBEAT_INTERVAL_S, report)

    loop.call_soon_threadsafe(loop.call_later, HEARTBEAT_INTERVAL_S, report)
    try:
        yield
    finally:
        is_converting = False


def _print(line: bytes) -> None:
    with suppress(OSError):
        if select.select([], [sys.stdout], [], 0)[1]:  # A frozen runner must not block its parts.
            os.write(sys.stdout.fileno(), line)


def _print_heartbeats() -> None:
    _print(HEARTBEAT)
    asyncio.get_running_loop().call_later(HEARTBEAT_INTERVAL_S, _print_heartbeats)
