"""Asks the PostgreSQL server of each machine what it contains, whether it is the primary or not."""

from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from tangleway.node.log import FIRST_DIGEST
from tangleway.node.store import LedgerHead, connect_with_deadline
from tangleway.operations.machines.database_files import CERTIFICATE, POSTGRESQL, Login, read_login
from tangleway.operations.machines.machine import DATABASE, TownMachine, member_name, store_of
from tangleway.operations.processes.part_runner import emit

SILENCE_S = 4.0
"""How long a server may take to answer before it counts as silent. [s]"""

POSITION_MAX = 2**63 - 1

_LAST_BOUNDARY = sql.SQL(
    "(SELECT first + length, digest FROM {0}.batch WHERE first < %(limit)s"
    " ORDER BY first DESC LIMIT 1)"
    " UNION ALL SELECT first, digest FROM {0}.beginning WHERE first <= %(limit)s"
    " ORDER BY 1 DESC LIMIT 1"
)

_STATE = sql.SQL(
    "SELECT NOT pg_is_in_recovery(), (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()"
    " ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint,"
    " (SELECT json_object_agg(application_name, replay_lsn - '0/0') FROM pg_stat_replication"
    " WHERE state <> 'startup' AND replay_lsn IS NOT NULL), current_setting('primary_conninfo')"
)


class Boundary(NamedTuple):
    """The end of a batch, with the digest of the log up to there."""

    size: int
    digest: bytes


class ServerState(NamedTuple):
    is_primary: bool
    position: int
    """The end of its write-ahead log. [bytes]"""
    replicas: dict[str, int]
    """Up to which position each member that it feeds has replayed that log."""
    upstream: str | None = None
    """The member that Patroni has told it to follow; empty if there is none."""


class DatabaseServers:
    """The servers of a machine's town by the names of their members, for one thread.

    Questions return None if the server does not answer.
    """

    def __init__(self, folder: Path, machine: TownMachine) -> None:
        self._hosts = {member_name(n): host for n, host in enumerate(machine.places, 1)}
        self.members = tuple(self._hosts)
        self.own = member_name(machine.number)
        self.store = store_of(folder)
        self.superuser = read_login(folder / DATABASE, "superuser")
        self.replicator = read_login(folder / DATABASE, "replication")
        self._certificate = folder / DATABASE / CERTIFICATE
        self._sessions: dict[str, psycopg.Connection[Any]] = {}
        self._logged_causes: dict[str, str] = {}

    def address(self, member: str, login: Login) -> str:
        """Return libpq's address of a member's server, without the password."""
        host = self._hosts[member]
        return make_conninfo(
            host=host.name.strip("[]"),
            port=host.port + POSTGRESQL,
            user=login.user,
            dbname="postgres",
            sslmode="verify-ca",
            sslrootcert=str(self._certificate),
            connect_timeout=3,
            keepalives_idle=2,
            keepalives_interval=1,
            tcp_user_timeout=5_000,
        )

    def session(self, member: str) -> psycopg.Connection[Any]:
        """Return the superuser's session with a member's server.

        Raises:
            psycopg.OperationalError: The server does not answer.
        """
        if member not in self._sessions or self._sessions[member].closed:
            try:
                self._sessions[member] = connect_with_deadline(
                    self.address(member, self.superuser),
                    password=self.superuser.password,
                    silence_s=SILENCE_S,
                )
            except psycopg.Error as error:
                self._log_failure(member, error)
                raise
            if self._logged_causes.pop(member, ""):
                emit(f"connected to the database of {member}")
        return self._sessions[member]

    def _log_failure(self, member: str, error: psycopg.Error) -> None:
        """Log why a connection has failed, unless the attempt before has failed in the same way."""
        cause = str(error).partition("\n")[0].removeprefix("connection failed: ")
        if cause != self._logged_causes.get(member):
            self._logged_causes[member] = cause
            emit(f"could not connect to the database of {member}: {cause}")

    def state(self, member: str) -> ServerState | None:
        with suppress(psycopg.Error):
            [(is_primary, position, replicas, source)] = self.session(member).execute(_STATE)
            return ServerState(is_primary, position, replicas or {}, self._member_at(source))
        return None

    def _member_at(self, address: str) -> str:
        parts = conninfo_to_dict(address)
        place = str(parts.get("host")).strip("[]").lower(), str(parts.get("port"))
        for member, host in self._hosts.items():
            if (host.name.strip("[]").lower(), str(host.port + POSTGRESQL)) == place:
                return member
        return ""

    def end(self, member: str, *, limit: int = POSITION_MAX) -> Boundary | None:
        """Return the end of the last batch that begins before a position."""
        with suppress(psycopg.Error):
            return last_boundary(self.session(member), self.store.schema, limit)
        return None

    def has(self, member: str, head: LedgerHead | Boundary) -> bool | None:
        """Return whether a member's log contains a head, or the end of another log."""
        found = self.end(member, limit=head.size)
        return None if found is None else found == (head.size, head.digest)

    def close(self) -> None:
        for session in self._sessions.values():
            session.close()


def last_boundary(session: psycopg.Connection[Any], schema: str, limit: int) -> Boundary:
    """Return the end of the last batch that begins before a position."""
    query = _LAST_BOUNDARY.format(sql.Identifier(schema))
    with suppress(psycopg.errors.UndefinedTable):  # No node has run yet.
        for size, digest in session.execute(query, {"limit": limit}, prepare=False):
            return Boundary(size, bytes(digest))
    return Boundary(0, FIRST_DIGEST)
