"""Keeps what the town knows on every machine, through a table of its database.

Programs and commands use the files in their machine's folder, as on a single machine. A file that
has changed here is stored in the table, and one that has changed there is written here. If both
have changed, the table counts. The node's key is never stored there.
"""

import re
import sqlite3
from contextlib import closing, suppress
from hashlib import sha256
from pathlib import Path

import msgspec
from sqlalchemy import Connection, select, text
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.orm import registry
from sqlalchemy.schema import CreateSchema
from sqlmodel import Field, SQLModel

from tangleway.basics.private_files import write_new_private
from tangleway.cli.files.network_folder import AGENTS, KNOWN_SELLERS, POLICY
from tangleway.cli.ledger.machines.machine import IMPORTED, RETIRED
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.store import PostgresDatabase

OPEN_ALERTS = "town.posts"

SQLITE_FILES = frozenset({KNOWN_SELLERS, OPEN_ALERTS})

SHARED = frozenset({INVITATION, POLICY, AGENTS, IMPORTED, RETIRED, *SQLITE_FILES})
"""The files that all machines have, besides the changes of policy."""

EXCHANGED = "shared.json"
"""The file with each shared file's digest at its last exchange."""

LOCK = "shared.lock"
"""The file that the process locks which changes or exchanges the files."""

REVISION_DIGITS = 8

_ONE_WRITER = text(
    "SELECT set_config('idle_in_transaction_session_timeout', '10s', true), "
    "pg_advisory_xact_lock(hashtext('tangleway files'), hashtext(:schema))"
)
"""Lets machines write one after the other. A frozen one loses its turn."""

_HAS_TABLE = text("SELECT FROM pg_tables WHERE schemaname = :schema AND tablename = 'town_file'")
_HAS_SCHEMA = text("SELECT FROM pg_namespace WHERE nspname = :schema")


class _SharedTables(SQLModel, registry=registry()):
    """The base class of this module's table."""


class TownFile(_SharedTables, table=True):
    """The latest content of a shared file."""

    __tablename__ = "town_file"

    name: str = Field(primary_key=True)
    digest: str
    """Its SHA-256, hexadecimal."""
    content: bytes


_FILES = _SharedTables.metadata.tables["town_file"]


def exchange_files(folder: Path, database: PostgresDatabase, *, schema: str) -> None:
    """Bring a machine's folder and the table up to date with each other. The caller has `LOCK`.

    Raises:
        OSError: A file cannot be used.
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    contents, before = _read_files(folder), _read_exchanged(folder)
    own = {name: sha256(content).hexdigest() for name, content in contents.items()}
    stored = _stored_digests(database.session, schema)

    def changed_here() -> list[str]:
        differing = (name for name in own if own[name] != stored.get(name))
        return [
            name for name in differing if name not in stored or stored[name] == before.get(name)
        ]

    if changed_here():
        with database.writing() as session:
            _begin_writing(session, schema)
            stored = _stored_digests(session, schema)
            for name in changed_here():
                row = {"digest": own[name], "content": contents[name]}
                new = insert(_FILES).values(name=name, **row)
                session.execute(new.on_conflict_do_update(index_elements=["name"], set_=row))
                stored[name] = own[name]

    if outdated := [name for name in stored if stored[name] != own.get(name) and _is_shared(name)]:
        rows = database.session.execute(select(_FILES).where(_FILES.c.name.in_(outdated)))
        for name, digest, content in rows.all():
            _replace(folder / name, content)
            stored[name] = digest
    if stored != before:
        _replace(folder / EXCHANGED, msgspec.json.encode(stored))


def revision_of(folder: Path) -> str:
    """Return a digest of the shared facts that a node reads only at its start."""
    invitation = Invitation.read(folder / INVITATION)
    facts = invitation.policy, invitation.public_operators, invitation.currency
    digest = sha256(msgspec.json.encode([*facts, (folder / RETIRED).exists()]))
    digest.update((folder / POLICY).read_bytes())
    return digest.hexdigest()[:REVISION_DIGITS]


def _is_shared(name: str) -> bool:
    return name in SHARED or re.fullmatch(r"[^/\0]+\.change", name) is not None


def _read_files(folder: Path) -> dict[str, bytes]:
    contents = {}
    for file in filter(lambda each: _is_shared(each.name), folder.iterdir()):
        if file.name not in SQLITE_FILES:
            contents[file.name] = file.read_bytes()
            continue
        # Only SQLite reads a consistent state. A damaged file is replaced by the table's.
        with suppress(sqlite3.DatabaseError), closing(sqlite3.connect(file)) as connection:
            connection.execute("BEGIN")
            if connection.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]:
                contents[file.name] = connection.serialize()
    return contents


def _read_exchanged(folder: Path) -> dict[str, str]:
    try:
        return msgspec.json.decode((folder / EXCHANGED).read_bytes(), type=dict[str, str])
    except (FileNotFoundError, msgspec.DecodeError):
        return {}


def _replace(file: Path, content: bytes) -> None:
    draft = file.with_name(f".{file.name}.shared")
    draft.unlink(missing_ok=True)
    write_new_private(draft, content)
    draft.replace(file)


def _stored_digests(session: Connection, schema: str) -> dict[str, str]:
    if not session.execute(_HAS_TABLE, {"schema": schema}).rowcount:
        return {}
    return {row.name: row.digest for row in session.execute(select(_FILES.c.name, _FILES.c.digest))}


def _begin_writing(session: Connection, schema: str) -> None:
    session.execute(_ONE_WRITER, {"schema": schema})
    if not session.execute(_HAS_SCHEMA, {"schema": schema}).rowcount:
        session.execute(CreateSchema(schema))
    if not session.execute(_HAS_TABLE, {"schema": schema}).rowcount:
        _FILES.create(session)
