"""The names under which a network's sellers advertise now. Anybody can choose any name."""

import asyncio
from collections.abc import Collection
from contextlib import aclosing, suppress

from ledger_core import TanglewayError
from tangleway.runtime import Advert, BrokerNews, watch_network

ADVERTS_S = 2.0
"""How long to listen for adverts. [s]"""


async def advertised_names(
    broker: str, network: str, *, only: Collection[bytes] = ()
) -> dict[bytes, str]:
    """Return the names by account, of all sellers or `only` some; none without the broker."""
    found: dict[bytes, str] = {}
    watch = watch_network(broker, network=network, hears_telemetry=False)
    with suppress(TimeoutError, TanglewayError):
        async with asyncio.timeout(ADVERTS_S), aclosing(watch):
            async for news in watch:
                if isinstance(news, Advert) and (not only or news.public_key in only):
                    found[news.public_key] = news.agent
                is_complete = bool(only) and len(found) == len(only)
                if is_complete or (isinstance(news, BrokerNews) and not news.is_up):
                    break
    return found
