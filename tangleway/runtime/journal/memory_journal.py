"""A journal in memory, for tests and simulations."""

import sqlite3
import weakref
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TypeVar

import msgspec

from tangleway.negotiation import (
    Chunk,
    State,
)
from tangleway.runtime.journal.journal import (
    FORGOTTEN_NOTE,
    NO_NOTES,
    PURCHASES_KEPT,
    SOLD_STATES,
    Entry,
    JournalChunk,
    JournalMessage,
    JournalVoucher,
    add_forgotten_sales,
    is_purchase,
    is_sale,
    kept_since_us,
    snapshot_with_bill,
)
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteName, check_declared
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE

_T = TypeVar("_T")


class _MemoryTables:
    """An SQLite database in memory, which a deep copy of its journal copies, too."""

    def __init__(self) -> None:
        self.file = sqlite3.connect(":memory:", check_same_thread=False)
        weakref.finalize(self, self.file.close)

    def __deepcopy__(self, _: object) -> "_MemoryTables":
        copy = _MemoryTables()
        self.file.backup(copy.file)
        return copy


class MemoryJournal:
    """A journal in memory, for tests and simulations."""

    def __init__(self) -> None:
        self._boots = 0
        self._entries: dict[str, Entry] = {}
        self._with_bills: dict[str, tuple[Entry, Entry]] = {}
        """A cache by dialogue: the entry as it was saved, and the same entry with its bill."""
        self._messages: dict[str, dict[tuple[str, int], JournalMessage]] = {}
        self._chunks: dict[str, dict[int, JournalChunk]] = {}
        self._vouchers: dict[str, dict[int, JournalVoucher]] = {}
        self._notes: dict[str, bytes] = {}
        self._tables: _MemoryTables | None = None

    @property
    def has_open(self) -> bool:
        """Whether a dialogue is open."""
        return any(not entry.ended for entry in self._entries.values())

    async def boot_number(self) -> int:
        """Return the number of calls so far."""
        self._boots += 1
        return self._boots

    async def save(
        self,
        entry: Entry,
        *,
        messages: Sequence[JournalMessage] = (),
        chunks: Sequence[JournalChunk] = (),
        vouchers: Sequence[JournalVoucher] = (),
        notes: Mapping[NoteName, bytes] = NO_NOTES,
    ) -> None:
        """Save a dialogue's current state."""
        check_declared(notes)
        self._entries[entry.dialogue] = entry
        self._with_bills.pop(entry.dialogue, None)
        saved_messages = self._messages.setdefault(entry.dialogue, {})
        for message in messages:
            saved_messages.setdefault((message.way, message.number), message)
        self._chunks.setdefault(entry.dialogue, {}).update({c.index: c for c in chunks})
        self._vouchers.setdefault(entry.dialogue, {}).update({v.index: v for v in vouchers})
        self._notes.update(notes.items())

    async def open_dialogues(self) -> list[Entry]:
        """Return the open dialogues, oldest first."""
        entries = [entry for entry in self._entries.values() if not entry.ended]
        entries.sort(key=lambda entry: (entry.opened_at_us, entry.dialogue))
        return [self._with_bill(entry) for entry in entries]

    async def sessions(self) -> list[Entry]:
        """Return all dialogues, oldest first."""
        return [self._with_bill(entry) for entry in self._entries_oldest_first()]

    async def sales(self, since_us: int) -> list[Entry]:
        """Return the dialogues in which this agent was paid, oldest first."""
        sales = self._ended_sales()
        return [
            self._with_bill(sale) for sale in sales if sale.paid and sale.changed_at_us >= since_us
        ]

    async def latest_sales(self, count: int) -> list[Entry]:
        """Return the sales that ended last, oldest first."""
        latest = self._ended_sales()[-count:] if count > 0 else []
        return [self._with_bill(sale) for sale in latest]

    async def debtors_sales(self) -> list[Entry]:
        """Return all sales to buyers that have debts, oldest first."""
        sales = [
            entry
            for entry in self._entries_oldest_first()
            if is_sale(entry) and entry.state in SOLD_STATES
        ]
        debtors = {sale.partner for sale in sales if sale.state == State.UNPAID}
        return [self._with_bill(sale) for sale in sales if sale.partner in debtors]

    async def session(self, dialogue: str) -> Entry | None:
        """Return the dialogue with this id, or None if the journal does not contain it."""
        entry = self._entries.get(dialogue)
        return None if entry is None else self._with_bill(entry)

    async def sessions_beginning(self, beginning: str) -> list[Entry]:
        """Return the dialogues whose ids start with `beginning`, oldest first."""
        return [
            self._with_bill(entry)
            for entry in self._entries_oldest_first()
            if entry.dialogue.startswith(beginning)
        ]

    async def messages(self, dialogue: str) -> list[JournalMessage]:
        """Return the messages of a dialogue, in the order in which they were saved."""
        return list(self._messages.get(dialogue, {}).values())

    async def chunks(self, dialogue: str) -> list[JournalChunk]:
        """Return the chunks of a dialogue's bill, in order."""
        return sorted(self._chunks.get(dialogue, {}).values(), key=lambda chunk: chunk.index)

    async def vouchers(self, dialogue: str) -> list[JournalVoucher]:
        """Return a dialogue's vouchers, in order."""
        return sorted(self._vouchers.get(dialogue, {}).values(), key=lambda voucher: voucher.index)

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name, or delete it."""
        await self.note_all({name: value})

    async def note_all(self, notes: NoteChanges) -> None:
        """Save or delete several values."""
        check_declared(notes)
        for name, value in notes.items():
            if value is None:
                self._notes.pop(name, None)
            else:
                self._notes[name] = value

    async def read_note(self, name: str) -> bytes | None:
        """Return the value with exactly this name, or None."""
        return self._notes.get(name)

    async def notes(self, beginning: str, *others: str) -> dict[str, bytes]:
        """Return the journal entries whose names start with `beginning`, by name."""
        wanted = (beginning, *others)
        names = sorted([name for name in self._notes if name.startswith(wanted)])
        return {name: self._notes[name] for name in names}

    def read_tables(self, query: Callable[[sqlite3.Connection], _T]) -> _T:
        """Return the result of a query of an agent's own tables."""
        return query(self._file())

    async def write_tables(
        self, work: Callable[[sqlite3.Connection], _T], notes: NoteChanges = NO_NOTES
    ) -> _T:
        """Change an agent's own tables, and some journal entries."""
        with self._file() as file:
            result = work(file)
            if notes:
                await self.note_all(notes)
        return result

    def _file(self) -> sqlite3.Connection:
        self._tables = self._tables or _MemoryTables()  # Most agents have no tables.
        return self._tables.file

    async def forget(self, *, kept_max: int, spared: Collection[str] = ()) -> int:
        """Delete the oldest ended dialogues and their entries."""
        ended = [entry for entry in self._entries.values() if entry.ended and not is_sale(entry)]
        ended.sort(key=lambda entry: (entry.changed_at_us, entry.dialogue), reverse=True)
        paid = [entry for entry in ended if is_purchase(entry)]
        others = [entry for entry in ended if not is_purchase(entry)]
        old = others[kept_max:] + paid[PURCHASES_KEPT:]
        return self._delete([entry for entry in old if entry.dialogue not in spared])

    async def forget_sales(
        self, *, kept_years: int, confirmed_us: int, spared: Collection[str] = ()
    ) -> int:
        """Delete the oldest sales, and record that they are missing."""
        sales = self._ended_sales()
        latest_us = min(sales[-1].changed_at_us, confirmed_us) if sales else 0
        before_us = kept_since_us(latest_us, kept_years)
        old = [
            sale for sale in sales if sale.changed_at_us < before_us and sale.dialogue not in spared
        ]
        if old:
            self._notes[FORGOTTEN_NOTE.name] = add_forgotten_sales(
                self._notes.get(FORGOTTEN_NOTE), count=len(old), until_us=old[-1].changed_at_us
            )
        return self._delete(old)

    async def close(self) -> None:
        """Do nothing, so that a restarted agent can continue with this object, as with a file."""

    def _entries_oldest_first(self) -> list[Entry]:
        """Return all dialogues as they were saved, without their bills."""
        return sorted(
            self._entries.values(), key=lambda entry: (entry.opened_at_us, entry.dialogue)
        )

    def _with_bill(self, entry: Entry) -> Entry:
        """Return a dialogue with its bill; it is put together once after each save."""
        saved_entry, complete = self._with_bills.get(entry.dialogue, (None, entry))
        if saved_entry is entry:
            return complete
        saved = self._chunks[entry.dialogue]

        def chunks() -> dict[int, Chunk]:
            return {index: msgspec.convert(chunk.readings, Chunk) for index, chunk in saved.items()}

        snapshot = snapshot_with_bill(entry.snapshot, chunks)
        complete = msgspec.structs.replace(entry, snapshot=snapshot)
        self._with_bills[entry.dialogue] = entry, complete
        return complete

    def _ended_sales(self) -> list[Entry]:
        """Return the ended sales, in the order in which they ended."""
        sales = [entry for entry in self._entries.values() if entry.ended and is_sale(entry)]
        return sorted(sales, key=lambda entry: (entry.changed_at_us, entry.dialogue))

    def _delete(self, entries: list[Entry]) -> int:
        tables = (self._entries, self._with_bills, self._messages, self._chunks, self._vouchers)
        for entry in entries:
            for table in tables:
                table.pop(entry.dialogue, None)
            self._notes.pop(RECEIPT_NOTE + entry.dialogue, None)
        return len(entries)
