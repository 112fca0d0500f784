"""Programs whose processor time, syncs and disk writes are counted from outside.

Linux counts no syncs for a process. So a small library is compiled and loaded into each program; it
counts the calls of `fsync` and `fdatasync`. Without a C compiler, no syncs are counted.
"""

import asyncio
import os
import shutil
import subprocess
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple, Self

from tangleway.lab.benchmarks.site_process import READY_S, STOP_S, NotReadyError

LOOK_S = 0.1
"""Interval between checks whether a program is ready. [s]"""

SYNC_COUNTER = """
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static long *syncs;

__attribute__((constructor)) static void open_counter(void) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%d", getenv("SYNC_COUNTS"), getpid());
    int file = open(path, O_RDWR | O_CREAT, 0600);
    if (file < 0 || ftruncate(file, sizeof *syncs)) abort();
    syncs = mmap(0, sizeof *syncs, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    close(file);
}

static int counted(long call, int file) {
    __sync_fetch_and_add(syncs, 1);
    return syscall(call, file);
}

int fsync(int file) { return counted(SYS_fsync, file); }
int fdatasync(int file) { return counted(SYS_fdatasync, file); }
"""
"""The library's source. It counts in a file with the name of its process id."""


class ProgramCost(NamedTuple):
    """What a program has used."""

    processor_s: float
    syncs: int
    written_bytes: int
    """The bytes that it has caused to be written to a disk."""

    def since(self, before: Self) -> "ProgramCost":
        return ProgramCost(
            self.processor_s - before.processor_s,
            self.syncs - before.syncs,
            self.written_bytes - before.written_bytes,
        )


class MeteredPrograms:
    """Starts programs, and tells what they use.

    Args:
        folder: An empty folder for the counters.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._environment = os.environ | {"XDG_STATE_HOME": str(folder)}
        if compiler := shutil.which("cc"):
            library = folder / "syncs.so"
            command = [compiler, "-shared", "-fPIC", "-x", "c", "-o", str(library), "-"]
            made = subprocess.run(command, input=SYNC_COUNTER.encode(), check=False)  # noqa: S603 (ours)
            if made.returncode == 0:
                self._environment |= {"LD_PRELOAD": str(library), "SYNC_COUNTS": str(folder)}

    @asynccontextmanager
    async def running(self, log: Path, *command: str, until: str = '"ready"') -> AsyncIterator[int]:
        """Run a program in the folder of its log; yield its process id when it is ready.

        Args:
            until: The text with which the program reports that it is ready.

        Raises:
            NotReadyError: The program has ended, or took too long.
        """
        with log.open("wb") as output:
            process = await asyncio.create_subprocess_exec(
                *command,
                cwd=log.parent,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        try:
            deadline_s = time.monotonic() + READY_S
            while until not in (text := await asyncio.to_thread(log.read_text, "utf-8")):
                if process.returncode is not None or time.monotonic() > deadline_s:
                    last_line = text.strip().rpartition("\n")[2]
                    raise NotReadyError(f"the {log.stem} has not started: {last_line}")
                await asyncio.sleep(LOOK_S)
            yield process.pid
        finally:
            await _stop(process)

    def cost(self, pid: int) -> ProgramCost:
        """Return what a running program has used so far."""
        counter = self._folder / str(pid)
        io_text = Path(f"/proc/{pid}/io").read_text("ascii")
        return ProgramCost(
            processor_s=time.clock_gettime(~pid << 3 | 2),  # as `clock_getcpuclockid` does
            syncs=int.from_bytes(counter.read_bytes(), "little") if counter.exists() else 0,
            written_bytes=int(io_text.partition("\nwrite_bytes:")[2].split()[0]),
        )


async def _stop(process: asyncio.subprocess.Process) -> None:
    if process.returncode is None:
        process.terminate()
    try:
        await asyncio.wait_for(process.wait(), 2 * STOP_S)  # A site first stops its node.
    except TimeoutError:
        process.kill()
        await process.wait()
