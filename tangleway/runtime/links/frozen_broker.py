"""Notices a broker on this machine that runs but does nothing."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from tangleway.basics.heartbeat import FROZEN_S
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.links.broker import HOST
from tangleway.runtime.links.broker_search import probe_broker

PROBE_INTERVAL_S = 10.0


async def kill_when_frozen(port: int, kill: Callable[[], None]) -> None:
    """Call `kill` once the broker at a port has not reacted for two minutes."""
    frozen_s = 0.0
    while frozen_s < FROZEN_S:
        if not frozen_s:
            await SystemClock().sleep(PROBE_INTERVAL_S)
        frozen_s = frozen_s + PROBE_INTERVAL_S if await _is_frozen(port) else 0
    with suppress(ProcessLookupError):
        kill()


async def _is_frozen(port: int) -> bool:
    try:
        async with asyncio.timeout(PROBE_INTERVAL_S):
            await probe_broker(HOST, port)
    except OSError as error:
        return isinstance(error, TimeoutError)
    return False
