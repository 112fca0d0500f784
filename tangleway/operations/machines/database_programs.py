"""Keeps a machine's etcd and Patroni running; Patroni runs PostgreSQL."""

import asyncio
import os
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import CancelledError
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, Self

from ledger_core import InputError, UnavailableError
from tangleway.operations.machines.database_files import (
    CERTIFICATE,
    CERTIFICATE_KEY,
    DATA,
    ETCD_SETTINGS,
    PATRONI_SETTINGS,
)
from tangleway.operations.machines.machine import DATABASE
from tangleway.operations.processes.part_runner import emit, warn
from tangleway.supervision.child import describe_exit, last_line, shorten_log
from tangleway.supervision.keeper import LOG_LOOK_S

POSTGRESQL_VERSIONS = Path("/usr/lib/postgresql")
"""Where Debian installs PostgreSQL's programs, outside the PATH."""

# The pause before a restart doubles between these while a program ends soon after its start.
RESTART_S = 1.0
RESTART_MAX_S = 30.0

STOP_S = 15.0
"""How long a program may take to stop. With the node's time, both fit into systemd's minute."""

OUTDATED = {"etcd": (("0", "3.4.23"), ("3.5", "3.5.6")), "patroni": (("0", "3.0.2"),)}
"""Ranges of versions that are untested, or that can return inconsistent data; without their end."""


class DatabaseProgram(NamedTuple):
    name: str
    command: tuple[str, ...]
    environment: Mapping[str, str]


def database_programs(folder: Path) -> list[DatabaseProgram]:
    """Return the programs that a machine's folder needs, in the order of their start.

    Raises:
        InputError: They cannot run here.
    """
    database = folder / DATABASE
    path = os.pathsep.join([os.environ.get("PATH", os.defpath), *_postgresql_folders(database)])
    found = {name: shutil.which(name, path=path) or "" for name in ("etcd", "patroni", "postgres")}
    if missing := [name for name, program in found.items() if not program]:
        raise InputError(
            f"this machine lacks {' and '.join(missing)}: on Debian, install etcd-server, patroni,"
            " python3-etcd, python3-idna and postgresql"
        )
    if os.geteuid() == 0:
        raise InputError(f"PostgreSQL does not run as root: give {folder} to another user")
    (database / CERTIFICATE_KEY).chmod(0o600)  # PostgreSQL insists, and a copy may have changed it.

    common = {"PATH": path, "HOME": str(database), "LC_ALL": "C.UTF-8"}
    patroni = common | {
        "PATRONI_POSTGRESQL_BIN_DIR": str(Path(found["postgres"]).resolve().parent),
        "PATRONI_POSTGRESQL_DATA_DIR": str(database / DATA),
        "PATRONI_POSTGRESQL_PGPASS": str(database / "pgpass"),
        "PATRONI_SUPERUSER_SSLROOTCERT": str(database / CERTIFICATE),
        "PATRONI_REPLICATION_SSLROOTCERT": str(database / CERTIFICATE),
    }
    etcd = common | {"ETCD_UNSUPPORTED_ARCH": "arm64"}  # Version 3.4 asks for it on ARM.
    return [
        DatabaseProgram("etcd", (found["etcd"], "--config-file", ETCD_SETTINGS), etcd),
        DatabaseProgram("patroni", (found["patroni"], PATRONI_SETTINGS), patroni),
    ]


def _postgresql_folders(database: Path) -> list[str]:
    """Return Debian's folders of the version that wrote the data, or else all, newest first."""
    version = "*"
    with suppress(OSError, ValueError):  # A power cut during the first start leaves it empty.
        version = str(int((database / DATA / "PG_VERSION").read_bytes()))
    return sorted(map(str, POSTGRESQL_VERSIONS.glob(f"{version}/bin")), reverse=True)


def version_warning(name: str, said: str) -> str:
    """Return the warning about a program's answer to `--version`; empty if there is none."""

    def parsed(version: str) -> list[int]:
        return [int(each) for each in version.split(".")]

    if found := re.search(r"\d+(\.\d+)+", said):
        for first, needed in OUTDATED[name]:
            if parsed(first) <= parsed(found[0]) < parsed(needed):
                return f"{name} {found[0]} is too old to be trusted: install {needed} or later"
    return ""


def tied_to_parent(*command: str | Path) -> list[str | Path]:
    """Return a command whose process is asked to stop when this one ends."""
    setpriv = shutil.which("setpriv") if sys.platform == "linux" else None
    return [*((setpriv, "--pdeathsig", "TERM") if setpriv else ()), *command]


class RunningProgram:
    """Runs a program of a machine's folder during a block, and restarts it whenever it ends.

    Args:
        may_start: Each start waits until this returns true.
    """

    def __init__(
        self,
        program: DatabaseProgram,
        folder: Path,
        *,
        may_start: Callable[[], bool] = lambda: True,
    ) -> None:
        self._program = program
        self._folder = folder
        self._may_start = may_start
        self._task: asyncio.Task[None] | None = None
        self._is_wanted = False

    async def __aenter__(self) -> Self:
        self._loop = asyncio.get_running_loop()
        self._is_wanted = True
        threading.Thread(target=_check_version, args=[self._program], daemon=True).start()
        self._start()
        return self

    async def __aexit__(self, *reason: object) -> None:
        self._is_wanted = False
        await self._stop()

    def while_stopped(self, action: Callable[[], None]) -> None:
        """Stop the program, call a function, and start it again. This is for another thread.

        Raises:
            UnavailableError: The block has ended meanwhile.
        """
        try:
            asyncio.run_coroutine_threadsafe(self._stop(), self._loop).result()
        except (RuntimeError, CancelledError) as error:
            raise UnavailableError("ledger run is stopping") from error
        try:
            action()
        finally:
            with suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self._start)

    def _start(self) -> None:
        if self._is_wanted:
            self._task = asyncio.create_task(
                _keep_running(self._program, self._folder, self._may_start)
            )

    async def _stop(self) -> None:
        if self._task is not None:
            if not self._task.cancelling():  # A second time would interrupt its orderly end.
                self._task.cancel()
            await asyncio.wait({self._task})


def _check_version(program: DatabaseProgram) -> None:
    with suppress(OSError, subprocess.TimeoutExpired):  # Its start reports that.
        asking = [program.command[0], "--version"]
        said = subprocess.run(  # noqa: S603 (the program that it will run)
            asking, env=program.environment, capture_output=True, timeout=60, check=False
        )
        if warning := version_warning(program.name, said.stdout.decode(errors="replace")):
            warn(warning)


async def _keep_running(
    program: DatabaseProgram, folder: Path, may_start: Callable[[], bool]
) -> None:
    log = folder / "logs" / f"{program.name}.log"
    pause_s = RESTART_S
    loop = asyncio.get_running_loop()
    while True:
        while not may_start():  # noqa: ASYNC110 (it depends on another thread)
            await asyncio.sleep(RESTART_S)
        began_s = loop.time()
        try:
            code = await _run(program, folder / DATABASE, log)
            how = describe_exit(code)
            problem = how if code < 0 else f"{how}: {last_line(log)}"
        except OSError as error:
            problem = str(error)
        warn(f"{program.name} has died ({problem}); restarting it")
        is_early = loop.time() - began_s < RESTART_MAX_S
        pause_s = min(2 * pause_s, RESTART_MAX_S) if is_early else RESTART_S
        await asyncio.sleep(pause_s)


async def _run(program: DatabaseProgram, database: Path, log: Path) -> int:
    """Run a program until it ends, and return its exit code; stop it when cancelled."""
    shorten_log(log)  # A program that keeps dying never lives until the next check.
    with log.open("ab") as output:
        process = await asyncio.create_subprocess_exec(
            *tied_to_parent(*program.command),
            cwd=database,
            env=program.environment,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,  # Ctrl+C ends the node first.
        )
    emit(f"{program.name} runs (process {process.pid})")
    try:
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(LOG_LOOK_S):
                    return await process.wait()
            await asyncio.to_thread(shorten_log, log)
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
            with suppress(TimeoutError):
                async with asyncio.timeout(STOP_S):
                    await process.wait()
            process.kill()
        await process.wait()
