"""The verb `fake`: runs an emulated device that uses the exact protocol of a real one."""

import asyncio
import os
import random
import signal
import stat
import sys
from collections.abc import AsyncIterator
from typing import Annotated, TextIO
from urllib.parse import unquote

import typer
from typer import Argument, Option

from tangleway.basics.queued_output import queue_output
from tangleway.basics.terminal_lines import remark, say
from tangleway.lab.fakes import (
    FAKES,
    FakeDevice,
    FakeOptionError,
    FakeSetup,
    find_fake,
    obey_lines,
    usage,
)
from tangleway.operations.networks.addresses import check_broker_address
from tangleway.runtime import SystemClock, end_tasks

EXIT_CODE_SIGNALLED = 128
"""After a signal, the exit code is this number plus the signal's, as in shells."""

MQTT = "mqtt"
"""Prefix of a broker's address."""

LINE_MAX = 4_096
"""Maximum length of a typed line. [bytes]"""

POWER_W = 11_000
"""Usual power of a household's charger: three phases of 16 A. [W]"""

Url = Annotated[
    str | None,
    Option(
        "--url",
        "--broker",
        metavar="URL",
        help="Address to connect to: a broker, mqtt://host:port, or for OCPP ws://host:port/path.",
    ),
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway fake openevse --broker mqtt://127.0.0.1:1883")
def fake(
    device: Annotated[
        str | None, Argument(metavar="[DEVICE]", help="The device; without it, all are listed.")
    ] = None,
    *,
    url: Url = None,
    name: Annotated[
        str | None,
        Option(metavar="NAME", help="The device's name in its protocol, such as an OCPP identity."),
    ] = None,
    speed: Annotated[
        float,
        Option(
            metavar="N",
            min=0.001,
            help="Speed of the simulation: simulated seconds per real second.",
        ),
    ] = 1.0,
    power: Annotated[
        int, Option(metavar="W", min=1, help="Rated power of a charger, in watts.")
    ] = POWER_W,
    seed: Annotated[int, Option(metavar="N", min=0, help="Random seed, to repeat a run.")] = 0,
    options: Annotated[
        list[str] | None,
        Option("--set", metavar="KEY=VALUE", help="An option of the device. Repeatable."),
    ] = None,
) -> int:
    """Emulate a charger or barrier, with its exact protocol.

    It prints its address and kind, and then reads commands from standard input, such as plug 11000,
    unplug, fault, repair, cut (the connection), join. An OCPP station takes the connector first,
    as in `plug 1` and `tap 1 CARD`, and its password from `--set password=TEXT`. Ctrl+C ends it.
    """
    if device is None:
        width = max((len(each) for each in FAKES), default=0)
        say(*(f"{each:{width}}  {kind.about}" for each, kind in FAKES.items()))
        return 0

    kind = find_fake(device)
    url = url or kind.url
    if url.startswith(MQTT) != kind.url.startswith(MQTT):
        raise FakeOptionError(f"{device} needs an address like {kind.url}")
    if url.startswith(MQTT):
        check_broker_address(url, given="--url")
    elif url.startswith("ws"):
        url = _without_identity(url, name or kind.name)

    setup = FakeSetup(
        name=name or kind.name,
        url=url,
        clock=SystemClock(speed=speed),
        chance=random.Random(seed),  # noqa: S311 (a fake guards no secret)
        tell=say,
        power_w=power,
        options=dict(map(_parse_option, options or ())),
    )
    made = kind.load()(setup)
    queue_output()
    remark(f"type {usage(made.controls)}")
    return asyncio.run(_run_device(made))


def _without_identity(url: str, name: str) -> str:
    """Accept the address that a site prints for a station, which already ends with its identity.

    >>> _without_identity("ws://127.0.0.1:9016/ocpp/left%20one", "left one")
    'ws://127.0.0.1:9016/ocpp'
    >>> _without_identity("ws://mill", "mill")
    'ws://mill'
    """
    base, _, last = url.rstrip("/").rpartition("/")
    return base if unquote(last) == name and "://" in base else url


def _parse_option(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals or not key:
        raise FakeOptionError(f"{text!r} is not an option: write key=value")
    return key, value


async def _run_device(device: FakeDevice) -> int:
    """Run a fake device, and carry out the commands that the user types, until a signal arrives."""
    loop = asyncio.get_running_loop()
    stopped: asyncio.Future[int] = loop.create_future()

    def stop(number: signal.Signals) -> None:
        if not stopped.done():
            stopped.set_result(EXIT_CODE_SIGNALLED + number)

    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop, number)
    living = asyncio.create_task(device.run())
    typing = asyncio.create_task(obey_lines(_typed_lines(sys.stdin), device.controls, remark))
    tasks: set[asyncio.Future[object]] = {living, stopped}  # type: ignore[arg-type] # invariance
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    await end_tasks(living, typing)
    if not living.cancelled():
        living.result()
    return stopped.result() if stopped.done() else 0


def can_be_typed(source: TextIO) -> bool:
    """Return whether standard input can deliver commands.

    This is the case for a terminal, a pipe or a socket, but not for /dev/null.

    Args:
        source: Standard input.
    """
    try:
        mode = os.fstat(source.fileno()).st_mode
    except (OSError, ValueError):
        return False  # closed
    return source.isatty() or stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)


async def _typed_lines(source: TextIO) -> AsyncIterator[str]:
    """Yield the lines of standard input without blocking. If it cannot be read, yield nothing."""
    if not can_be_typed(source):
        return
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=LINE_MAX)
    try:
        pipe = os.fdopen(os.dup(source.fileno()), "rb", 0)
        transport, _ = await loop.connect_read_pipe(
            lambda: asyncio.StreamReaderProtocol(reader), pipe
        )
    except (OSError, ValueError):
        return  # closed, or a file that cannot be polled
    try:
        while line := await reader.readline():
            yield line.decode(errors="replace").strip()
    finally:
        transport.close()
