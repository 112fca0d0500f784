"""What a publisher sends is numbered once, and what it republishes has a limit."""

import asyncio

import pytest

from tangleway.extras.channels import Channel
from tangleway.extras.channels.agents import slice_numbers
from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.sources import WAITING_MAX, messages_from
from tangleway.runtime import AgentSettings, MemoryBroker, MemoryJournal, MemoryLink
from tangleway.runtime.clock import ManualClock
from tests.support.town.town import LEDGER, Town, key_of

pytestmark = pytest.mark.heavy

SENSOR = AgentSettings(name="sensor", network="town", key_file="unused", ledger=LEDGER)


@pytest.mark.parametrize("is_restored", [False, True], ids=["its clock was ahead", "its journal"])
async def test_publisher_reuses_no_segment_number_after_a_clock_reset_or_a_lost_journal(
    *, is_restored: bool
) -> None:
    """Readers would take it for a publisher that changes what it has signed."""
    town = Town()
    began_us = town.clock.now_us()
    await town.clock.advance(86_400)

    async def first_number() -> int:
        async with town.runtime(SENSOR, "publisher") as runtime:
            return (await slice_numbers(runtime)).take()

    before = await first_number()
    if is_restored:
        town.journals["sensor"] = MemoryJournal()
        await town.clock.advance(1)
    else:
        town.clock = ManualClock(now_us=began_us)
    assert await first_number() > before


@pytest.mark.parametrize("name", ["air#", "#", "air+", "air/town", "a\0"])
def test_channel_name_that_is_invalid_in_an_mqtt_topic_is_refused(name: str) -> None:
    """Subscribing to such a topic would disconnect the reader."""
    with pytest.raises(ChannelError, match="choose another one"):
        Channel("town", name, key_of("sensor").public_key)


async def test_queue_of_a_busy_topic_drops_its_oldest_messages() -> None:
    async with MemoryLink(MemoryBroker()) as link:
        messages = messages_from("home/air", link)
        first = asyncio.ensure_future(anext(messages))
        await asyncio.sleep(0)
        for number in range(2 * WAITING_MAX):
            link.publish("home/air", b"%d" % number)
        left = [await first, *[await anext(messages) for _ in range(WAITING_MAX - 1)]]
    assert [each.content for each in left] == [
        b"%d" % number for number in range(WAITING_MAX, 2 * WAITING_MAX)
    ]
