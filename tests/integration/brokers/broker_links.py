"""Links to a real broker, and ways to listen to them and to cut them."""

import asyncio
import random

import structlog

from tangleway.devices import DeviceLink
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.links.broker_dialing import cut_client
from tangleway.runtime.links.broker_link import BrokerLink
from tangleway.runtime.settings import BrokerSettings
from tests.support.processes.servers import PATIENCE_S


def link_to(url: str) -> BrokerLink:
    """Return a new way to a broker."""
    return BrokerLink(
        BrokerSettings(url=url),
        clock=SystemClock(),
        chance=random.Random(1),
        log=structlog.get_logger(),
    )


class Ear:
    """Hears, and waits until something was heard."""

    def __init__(self) -> None:
        self.heard: list[tuple[str, bytes]] = []
        self._stirred = asyncio.Event()

    def __call__(self, topic: str, payload: bytes) -> None:
        """Hear."""
        self.heard.append((topic, payload))
        self._stirred.set()

    async def until(self, topic: str, payload: bytes) -> None:
        """Wait until something was heard."""
        async with asyncio.timeout(PATIENCE_S):
            while (topic, payload) not in self.heard:
                self._stirred.clear()
                await self._stirred.wait()


def cut(link: BrokerLink | DeviceLink) -> None:
    """Cut a link's socket, as a lost network would."""
    assert link.client is not None
    cut_client(link.client)
