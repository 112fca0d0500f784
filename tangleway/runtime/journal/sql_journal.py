"""The journal in a file: SQLite with SQLModel, a write-ahead log, and `synchronous=FULL`.

Only in scenarios, saves do not wait for the disk: they survive the death of the process, but not a
power failure, which would end the scenario anyway. A disk that is shared by two hundred cars would
otherwise decide how fast a scenario can run.

One connection is used by one worker thread: `save` waits there for the disk while the agent
continues, and saves are kept in order. Whatever is to be saved while the disk is busy becomes one
transaction, so a seller with many customers does not wait for the disk once for each message. Other
programs may read the file at any time (`read_sessions`).

Besides dialogues, a journal has *notes*: small values with a name. Old dialogues are deleted in two
ways. *Sales*, in which this agent sold something (`IS_SOLD`), are kept for a number of years
(`forget_sales`). Of all other dialogues, only the latest are kept (`forget`). A dialogue that has
its receipt is kept as a `DialogueArchive`, in a single row.

The tables, and the functions that the worker thread calls, are in `tables`.
"""

import asyncio
import contextlib
import functools
import sqlite3
import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Self, TypeAlias, TypeVar
from urllib.parse import quote

import msgspec
from sqlalchemy import (
    ColumnElement,
    Connection,
    Engine,
    and_,
    bindparam,
    delete,
    func,
    inspect,
    or_,
    select,
    text,
)
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.exc import DBAPIError
from sqlalchemy.pool import NullPool
from sqlmodel import create_engine

from tangleway.basics.heartbeat import reporting_conversion
from tangleway.basics.held_files import FileReplacedError
from tangleway.basics.private_files import make_private, narrow
from tangleway.basics.saved_copies import LOG_ENDINGS
from tangleway.negotiation import State
from tangleway.runtime.bulk_reading import rows_at_once, sqlite_of
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.disk_reserve import DiskReserve
from tangleway.runtime.errors import (
    DiskFullError,
    JournalDamagedError,
    JournalInUseError,
    JournalUnavailableError,
    JournalVersionError,
)
from tangleway.runtime.journal.journal import (
    NO_NOTES,
    SOLD_STATES,
    Entry,
    JournalChunk,
    JournalMessage,
    JournalVoucher,
)
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteName, check_declared
from tangleway.runtime.journal.tables import (
    INDEXES,
    IS_SOLD,
    METADATA,
    BootRow,
    DialogueParts,
    DialogueRow,
    NoteRow,
    add_parts,
    archivable_dialogues,
    archive_dialogue,
    archive_of,
    begins_with,
    chunks_of,
    delete_dialogues,
    delete_sales,
    dialogue_values,
    entries,
    messages_of,
    old_dialogues,
    old_sales,
    paid_sales,
    paid_sales_page,
    table_of,
    upsert,
    vouchers_of,
)
from tangleway.upgrades.journals import (
    JOURNAL_FORMAT,
    convert_journal,
    journal_format,
    show_converted_journal,
)

_T = TypeVar("_T")

BUSY_S = 5.0
"""How long to wait for a reader that locks the file. [s]"""

SIZE_CHECKED_AT_START_MAX = 64 * 1024 * 1024
"""Maximum size of a journal that is checked for damage before the agent starts to sell; this takes
a few tenths of a second. Larger journals are checked in the background. [bytes]"""

# The check of a large journal waits longer the larger the file is, so that it leaves processor and
# disk to the sessions that a start must continue.
CHECK_DELAY_BYTES_PER_S = 4_000_000
CHECK_DELAY_MAX_S = 60.0

FORGOTTEN_AT_ONCE = 20
"""Maximum number of dialogues that are deleted in one transaction. So a sale never has to wait
longer than about twenty milliseconds to be saved, and the write-ahead log stays small."""

STEPS_BETWEEN_LOOKS = 1_000
"""While a large journal is checked, the program looks after this many SQLite steps whether the
check was cancelled. These steps take less than a millisecond."""

STOPPED_WITHIN_S = 1.0
"""How long a stopping agent waits for the check of its journal to stop; after that, the check ends
with the process. [s]"""

_DAMAGED = {sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB}


WAL_SIZE_MAX = 4 * 1_024 * 1_024
"""The size to which SQLite's write-ahead log is shortened after a long reading transaction.
[bytes]"""

CACHE_KIB = 512
"""SQLite's cache for a journal: about a hundred pages of indexes and open dialogues. A process with
many cars has as many journals. [KiB]"""

PAGE_SIZE = 2_048
"""The size of a new journal's pages. A settled sale is a little larger than SQLite's usual page,
and would waste a kilobyte there. [bytes]"""

SHRINK_BY_ITSELF = "PRAGMA auto_vacuum = FULL"
"""Makes SQLite return free pages to the disk. It works for an empty file, or before `VACUUM`."""


def open_engine(path: Path, *, read_only: bool = False, is_scenario: bool = False) -> Engine:
    """Return a database engine for a journal's file; writes survive a crash.

    Args:
        path: The file.
        read_only: Whether the file is only read.
        is_scenario: Whether writes need not survive a power failure.
    """
    address = f"file:{quote(str(path.absolute()))}?mode={'ro' if read_only else 'rwc'}"

    def connect() -> sqlite3.Connection:
        if not read_only:
            _keep_private(path)
        connection = sqlite3.connect(address, uri=True, timeout=BUSY_S, check_same_thread=False)
        try:
            if not read_only:
                if connection.execute("PRAGMA page_count").fetchone() == (0,):
                    connection.execute(f"PRAGMA page_size = {PAGE_SIZE}")
                    connection.execute(SHRINK_BY_ITSELF)
                connection.execute("PRAGMA journal_mode = WAL")
                connection.execute(f"PRAGMA synchronous = {'NORMAL' if is_scenario else 'FULL'}")
                connection.execute("PRAGMA fullfsync = ON")  # macOS needs it to reach the disk.
                connection.execute(f"PRAGMA journal_size_limit = {WAL_SIZE_MAX}")
                connection.execute(f"PRAGMA cache_size = -{CACHE_KIB}")
        except sqlite3.Error:
            connection.close()
            raise
        return connection

    return create_engine("sqlite://", creator=connect, poolclass=NullPool)


def _keep_private(path: Path) -> None:
    """Make a journal private, because anybody who can read its vouchers could submit them."""
    with contextlib.suppress(OSError):  # SQLite reports the problem.
        for ending in LOG_ENDINGS:  # SQLite gives new files the permissions of the journal.
            narrow(path.with_name(path.name + ending))
        make_private(path)


def _change_notes(connection: Connection, notes: NoteChanges) -> None:
    """Save notes, and delete those whose value is None."""
    if deleted := [{"deleted": name} for name, value in notes.items() if value is None]:
        table = table_of(NoteRow)
        connection.execute(delete(table).where(table.c.name == bindparam("deleted")), deleted)
    saved = [{"name": name, "value": value} for name, value in notes.items() if value is not None]
    upsert(connection, NoteRow, saved)


def _batches(items: list[_T]) -> Iterator[list[_T]]:
    """Yield items in groups that are deleted together."""
    for begin in range(0, len(items), FORGOTTEN_AT_ONCE):
        yield items[begin : begin + FORGOTTEN_AT_ONCE]


@contextlib.contextmanager
def converted_errors(path: Path) -> Iterator[None]:
    """Convert database errors in a `with` block to this project's errors about a journal."""
    try:
        yield
    except (DBAPIError, sqlite3.Error) as error:
        cause = error.orig if isinstance(error, DBAPIError) else error
        # The lowest byte is the kind of error; the others give details.
        if getattr(cause, "sqlite_errorcode", 0) & 0xFF in _DAMAGED:
            raise JournalDamagedError(damaged(path)) from error
        if getattr(cause, "sqlite_errorcode", 0) == sqlite3.SQLITE_FULL:
            raise DiskFullError(f"{path}: the disk is full: delete other files") from error
        raise JournalUnavailableError(
            f"{path}: cannot use the journal: {cause}: check the file, its folder and the disk,"
            " then start again"
        ) from error
    except msgspec.MsgspecError as error:
        raise JournalDamagedError(damaged(path)) from error


def damaged(path: Path) -> str:
    """Return the message for a damaged journal."""
    return (
        f"{path}: the journal is damaged: restore it from a copy, or move it away to start with"
        " an empty one"
    )


def needs_conversion(file: sqlite3.Connection, path: Path) -> bool:
    """Return whether a journal lacks today's format; one that is being created does not.

    Raises:
        JournalVersionError: The journal was written by a newer program.
    """
    number = journal_format(file)
    if number > JOURNAL_FORMAT:
        raise JournalVersionError(
            f"{path}: a newer program has written this journal (version {number},"
            f" this one supports {JOURNAL_FORMAT}): use that program, or name another journal"
        )
    return 0 < number < JOURNAL_FORMAT


def open_to_read(engine: Engine, path: Path) -> Connection:
    """Connect to a journal, and see it in today's format without changing it.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
        JournalDamagedError: The journal is damaged.
        JournalVersionError: The journal was written by a newer program.
    """
    with converted_errors(path), contextlib.ExitStack() as stack:
        connection = stack.enter_context(engine.connect())
        if needs_conversion(file := sqlite_of(connection), path):
            show_converted_journal(file, now_us=SystemClock().now_us())
        stack.pop_all()
    return connection


Work: TypeAlias = Callable[[Connection], Any]
"""Reads or writes the journal. Several of these can share a transaction. If one of them fails, the
others are called again."""


class SqlJournal:
    """A journal in a file; created by `open`.

    Args:
        path: The file.
        engine: The database engine.
        worker: The thread that uses the file.
    """

    def __init__(self, path: Path, engine: Engine, worker: ThreadPoolExecutor) -> None:
        self._path = path
        self._engine = engine
        self._worker = worker
        self._connection: Connection | None = None
        self._reading: Connection | None = None
        """The connection of `read_tables`, which the worker thread does not use."""
        self._is_closed = False
        self._check = _BackgroundDamageCheck(path)
        self._reserve = DiskReserve(path.parent)
        self._waiting: list[tuple[Work, asyncio.Future[Any]]] = []
        self._committing: asyncio.Task[None] | None = None
        self.check_file: Callable[[], None] = lambda: None
        """Raises a `FileReplacedError` if the open file is no longer at its path."""

    @classmethod
    async def open(cls, path: str | Path, *, is_story: bool = False) -> Self:
        """Open a journal and convert it to today's format, or create it.

        Args:
            path: The file.
            is_story: Whether saves need not survive a power failure.

        Raises:
            JournalUnavailableError: The journal cannot be opened or written.
            JournalDamagedError: The journal is damaged.
            JournalVersionError: The journal was written by a newer program.
        """
        worker = ThreadPoolExecutor(1, thread_name_prefix="journal")
        journal = cls(Path(path), open_engine(Path(path), is_scenario=is_story), worker)
        try:
            await journal._run(functools.partial(journal._open, asyncio.get_running_loop()))
        except BaseException:
            await journal.close()
            raise
        return journal

    async def boot_number(self) -> int:
        """Count this start of the agent, and return its number, which never repeats."""
        return await self._run(self._count_start)

    async def save(
        self,
        entry: Entry,
        *,
        messages: Sequence[JournalMessage] = (),
        chunks: Sequence[JournalChunk] = (),
        vouchers: Sequence[JournalVoucher] = (),
        notes: Mapping[NoteName, bytes] = NO_NOTES,
    ) -> None:
        """Save a dialogue's current state; when this returns, it survives a crash."""
        check_declared(notes)
        parts = DialogueParts(messages, chunks, vouchers)
        dialogue_rows = [dialogue_values(entry)]
        note_rows = [{"name": name, "value": value} for name, value in notes.items()]

        def write(connection: Connection) -> None:
            if entry.ended and (archive := archive_of(connection, entry.dialogue)):
                add_parts(connection, entry.dialogue, archive)  # The entry replaces the archive.
            upsert(connection, DialogueRow, dialogue_rows)
            add_parts(connection, entry.dialogue, parts)
            upsert(connection, NoteRow, note_rows)

        await self._transact(write)

    async def open_dialogues(self) -> list[Entry]:
        """Return the open dialogues, oldest first."""
        return await self._entries(table_of(DialogueRow).c.ended.is_(False))

    async def sessions(self) -> list[Entry]:
        """Return all dialogues, oldest first."""
        return await self._entries()

    async def sales(self, since_us: int) -> list[Entry]:
        """Return the dialogues in which this agent was paid, oldest first."""
        return await self._transact(lambda file: paid_sales(file, since_us, with_bills=True))

    async def sales_without_bills(self, since_us: int) -> list[Entry]:
        """Return the same as `sales`, but quickly: snapshots may lack their bills."""
        return await self._transact(lambda file: paid_sales(file, since_us, with_bills=False))

    async def sales_page(self, since_us: int, count: int) -> list[Entry]:
        """Return about `count` of the oldest `sales`, without their bills."""
        return await self._transact(lambda file: paid_sales_page(file, since_us, count))

    async def latest_sales(self, count: int) -> list[Entry]:
        """Return the sales that ended last, oldest first."""
        row = table_of(DialogueRow).c
        sold = select(row.dialogue).where(row.ended, text(IS_SOLD))
        latest = sold.order_by(row.changed_at_us.desc(), row.dialogue.desc()).limit(count)
        found = await self._entries(row.dialogue.in_(latest))
        return sorted(found, key=lambda entry: entry.changed_at_us)

    async def debtors_sales(self) -> list[Entry]:
        """Return all sales to buyers that have debts, oldest first."""
        row = table_of(DialogueRow).c
        debtors = select(row.partner).where(row.state == State.UNPAID, text(IS_SOLD))
        is_theirs = and_(row.state.in_(SOLD_STATES), row.partner.in_(debtors))
        return await self._entries(and_(is_theirs, text(IS_SOLD)))

    async def session(self, dialogue: str) -> Entry | None:
        """Return a dialogue by its id, None if there is none."""
        found = await self._entries(table_of(DialogueRow).c.dialogue == dialogue)
        return found[0] if found else None

    async def sessions_beginning(self, beginning: str) -> list[Entry]:
        """Return the dialogues whose ids start with `beginning`, oldest first."""
        return await self._entries(begins_with(table_of(DialogueRow).c.dialogue, beginning))

    async def messages(self, dialogue: str) -> list[JournalMessage]:
        """Return the messages of a dialogue, in the order in which they were saved."""
        return await self._transact(lambda file: messages_of(file, dialogue))

    async def chunks(self, dialogue: str) -> list[JournalChunk]:
        """Return the chunks of a dialogue's bill, in order."""
        return await self._transact(lambda file: chunks_of(file, dialogue))

    async def vouchers(self, dialogue: str) -> list[JournalVoucher]:
        """Return a dialogue's vouchers, in order."""
        return await self._transact(lambda file: vouchers_of(file, dialogue))

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name, or delete it; after this, the change survives a crash."""
        await self.note_all({name: value})

    async def note_all(self, notes: NoteChanges) -> None:
        """Save or delete several values in one transaction."""
        check_declared(notes)
        changes = dict(notes)
        await self._transact(lambda file: _change_notes(file, changes))

    def read_tables(self, query: Callable[[sqlite3.Connection], _T]) -> _T:
        """Return the result of a query of an agent's own tables, without waiting for a save."""
        self._raise_if_closed()
        with self._converted_errors():
            if self._reading is None:
                self._reading = open_engine(self._path, read_only=True).connect()
            return query(sqlite_of(self._reading))

    async def write_tables(
        self, work: Callable[[sqlite3.Connection], _T], notes: NoteChanges = NO_NOTES
    ) -> _T:
        """Change an agent's own tables in one transaction with some notes."""
        check_declared(notes)
        changes = dict(notes)

        def write(connection: Connection) -> _T:
            _change_notes(connection, changes)
            return work(sqlite_of(connection))

        return await self._transact(write)

    async def notes(self, beginning: str, *others: str) -> dict[str, bytes]:
        """Return the notes whose names start with `beginning` or one of `others`, by name."""
        note = table_of(NoteRow).c
        wanted = or_(*(begins_with(note.name, each) for each in (beginning, *others)))
        chosen = select(note.name, note.value).where(wanted).order_by(note.name)
        # Straight from the cursor: SQLAlchemy's rows are slow, and each sale has a note.
        return await self._transact(lambda file: dict(file.execute(chosen).cursor.fetchall()))

    async def read_note(self, name: str) -> bytes | None:
        """Return the value of the note with exactly this name, or None."""
        note = table_of(NoteRow).c
        chosen = select(note.value).where(note.name == name)
        return await self._transact(lambda file: file.execute(chosen).scalar())

    async def forget(self, *, kept_max: int, spared: Collection[str] = ()) -> int:
        """Delete the oldest dialogues that have ended and are not sales; return how many."""
        old = await self._transact(lambda file: old_dialogues(file, kept_max))
        deleted = [each for each in old if each not in spared]
        for batch in _batches(deleted):
            await self._transact(functools.partial(delete_dialogues, dialogues=batch))
        return len(deleted)

    async def forget_sales(
        self, *, kept_years: int, confirmed_us: int, spared: Collection[str] = ()
    ) -> int:
        """Delete the oldest sales, and record that the journal no longer contains them."""
        old = await self._transact(lambda file: old_sales(file, kept_years, until_us=confirmed_us))
        deleted = [(dialogue, ended_us) for dialogue, ended_us in old if dialogue not in spared]
        for batch in _batches(deleted):
            await self._transact(functools.partial(delete_sales, sales=batch))
        return len(deleted)

    async def dialogues(self) -> set[str]:
        """Return the ids of all dialogues, without reading them."""
        ids = select(table_of(DialogueRow).c.dialogue)
        rows = await self._transact(lambda file: rows_at_once(file, ids, tuple[str]))
        return {dialogue for (dialogue,) in rows}

    async def notes_other_than(self, beginning: str, usual: bytes) -> list[str]:
        """Return the names that start with `beginning`, of the notes whose value is not `usual`."""
        note = table_of(NoteRow).c
        # Most notes have this beginning, so the index of names would be slower than a scan.
        begins = func.instr(note.name, beginning) == 1
        chosen = select(note.name).where(begins, note.value != usual)
        return await self._transact(lambda file: sorted(file.execute(chosen).scalars()))

    async def archivable(self) -> list[str]:
        """Return the ids of the dialogues that have their receipt, but are not archived yet."""
        return await self._transact(archivable_dialogues)

    async def archive(self, dialogue: str) -> None:
        """Archive a dialogue in one transaction; a later `save` undoes that."""
        await self._transact(lambda file: archive_dialogue(file, dialogue))

    async def release_space(self) -> None:
        """Let the file return its free space to the disk from now on; saves wait for that."""
        await self._run(self._vacuum_once)

    async def close(self) -> None:
        """Close the file; calling it again changes nothing."""
        if self._is_closed:
            return
        self._is_closed = True
        if self._committing is not None:
            await asyncio.wait({self._committing})
        await asyncio.to_thread(self._check.stop)
        if self._reading is not None:  # First, because the last connection must be able to write.
            self._reading.close()
        connection, self._connection = self._connection, None
        if connection is not None:
            await asyncio.get_running_loop().run_in_executor(self._worker, connection.close)
        self._worker.shutdown()
        self._engine.dispose()

    async def transact(self, work: Callable[[Connection], _T]) -> _T:
        """Read or write an agent's own tables in the journal's file; `work` may be called twice."""
        return await self._transact(work)

    async def _entries(self, *chosen: ColumnElement[bool]) -> list[Entry]:
        """Return dialogues, oldest first."""
        return await self._transact(lambda file: entries(file, *chosen))

    async def _transact(self, work: Callable[[Connection], _T]) -> _T:
        """Read or write in the worker thread, in one transaction with all others that wait."""
        self._raise_if_closed()
        done: asyncio.Future[_T] = asyncio.get_running_loop().create_future()
        self._waiting.append((work, done))
        if self._committing is None:
            self._committing = asyncio.create_task(self._commit_waiting())
        return await done

    async def _commit_waiting(self) -> None:
        """Commit one transaction after the other until nothing waits."""
        batch: list[tuple[Work, asyncio.Future[Any]]] = []
        try:
            while self._waiting:
                batch, self._waiting = self._waiting, []
                works = [work for work, _ in batch]
                outcomes = await self._in_worker(functools.partial(self._execute_all, works))

                for (_, done), (result, error) in zip(batch, outcomes, strict=True):
                    if done.cancelled():
                        continue
                    if error is None:
                        done.set_result(result)
                    else:
                        done.set_exception(error)
        finally:
            self._committing = None
            for _, done in (*batch, *self._waiting):  # Nothing is left unless this was cancelled.
                done.cancel()

    def _execute_all(self, works: Sequence[Work]) -> list[tuple[Any, Exception | None]]:
        """Carry out several tasks in one transaction.

        If one of them fails, each task is repeated in its own transaction.

        Returns:
            The result of each task, or its error.
        """
        try:
            with self._converted_errors(), self._transaction() as connection:
                return [(work(connection), None) for work in works]
        except Exception as error:  # noqa: BLE001 (it is raised where the work was requested)
            if isinstance(error, DiskFullError) and self._reserve.give_part():
                return self._execute_all(works)
            if len(works) == 1:
                return [(None, error)]
        return [outcome for work in works for outcome in self._execute_all([work])]

    async def _run(self, work: Callable[[], _T]) -> _T:
        """Use the file in the worker thread, and convert its errors to errors of this project."""

        def safely() -> _T:
            with self._converted_errors():
                return work()

        self._raise_if_closed()
        return await self._in_worker(safely)

    async def _in_worker(self, work: Callable[[], _T]) -> _T:
        return await asyncio.get_running_loop().run_in_executor(self._worker, work)

    def _raise_if_closed(self) -> None:
        if self._is_closed:
            raise JournalUnavailableError(f"{self._path}: the journal is closed; open it again")

    @contextlib.contextmanager
    def _converted_errors(self) -> Iterator[None]:
        """Convert errors of the file to errors of this project; refuse to use a damaged file."""
        with converted_errors(self._path):
            if self._check.has_found_damage:
                raise JournalDamagedError(damaged(self._path))
            yield

    def _open(self, loop: asyncio.AbstractEventLoop) -> None:
        """Open the file, check it and create its tables."""
        self._connection = self._engine.connect()
        with self._transaction() as connection:
            is_large = self._path.stat().st_size > SIZE_CHECKED_AT_START_MAX
            if not is_large and not is_consistent(connection):
                raise JournalDamagedError(damaged(self._path))
            if needs_conversion(file := sqlite_of(connection), self._path):
                with reporting_conversion(loop):
                    self._convert(file)

            METADATA.create_all(connection)
            for index in INDEXES:
                index.create(connection, checkfirst=True)
            connection.execute(text(f"PRAGMA user_version = {JOURNAL_FORMAT}"))
        if is_large:
            self._check.start()

    def _convert(self, file: sqlite3.Connection) -> None:
        try:
            convert_journal(file, now_us=SystemClock().now_us())
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY:
                raise
            raise JournalInUseError(
                f"{self._path}: cannot convert the journal while another program has it open: stop"
                " that program, or wait for its end, then start again"
            ) from error

    def _vacuum_once(self) -> None:
        with self._transaction() as connection:  # SQLite begins none for these statements.
            if not connection.execute(text("PRAGMA auto_vacuum")).scalar():
                connection.execute(text(SHRINK_BY_ITSELF))
                connection.execute(text("VACUUM"))

    def _count_start(self) -> int:
        """Count one more start."""
        table = table_of(BootRow)
        first = insert(table).values(id=1, number=1)
        counted = first.on_conflict_do_update(
            index_elements=["id"], set_={"number": table.c.number + 1}
        )
        with self._transaction() as connection:
            return int(connection.execute(counted.returning(table.c.number)).scalar_one())

    @contextlib.contextmanager
    def _transaction(self) -> Iterator[Connection]:
        """Commit all changes of a `with` block or none, and wait until they are on disk."""
        connection = self._current_connection()
        try:
            self.check_file()
            with connection.begin():
                yield connection
            self.check_file()
        except FileReplacedError as error:
            raise JournalUnavailableError(str(error)) from error
        self._reserve.keep_room_in(self._path)

    def _current_connection(self) -> Connection:
        assert self._connection is not None, "open the journal before using it"
        return self._connection


def is_consistent(connection: Connection, part: str = "1") -> bool:
    """Return whether a journal's pages are consistent; this reads all of them.

    Args:
        connection: The journal's database connection.
        part: The table to check, or the number of errors after which to stop.
    """
    return connection.execute(text(f"PRAGMA quick_check({part})")).scalar() == "ok"


class _BackgroundDamageCheck:
    """Checks a large journal in a separate thread, while it is used."""

    def __init__(self, path: Path) -> None:
        self.has_found_damage = False
        """Whether the file is damaged: then nothing more is sold."""
        self._path = path
        self._thread = threading.Thread(target=self._run, name="journal check", daemon=True)
        self._is_stopped = threading.Event()
        self._delay_s = 0.0

    def start(self) -> None:
        self._delay_s = min(CHECK_DELAY_MAX_S, self._path.stat().st_size / CHECK_DELAY_BYTES_PER_S)
        self._thread.start()

    def stop(self) -> None:
        """Stop the check, finished or not; SQLite before 3.41 can only stop between two tables."""
        self._is_stopped.set()
        if self._thread.is_alive():
            self._thread.join(STOPPED_WITHIN_S)

    def _run(self) -> None:
        if self._is_stopped.wait(self._delay_s):
            return
        engine = open_engine(self._path, read_only=True)
        try:
            with converted_errors(self._path), engine.connect() as connection:
                file = sqlite_of(connection)
                file.set_progress_handler(self._is_stopped.is_set, STEPS_BETWEEN_LOOKS)
                for name in inspect(connection).get_table_names():
                    if self._is_stopped.is_set():
                        return
                    self.has_found_damage |= not is_consistent(connection, name)
        except JournalDamagedError:
            self.has_found_damage = True
        except JournalUnavailableError:
            pass  # It was stopped, or writing the journal shows and reports the same problem.
        finally:
            engine.dispose()


def read_sessions(path: str | Path) -> list[Entry]:
    """Return all dialogues in a journal's file, oldest first. The file is not changed.

    Args:
        path: The file. The agent that writes it may be running.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
        JournalDamagedError: The journal is damaged.
    """
    engine = open_engine(Path(path), read_only=True)
    try:
        with converted_errors(Path(path)), open_to_read(engine, Path(path)) as connection:
            return entries(connection)
    finally:
        engine.dispose()
