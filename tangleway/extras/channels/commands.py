"""The verbs of `data`: channels on which machines publish signed and encrypted messages."""

import asyncio
import base64
import datetime as dt
import random
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    asynccontextmanager,
    suppress,
)
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from ledger_core import (
    CheckFailedError,
    InputError,
    KeyPair,
    RefusedError,
    UnavailableError,
)
from ledger_core.units import US_PER_S
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Config
from tangleway.cli.terminal.check_output import log_to_stderr, read_trusted_policy
from tangleway.extras.channels import (
    AccessLog,
    Channel,
    ChannelError,
    ChannelMessage,
    EvidenceFile,
    Publisher,
    ReaderAgent,
    ReaderFile,
    ReaderSettings,
    SliceNumbers,
    Subscriber,
    messages_from,
    publish_each,
    read_evidence,
    sell_messages,
    topics_of_adverts,
    verify_evidence,
    ways_to_readers,
    witnessed,
)
from tangleway.negotiation import State
from tangleway.node import LedgerClient
from tangleway.operations.networks.addresses import NodeAddress, check_broker_address, node_address
from tangleway.runtime import (
    BrokerLink,
    BrokerSettings,
    SystemClock,
    ZmqSubscriber,
    open_runtime,
)
from tangleway.settings import load, read_key

SILENCE_S = 2.0
"""How long a broker or publisher may take to answer before the user is informed about the wait.
[s]"""

LEAVE_S = 60.0
"""How long to wait before the program ends, until the ledger has recorded the last segments. Half
of this time is for the validators. [s]"""

LOCAL = "mqtt://127.0.0.1"
"""The default broker."""

Mqtt = Annotated[
    str,
    Option(metavar="URL", envvar="TANGLEWAY_BROKER_URL", help="The broker, mqtt://host:port."),
]
Zmq = Annotated[
    str | None,
    Option(metavar="URL", help="The publisher's address, if it uses no broker: tcp://…"),
]
Network = Annotated[str, Option(metavar="NAME", help="The network of the channel.")]
ChannelWord = Annotated[
    str,
    Argument(
        metavar="CHANNEL", help="The channel key, from its publisher: tangleway/NETWORK/data/NAME+…"
    ),
]
Json = Annotated[bool, Option("--json", help="Print one JSON object per line.")]
KeyFile = Annotated[
    Path | None, Option(metavar="FILE", help="Your key, if the channel is restricted.")
]
Count = Annotated[int | None, Option(metavar="N", min=1, help="End after this number of messages.")]
Timeout = Annotated[
    float | None, Option(metavar="S", min=0.1, help="End after this time, in seconds.")
]
Listen = Annotated[
    str | None,
    Option(
        "--zmq", metavar="URL", help="Listen for readers here, without a broker: tcp://host:port."
    ),
]
Topic = Annotated[
    str | None,
    Option(
        metavar="TOPIC",
        help="Publish the messages of this topic on the broker, instead of standard input.",
    ),
]
Readers = Annotated[
    Path | None,
    Option(metavar="FILE", help="File with the allowed readers (TOML); default: everybody."),
]
StateFolder = Annotated[
    Path | None,
    Option(
        "--data",
        metavar="DIR",
        help="Folder for the channel's state; default: beside the key file.",
    ),
]
Ledger = Annotated[
    str | None,
    Option(metavar="URL", help="Record the data on the ledger of this node, once a minute."),
]
NodeKey = Annotated[
    str | None,
    Option(metavar="HEX", help="Public key of the node in --ledger, 64 hexadecimal digits."),
]
Keep = Annotated[
    Path | None,
    Option(
        metavar="FILE",
        help="Save the messages with their signatures to this file, for `data verify`.",
    ),
]
ToTopic = Annotated[
    str | None,
    Option(
        metavar="TOPIC",
        help="Publish the messages as plain text on this topic, for other programs.",
    ),
]
ToMqtt = Annotated[
    str | None,
    Option(metavar="URL", help="The broker for --to-topic; default: the channel's broker."),
]

verbs = typer.Typer(
    name="data",
    rich_markup_mode=None,
    epilog="Example: tangleway data channels --network berlin --mqtt mqtt://127.0.0.1",
)


@verbs.command(
    epilog="Example: read_sensor | tangleway data publish air --network berlin --key-file air.key"
)
def publish(
    name: Annotated[str, Argument(metavar="NAME", help="The channel's name.")],
    *,
    network: Network,
    key_file: Annotated[Path, Option(metavar="FILE", help="The publisher's key.")],
    mqtt: Mqtt = LOCAL,
    zmq: Listen = None,
    topic: Topic = None,
    readers: Readers = None,
    about: Annotated[
        str,
        Option(metavar="TEXT", help="A description of the data, for people who look for channels."),
    ] = "",
    state_folder: StateFolder = None,
    ledger: Ledger = None,
    node_key: NodeKey = None,
) -> None:
    """Publish each line of standard input, or the messages of a topic.

    First prints the channel's public name and key, which readers need, on standard error. Each
    message is encrypted, and signed within a second.
    """
    node = _named_node(ledger, node_key, ("--ledger", "--node-key"))
    check_broker_address(mqtt, given="--mqtt")
    key_pair = read_key(key_file)
    folder = state_folder or key_file.parent
    Channel(network, name, key_pair.public_key).encode()  # Refuse an invalid name at once.

    allowed = None if readers is None else ReaderFile(readers)
    clock = SystemClock()
    publisher = partial(
        Publisher,
        name,
        network=network,
        key_pair=key_pair,
        clock=clock,
        readers=lambda now_us: None if allowed is None else allowed.at(now_us),
        numbers=SliceNumbers(folder / f"{name}.next", first=clock.now_us()),
        access=AccessLog(folder / f"{name}.access.jsonl"),
        about=about,
    )
    asyncio.run(_publish(publisher, key_pair, mqtt=mqtt, zmq=zmq, topic=topic, node=node))


async def _publish(
    publisher_on: Callable[..., Publisher],
    key_pair: KeyPair,
    *,
    mqtt: str,
    zmq: str | None,
    topic: str | None,
    node: NodeAddress | None,
) -> None:
    """Publish until the input ends."""
    commitments = None
    async with AsyncExitStack() as stack:
        ways = await stack.enter_async_context(
            ways_to_readers(
                zmq,
                key_pair,
                broker=lambda: _connect_to_broker(mqtt),
                hears_broker=topic is not None,
            )
        )
        publisher = publisher_on(link=ways.carrier)
        _print_notice(f"publishing on {publisher.channel.encode()}")
        if ways.speaker is not None:
            _print_notice(f"readers connect with --zmq {ways.speaker.endpoint}")

        if node is not None:
            ledger = await stack.enter_async_context(LedgerClient(node.endpoint, node_key=node.key))
            commitments = await stack.enter_async_context(
                witnessed(
                    publisher,
                    ledger,
                    key_pair=key_pair,
                    link=ways.carrier,
                    clock=SystemClock(),
                    leave_s=LEAVE_S,
                    told=lambda reason: _print_notice(
                        f"the ledger has not recorded the latest data yet: {reason}"
                    ),
                )
            )

        await stack.enter_async_context(publisher)
        await publish_each(
            messages_from(topic, ways.link, speaker=ways.speaker),
            publisher.publish,
            left_out=lambda reason: _print_notice(f"message skipped: {reason}"),
        )
        publisher.end_slice()
        await ways.carrier.flush()
    if commitments is not None and commitments.complaint:
        _print_notice(f"the ledger has not recorded the latest data: {commitments.complaint}")


@verbs.command(
    epilog="Example: tangleway data subscribe tangleway/berlin/data/air+… --keep air.jsonl"
)
def subscribe(
    channel: ChannelWord,
    *,
    mqtt: Mqtt = LOCAL,
    zmq: Zmq = None,
    key_file: KeyFile = None,
    keep: Keep = None,
    to_topic: ToTopic = None,
    to_mqtt: ToMqtt = None,
    count: Count = None,
    timeout: Timeout = None,
    json: Json = False,
) -> int:
    """Print the messages of a channel, one on each line.

    Ends after --count messages, or after --timeout seconds. The exit code is 3 if fewer than
    --count messages have arrived.
    """
    check_broker_address(mqtt, given="--mqtt")
    if to_mqtt is not None:
        check_broker_address(to_mqtt, given="--to-mqtt")
    wanted = Channel.parse(channel)
    evidence = None if keep is None else EvidenceFile(keep)
    reader = None if key_file is None else read_key(key_file)
    publisher = None if zmq is None else NodeAddress(zmq, wanted.publisher)

    async def listen() -> int:
        is_complete = asyncio.Event()
        received = 0

        def handle_message(message: ChannelMessage) -> None:
            nonlocal received
            if is_complete.is_set():
                return
            received += 1
            _print_message(message, json=json)
            if to_topic is not None and isinstance(target, BrokerLink):
                target.publish(to_topic, message.content, stays=True)
            if received == count:
                is_complete.set()

        subscriber = Subscriber(
            wanted, heard=handle_message, told=_print_notice, reader=reader, keep=evidence
        )
        async with AsyncExitStack() as stack:
            target = await stack.enter_async_context(_connect(mqtt, publisher))
            link = target
            if to_topic is not None and (to_mqtt or zmq is not None):
                target = await stack.enter_async_context(_connect_to_broker(to_mqtt or mqtt))
            subscriber.listen(link)
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    await is_complete.wait()
                    if evidence is not None:
                        await subscriber.signed()

        if evidence is not None:
            evidence.finish()
        return UnavailableError.exit_code if count is not None and received < count else 0

    return asyncio.run(listen())


@verbs.command(epilog="Example: read_sensor | tangleway data sell --config air.toml")
def sell(config: Config) -> int:
    """Publish a channel, and sell its messages."""
    return sell_messages(["--config", str(config)])


@verbs.command(epilog="Example: tangleway data buy --config reader.toml")
def buy(config: Config, *, json: Json = False) -> int:
    """Buy messages of a channel, and print them, one line each.

    The exit code is 4 if nobody sells them, or only above the price in the settings.
    """
    log_to_stderr()
    return asyncio.run(_buy(load(config, ReaderSettings), json=json))


async def _buy(settings: ReaderSettings, *, json: bool) -> int:
    async with open_runtime(settings, role="reader") as runtime:
        agent = ReaderAgent(settings, runtime, lambda message: _print_message(message, json=json))
        memory = await agent.run()
    paid = runtime.currency.format_sum(memory.paid)
    _print_notice(f"{memory.bill.usage.messages} messages for {paid}")
    return 0 if memory.state is State.SETTLED else RefusedError.exit_code


@verbs.command(epilog="Example: tangleway data channels --network berlin")
def channels(
    *,
    network: Network,
    mqtt: Mqtt = LOCAL,
    zmq: Zmq = None,
    publisher: Annotated[
        str | None, Option(metavar="HEX", help="With --zmq: the publisher's public key, 64 digits.")
    ] = None,
    timeout: Annotated[
        float, Option(metavar="S", min=0.1, help="How long to listen, in seconds.")
    ] = 2.0,
    json: Json = False,
) -> int:
    """List the channels of a broker or a publisher.

    Anybody can claim a name on a broker: compare a channel's key with the one from its publisher.
    The exit code is 3 if the broker or publisher is offline.
    """
    node = _named_node(zmq, publisher, ("--zmq", "--publisher"))
    if node is None:
        check_broker_address(mqtt, given="--mqtt")
    found, is_online = asyncio.run(_find_channels(network, _connect(mqtt, node), timeout))
    for channel_key, about in sorted(found.items()):
        if json:
            say_json({"channel": channel_key, "about": about})
        else:
            say(f"{channel_key}  {about}")
    if is_online and not found and not json:
        _print_notice(
            f"no channels in the network {network}: check the network's name and the broker"
        )
    return 0 if is_online else UnavailableError.exit_code


async def _find_channels(
    network: str,
    source: AbstractAsyncContextManager[BrokerLink | ZmqSubscriber],
    timeout_s: float,
) -> tuple[dict[str, str], bool]:
    """Return the description of each channel, and whether the broker or publisher answered."""
    found: dict[str, str] = {}

    def handle_advert(topic: str, payload: bytes) -> None:
        channel_key, _, about = payload.decode(errors="replace").partition("\n")
        with suppress(InputError):
            # The channel's name is the fifth level of its topics.
            if Channel.parse(channel_key).name == topic.split("/")[4]:
                found[channel_key] = about

    async with source as link:
        link.listen(topics_of_adverts(network), handle_advert)
        await asyncio.sleep(timeout_s)
        return found, link.is_up


@verbs.command(
    epilog="Example: tangleway data verify air.jsonl --channel tangleway/berlin/data/air+…"
)
def verify(
    file: Annotated[Path, Argument(metavar="FILE", help="The file with the saved messages.")],
    *,
    channel: Annotated[
        str, Option(metavar="CHANNEL", help="The channel key of the expected publisher.")
    ],
    policy: Annotated[
        Path | None,
        Option(
            metavar="FILE",
            help="The trust policy for the ledger (TOML); without it, the ledger is not checked.",
        ),
    ] = None,
    json: Json = False,
) -> int:
    """Check offline that saved messages are unchanged and signed by their publisher.

    Names each altered or moved message. The exit code is 0 if all are genuine, otherwise 6.
    """
    found = verify_evidence(
        Channel.parse(channel), read_evidence(file), policy=read_trusted_policy(policy)
    )
    if not found.slices and not found.faults:
        raise ChannelError(f"{file} has no signed messages yet: wait a second and try again")

    code = CheckFailedError.exit_code if found.faults else 0
    if json:
        names = ("slices", "messages", "missing", "missing_slices", "on_ledger")
        facts = {name: getattr(found, name) for name in (*names, "first_us", "last_us", "faults")}
        say_json({"ok": not found.faults, **facts})
        return code

    for fault in found.faults:
        say(f"invalid: {fault}")
    if not found.slices:
        return code

    since, until = (
        dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).strftime("%Y-%m-%d %H:%M:%S")
        for at_us in (found.first_us, found.last_us)
    )
    slices = f", nor {found.missing_slices} whole slices" if found.missing_slices else ""
    ledger = "" if policy is None else f"; {found.on_ledger} of {found.slices} slices on the ledger"
    say(
        f"{'valid: ' if not found.faults else ''}{found.messages} genuine messages, published"
        f" from {since} to {until} UTC; {found.missing} were not received{slices}{ledger}"
    )
    return code


def _named_node(
    endpoint: str | None, key: str | None, options: tuple[str, str]
) -> NodeAddress | None:
    """Return a node's or publisher's address and key from two options; None if neither was given.

    Raises:
        InputError: Only one of the two was given.
        KeyFormatError: The key is not valid.
    """
    if (endpoint is None) != (key is None):
        raise InputError(f"{' and '.join(options)} belong together: give both")
    if endpoint is None or key is None:
        return None
    return node_address(endpoint, key, option=options[1])


def _print_notice(sentence: str) -> None:
    """Print a sentence on standard error."""
    remark(f"tangleway: {sentence}")


def _print_message(message: ChannelMessage, *, json: bool) -> None:
    """Print a message: exact as JSON, or as text without control characters."""
    if json:
        facts: dict[str, Any] = {"slice": message.slice, "place": message.place}
        try:
            facts["text"] = message.content.decode()
        except UnicodeDecodeError:
            facts["base64"] = base64.b64encode(message.content).decode()
        say_json(facts)
    elif sys.stdout.isatty():
        say(message.content.decode(errors="replace"))
    else:
        sys.stdout.buffer.write(message.content + b"\n")
        sys.stdout.buffer.flush()


def _connect(
    mqtt: str, publisher: NodeAddress | None
) -> AbstractAsyncContextManager[BrokerLink | ZmqSubscriber]:
    """Connect to a publisher, or to a broker if none is named."""
    if publisher is None:
        return _connect_to_broker(mqtt)
    return _connect_to_publisher(publisher.endpoint, publisher.key)


@asynccontextmanager
async def _connect_to_broker(url: str) -> AsyncIterator[BrokerLink]:
    """Connect to a broker; report if that takes long."""
    settings = BrokerSettings(url=url)
    jitter = random.Random()  # noqa: S311 (no secret)
    link = BrokerLink(settings, clock=SystemClock(), chance=jitter, log=None)
    async with link, _notice_if_slow(link, f"the broker at {settings.place}"):
        yield link


@asynccontextmanager
async def _connect_to_publisher(endpoint: str, key: bytes) -> AsyncIterator[ZmqSubscriber]:
    """Connect to a publisher; report if that takes long."""
    async with (
        ZmqSubscriber(endpoint, key) as link,
        _notice_if_slow(link, f"the publisher at {endpoint}"),
    ):
        yield link


@asynccontextmanager
async def _notice_if_slow(link: BrokerLink | ZmqSubscriber, source: str) -> AsyncIterator[None]:
    async def notice() -> None:
        await asyncio.sleep(SILENCE_S)
        if not link.is_up:
            _print_notice(f"waiting for {source} …")

    waiting = asyncio.create_task(notice())
    try:
        yield
    finally:
        waiting.cancel()
