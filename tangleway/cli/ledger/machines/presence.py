"""How machines see each other: each reports its state as the name of its database session.

That needs no write, so it also works while the database waits for a replica.
"""

from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256

import msgspec
from sqlalchemy import text

from tangleway.cli.ledger.machines.machine import member_name
from tangleway.node.store import SILENT_S, PostgresDatabase, StoreAddress, lock_holder

_RENAME = text("SELECT set_config('application_name', :name, false)")

_REPORTS = text(
    "SELECT application_name FROM pg_stat_activity WHERE datname = current_database() "
    "AND starts_with(application_name, :prefix) "
    "AND state_change > clock_timestamp() - make_interval(secs => :silent_s) ORDER BY state_change"
)

_REPLICAS = text("SELECT application_name FROM pg_stat_replication WHERE state = 'streaming'")


class MachineReport(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The state of a machine. As JSON, it must fit into a session's name of 63 characters."""

    number: int
    has_node: bool = False
    """Whether its node runs, as the serving one or on standby."""
    is_starting: bool = False
    """Whether its `ledger run` is starting the node, which may take long with a large ledger."""
    is_serving: bool = False
    has_disk: bool = True
    """Whether its disk can be written, and has room."""
    reaches_silent: bool = False
    """Whether it reaches a seller that the serving machine misses."""
    revision: str = ""
    """The revision of the files with which its node was started; empty if none runs."""


@dataclass(frozen=True, kw_only=True)
class TownView:
    """What the database has said about all machines."""

    at_s: float
    """When it was asked, by the monotonic clock."""
    holder: str
    """The name of the session that has the ledger's lock."""
    reports: dict[int, MachineReport]
    """The reports of the machines that are not silent, by their numbers."""
    copies: frozenset[str] | None
    """The members with a current copy of the database; None if somebody else operates it."""


def send_report(database: PostgresDatabase, address: StoreAddress, own: MachineReport) -> None:
    name = _prefix(address) + msgspec.json.encode(own).decode()
    database.session.execute(_RENAME, {"name": name})


def read_reports(database: PostgresDatabase, address: StoreAddress) -> dict[int, MachineReport]:
    prefix, reports = _prefix(address), dict[int, MachineReport]()
    names = database.session.execute(_REPORTS, {"prefix": prefix, "silent_s": SILENT_S})
    for name in names.scalars():
        with suppress(msgspec.DecodeError):
            report = msgspec.json.decode(name.removeprefix(prefix), type=MachineReport)
            reports[report.number] = report
    return reports


def read_view(
    database: PostgresDatabase, address: StoreAddress, *, at_s: float, has_own_database: bool
) -> TownView:
    return TownView(
        at_s=at_s,
        holder=lock_holder(database.session, address.schema),
        reports=read_reports(database, address),
        copies=_copies(database, address) if has_own_database else None,
    )


def _copies(database: PostgresDatabase, address: StoreAddress) -> frozenset[str]:
    place = database.driver.info.host, str(database.driver.info.port)
    primary = (member_name(n) for n, server in enumerate(address.servers, 1) if server == place)
    return frozenset((*primary, *database.session.execute(_REPLICAS).scalars()))


def _prefix(address: StoreAddress) -> str:
    """Return the start of the names; several towns may share a database."""
    return f"tangleway {sha256(address.schema.encode()).hexdigest()[:6]} "
