"""Notices a broker on this machine that runs but does nothing."""

import asyncio
from collections.abc import Callable
from contextlib import closing, suppress

from tangleway.basics.heartbeat import FROZEN_S
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.links.broker import HOST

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
    """The kernel accepts connections for a frozen broker, but only a running one closes them."""
    try:
        async with asyncio.timeout(PROBE_INTERVAL_S):
            reader, writer = await asyncio.open_connection(HOST, port)
            with closing(writer):
                writer.write_eof()
                await reader.read()
    except OSError as error:
        return isinstance(error, TimeoutError)
    return False
