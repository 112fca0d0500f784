"""The URL of a database server with a ledger, and its copy in the data directory.

The format is ``postgresql://user@host:port/database?schema=name``. All other parameters after the
question mark are passed to PostgreSQL's own library, for example `sslmode=verify-full`. That
library also reads its environment variables and files: if the URL has no password, it comes from
`PGPASSWORD`, `PGPASSFILE` or ``~/.pgpass``. A primary and its replicas are named together, as in
that library: ``user@one:5432,other:5432``.

The copy in the data directory has no password. It shows where the ledger is, and prevents a second
ledger in the same directory.
"""

import re
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote

from sqlalchemy.engine import URL, make_url
from sqlalchemy.exc import ArgumentError

from tangleway.basics.whole_files import write_whole
from tangleway.node.errors import LogWriteError, StoreError


def note_of(data: Path) -> Path:
    """Return the path of the file in which a data directory keeps its server's URL."""
    return data / "store.url"


def noted_store(data: Path) -> str | None:
    """Return the URL of a data directory's server, or None if the ledger is stored in files.

    Raises:
        StoreError: The file cannot be read.
    """
    note = note_of(data)
    try:
        return note.read_text(encoding="utf-8").strip()
    except FileNotFoundError:
        return None
    except (OSError, UnicodeDecodeError) as error:
        raise StoreError(
            f"{note} cannot be read ({error}): write the store's URL there."
        ) from error


def has_ledger(data: Path) -> bool:
    """Return whether a directory has a ledger, in files or on a server."""
    return (data / "log.sqlite").is_file() or note_of(data).is_file()


def write_note(data: Path, url: str) -> None:
    """Save the URL of the ledger's server, atomically.

    Args:
        data: The data directory.
        url: The store's URL, without a password.

    Raises:
        LogWriteError: The file cannot be written.
    """
    note = note_of(data)
    try:
        write_whole(note, f"{url}\n".encode())
    except OSError as error:
        raise LogWriteError(
            f"{note} cannot be written ({error.strerror}): free some space, then start again."
        ) from error


EXAMPLE = "postgresql://user@host:5432/database"

NAME_SIZE_MAX = 63
"""Maximum length of a schema's name. PostgreSQL cuts off longer names without a warning, so two
ledgers could share a schema. [bytes]"""

HIDDEN = frozenset({"password", "sslpassword"})
"""Parameters that must not be saved with the rest of the URL."""


_SEVERAL = re.compile(r"(\w+://(?:[^:/]*(?::[^@]*)?@)?)([^/?@]*,[^/?@]*)(/[^?]*)\??(.*)", re.DOTALL)
"""Pattern of a URL with several servers: the part before them, the servers, the database, and the
rest."""

PATRONI_ADVICE = "wait until the town has a new primary, or an alert names the cause."

PORT = "5432"
"""PostgreSQL's usual port, used if the URL has none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreAddress:
    """The server and the schema of a store."""

    url: URL
    """The URL for the driver; it is never shown, since it may contain a password."""
    schema: str
    """The schema with the tables."""
    has_patroni: bool = False
    """Whether it is a town's own database, whose replicas must never be promoted by hand."""
    place: str = field(init=False)
    """The store's name in error messages and logs."""

    servers: tuple[tuple[str, str], ...] = field(init=False)
    """The host and port of each named server, one of which is the primary."""

    def __post_init__(self) -> None:
        servers = _servers_of(self.url)
        hosts = " or ".join(f"{host}{f':{port}' if port else ''}" for host, port in servers)
        place = f"PostgreSQL at {hosts or 'this machine'}, "
        place += f"database {self.url.database}, schema {self.schema}"
        object.__setattr__(self, "place", place)
        object.__setattr__(self, "servers", servers)

    def by_server(self) -> "list[StoreAddress]":
        """Return a separate address for each server in this address."""
        if len(self.servers) < 2:
            return [self]
        return [
            StoreAddress(
                url=self.url.set(query={**self.url.query, "host": host, "port": port or PORT}),
                schema=self.schema,
                has_patroni=self.has_patroni,
            )
            for host, port in self.servers
        ]

    def is_same(self, other: "StoreAddress") -> bool:
        """Return whether another address refers to the same ledger.

        Only the addresses are compared, so two names of one server count as different servers.
        """
        if (self.url.database, self.schema) != (other.url.database, other.schema):
            return False
        own_servers = {(host, port or PORT) for host, port in self.servers}
        other_servers = {(host, port or PORT) for host, port in other.servers}
        # Both are empty if both URLs mean this machine.
        return own_servers == other_servers or bool(own_servers & other_servers)

    def public(self) -> str:
        """Return the URL with the schema but without the password."""
        bare = URL.create(
            "postgresql",
            username=self.url.username,
            host=self.url.host,
            port=self.url.port,
            database=self.url.database,
            query={**self.url.query, "schema": self.schema},
        )
        return bare.render_as_string()


def parse_store(text: str, *, schema: str) -> StoreAddress:
    """Parse a URL.

    Args:
        text: The URL.
        schema: The schema if the URL does not name one.

    Raises:
        StoreError: This is not the URL of a PostgreSQL database. The message does not repeat the
            text.
    """
    try:
        url = make_url(_move_hosts(text.strip()))
    except (ArgumentError, ValueError):
        # The reason would repeat the text.
        raise StoreError(f"`store` is not a URL: write it like {EXAMPLE}.") from None

    if url.drivername not in ("postgresql", "postgres"):
        raise StoreError(
            f"The kind of store {url.drivername!r} is unknown: leave out `store` to use files,"
            f" or write it like {EXAMPLE}."
        )
    if not url.database:
        raise StoreError(f"The store's URL names no database; write it like {EXAMPLE}.")
    if HIDDEN & set(url.query):
        raise StoreError(
            "The store's URL contains a password after its question mark: put it into PGPASSFILE."
        )

    query = dict(url.query)
    named = query.pop("schema", schema)
    if not isinstance(named, str):
        raise StoreError("The store's URL names several schemas; name only one.")
    return StoreAddress(
        url=url.set(drivername="postgresql+psycopg", query=query), schema=_checked_schema(named)
    )


def _move_hosts(text: str) -> str:
    """Move the names of several servers to the URL's parameters, as SQLAlchemy requires."""
    found = _SEVERAL.fullmatch(text)
    if found is None:
        return text
    before, servers, database, rest = found.groups()
    pairs = [_host_and_port(server) for server in servers.split(",")]
    hosts, ports = (quote(",".join(column)) for column in zip(*pairs, strict=True))
    return f"{before}{database}?host={hosts}&port={ports}{f'&{rest}' if rest else ''}"


def _host_and_port(text: str) -> tuple[str, str]:
    """Split one server into host and port.

    Raises:
        ValueError: The server has no name, or its port is not a number.
    """
    host, colon, port = text.rpartition(":")
    if not colon or text.endswith("]"):
        host = text
        port = PORT
    host = host.removeprefix("[").removesuffix("]")
    if not host or not port.isdecimal():
        raise ValueError("a server is written as host:port")
    return host, port


def _servers_of(url: URL) -> tuple[tuple[str, str], ...]:
    """Return host and port of each server in a URL."""
    if url.host:
        return ((url.host, str(url.port or "")),)
    named = url.query.get("host", "")
    ports = url.query.get("port", "")
    if isinstance(named, tuple):
        return tuple((host, port) for host, _, port in (server.partition(":") for server in named))
    hosts = named.split(",") if named else []
    all_ports = ports.split(",") if isinstance(ports, str) else list(ports)
    if len(all_ports) != len(hosts):
        all_ports = all_ports[:1] * len(hosts)
    return tuple(zip(hosts, all_ports, strict=True))


def _checked_schema(name: str) -> str:
    if not name or "\0" in name or name.startswith("pg_"):
        raise StoreError(
            f"{name!r} cannot be the name of a schema: add ?schema=NAME to the store's URL."
        )
    if len(name.encode()) > NAME_SIZE_MAX:
        raise StoreError(
            f"The schema's name has more than {NAME_SIZE_MAX} bytes: add ?schema=NAME to the "
            "store's URL."
        )
    return name
