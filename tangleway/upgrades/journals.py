"""The formats of a journal, and the steps from each to the next.

| format | what it has changed                                                               |
|-------:|-----------------------------------------------------------------------------------|
|      2 | A dialogue's `snapshot` may lack the chunks of its bill.                          |
|      3 | It may be an archive. Releases up to 0.12.0 have changed notes without a number.  |
|      4 | All notes have today's names and fields.                                          |
|      5 | A kiosk's sales are in tables. A gate's queue and a car's spending have one form. |
"""

import sqlite3
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from tangleway.upgrades import agents, debts, kiosk_money, kiosk_sales, kiosk_tables, single_notes
from tangleway.upgrades.stored_notes import StoredNotes


class _Step(NamedTuple):
    """What turns a journal into the next format."""

    notes: tuple[Callable[[StoredNotes], None], ...]
    tables: tuple[Callable[[sqlite3.Connection], None], ...] = ()
    """Readers do not see these changes, unless they ask for them: see `show_sales_in_tables`."""


_STEPS = {
    4: _Step(
        notes=(
            kiosk_sales.mark_cars_inside,
            kiosk_sales.date_last_charges,
            kiosk_sales.complete_links,
            kiosk_sales.date_running_charges,
            kiosk_sales.delete_void_forms,
            kiosk_money.carry_cards_over,
            kiosk_money.move_joins,
            debts.move_refunds,
            debts.move_promises,
            debts.move_visitor_refunds,
            debts.move_unbilled_energy,
            agents.convert_station_quirks,
            agents.convert_whereabouts,
            agents.convert_purchase,
            agents.complete_car_visit,
        ),
        tables=(kiosk_money.order_bank_refunds,),
    ),
    5: _Step(
        notes=(single_notes.list_queue_ends, single_notes.delete_spent_sums),
        tables=(kiosk_tables.move_sales,),
    ),
}
"""The step to each format. Formats 2 and 3 need none, because they have only allowed more."""

JOURNAL_FORMAT = max(_STEPS)


def journal_format(file: sqlite3.Connection) -> int:
    """Return a journal's format number; 0 while it is being created."""
    return int(file.execute("PRAGMA user_version").fetchone()[0])


def convert_journal(file: sqlite3.Connection, *, now_us: int) -> None:
    """Convert a journal in one transaction, and show a progress bar if that takes a while.

    Raises:
        sqlite3.OperationalError: Another program has the file open, or it cannot be written.
        msgspec.DecodeError: A note that must be converted is damaged.
    """
    from tangleway.basics.progress_bars import progress_bar  # Most starts convert nothing.

    # Each connection to a file with a write-ahead log holds a shared lock, even while it is idle.
    file.execute("PRAGMA locking_mode = EXCLUSIVE")
    try:
        with file:
            file.execute("BEGIN IMMEDIATE")
            steps = _steps_after(journal_format(file))
            total = sum(len(step.notes) for step in steps)
            with progress_bar("converting the journal", total=total, unit="steps") as bar:
                for step in steps:
                    _save(file, _changed_notes(file, [step], now_us=now_us, report=bar.update))
                    for change_tables in step.tables:
                        change_tables(file)
            file.execute(f"PRAGMA user_version = {JOURNAL_FORMAT}")
    finally:
        file.execute("PRAGMA locking_mode = NORMAL")
        journal_format(file)  # SQLite releases the lock only after the next access.


def show_converted_journal(file: sqlite3.Connection, *, now_us: int) -> None:
    """Let a connection that only reads see a journal's notes in today's format.

    If a note changes, the connection gets a copy of all notes in its memory, as they are now.

    Raises:
        msgspec.DecodeError: A note that must be converted is damaged.
    """
    file.execute("PRAGMA temp_store = MEMORY")
    with file:
        file.execute("BEGIN")  # The journal's program may be running.
        if changes := _changed_notes(file, _steps_after(journal_format(file)), now_us=now_us):
            file.execute("CREATE TEMP TABLE note (name TEXT PRIMARY KEY, value BLOB NOT NULL)")
            file.execute("INSERT INTO temp.note SELECT name, value FROM main.note")
            _save(file, changes)


def _steps_after(number: int) -> list[_Step]:
    return [step for result, step in _STEPS.items() if result > number]


def _changed_notes(
    file: sqlite3.Connection,
    steps: list[_Step],
    *,
    now_us: int,
    report: Callable[[], object] = lambda: None,
) -> dict[str, bytes | None]:
    notes = StoredNotes(file, now_us=now_us)
    for convert in (each for step in steps for each in step.notes):
        try:
            convert(notes)
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise msgspec.DecodeError(f"a note is damaged ({error!r})") from error
        report()
    return notes.changes


def _save(file: sqlite3.Connection, changes: dict[str, bytes | None]) -> None:
    """Write changes to `note`, which is the temporary table if there is one."""
    file.executemany("DELETE FROM note WHERE name = ?", [(name,) for name in changes])
    saved = [(name, value) for name, value in changes.items() if value is not None]
    file.executemany("INSERT INTO note (name, value) VALUES (?, ?)", saved)
