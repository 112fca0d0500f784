"""Programs that use the released names of sessions, dialogues and links work as they did.

This file also passes in the sources of efeec6e3, so it uses no new name.
"""

import asyncio
import random
from functools import partial
from unittest import mock

import pytest
import structlog
from tangleway.channels import Publisher, Subscriber, messages_from

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.capacity.simulated_meter import SimulatedMeter
from tangleway.negotiation import BuyerDialogue, Memory, Performative, Role, Service, State
from tangleway.runtime import (
    Address,
    Deal,
    Link,
    ManualClock,
    MemoryBroker,
    MemoryLink,
    Presence,
    PublishLink,
    Telemetry,
    end_tasks,
    pass_turns,
)
from tests.released.offered import find
from tests.support.dialogues.cast import SELLER
from tests.support.town import shops
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.town import Town


class Marking:
    """A mixin that marks each payload, so that a skipped or repeated override shows."""

    def tell(self, topic, payload):
        super().tell(topic, payload + b"!")

    def keep(self, topic, payload):
        super().keep(topic, payload + b"!")


class Mixed(Marking, MemoryLink):
    pass


class Grandchild(Mixed):
    def tell(self, topic, payload):
        super().tell(topic, payload)

    def keep(self, topic, payload):
        Mixed.keep(self, topic, payload)


class WithOwnMembers(MemoryLink):
    """Uses today's names for other purposes."""

    retain = b"!"

    def tell(self, topic, payload):
        self.publish(payload + b"!", topic)

    def publish(self, payload, topic):
        super().tell(topic, payload)

    def keep(self, topic, payload):
        super().keep(topic, payload + self.retain)

    async def receive(self):
        raise AssertionError("only the program calls this")


class WithHelper(Mixed):
    def publish(self, topic, text):
        self.tell(topic, text.encode())


class Duck:
    def __init__(self, broker):
        self.inner = MemoryLink(broker)
        self.find_again = self.inner.find_again
        self.listen, self.leave_will = self.inner.listen, self.inner.leave_will

    def tell(self, topic, payload):
        self.inner.tell(topic, payload + b"!")

    def keep(self, topic, payload):
        self.inner.keep(topic, payload + b"!")


class Wrapper(Duck):
    def __getattr__(self, name):
        return getattr(self.inner, name)


class OfProtocol(Duck, Link):
    pass


@pytest.mark.parametrize(
    "kind", [Mixed, Grandchild, WithOwnMembers, WithHelper, Duck, Wrapper, OfProtocol]
)
async def test_agent_publishes_through_a_custom_broker_link_with_old_method_names(kind):
    broker, payloads = MemoryBroker(), []
    link = kind(broker)
    link.find_again()
    link.listen("+/+/town/charger/mill/telemetry", hear=lambda _, each: payloads.append(each))
    ports = {"clock": ManualClock(), "log": structlog.get_logger()}
    address = Address("town", "charger", "mill")
    presence = Presence(link, address=address, boot=1, key_pair=SELLER, **ports)

    presence.come()
    Telemetry(link, presence=presence, **ports).publish("seller")

    assert [each[-2:] for each in payloads] == [b"}!"]
    assert [each[-2:] for each in broker.kept.values()] == [b"}!"]


@pytest.mark.parametrize("bases", [(), (PublishLink,)])
async def test_data_channel_publishes_through_a_custom_broker_link_with_old_method_names(bases):
    flushes, contents = [], []

    class Own(*bases):
        def tell(self, topic, payload):
            inner.tell(topic, payload)

        def keep(self, topic, payload):
            inner.keep(topic, payload)

        async def said(self):
            flushes.append(await inner.said())

        def listen(self, topics, hear):
            for _ in range(500):
                hear(topics, b"7")

    link = Own()
    async with (
        MemoryLink(MemoryBroker()) as inner,
        Publisher("air", network="town", key_pair=SELLER, link=link, clock=ManualClock()) as air,
    ):
        reader = Subscriber(
            air.channel, heard=lambda each: contents.append(each.content), told=print
        )
        reader.listen(inner)
        messages = messages_from("home/air", link)
        for _ in range(500):
            air.publish(await anext(messages))
        await messages.aclose()

    assert contents == [b"7"] * 500
    assert flushes


async def test_method_patched_onto_a_link_by_its_old_name_is_called_until_removed():
    class Own(MemoryLink):
        def hear(self, topic, payload):
            super().hear(topic, payload.upper())

    callback = mock.Mock()
    async with Own(MemoryBroker()) as link:
        link.listen(topics="a", hear=callback)
        with mock.patch.object(link, "hear", wraps=link.hear) as spy:
            assert link.hear is spy
            link.tell("a", b"one")
        link.tell("a", b"two")
        link.stop_listening("a", hear=callback)
        link.tell("a", b"three")

    spy.assert_called_once_with("a", b"one")
    assert callback.mock_calls == [mock.call("a", b"ONE"), mock.call("a", b"TWO")]


async def test_closing_a_broker_link_unsubscribes_even_if_a_subclass_adds_its_own_attributes():
    broker, callback = MemoryBroker(), mock.Mock()
    async with WithOwnMembers(broker) as link:
        link.listen("a", callback)
    broker.publish("a", b"late", retained=False)
    callback.assert_not_called()


def test_autospec_mock_of_a_link_accepts_the_old_method_names():
    link = mock.create_autospec(MemoryLink, instance=True)
    link.listen("a", hear=print)
    link.tell("a", b"one")
    link.tell.assert_called_once_with("a", b"one")


class DoublingMeter(SimulatedMeter):
    async def run(self, hear):
        await super().run(hear=lambda power_w: hear(2 * power_w))


async def test_meter_subclass_overriding_an_old_method_name_still_limits_the_outlets():
    class WithMargin(BuildingMeter):
        def hear(self, power_w):
            super().hear(power_w + 5_000)

    clock, options = ManualClock(), {"building_w": [10_000]}
    capacity = ImportCapacity(100_000, clock=clock)
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    settings = MeterSettings(driver=f"{__name__}:DoublingMeter", options=options)
    meter = WithMargin(settings, capacity, setup=setup, outlets_w=lambda: 0)

    running = asyncio.create_task(meter.run())
    await pass_turns()
    await end_tasks(running)

    assert capacity.power_w() == 75_000


async def test_session_subclasses_overriding_old_method_names_can_buy_a_charge():
    queued, processed, tasks = [], [], []

    class OwnDialogue(BuyerDialogue):
        def hear(self, envelope, now):
            processed.append(envelope.body.performative)
            return super().hear(envelope, now)

    class OwnSession(Deal):
        def hear(self, envelope, frame):
            queued.append(envelope.body.performative)
            super().hear(envelope, frame)

        def errand(self, work, *, endless=False):
            tasks.append(work.__name__)
            super().errand(work, endless=endless)

        def standing_errands(self):
            return [*super().standing_errands(), self.stop_when_paid()]

        async def stop_when_paid(self):
            async for memory in self.progress():
                if memory.vouched > 1:
                    break
            await self.stop("enough")

        async def live(self, *first):
            await super().live(*first)
            return self.memory

    town = await Town.of("anna", "mill")
    async with town.playing(), shops.open_shop(town, shops.charger()), shopper(town) as anna:
        (advert,) = await anna.runtime.discovery.find("charger", within_s=5)
        memory = Memory(
            role=Role.BUYER,
            dialogue=bytes(range(16)),
            partner=advert.public_key,
            service=Service.CHARGE,
            network=anna.runtime.network_number,
        )
        dialogue = OwnDialogue(anna.runtime.key_pair, memory)
        session = OwnSession(anna.runtime, dialogue, advert.endpoint)
        running = asyncio.create_task(session.live(partial(dialogue.call, CHARGE)))
        assert await session.offer()
        assert await session.accept()
        assert await session.begin(22_000)
        assert await running is memory

    assert (memory.state, memory.reason) == (State.SETTLED, "enough")
    assert queued[:2] == processed[:2] == [Performative.PROPOSE, Performative.CONFIRM]
    assert tasks.count("stop_when_paid") == 1


@pytest.mark.parametrize(
    ("module", "name"),
    [
        ("tangleway.negotiation.memory", "Memory"),
        ("tangleway.runtime.sessions", "Deal"),
        ("tangleway.runtime.sessions.buying", "Deal"),
        ("tangleway.runtime.sessions.sale", "Sale"),
    ],
)
def test_old_class_names_can_still_be_found_in_their_modules(module, name):
    """Pickles look for them there."""
    assert isinstance(find(module, name), type)
