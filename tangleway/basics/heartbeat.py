"""Lines on standard output that show `site run` or `ledger run` that a part is not frozen."""

import asyncio
import os
import select
import sys
from contextlib import suppress

VARIABLE = "HEARTBEAT_FOR_TANGLEWAY"
"""The variable by which a runner asks for heartbeats. The usual prefix would make it a setting."""

HEARTBEAT = b'{"event": "heartbeat"}\n'

HEARTBEAT_INTERVAL_S = 2.0

FROZEN_S = 120.0
"""How long a part may be frozen before it is restarted: longer than a slow disk blocks it. [s]"""


def has_runner() -> bool:
    """Return whether `site run` or `ledger run` has started this process."""
    return VARIABLE in os.environ


def start_heartbeat() -> None:
    """Print heartbeats as long as the event loop runs, if a runner has asked for them."""
    if not has_runner():
        return
    with suppress(OSError):
        if select.select([], [sys.stdout], [], 0)[1]:  # A frozen runner must not block its parts.
            os.write(sys.stdout.fileno(), HEARTBEAT)
    asyncio.get_running_loop().call_later(HEARTBEAT_INTERVAL_S, start_heartbeat)
