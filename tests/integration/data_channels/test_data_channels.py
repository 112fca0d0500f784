"""Channels over a real broker, with a real node as witness, and by command."""

import asyncio
import json
import random
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from ledger_core import KeyPair, Policy, log_key
from tangleway.extras.channels import (
    Channel,
    Commitments,
    EvidenceFile,
    Publisher,
    Reader,
    Subscriber,
)
from tangleway.extras.channels.evidence import read_evidence
from tangleway.extras.channels.verification import verify_evidence
from tangleway.runtime import BrokerLink, BrokerSettings, SystemClock, embedded_broker
from tangleway.settings import write_key
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.node_process import ANN, BEN, NODE_PAIR, running_node
from tests.support.processes.running_command import COMMAND
from tests.support.processes.servers import free_port, mosquitto
from tests.support.shares import slow_after


@pytest.fixture
async def broker(tmp_path: Path, server_program: Callable[[str], Path]) -> AsyncIterator[str]:
    """Yield the address of a mosquitto."""
    async with mosquitto(server_program("mosquitto"), tmp_path, free_port()) as url:
        yield url


@asynccontextmanager
async def link_to(url: str) -> AsyncIterator[BrokerLink]:
    """Return a way to the broker that is up."""
    settings = BrokerSettings(url=url)
    link = BrokerLink(settings, clock=SystemClock(), chance=random.Random(1), log=None)
    async with link:
        await until(lambda: link.is_up, "the link")
        yield link


async def test_subscriber_can_prove_received_messages_offline_with_ledger_receipts(
    broker: str, tmp_path: Path
) -> None:
    channel, kept = Channel("street", "air", ANN.public_key), tmp_path / "air.jsonl"
    received: list[bytes] = []
    subscriber = Subscriber(
        channel,
        heard=lambda message: received.append(message.content),
        told=lambda sentence: pytest.fail(sentence),
        keep=EvidenceFile(kept),
    )
    async with (
        running_node(tmp_path) as site,
        site.client() as ledger,
        link_to(broker) as theirs,
        link_to(broker) as ours,
    ):
        subscriber.listen(theirs)
        publisher = Publisher(
            "air", network="street", key_pair=ANN, link=ours, clock=SystemClock(), messages_max=10
        )
        commitments = Commitments(
            (channel,), key_pair=ANN, ledger=ledger, link=ours, clock=SystemClock()
        )
        publisher.signed = commitments.add
        async with publisher:
            publisher.publish(b"first")
            await until(lambda: received, "the first message")  # from now on it hears all
            for number in range(39):
                publisher.publish(b"PM2.5 %d" % number)
        await commitments.commit()
        assert commitments.complaint == ""
        await until(lambda: b'"receipt"' in kept.read_bytes(), "the receipt")
    assert len(received) == 40
    policy = Policy(log_key("street", NODE_PAIR.public_key))
    found = verify_evidence(channel, read_evidence(kept), policy=policy)
    assert (found.messages, found.missing, found.slices, found.on_ledger) == (40, 0, 4, 4)
    assert found.faults == []
    stranger = Policy(log_key("street", BEN.public_key))
    assert verify_evidence(channel, read_evidence(kept), policy=stranger).on_ledger == 0


async def test_publisher_without_an_account_gets_an_error_until_it_is_funded(
    broker: str, tmp_path: Path
) -> None:
    """Its messages are still sent, and the slices wait."""
    async with running_node(tmp_path) as site, site.client() as ledger, link_to(broker) as link:
        channel = Channel("street", "air", BEN.public_key)
        commitments = Commitments(
            (channel,), key_pair=BEN, ledger=ledger, link=link, clock=SystemClock()
        )
        commitments.add("a slice")
        await commitments.commit()
        assert "the publisher's account does not exist yet" in commitments.complaint
        (answer,) = await ledger.submit(site.pay(ANN, BEN, sequence=0))
        assert answer.is_accepted
        await commitments.commit()
        assert commitments.complaint == ""


async def test_subscribe_command_republishes_a_channel_as_a_plain_retained_mqtt_topic(
    broker: str, tmp_path: Path
) -> None:
    key_pair, received = KeyPair.generate(), list[bytes]()
    async with embedded_broker() as home, link_to(home) as neighbour, link_to(broker) as link:
        neighbour.listen("home/air", lambda _topic, payload: received.append(payload))
        channel = Publisher(
            "air", network="street", key_pair=key_pair, link=link, clock=SystemClock()
        )
        word = channel.channel.encode()
        reader = await _start(
            *("subscribe", word, "--mqtt", broker, "--to-topic", "home/air", "--to-mqtt", home)
        )
        try:
            async with channel:

                def is_answering() -> bool:
                    channel.publish(b"PM2.5 7")
                    return bool(received)

                await until(is_answering, "the plain message")
        finally:
            reader.terminate()
            await reader.communicate()
        async with link_to(home) as restarted:  # Home Assistant shows the last value at once
            later = asyncio.get_running_loop().create_future()
            restarted.listen("home/air", lambda _topic, payload: later.set_result(payload))
            assert await later == b"PM2.5 7"
    assert set(received) == {b"PM2.5 7"}


async def test_subscriber_still_decrypts_messages_after_a_broker_restart(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    key_pair, received = KeyPair.generate(), list[bytes]()
    city = (Reader(name="city", key=ANN.public_key.hex()),)
    with MosquittoServer(server_program("mosquitto")) as server:
        async with link_to(server.url) as ours, link_to(server.url) as theirs:
            channel = Publisher(
                "air",
                network="street",
                key_pair=key_pair,
                link=ours,
                clock=SystemClock(),
                readers=lambda _now_us: city,
                slice_s=3_600,
            )
            Subscriber(
                channel.channel,
                heard=lambda message: received.append(message.content),
                told=lambda sentence: pytest.fail(sentence),
                reader=ANN,
            ).listen(theirs)
            async with channel:

                async def becomes_final(content: bytes) -> None:
                    def is_answering() -> bool:
                        channel.publish(content)
                        return content in received

                    await until(is_answering, "a message")

                await becomes_final(b"before")
                await asyncio.to_thread(server.stop)
                await until(lambda: not ours.is_up and not theirs.is_up, "the loss")
                await asyncio.to_thread(server.start)
                await becomes_final(b"after")


@pytest.mark.parametrize("carrier", slow_after(1, ["mqtt", "zmq"]))
async def test_publish_subscribe_and_verify_commands_work_end_to_end(
    broker: str, tmp_path: Path, carrier: str
) -> None:
    key_pair = KeyPair.generate()
    write_key(tmp_path / "air.key", key_pair)
    at = ("--mqtt", broker) if carrier == "mqtt" else ("--zmq", "tcp://127.0.0.1:*")
    publisher = await _start(
        "publish", "air", "--network", "street", *at, "--key-file",
        str(tmp_path / "air.key"), "--about", "Air at the \x1b[31mtown hall",
    )  # fmt: skip
    reader = None
    try:
        assert publisher.stderr is not None
        assert publisher.stdin is not None
        word = (await publisher.stderr.readline()).decode().split()[-1]
        whose: tuple[str, ...] = ()
        if carrier == "zmq":
            at = ("--zmq", (await publisher.stderr.readline()).decode().split()[-1])
            whose = ("--publisher", key_pair.public_key.hex())
        publisher.stdin.write(b"first\n")  # the keys are kept from then on
        await publisher.stdin.drain()
        listed = await _run("channels", "--network", "street", *at, *whose, "--timeout", "5")
        assert listed == f"{word}  Air at the  [31mtown hall\n"
        kept = tmp_path / "air.jsonl"
        reader = await _start("subscribe", word, *at, "--keep", str(kept), "--count", "3")
        while reader.returncode is None:  # it hears what is said from when it listens
            publisher.stdin.write(b"PM2.5 7\n")
            await publisher.stdin.drain()
            await SystemClock().sleep(0.2)
        assert reader.stdout is not None
        assert await reader.stdout.read() == b"PM2.5 7\n" * 3
    finally:
        for process in (publisher, reader):
            if process is not None and process.returncode is None:
                process.kill()
            if process is not None:
                await process.communicate()
    found = json.loads(await _run("verify", str(kept), "--channel", word, "--json"))
    assert found["ok"]
    assert found["messages"] >= 3


@pytest.mark.parametrize(
    "place", slow_after(1, [{"publish": "tcp://127.0.0.1:*"}, {}]), ids=["zmq", "mqtt"]
)
async def test_sell_and_buy_commands_deliver_paid_sensor_readings(
    broker: str, tmp_path: Path, place: dict[str, str]
) -> None:
    async with running_node(tmp_path) as site, site.client() as ledger:
        (paid,) = await ledger.submit(site.pay(ANN, BEN, sequence=0))  # a seller has an account
        assert paid.is_accepted
        common = {"network": "street", "broker": {"url": broker}} | {
            "ledger": {"endpoint": site.ready["endpoint"], "node_key": NODE_PAIR.public_key.hex()}
        }
        ends = []
        for name, pair in (("sensor", BEN), ("reader", ANN)):
            write_key(tmp_path / f"{name}.key", pair)
            own = {"name": name, "key_file": f"{name}.key", "journal": f"{name}.db"}
            ends.append(common | own | {"receipts": f"{name}-receipts"})
        word = Channel("street", "sensor", BEN.public_key).encode()
        _write_toml(tmp_path / "sensor.toml", ends[0] | place | {"price": "0.1"})
        _write_toml(
            tmp_path / "reader.toml",
            ends[1] | {"channel": word, "messages": 40, "keep": "air.jsonl", "price_max": "0.1"},
        )
        seller = await _start("sell", "--config", str(tmp_path / "sensor.toml"))
        buying = asyncio.create_task(_run("buy", "--config", str(tmp_path / "reader.toml")))
        try:
            assert seller.stdin is not None
            while not buying.done():
                seller.stdin.write(b"PM2.5 7\n")
                await seller.stdin.drain()
                await SystemClock().sleep(0.05)
            lines = (await buying).splitlines()
        finally:
            seller.terminate()
            _, log = await seller.communicate()
        assert seller.returncode == 0, log.decode()
        assert len(lines) >= 40
        assert set(lines) == {"PM2.5 7"}
        earned = (await ledger.account(BEN.public_key)).balance - 1
        assert earned == pytest.approx(100 * len(lines), abs=100 * 20)
    found = verify_evidence(Channel.parse(word), read_evidence(tmp_path / "air.jsonl"))
    assert found.faults == []
    assert found.messages >= 20


def _write_toml(path: Path, values: dict[str, object]) -> None:
    """Write settings."""
    tables = [name for name, value in values.items() if isinstance(value, dict)]
    lines = [f"{name} = {json.dumps(values[name])}" for name in values if name not in tables]
    for table in tables:
        lines.append(f"[{table}]")
        lines += [f"{name} = {json.dumps(value)}" for name, value in values[table].items()]
    path.write_text("\n".join(lines) + "\n")


async def _start(*arguments: str) -> asyncio.subprocess.Process:
    """Start a verb of `data`."""
    pipe = asyncio.subprocess.PIPE
    return await asyncio.create_subprocess_exec(
        COMMAND, "data", *arguments, stdin=pipe, stdout=pipe, stderr=pipe
    )


async def _run(*arguments: str) -> str:
    """Run a verb of `data` to its good end and return what it printed."""
    process = await _start(*arguments)
    async with asyncio.timeout(PATIENCE_S):
        out, err = await process.communicate()
    assert process.returncode == 0, err.decode()
    return out.decode()
