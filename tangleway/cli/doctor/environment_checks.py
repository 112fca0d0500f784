"""Checks of `doctor` on what runs need: folder, disk, ports and broker."""

import asyncio
import logging
import os
import random
import secrets
import shutil
import stat
import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec
import structlog

from ledger_core import TanglewayError
from scenarios import PROCESSES_FILE, ProcessRow
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.dashboard import CARD_FILE, RunCard, read_card
from tangleway.runtime import BrokerLink, BrokerSettings, SystemClock, embedded_broker
from tangleway.supervision.port_holders import port_holder
from tangleway.supervision.ports import choose_ports

SPACE_MIN_BYTES = 100_000_000
"""Minimum free disk space: a short scenario writes a few megabytes, and a node needs room for its
write-ahead log. [bytes]"""

SPACE_LOW_BYTES = 1_000_000_000
"""Free space below which `doctor` warns; enough for four million payments. [bytes]"""

WRITES = 5
"""Number of test writes, whose median duration is used."""

WRITE_SLOW_S = 0.05
"""Duration of a write above which `doctor` warns, because every payment waits for one write. A hard
disk needs half of this time, flash memory a fiftieth. [s]"""

ANSWER_S = 5.0
"""How long a broker may take to deliver a test message. [s]"""

USUAL_PORTS = {
    9016: "for stations with OCPP 1.6",
    9201: "for stations with OCPP 2.0.1",
}
"""Ports that the examples use, each with its purpose. Scenarios use any free ports instead."""

OWN = "tangleway "
"""First characters of a program's name if it is one of Tangleway's. Such a program may use the
ports of the examples."""

RUNS_LARGE_BYTES = 5_000_000_000
"""Total size of saved runs above which `doctor` warns: about a thousand runs. They are kept until
somebody deletes them. [bytes]"""


def check_folder(folder: Path) -> MachineFinding:
    """Check that runs can be saved, without creating anything."""
    place = _nearest_existing(folder)
    try:
        with tempfile.TemporaryFile(dir=place):
            return MachineFinding(f"runs are saved in {folder}")
    except OSError as error:
        if not os.environ.get("XDG_STATE_HOME") and not os.access(Path.home(), os.W_OK):
            return MachineFinding("this user has no home folder, which only scenarios need")
        return MachineFinding(
            f"cannot write to {place} ({error.strerror}), so no run can be saved there",
            "change its owner, or set another folder with XDG_STATE_HOME or --data",
            CheckStatus.FAILED,
        )


def _nearest_existing(folder: Path) -> Path:
    return next(each for each in (folder, *folder.parents) if os.path.isdir(each))  # noqa: PTH112 (never raises)


def check_secrets(folder: Path, wallet: Path) -> MachineFinding:
    """Check that no other user can read keys; programs refuse key files that others can read.

    Args:
        folder: The state folder.
        wallet: The default wallet's file.
    """
    bare = []
    with suppress(PermissionError):  # It is another user's home folder.
        keys = [wallet, *folder.glob("*/*/*.key"), *folder.glob("*/*/*/*.key")]
        bare = [key for key in keys if key.exists() and stat.S_IMODE(key.stat().st_mode) & 0o077]
    if bare:
        more = f" and {len(bare) - 1} more" if len(bare) > 1 else ""
        return MachineFinding(
            f"other users can read {bare[0]}{more}",
            f"run `chmod 600 {bare[0]}`, and replace the key if somebody may have read it",
            CheckStatus.FAILED,
        )
    return MachineFinding("only you can read your keys and wallet")


def check_disk(folder: Path) -> MachineFinding:
    """Check how much space is free, and how long it takes to write a payment to the disk.

    Args:
        folder: The data folder; if it does not exist yet, the disk of its parent is checked.
    """
    place = _nearest_existing(folder)
    free = shutil.disk_usage(place).free
    room = f"{free / 1000000000.0:.1f} GB free in {folder}"
    if free < SPACE_LOW_BYTES:
        standing = CheckStatus.FAILED if free < SPACE_MIN_BYTES else CheckStatus.WARNING
        advice = "delete old runs, or set a larger disk with XDG_STATE_HOME or --data"
        return MachineFinding(room, advice, standing)
    try:
        write_s = _measure_write_s(place)
    except OSError:  # reported by the folder's check
        return MachineFinding(room)
    text = f"{room}; a write reaches the disk in {write_s * 1000.0:.1f} ms"
    if write_s > WRITE_SLOW_S:
        advice = "every payment waits for the disk: store a node's data on a faster one"
        return MachineFinding(text, advice, CheckStatus.WARNING)
    return MachineFinding(text)


def _measure_write_s(place: Path) -> float:
    """Return how long a small durable write takes. [s]"""
    durations_s = []
    with tempfile.TemporaryFile(dir=place, buffering=0) as file:
        for _ in range(WRITES):
            began_s = time.monotonic()
            file.write(bytes(4096))
            os.fsync(file.fileno())
            durations_s.append(time.monotonic() - began_s)
    return statistics.median(durations_s)


def check_ports() -> MachineFinding:
    """Check that there are free ports.

    If other programs use the ports of the examples, name them.
    """
    try:
        choose_ports(0, 0, 0)
    except TanglewayError as error:
        advice = "end programs that you do not need"
        return MachineFinding(str(error), advice, CheckStatus.AWAY)
    holders = {port: port_holder(port) for port in USUAL_PORTS}
    conflicts = [
        f"port {port}, {USUAL_PORTS[port]}, is used by {holder or 'a program of another user'}"
        for port, holder in holders.items()
        if holder is not None and not holder.startswith(OWN)
    ]
    if conflicts:
        advice = "end that program, or set another port in your settings"
        return MachineFinding("; ".join(conflicts), advice, CheckStatus.WARNING)
    return MachineFinding("ports for runs and stations are free")


def check_broker(url: str | None) -> MachineFinding:
    """Check that a broker delivers a message.

    Args:
        url: The broker's address; None for the built-in one.
    """
    if url is None:
        reason = asyncio.run(_test_built_in_broker())
        name = "the built-in broker"
        advice = "install mosquitto, and set TANGLEWAY_BROKER_URL to its address"
    else:
        broker = BrokerSettings(url=url)
        reason = asyncio.run(_test_broker(broker))
        name = f"the broker at {broker.place}"
        advice = "start it, or correct its address"
    if reason:
        text = f"{name} delivers no messages: {reason}"
        return MachineFinding(text, advice, CheckStatus.AWAY)
    return MachineFinding(f"{name} works")


async def _test_built_in_broker() -> str:
    """Start the built-in broker; return what is wrong with it, or an empty text."""
    try:
        async with embedded_broker() as url:
            return await _test_broker(BrokerSettings(url=url))
    except TanglewayError as error:
        return str(error)


async def _test_broker(broker: BrokerSettings) -> str:
    """Send a test message through a broker; return what went wrong, or an empty text."""
    clock = SystemClock()
    topic = f"tangleway/doctor/{secrets.token_hex(8)}"
    answered: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    def answer(reason: str) -> None:
        if not answered.done():
            answered.set_result(reason)

    quiet = structlog.make_filtering_bound_logger(logging.CRITICAL)
    log = structlog.wrap_logger(structlog.PrintLogger(), wrapper_class=quiet)
    link = BrokerLink(broker, clock=clock, chance=random.Random(), log=log)  # noqa: S311
    link.on_change = lambda is_up, reason: None if is_up else answer(reason)
    link.listen(topic, lambda _topic, _payload: answer(""))
    link.publish(topic, b"doctor")
    async with link:
        try:
            async with clock.timeout(ANSWER_S):
                return await answered
        except TimeoutError:
            return f"no answer within {ANSWER_S:.0f} s"


def check_runs(folder: Path) -> MachineFinding:
    """Check whether processes of ended runs are still running, and how much space runs take."""
    if not os.access(folder, os.R_OK):
        return MachineFinding(f"0 runs in progress; 0 saved in {folder / 'runs'}, 0 MB")
    active = list(_active_runs(folder / "runs"))
    orphans = [number for has_runner, numbers in active if not has_runner for number in numbers]
    if orphans:
        return MachineFinding(
            f"{len(orphans)} processes of earlier runs are still running",
            f"`kill {' '.join(map(str, orphans))}`",
            CheckStatus.WARNING,
        )
    running = sum(has_runner for has_runner, _ in active)
    saved = len(list((folder / "runs").glob(f"*/{CARD_FILE}")))
    size = sum(path.lstat().st_size for path in (folder / "runs").rglob("*") if path.is_file())
    text = (
        f"{running} runs in progress; {saved} saved in {folder / 'runs'}, {size / 1000000.0:.0f} MB"
    )
    if size > RUNS_LARGE_BYTES:
        advice = "delete the folders that you no longer need"
        return MachineFinding(text, advice, CheckStatus.WARNING)
    return MachineFinding(text)


def _active_runs(runs: Path) -> Iterator[tuple[bool, list[int]]]:
    """For each active run, yield whether its runner is alive, and the ids of its processes."""
    for card_file in runs.glob(f"*/{CARD_FILE}"):
        folder = card_file.parent
        try:
            card: RunCard = read_card(folder)
            text = (folder / PROCESSES_FILE).read_bytes()
            rows = msgspec.json.decode(text, type=tuple[ProcessRow, ...])
        except (TanglewayError, OSError, msgspec.MsgspecError):
            continue  # it stopped before that
        numbers = sorted({row.pid for row in rows if _is_part_of_run(row.pid, folder)})
        if numbers:
            yield Path(f"/proc/{card.runner}").exists(), numbers


def _is_part_of_run(process: int, folder: Path) -> bool:
    """Return whether a process is part of a run; its id may belong to another program by now."""
    try:
        command = Path(f"/proc/{process}/cmdline").read_bytes()
    except OSError:
        return False
    return os.fsencode(folder) in command
