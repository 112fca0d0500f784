"""Keeps a machine's etcd and Patroni running; Patroni runs PostgreSQL."""

import asyncio
import os
import shutil
import sys
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from ledger_core import InputError
from tangleway.cli.ledger.machines.database_files import ETCD_SETTINGS, PATRONI_SETTINGS
from tangleway.cli.ledger.machines.machine import DATABASE
from tangleway.cli.running.part_runner import emit, warn
from tangleway.supervision.child import describe_exit, last_line, shorten_log
from tangleway.supervision.keeper import LOG_LOOK_S

POSTGRESQL_VERSIONS = Path("/usr/lib/postgresql")
"""Where Debian installs PostgreSQL's programs, outside the PATH."""

RESTART_S, RESTART_MAX_S = 1.0, 30.0
"""The pause before a restart doubles between these while a program ends soon after its start."""

STOP_S = 15.0
"""How long a program may take to stop. With the node's time, both fit into systemd's minute."""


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
    if not database.exists():
        return []
    path = os.pathsep.join([os.environ.get("PATH", os.defpath), *_postgresql_folders(database)])
    found = {name: shutil.which(name, path=path) or "" for name in ("etcd", "patroni", "postgres")}
    if missing := [name for name, program in found.items() if not program]:
        raise InputError(
            f"this machine lacks {' and '.join(missing)}: on Debian, install etcd-server, patroni,"
            " python3-etcd, python3-idna and postgresql"
        )
    if os.geteuid() == 0:
        raise InputError(f"PostgreSQL does not run as root: give {folder} to another user")
    (database / "town.key").chmod(0o600)  # PostgreSQL insists, and a copy may have changed it.

    common = {"PATH": path, "HOME": str(database), "LC_ALL": "C.UTF-8"}
    patroni = common | {
        "PATRONI_POSTGRESQL_BIN_DIR": str(Path(found["postgres"]).resolve().parent),
        "PATRONI_POSTGRESQL_DATA_DIR": str(database / "postgresql"),
        "PATRONI_POSTGRESQL_PGPASS": str(database / "pgpass"),
    }
    etcd = common | {"ETCD_UNSUPPORTED_ARCH": "arm64"}  # Version 3.4 asks for it on ARM.
    return [
        DatabaseProgram("etcd", (found["etcd"], "--config-file", ETCD_SETTINGS), etcd),
        DatabaseProgram("patroni", (found["patroni"], PATRONI_SETTINGS), patroni),
    ]


def _postgresql_folders(database: Path) -> list[str]:
    """Return Debian's folders of the version that wrote the data, or else all, newest first."""
    version = "*"
    with suppress(OSError):
        version = (database / "postgresql" / "PG_VERSION").read_text("ascii").strip()
    return sorted(map(str, POSTGRESQL_VERSIONS.glob(f"{version}/bin")), reverse=True)


@asynccontextmanager
async def running_program(program: DatabaseProgram, folder: Path) -> AsyncIterator[None]:
    """Run a program of a machine's folder during a block, and restart it whenever it ends."""
    task = asyncio.create_task(_keep_running(program, folder))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait({task})


async def _keep_running(program: DatabaseProgram, folder: Path) -> None:
    log, pause_s = folder / "logs" / f"{program.name}.log", RESTART_S
    loop = asyncio.get_running_loop()
    while True:
        began_s = loop.time()
        try:
            how = describe_exit(await _run(program, folder / DATABASE, log))
            problem = how if how.startswith("signal") else f"{how}: {last_line(log)}"
        except OSError as error:
            problem = str(error)
        warn(f"{program.name} has died ({problem}); restarting it")
        is_early = loop.time() - began_s < RESTART_MAX_S
        pause_s = min(2 * pause_s, RESTART_MAX_S) if is_early else RESTART_S
        await asyncio.sleep(pause_s)


async def _run(program: DatabaseProgram, database: Path, log: Path) -> int:
    """Run a program until it ends, and return its exit code; stop it when cancelled."""
    setpriv = shutil.which("setpriv") if sys.platform == "linux" else None
    with log.open("ab") as output:
        process = await asyncio.create_subprocess_exec(
            *((setpriv, "--pdeathsig", "TERM") if setpriv else ()),
            *program.command,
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
