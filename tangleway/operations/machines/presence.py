"""Shares the state of a town's machines through their PostgreSQL database.

Each machine encodes its state in the `application_name` of its database session, and the others
read it from `pg_stat_activity`. That needs no write, so it also works while the database waits for
a replica.
"""

import time
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import sha256
from typing import TypeVar

import msgspec
from sqlalchemy import text

from tangleway.node.store import (
    SILENT_S,
    Doubt,
    PostgresDatabase,
    StoreAddress,
    lock_holder,
    read_doubts,
)
from tangleway.operations.machines.machine import member_name

_Value = TypeVar("_Value")

_SET_SESSION_NAME = text("SELECT set_config('application_name', :name, false)")

_SESSION_NAMES = text(
    "SELECT application_name FROM pg_stat_activity WHERE datname = current_database() "
    "AND starts_with(application_name, :prefix) "
    "AND state_change > clock_timestamp() - make_interval(secs => :silent_s) ORDER BY state_change"
)

_NOW = text("SELECT extract(epoch FROM clock_timestamp())::float8")

ROUND_TRIP_MAX_S = 2.0
"""Longest round trip for which a measurement of the server's clock is precise enough. [s]"""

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
    """The state of all machines, as read from the database."""

    at_s: float
    """When it was read, by the monotonic clock."""
    holder: str
    """The name of the session that has the ledger's lock."""
    reports: dict[int, MachineReport]
    """The reports of the machines that are not silent, by their numbers."""
    copies: frozenset[str] | None
    """The members with a current copy of the database; None if the database is external."""
    clocks_s: dict[int, int] = field(default_factory=dict)
    """How far each machine's clock is ahead of the server's, by their numbers."""
    doubts: frozenset[Doubt] = frozenset()
    """Reasons why the ledger may be an old copy."""


def send_report(database: PostgresDatabase, address: StoreAddress, own: MachineReport) -> None:
    name = _prefix(address) + msgspec.json.encode(own).decode()
    database.session.execute(_SET_SESSION_NAME, {"name": name})


def send_clock(database: PostgresDatabase, address: StoreAddress, number: int) -> None:
    """Report a machine's clock, in another session than its report, whose name is full."""
    began_s = time.monotonic()
    ahead_s = round(time.time() - database.session.execute(_NOW).scalar_one())
    if time.monotonic() - began_s < ROUND_TRIP_MAX_S:
        name = f"{_prefix(address)}clock [{number},{ahead_s}]"
        database.session.execute(_SET_SESSION_NAME, {"name": name})


def read_reports(database: PostgresDatabase, address: StoreAddress) -> dict[int, MachineReport]:
    return {each.number: each for each in _read_names(database, _prefix(address), MachineReport)}


def _read_names(database: PostgresDatabase, prefix: str, kind: type[_Value]) -> list[_Value]:
    """Return the values in the names of sessions that are not silent, the latest last."""
    names = database.session.execute(_SESSION_NAMES, {"prefix": prefix, "silent_s": SILENT_S})
    values = []
    for name in names.scalars():
        with suppress(msgspec.DecodeError):
            values.append(msgspec.json.decode(name.removeprefix(prefix), type=kind))
    return values


def read_view(
    database: PostgresDatabase, address: StoreAddress, *, at_s: float, has_own_database: bool
) -> TownView:
    return TownView(
        at_s=at_s,
        holder=lock_holder(database.session, address.schema),
        reports=read_reports(database, address),
        copies=_copies(database, address) if has_own_database else None,
        clocks_s=dict(_read_names(database, f"{_prefix(address)}clock ", tuple[int, int])),
        doubts=read_doubts(database.session),
    )


def _copies(database: PostgresDatabase, address: StoreAddress) -> frozenset[str]:
    place = database.driver.info.host, str(database.driver.info.port)
    primary = (member_name(n) for n, server in enumerate(address.servers, 1) if server == place)
    return frozenset((*primary, *database.session.execute(_REPLICAS).scalars()))


def _prefix(address: StoreAddress) -> str:
    """Return the start of the names; several towns may share a database."""
    return f"tangleway {sha256(address.schema.encode()).hexdigest()[:6]} "
