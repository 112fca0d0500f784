"""Thousands of messages, five buyers and two cheats, over real sockets and with a real node."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from ledger_core import KeyPair, Policy, log_key
from tangleway.extras.channels import (
    PUBLISHER_ROLE,
    Channel,
    ChannelSettings,
    Publisher,
    PublisherAgent,
    ReaderAgent,
    ReaderSettings,
    SliceKey,
    Subscriber,
)
from tangleway.extras.channels.data_seller import MESSAGES_PER_SLICE
from tangleway.extras.channels.scenario.gives_wrong_keys import KeepsKeys
from tangleway.extras.channels.sources import SourceMessage
from tangleway.negotiation import DialogueState, State
from tangleway.runtime import (
    BrokerSettings,
    LedgerSettings,
    SystemClock,
    ZmqSubscriber,
    embedded_broker,
    open_runtime,
)
from tangleway.settings import write_key
from tests.golden.stranger_channels import Judgement, judge
from tests.support.patience import until
from tests.support.processes.node_process import ANN, NODE_PAIR, NodeSite, running_node
from tests.support.processes.servers import free_port
from tests.support.shares import slow_after

PRICE = 1_000
"""Of a thousand messages: one base unit each. [base units]"""

BUYERS = ("anna", "ben", "carla", "dora", "emil")
EVE = KeyPair.from_seed(b"eve".ljust(32))


def key_of(name: str) -> KeyPair:
    return KeyPair.from_seed(name.encode().ljust(32))


class SellsNoise(Publisher):
    """A publisher who seals the first message of each slice under a key of his own, and signs."""

    def _begin_slice(self) -> SliceKey:
        true = super()._begin_slice()
        return SliceKey.draw(self.channel, true.number, self._key_pair)


class Town:
    """A node, a broker, and settings for whoever sells or buys."""

    def __init__(self, folder: Path, node: NodeSite, broker: str) -> None:
        self.folder, self.node, self.broker = folder, node, broker
        self.places = {name: f"tcp://127.0.0.1:{free_port()}" for name in ("air", "keys", "noise")}

    def common(self, name: str) -> dict[str, object]:
        """Return the settings of every agent."""
        key_file = self.folder / f"{name}.key"
        write_key(key_file, key_of(name))
        ledger = {"endpoint": self.node.ready["endpoint"], "node_key": NODE_PAIR.public_key.hex()}
        return {
            "name": name,
            "network": "street",
            "key_file": str(key_file),
            "journal": str(self.folder / f"{name}.db"),
            "receipts": str(self.folder / f"{name}-receipts"),
            "ledger": LedgerSettings(**ledger, outage_s=0),
            "broker": BrokerSettings(url=self.broker),
            "telemetry": False,
        }

    async def publish(self, name: str, kind: type[Publisher], count: int) -> None:
        """Sell messages, as fast as all buyers of honest ones pay; leave when all is said."""
        settings = ChannelSettings(**self.common(name), price=PRICE, publish=self.places[name])
        readers = len(BUYERS) if kind is Publisher else 1

        async def messages(_link: object) -> AsyncIterator[SourceMessage]:
            await until(lambda: agent.trade.status["readers"] == readers, "the buyers")
            for number in range(count):
                if kind is not Publisher or number % MESSAGES_PER_SLICE == 0:
                    await SystemClock().sleep(0 if kind is Publisher else 0.01)
                while kind is Publisher and agent.trade.status["readers"] < readers:
                    await SystemClock().sleep(0.001)  # a voucher is on its way
                yield SourceMessage(b"%d" % number)
            await until(lambda: agent.trade.status["buyers"] == 0, "the end of all sales")

        async with open_runtime(settings, role=PUBLISHER_ROLE) as runtime:
            agent = PublisherAgent(settings, runtime, messages=messages)
            agent.publisher_type = kind
            await agent.run()

    async def buy(
        self, name: str, channel: str, count: int, received: list[bytes]
    ) -> DialogueState:
        """Buy messages, and keep what proves them."""
        word = Channel("street", channel, key_of(channel).public_key).encode()
        settings = ReaderSettings(
            **self.common(name), channel=word, messages=count, keep=str(self.evidence(name))
        )
        async with open_runtime(settings, role="reader") as runtime:
            agent = ReaderAgent(settings, runtime, lambda message: received.append(message.content))
            return await agent.run()

    def evidence(self, name: str) -> Path:
        """Return where somebody keeps evidence."""
        return self.folder / f"{name}.jsonl"

    def judged(self, name: str, channel: str) -> Judgement:
        """Return what a stranger makes of somebody's evidence."""
        word = Channel("street", channel, key_of(channel).public_key).encode()
        policy = Policy(log_key("street", NODE_PAIR.public_key)).encode()
        return judge(self.evidence(name).read_text(), word, policy)


@pytest.mark.parametrize("count", slow_after(1, [1_000, 10_000]))
async def test_only_paying_subscribers_can_read_and_cheating_publishers_are_provable(
    tmp_path: Path, count: int
) -> None:
    received: dict[str, list[bytes]] = {name: [] for name in (*BUYERS, "frida", "gustav")}
    eves: list[bytes] = []
    async with running_node(tmp_path) as node, node.client() as ledger, embedded_broker() as broker:
        town = Town(tmp_path, node, broker)
        for number, name in enumerate((*received, *town.places)):
            payment = node.pay(ANN, key_of(name), sequence=number, amount=2 * count)
            (answer,) = await ledger.submit(payment)
            assert answer.is_accepted
        granted = (await ledger.info()).size
        channel = Channel("street", "air", key_of("air").public_key)
        eve = Subscriber(
            channel,
            heard=lambda message: eves.append(message.content),
            told=lambda _sentence: None,
            reader=EVE,
        )
        async with ZmqSubscriber(town.places["air"], channel.publisher) as link:
            eve.listen(link)
            async with asyncio.TaskGroup() as group:
                group.create_task(town.publish("air", Publisher, count))
                group.create_task(town.publish("keys", KeepsKeys, 400))
                group.create_task(town.publish("noise", SellsNoise, 400))
                buying = [
                    group.create_task(town.buy(name, "air", count, received[name]))
                    for name in BUYERS
                ]
                cheated = [
                    group.create_task(town.buy("frida", "keys", 400, received["frida"])),
                    group.create_task(town.buy("gustav", "noise", 400, received["gustav"])),
                ]
        records = (await ledger.info()).size - granted

    said = [b"%d" % number for number in range(count)]
    for name, task in zip(BUYERS, buying, strict=True):
        assert received[name] == said, (name, len(received[name]))
        assert (task.result().state, task.result().paid) == (State.SETTLED, count)
    assert eves == []
    assert records <= 2 * len(received) + 6, "a hold and a payment for each sale, and some DATA"

    honest = town.judged("anna", "air")
    assert (honest.messages, honest.missing, honest.convictions) == (said, 0, [])
    assert len(honest.witnessed) >= count // MESSAGES_PER_SLICE
    for name, cheat, why in (("frida", "keys", "wrong key"), ("gustav", "noise", "noise")):
        found = town.judged(name, cheat)
        assert found.convictions
        assert {reason for _, reason in found.convictions} == {why}
        assert {number for number, _ in found.convictions} <= found.witnessed
    for task in cheated:
        assert task.result().paid <= 100, "a slice was at risk"
