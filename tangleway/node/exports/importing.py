"""Creates a data directory from an exported ledger, after checking every record.

The directory is first created next to its final place, as `DIR.part`. It is renamed when everything
is correct and on disk. So an interrupted import never leaves anything that looks like a ledger.
"""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from hashlib import sha256
from itertools import islice
from pathlib import Path

from ledger_core import (
    Checkpoint,
    EngineName,
    Kind,
    Note,
    Policy,
    PolicyTerm,
    Records,
    parse_records,
)
from tangleway.basics.whole_files import settle_folder
from tangleway.node.audit import AuditFinding, Inspector, check_root, check_signatures, engine_for
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.errors import DivergedError, ExportDamagedError, ExportError, GenesisFileError
from tangleway.node.exports.assumed_times import with_assumed_times
from tangleway.node.exports.lines import entries_of_lines
from tangleway.node.exports.records import RecordExport
from tangleway.node.exports.tiles import PublishedTiles
from tangleway.node.log import LocalLog, LogEntry
from tangleway.node.store import UNFINISHED, DataDirectory, make_folder, write_whole

BUNDLES_AT_ONCE = 16
"""Maximum number of bundles of 256 records that are checked together: as many as fit into a
batch."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportSource:
    """The content of an export."""

    form: str
    """The format: `records`, `jsonl` or `tiles`."""
    entries: Iterator[LogEntry]
    """The batches with their payloads. This iterator can be used only once."""
    notes: dict[CheckpointRole, Note]
    """The checkpoints in the export."""
    count: int | None
    """The number of records, None if unknown."""


@dataclass(frozen=True, slots=True)
class Import:
    """The result of an import."""

    size: int
    """The number of records."""
    payloads: int
    """The number of payloads."""
    findings: tuple[AuditFinding, ...]
    """The checks of the checkpoints that were made, and those that were not possible."""


def open_source(path: Path) -> ImportSource:
    """Open an export in any format.

    Args:
        path: A folder with tiles, a file of JSON lines, or a file of records.

    Raises:
        ExportError: There is no export at this path.
        ExportDamagedError: The export is damaged.
    """
    if path.is_dir():
        return _open_tiles(path)
    try:
        with path.open("rb") as file:
            is_text = file.read(1) == b"{"
    except OSError as error:
        raise ExportError(
            f"{path} cannot be read ({error.strerror}): name an export, which is a file of "
            "records or lines, or a folder of tiles."
        ) from error

    if is_text:
        return ImportSource(form="jsonl", entries=entries_of_lines(path), notes={}, count=None)

    export = RecordExport(path)
    if export.manifest.first:
        raise ExportError(
            f"{path} starts at position {export.manifest.first}, but balances depend on earlier"
            " transactions: make an export from position 0 on."
        )

    return ImportSource(
        form="records",
        entries=export.entries(),
        notes=export.notes(),
        count=export.manifest.count,
    )


async def import_ledger(
    source: ImportSource,
    data: Path,
    *,
    genesis: Records,
    policy: Policy | None = None,
    engine: EngineName = "sodium",
    progress: Callable[[int], None] = lambda _done: None,
) -> Import:
    """Create a data directory from an export.

    Args:
        source: The export.
        data: The new directory; it may exist if it is empty.
        genesis: The network's genesis record, shape ().
        policy: The policy for the checkpoints' signatures; None to skip them.
        engine: The signature engine; `auto` uses the vector engine if it can run and is worthwhile.
        progress: Called with the number of imported records.

    Raises:
        ExportError: The directory is not empty, or cannot be created.
        GenesisFileError: The export belongs to another ledger.
        ExportDamagedError: The export is damaged.
        DivergedError: A record breaks the rules, or a payload does not match its record.
        CheckFailedError: A checkpoint is not signed as the policy requires.
        DamagedError: A checkpoint does not match these records.
    """
    part = _prepare_place_beside(data)
    with ExitStack() as stack:
        directory = stack.enter_context(DataDirectory(part))
        write_whole(part / UNFINISHED, b"")
        _delete_files(part)
        stack.callback(_delete_files, part, and_itself=True)
        stack.enter_context(engine_for(engine, source.count or 0))
        terms = () if policy is None else (PolicyTerm(policy),)
        findings = [*check_signatures(source.notes, terms)]
        size, payloads = await _check_and_write(
            source, directory, genesis=genesis, progress=progress
        )
        for name in (UNFINISHED, "lock"):
            (part / name).unlink()
        directory.mark_as_copy()
        part.replace(data)
        settle_folder(part.parent)
    return Import(size, payloads, tuple(findings))


def _prepare_place_beside(data: Path) -> Path:
    """Return a temporary path beside a new data directory.

    Raises:
        ExportError: The data directory exists and is not empty.
    """
    data = data.absolute()
    if data.exists() and (not data.is_dir() or any(data.iterdir())):
        raise ExportError(f"{data} exists and is not empty: name a new directory.")
    make_folder(data.parent)
    return data.with_name(f"{data.name}.part")


async def _check_and_write(
    source: ImportSource,
    directory: DataDirectory,
    *,
    genesis: Records,
    progress: Callable[[int], None],
) -> tuple[int, int]:
    """Check the entries and write them; return the number of records and payloads."""
    payloads = 0
    with closing(LocalLog(directory.log)) as log:
        sizes = [Checkpoint.parse(note.text).size for note in source.notes.values()]
        inspector = Inspector(log, sizes=sizes)
        for batch, _ in inspector.check(_checked_entries(source.entries, genesis)):
            for entry in batch.entries:
                payloads += _check_and_count_payloads(entry)
            await log.extend(batch.entries)
            progress(inspector.size)
        if not inspector.size:
            raise ExportDamagedError("The export has no transactions: export again.")
        inspector.check_supply()
        for size, note in zip(sizes, source.notes.values(), strict=True):
            check_root(note, size=inspector.size, root=inspector.root_at(size))
    with closing(CheckpointStore(directory.checkpoints)) as store:
        if source.notes:
            store.save(source.notes)
    settle_folder(directory.path)
    return inspector.size, payloads


def _checked_entries(entries: Iterator[LogEntry], genesis: Records) -> Iterator[LogEntry]:
    """Yield the entries, and check that they begin with this genesis record and have no gaps."""
    size = 0
    for entry in entries:
        if not size and entry.records[: genesis.nbytes] != genesis.tobytes():
            raise GenesisFileError(
                "The export and the genesis file begin with different genesis transactions: name"
                " the genesis file of the export's network, or another export."
            )
        if entry.first != size:
            raise ExportDamagedError(
                f"The transactions from position {size} to {entry.first - 1} are missing: export"
                " again."
            )
        size += entry.count
        yield entry


def _check_and_count_payloads(entry: LogEntry) -> int:
    """Check that payloads match their records; return their number."""
    records = parse_records(entry.records)
    for position, body in entry.payloads:
        record = records[position - entry.first]
        if record["kind"] != Kind.DATA or record["digest"].tobytes() != sha256(body).digest():
            raise DivergedError(
                f"The payload at position {position} differs from the signed one.",
                position=position,
            )
    return len(entry.payloads)


def _open_tiles(folder: Path) -> ImportSource:
    published = PublishedTiles(folder)
    note = published.note()
    if note is None:
        raise ExportError(
            f"{folder} has no checkpoint, so it contains no tiles of a log: name the folder that"
            " the web server publishes."
        )
    size = Checkpoint.parse(note.text).size
    entries = with_assumed_times(_join_bundles(published.records(size)))
    # As the final checkpoint, it must have the signatures of a quorum.
    notes = {CheckpointRole.SIGNED: note, CheckpointRole.FINAL: note}
    return ImportSource(form="tiles", entries=entries, notes=notes, count=size)


def _join_bundles(bundles: Iterable[bytes]) -> Iterator[bytes]:
    """Join pieces of data, so that more records are checked together."""
    remaining = iter(bundles)
    for bundle in remaining:
        yield b"".join([bundle, *islice(remaining, BUNDLES_AT_ONCE - 1)])


def _delete_files(part: Path, *, and_itself: bool = False) -> None:
    """Delete the databases of a failed import; with `and_itself`, delete the whole folder."""
    for name in ("log.sqlite", "checkpoints.sqlite"):
        for file in part.glob(f"{name}*"):
            file.unlink()
    if and_itself and part.exists():
        shutil.rmtree(part)
