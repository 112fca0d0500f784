"""Reads the ledger of a data directory without changing or checking it.

The ledger is stored in files or on a database server. Its node may be running.
"""

from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import structlog

from ledger_core import Checkpoint, Note, TanglewayError, format_sum, parse_records, record_ids
from tangleway.node.cosigning import CheckpointRole, read_notes, stored_notes
from tangleway.node.errors import LogDamagedError, StoreUnavailableError
from tangleway.node.log import LogReading, StoredLog
from tangleway.node.settings import NodeSettings
from tangleway.node.snapshots import SnapshotFolder
from tangleway.node.store import check_finished, noted_store
from tangleway.settings import load

if TYPE_CHECKING:
    from tangleway.node.store import LedgerHead, PostgresDatabase


def open_log(data: Path) -> LogReading:
    """Open the log of a data directory for reading; its node may be running.

    Raises:
        UnavailableError: The log cannot be reached, or its server lacks the town's head.
        NoLedgerError: The server does not have this ledger.
        LogDamagedError: The log is missing or damaged.
    """
    check_finished(data)
    url = noted_store(data)
    if url is None:
        return StoredLog(data / "log.sqlite")
    from tangleway.node.log import PostgresLog  # with files, no database driver is needed

    head = _read_head(data)  # First, because the log only grows.
    database = _open_database(url, data)
    with ExitStack() as on_failure:
        on_failure.callback(database.close)
        log = PostgresLog(database)
        on_failure.callback(log.close)
        if head is not None:
            head.check(log, place=database.place)
        on_failure.pop_all()
    return log


def read_checkpoints(data: Path) -> dict[CheckpointRole, Note]:
    """Return the checkpoints of a data directory without checking their signatures.

    Raises:
        UnavailableError: They cannot be reached.
        NoLedgerError: The server does not have this ledger.
        CheckpointDamagedError: They are missing or damaged.
    """
    url = noted_store(data)
    if url is None:
        return stored_notes(data / "checkpoints.sqlite")
    database = _open_database(url, data)
    try:
        return read_notes(database)
    finally:
        database.close()


def _open_database(url: str, data: Path) -> "PostgresDatabase":
    """Open a directory's server, with the password in the node's settings if they lie beside it."""
    from tangleway.node.store import open_for_reading, parse_store

    address = parse_store(url, schema="tangleway")
    with suppress(TanglewayError):
        own = parse_store(str(_settings_beside(data).store_url), schema=address.schema)
        address = own if own.url.password and own.is_same(address) else address
    return open_for_reading(address)


def _read_head(data: Path) -> "LedgerHead | None":
    """Return the head of a machine's town; None if it has none, or too few machines run."""
    from tangleway.node.store import Etcd, LedgerHead

    try:
        settings = _settings_beside(data).etcd
    except TanglewayError:
        return None
    if settings is None:
        return None
    try:
        with closing(Etcd(settings)) as etcd:
            return LedgerHead.read(etcd)
    except StoreUnavailableError as error:  # The last machine's copy is better than none.
        structlog.get_logger().warning(
            "head unknown", message=f"This database may lack the latest payments, because {error}"
        )
        return None


def _settings_beside(data: Path) -> NodeSettings:
    return load(data.absolute().parent / "node.toml", NodeSettings, environment={})


def stored_facts(data: Path) -> dict[str, str | int]:
    """Return information about a data directory: each value with its name.

    Raises:
        DamagedError: The directory cannot be read.
    """
    snapshots = SnapshotFolder(data / "snapshots")
    with closing(open_log(data)) as log:
        if not log.size:
            raise LogDamagedError(f"{data}: the log is empty; restore it from a copy.")
        facts: dict[str, str | int] = {
            "records": log.size,
            "first": log.first,
            **_ledger_identity(log, snapshots),
            "bytes": _disk_bytes(data, log) + snapshots.disk_bytes,
        }
    for role, note in read_checkpoints(data).items():
        facts[str(role)] = Checkpoint.parse(note.text).size
    if snapshots.sizes:
        facts["snapshot"] = snapshots.sizes[0]  # the latest
    return facts


def _ledger_identity(log: LogReading, snapshots: SnapshotFolder) -> dict[str, str | int]:
    """Return the ledger's identity, from its first record or a snapshot."""
    first = log.stored(0)
    if first is not None:
        genesis = parse_records(first.record).reshape(())
        genesis_id = record_ids(genesis).tobytes()
        network = int(genesis["network"])
        supply = int(genesis["amount"])
    elif snapshots.sizes:
        snapshot = snapshots.snapshot(snapshots.sizes[0])
        genesis_id = snapshot.genesis_id
        network = snapshot.network
        supply = snapshot.supply
    else:
        return {}
    return {"genesis": genesis_id.hex(), "network": network, "supply": format_sum(supply)}


def _disk_bytes(data: Path, log: LogReading) -> int:
    """Return the size of a ledger's directory.

    If a database server stores the log, add the log's size.
    """
    files = sum(path.stat().st_size for path in data.iterdir() if path.is_file())
    return files if noted_store(data) is None else files + log.disk_bytes()
