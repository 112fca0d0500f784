"""Keeps what the town knows on every machine, through a table of its database.

Programs and commands use the files in their machine's folder, as on a single machine. A file that
has changed here is stored in the table, and one that has changed there is written here. If both
have changed, the table counts. The node's key is never stored there.

The ledger's head does not cover this table, so a new primary may have older files. Each file has a
version, and a machine that has seen a later one stores its own again.
"""

import re
import sqlite3
from contextlib import closing, suppress
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

import msgspec
from sqlalchemy import Connection, literal, select, text
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.orm import registry
from sqlalchemy.schema import CreateSchema
from sqlmodel import Field, SQLModel

from tangleway.basics.private_files import write_private
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.store import PostgresDatabase
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.folders.network_folder import KNOWN_SELLERS, POLICY
from tangleway.operations.machines.machine import IMPORTED, RETIRED

OPEN_ALERTS = "town.posts"

SQLITE_FILES = frozenset({KNOWN_SELLERS, OPEN_ALERTS})

SHARED = frozenset({INVITATION, POLICY, AGENTS, IMPORTED, RETIRED, *SQLITE_FILES})
"""The files that all machines have, besides the changes of policy."""

EXCHANGED = "shared.json"
"""The file with each shared file's digest and version at its last exchange."""

LOCK = "shared.lock"
"""The file that the process locks which changes or exchanges the files."""

REVISION_DIGITS = 8

_ONE_WRITER = text(
    "SELECT set_config('idle_in_transaction_session_timeout', '10s', true), "
    "pg_advisory_xact_lock(hashtext('tangleway files'), hashtext(:schema))"
)
"""Lets machines write one after the other. A frozen one loses its turn."""

_COLUMNS = text("SELECT attname FROM pg_attribute WHERE attrelid = to_regclass('town_file')")
_ADD_VERSION = text("ALTER TABLE town_file ADD COLUMN version integer NOT NULL DEFAULT 0")
"""Completes a table that an earlier release has created in the shared database."""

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
    version: int = Field(sa_column_kwargs={"server_default": "0"})
    """Grows with each change. It is 0 for a file that 0.6.0 has stored."""


class _Edition(NamedTuple):
    digest: str = ""
    version: int = 0


_FILES = _SharedTables.metadata.tables["town_file"]


def exchange_files(folder: Path, database: PostgresDatabase, *, schema: str) -> None:
    """Bring a machine's folder and the table up to date with each other. The caller has `LOCK`.

    Raises:
        OSError: A file cannot be used.
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    contents = _read_files(folder)
    before = _read_exchanged(folder)
    own = {name: sha256(content).hexdigest() for name, content in contents.items()}
    stored = _stored_editions(database.session)

    def is_newer_here(name: str) -> bool:
        there = stored.get(name)
        seen = before.get(name, _Edition())
        if there is None or there.version < seen.version:
            return True
        return there.digest == seen.digest != own[name]

    if any(map(is_newer_here, own)):
        with database.writing() as session:
            _begin_writing(session, schema)
            stored = _stored_editions(session)
            for name in filter(is_newer_here, own):
                version = 1 + max(each.get(name, _Edition()).version for each in (stored, before))
                row = {"digest": own[name], "content": contents[name], "version": version}
                new = insert(_FILES).values(name=name, **row)
                session.execute(new.on_conflict_do_update(index_elements=["name"], set_=row))
                stored[name] = _Edition(own[name], version)

    if outdated := [n for n in stored if stored[n].digest != own.get(n) and _is_shared(n)]:
        columns = _FILES.c.name, _FILES.c.digest, _FILES.c.content
        rows = database.session.execute(select(*columns).where(_FILES.c.name.in_(outdated)))
        for name, digest, content in rows.all():
            write_private(folder / name, content)
            stored[name] = stored[name]._replace(digest=digest)
    if stored != before:
        write_private(folder / EXCHANGED, msgspec.json.encode(stored))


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


def _read_exchanged(folder: Path) -> dict[str, _Edition]:
    try:
        content = (folder / EXCHANGED).read_bytes()
        found = msgspec.json.decode(content, type=dict[str, str | _Edition])
    except (FileNotFoundError, msgspec.DecodeError):
        return {}
    # 0.6.0 wrote only digests.
    return {name: _Edition(each) if isinstance(each, str) else each for name, each in found.items()}


def _stored_editions(session: Connection) -> dict[str, _Edition]:
    if not (columns := set(session.execute(_COLUMNS).scalars())):
        return {}
    version = _FILES.c.version if "version" in columns else literal(0)
    rows = session.execute(select(_FILES.c.name, _FILES.c.digest, version))
    return {name: _Edition(digest, number) for name, digest, number in rows}


def _begin_writing(session: Connection, schema: str) -> None:
    session.execute(_ONE_WRITER, {"schema": schema})
    if not session.execute(_HAS_SCHEMA, {"schema": schema}).rowcount:
        session.execute(CreateSchema(schema))
    if not (columns := set(session.execute(_COLUMNS).scalars())):
        _FILES.create(session)
    elif "version" not in columns:
        session.execute(_ADD_VERSION)
