"""What `tangleway vehicle` does for real cars: it writes their files, and runs them."""

import asyncio
import json
import logging
import os
import signal
import sys
import tomllib
from collections.abc import Callable, Sequence
from datetime import datetime
from itertools import starmap
from pathlib import Path
from string import Template

import structlog

from ledger_core import InputError, TanglewayError
from tangleway.basics.commands import command_line
from tangleway.basics.private_files import write_new_private
from tangleway.basics.queued_output import queue_output
from tangleway.basics.service_manager import report_started
from tangleway.basics.terminal_lines import remark, say
from tangleway.buying import SOLD_BY, SellerUnavailableError, find_sellers, read_card
from tangleway.negotiation import SERVICES
from tangleway.operations.folders.card_node import node_of_card
from tangleway.runtime import Advert, run_until_first_done
from tangleway.scripting.vehicle import Vehicle
from tangleway.settings import from_table, load, log_renderer, read_table
from vehicle_agent.real import CarSettings, list_entry

TEMPLATE = Path(__file__).with_name("car.toml.template")

RESTART_INTERVAL_S = 60.0

OTHERS_MAX = 5
"""Maximum number of unlisted sellers that are printed; the file has all of them."""

BROKER = 'broker = "mqtt://127.0.0.1:1883"'

SOURCES = {
    "gpsd": 'gpsd = "127.0.0.1:2947"\n'
    "# gpsd knows no cable. To charge, too, name the MQTT topics on which the car reports it:\n"
    f'# {BROKER}\n# plugged = "car/plugged"\n# charging = "car/charging"',
    "teslamate": f"{BROKER}  # TeslaMate's broker\ncar_id = 1",
    "evcc": f"{BROKER}  # evcc's broker\nloadpoint = 1",
    "home_assistant": f"{BROKER}  # Home Assistant's broker; enter your car's entities below\n"
    'plugged = "binary_sensor.car_cable"\ncharging = "binary_sensor.car_charging"\n'
    'charge = "sensor.car_battery"\n'
    'reports_every_s = "15 min"  # how often Home Assistant polls your car',
    "mqtt": f'{BROKER}\nroot = "car"  # the first part of the topics below\n'
    + "\n".join(
        f'{key} = "{key}"'
        for key in ("latitude", "longitude", "speed", "heading", "plugged", "charging", "charge")
    ),
}
"""The lines of the table `data` in a new file, by source."""


def are_real_cars(files: Sequence[Path]) -> bool:
    """Return whether settings files are those of cars with a card.

    Raises:
        InputError: Only some are, or a file is itself a card.
    """
    tables = {file: read_table(file) for file in files}
    for file, table in tables.items():
        if "key" in table and "node" in table:
            raise InputError(
                f"{file} is a card: first run"
                f" {command_line('vehicle', 'my-car.toml', '--from-card', file)}"
            )
    kinds = {"card" in each or {"sellers", "data"} <= each.keys() for each in tables.values()}
    if len(kinds) > 1:
        raise InputError("only some of these cars have a card: run the others in their own process")
    return kinds.pop()


def write_car_file(
    file: Path, *, card: Path, sellers: Sequence[str], plate: str, source: str
) -> None:
    """Write a new `car.toml`. At a terminal, ask about each seller unless some are named.

    Raises:
        InputError: The file exists, or an argument is invalid.
    """
    if source not in SOURCES:
        raise InputError(f"there is no source {source!r}: choose one of {', '.join(SOURCES)}")
    if file.exists():
        raise InputError(f"{file} exists: edit it, or name another file")

    try:
        paid_by = read_card(card)
        online = asyncio.run(find_sellers(paid_by, policy_file=node_of_card(paid_by).policy_file))
    except SellerUnavailableError as error:
        if not all("@" in each for each in sellers):
            raise
        remark(f"tangleway: {error}")
        online = []
    listed = [_entry_of(each, online) for each in sellers] or _confirmed(online)

    text = Template(TEMPLATE.read_text("utf-8")).substitute(
        card=_quoted(os.path.relpath(card.resolve(), file.resolve().parent)),
        plate=f"plate = {_quoted(plate)}" if plate else '# plate = "M-AN 4711"',
        sellers="".join(_seller_lines(listed, online)),
        source=source,
        data=SOURCES[source],
    )
    from_table(tomllib.loads(text), CarSettings, path=file, environment={})
    try:
        write_new_private(file, text.encode())
    except OSError as error:
        raise InputError(f"cannot write {file}: {error.strerror}") from error
    say(
        f"{file} lets the car buy from {', '.join(listed) or 'no seller yet'}.",
        *(_other_sellers_lines(file, listed, online) if sellers else ()),
        f"Check its sellers, limits and source, then run: {command_line('vehicle', file)}",
    )


def _other_sellers_lines(file: Path, listed: Sequence[str], online: Sequence[Advert]) -> list[str]:
    """Return how to allow the sellers that are not listed, beginning with those of a listed site.

    They are not added, because anybody can advertise under a name like `mill-parking`.
    """
    sites = tuple(f"{each.partition('@')[0]}-" for each in listed)
    others = [each for each in online if list_entry(each) not in listed]
    others.sort(key=lambda each: not each.agent.startswith(sites))
    named = [f"  {list_entry(each)} ({_kind(each)})" for each in others[:OTHERS_MAX]]
    advice = (
        "A site's car park and toll gate are sellers of their own. To allow one of these, remove"
        f" the # before it in {file}:"
    )
    return [advice, *named] if named else []


def _entry_of(seller: str, online: Sequence[Advert]) -> str:
    if "@" in seller:
        return seller
    entries = [list_entry(each) for each in online if each.agent == seller]
    if len(entries) > 1:
        raise InputError(f"several sellers are called {seller!r}: choose {' or '.join(entries)}")
    if not entries:
        names = ", ".join(each.agent for each in online) or "none"
        raise InputError(f"no seller {seller!r} is online: write name@key, or one of: {names}")
    return entries[0]


def _confirmed(online: Sequence[Advert]) -> list[str]:
    confirmed = []
    for advert in online if sys.stdin.isatty() else ():
        remark(f"May the car pay {list_entry(advert)} ({_kind(advert)}) by itself? [y/N] ", end="")
        if sys.stdin.readline().strip().lower().startswith("y"):
            confirmed.append(list_entry(advert))
    return confirmed


def _seller_lines(listed: Sequence[str], online: Sequence[Advert]) -> list[str]:
    kinds = {list_entry(each): f"  # {_kind(each)}" for each in online}
    return [
        f"    {'' if entry in listed else '# '}{_quoted(entry)},{kinds.get(entry, '')}\n"
        for entry in dict.fromkeys([*listed, *kinds])
    ]


def _kind(advert: Advert) -> str:
    name = SERVICES[SOLD_BY[advert.role]].seller_name
    return name if advert.location else f"{name} without a location"


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")


def run_cars(files: Sequence[Path]) -> int:
    """Run cars until the process is stopped, and print their lines; return the exit code.

    Raises:
        TanglewayError: No car is left running; this is the error of the last one.
    """
    queue_output()
    structlog.configure(
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            log_renderer(),
        ],
        wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING),
        logger_factory=structlog.WriteLoggerFactory(sys.stderr),
    )
    asyncio.run(run_until_first_done(_until_terminated(), _run_fleet(files)))
    return 0


async def _run_fleet(files: Sequence[Path]) -> None:
    """Run each car; one that fails is started again, as long as any other one runs."""
    failures: dict[int, str] = {}

    async def keep_running(number: int, file: Path) -> None:
        label = f"{file}: " if len(files) > 1 else ""
        while True:
            try:
                await _run_car(file, label, on_ready=lambda: failures.pop(number, None))
            except Exception as error:
                is_new = failures.get(number) != str(error)
                failures[number] = str(error)
                if len(failures) == len(files):
                    raise
                if is_new and not isinstance(error, TanglewayError):
                    structlog.get_logger().exception("a car has failed", file=str(file))
                if is_new:
                    remark(f"tangleway: {file} does not run, and is tried each minute: {error}")
            await asyncio.sleep(RESTART_INTERVAL_S)

    await run_until_first_done(*starmap(keep_running, enumerate(files)))


async def _run_car(file: Path, label: str, *, on_ready: Callable[[], object]) -> None:
    def report(line: str) -> None:
        say(f"{datetime.now().astimezone():%Y-%m-%d %H:%M:%S}  {label}{line}")

    if (data := load(file, CarSettings, environment={}).data) is None or data.is_program:
        raise InputError(
            f"{file} has no table [data] with a source: name that of the car's signals"
        )
    async with Vehicle.open(file, tell=report):
        on_ready()
        report_started()
        report("The car is ready, and pays its listed sellers by itself.")
        await asyncio.Event().wait()


async def _until_terminated() -> None:
    is_terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, is_terminated.set)
    await is_terminated.wait()
