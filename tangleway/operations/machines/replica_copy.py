"""Replaces a machine's database by a copy of the primary's.

The old database is kept until the copy is complete, so the machine always has one of them. The copy
is made beside the running database, and started once to check that it has the ledger's head.
"""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg

from ledger_core import UnavailableError
from tangleway.basics.whole_files import settle_folder, write_whole
from tangleway.node.store import LedgerHead, first_line
from tangleway.operations.machines.database_files import DATA, Login
from tangleway.operations.machines.database_programs import tied_to_parent
from tangleway.operations.machines.database_servers import DatabaseServers, last_boundary
from tangleway.operations.processes.part_runner import warn

REWIND_MIN_BYTES = 2**30
"""A smaller database is always copied whole: `pg_rewind` also fetches this much of the log."""

STEP_MAX_S = 6 * 3_600.0
"""Limit for one step, which may copy or replay the whole database. [s]"""

STOP_S = 30.0

POLL_INTERVAL_S = 0.2

NOT_REWOUND = "the replica was not rewound, so the whole database is copied, which takes longer"

_SIZE = "SELECT pg_database_size(current_database())"


class ReplicaCopy:
    """The copy in a machine's folder `database`.

    Args:
        programs: The folder with PostgreSQL's programs.
    """

    def __init__(self, database: Path, servers: DatabaseServers, *, programs: Path) -> None:
        self._servers = servers
        self._programs = programs
        self._data = database / DATA
        self._draft = database / f"{DATA}.draft"
        self._next = database / f"{DATA}.next"
        self._old = database / f"{DATA}.old"
        self._may_rewind = True

    def make(self, primary: str, head: LedgerHead, *, is_urgent: bool) -> None:
        """Copy the primary's database, which has a head.

        Args:
            is_urgent: Whether payments wait for this replica. A large database is then first copied
                on this machine, and rewound to the primary's history.

        Raises:
            UnavailableError: The copy has failed, or lacks the head.
            OSError: It cannot be written.
        """
        # `pg_rewind` cannot tell two histories with one timeline apart, so it never runs twice.
        may_rewind = self._may_rewind
        self._may_rewind = True
        try:
            if is_urgent and may_rewind and self._rewind(primary):
                self._check(head)
                self._may_rewind = False
                return
        except (UnavailableError, psycopg.Error) as error:
            warn(f"{NOT_REWOUND}: {first_line(error)}")
        self._copy_whole(primary)
        self._check(head)

    def adopt(self) -> None:
        """Put the copy in the database's place. Patroni is stopped."""
        _stop_server(self._data)
        if _origin(self._data) not in {b"", _origin(self._draft)}:  # No copy of that one exists.
            self.set_aside()
        self._draft.rename(self._next)
        settle_folder(self._data.parent)
        self.tidy()

    def set_aside(self) -> None:
        """Take the database out of use, but keep it. Patroni is stopped."""
        _stop_server(self._data)
        if self._data.exists():
            aside = self._data.rename(self._data.with_name(f"{DATA}.aside-{int(time.time())}"))
            warn(f"{aside} is not the town's database: delete it if nobody needs it")

    def tidy(self) -> None:
        """Finish an `adopt` that was interrupted, and delete all other copies."""
        if self._next.exists():
            if self._data.exists():
                shutil.rmtree(self._old, ignore_errors=True)
                self._data.rename(self._old)
            self._next.rename(self._data)
            settle_folder(self._data.parent)
        for each in (self._old, self._draft):
            shutil.rmtree(each, ignore_errors=True)

    def _copy_whole(self, member: str) -> None:
        shutil.rmtree(self._draft, ignore_errors=True)
        login = self._servers.replicator
        address = self._servers.address(member, login)
        self._run("pg_basebackup", "-w", "-c", "fast", "-d", address, login=login)

    def _rewind(self, primary: str) -> bool:
        """Make a rewound copy of this machine's database; return False if that is too small.

        Raises:
            UnavailableError: The rewind has failed.
        """
        servers = self._servers
        [(size_bytes,)] = servers.session(servers.own).execute(_SIZE)
        if size_bytes < REWIND_MIN_BYTES:
            return False
        self._copy_whole(servers.own)
        with self._started():
            pass  # `pg_rewind` needs a database that was shut down.
        login = servers.superuser
        address = servers.address(primary, login)
        with psycopg.connect(address, password=login.password, autocommit=True) as session:
            session.execute("CHECKPOINT")  # Until then, its files name the former timeline.
        output = self._run("pg_rewind", "--source-server", address, login=login)
        if "no rewind required" in output:  # Then it has fetched nothing, not even the log.
            raise UnavailableError("pg_rewind has found no fork in the two histories")
        return True

    def _check(self, head: LedgerHead) -> None:
        with self._started() as session:
            found = last_boundary(session, self._servers.store.schema, head.size)
        if found != (head.size, head.digest):
            raise UnavailableError("the copy lacks acknowledged transactions")

    def _run(self, program: str, *words: str, login: Login) -> str:
        """Run one of PostgreSQL's programs on the copy, and return its messages."""
        try:
            done = subprocess.run(  # noqa: S603 (PostgreSQL's own)
                tied_to_parent(self._programs / program, "-D", self._draft, *words),
                env={"PGPASSWORD": login.password, "LC_ALL": "C"},
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=STEP_MAX_S,
                check=False,
            )
        except subprocess.TimeoutExpired as error:
            raise UnavailableError(f"{program} has not finished") from error
        output = done.stderr.decode(errors="replace").strip()
        if done.returncode:
            raise UnavailableError(output.partition("\n")[0] or f"{program} has failed")
        return output

    @contextmanager
    def _started(self) -> Iterator[psycopg.Connection[Any]]:
        """Start the copy as a replica without a primary, and yield a connection to it.

        The connection is yielded once the copy has replayed its whole log.
        """
        write_whole(self._draft / "standby.signal", b"")
        with tempfile.TemporaryDirectory() as private:  # Only this user can reach its socket.
            Path(private, "hba").write_text("local all all trust\n", "ascii")
            options = {
                "listen_addresses": "",
                "unix_socket_directories": private,
                "port": "5432",
                "hba_file": f"{private}/hba",
                "ident_file": os.devnull,
                "primary_conninfo": "",
                "wal_retrieve_retry_interval": "1s",
            }
            words = (f"--{name}={value}" for name, value in options.items())
            server = subprocess.Popen(  # noqa: S603 (PostgreSQL's own)
                tied_to_parent(self._programs / "postgres", "-D", self._draft, *words),
                env={"LC_ALL": "C.UTF-8"},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            try:
                with self._connect(server, private) as session:
                    yield session
            except psycopg.Error as error:
                raise UnavailableError(f"the copy cannot be read: {error}") from error
            finally:
                server.send_signal(signal.SIGINT)
                server.wait()

    def _connect(self, server: subprocess.Popen[bytes], folder: str) -> psycopg.Connection[Any]:
        """Wait until a started copy answers. That is the case once it is consistent."""
        user = self._servers.superuser.user
        last_titles = ""
        end_s = time.monotonic() + STOP_S
        while server.poll() is None and time.monotonic() < end_s:
            with suppress(psycopg.OperationalError):
                return psycopg.connect(
                    host=folder, port=5432, user=user, dbname="postgres", autocommit=True
                )
            titles = _titles(server.pid)
            if titles != last_titles:  # They name the file that is replayed, so this is progress.
                last_titles = titles
                end_s = time.monotonic() + STOP_S
            time.sleep(POLL_INTERVAL_S)
        raise UnavailableError("the copy does not start")


def _origin(data: Path) -> bytes:
    """Return the system identifier, which all copies of a database share; empty if it has none."""
    with suppress(OSError):
        return (data / "global" / "pg_control").read_bytes()[:8]
    return b""


def _titles(server: int) -> str:
    """Return the process title of a server's recovery process; empty if it has none."""
    with suppress(OSError):
        children = Path(f"/proc/{server}/task/{server}/children").read_text("ascii").split()
        titles = (Path(f"/proc/{each}/cmdline").read_text("utf-8", "replace") for each in children)
        return "".join(each for each in titles if "startup" in each)
    return ""


def _stop_server(data: Path) -> None:
    """End a server that has outlived its Patroni.

    Raises:
        UnavailableError: It does not end.
    """
    end_s = time.monotonic() + STOP_S
    with suppress(OSError, ValueError, IndexError):
        process_id = int((data / "postmaster.pid").read_bytes().split()[0])
        # After a power cut, the number may belong to another process.
        while Path(f"/proc/{process_id}/cwd").samefile(data):
            if time.monotonic() > end_s:
                raise UnavailableError(f"PostgreSQL (process {process_id}) does not stop")
            os.kill(process_id, signal.SIGQUIT)
            time.sleep(POLL_INTERVAL_S)
