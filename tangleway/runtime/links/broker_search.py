"""Finds the machine on which a town's broker runs now."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress

from tangleway.runtime.settings import BrokerSettings

SEARCH_S = 2.0
"""How long a broker with several addresses may take to react at one of them. [s]"""


async def probe_broker(host: str, port: int) -> None:
    """Wait until a broker reacts.

    The kernel accepts connections for a frozen broker, but only a running one closes them.

    Raises:
        OSError: The connection fails.
    """
    reader, writer = await asyncio.open_connection(host, port)
    with closing(writer):
        writer.write_eof()
        await reader.read()


async def running_broker(brokers: Sequence[BrokerSettings]) -> BrokerSettings | None:
    """Return the first broker that reacts. All are probed at once: a lost machine stays silent."""

    async def probe(broker: BrokerSettings) -> BrokerSettings | None:
        with suppress(OSError, UnicodeError):
            await probe_broker(broker.host, broker.port)
            return broker
        return None

    probes = [asyncio.create_task(probe(each)) for each in brokers]
    try:
        with suppress(TimeoutError):
            for finished in asyncio.as_completed(probes, timeout=SEARCH_S):
                if found := await finished:
                    return found
    finally:
        for each in probes:
            each.cancel()
    return None
