"""A channel that is sold and read in a town."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from tangleway.extras.channels import Publisher, Subscriber
from tangleway.extras.channels.data_seller import MESSAGES_PER_SLICE, DataSeller
from tangleway.negotiation import Service
from tangleway.runtime import AgentSettings, MemoryLink, SellerSessions
from tests.support.town.town import LEDGER, Town, key_of

PRICE = 100_000
"""A thousand messages. [base units]"""

PER_MESSAGE = PRICE // 1000


@asynccontextmanager
async def selling(town: Town) -> AsyncIterator[tuple[Publisher, DataSeller]]:
    """Sell the channel `air`, ten messages a second."""
    settings = AgentSettings(name="sensor", network="town", key_file="unused", ledger=LEDGER)
    async with (
        town.runtime(settings, "publisher") as runtime,
        MemoryLink(town.broker) as link,
    ):
        seller = DataSeller(price=PRICE, clock=town.clock, account=runtime.key_pair.public_key)
        seller.channel = "air"
        desk = SellerSessions.open(runtime, seller, "tcp://127.0.0.1:40001")
        await runtime.discovery.advertise(
            endpoint=desk.endpoint, services=(Service.DATA,), position_m=(0.0, 0.0), details={}
        )
        publisher = Publisher(
            "air",
            network="town",
            key_pair=runtime.key_pair,
            link=link,
            clock=town.clock,
            readers=seller.readers,
            messages_max=MESSAGES_PER_SLICE,
        )

        async def measure() -> None:
            number = 0
            while True:
                seller.publish(publisher, b"%d" % number)
                number += 1
                await town.clock.sleep(0.1)

        tasks = [asyncio.create_task(work) for work in (desk.run(), measure())]
        try:
            async with publisher:
                yield publisher, seller
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


@asynccontextmanager
async def reading(town: Town, channel, name: str) -> AsyncIterator[list[bytes]]:
    """Listen to the channel, paid or not."""
    received: list[bytes] = []
    async with MemoryLink(town.broker) as link:
        Subscriber(
            channel,
            heard=lambda message: received.append(message.content),
            told=lambda _sentence: None,
            reader=key_of(name),
        ).listen(link)
        yield received
