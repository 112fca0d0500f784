"""Notices that a stopped agent's journal was replaced with an older copy of itself.

Such a journal lacks sales, and would bill its open ones again. A small file beside the journal
names the latest dialogue at the agent's last start or stop.
"""

import shlex
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import msgspec
from sqlalchemy import Connection, literal_column, select

from ledger_core import InputError, TanglewayError
from tangleway.basics.whole_files import write_whole
from tangleway.runtime.journal.restore_mark import RestoreMark
from tangleway.runtime.journal.sql_journal import SqlJournal
from tangleway.runtime.journal.tables import DialogueRow, table_of

ENDING = ".latest"


class OlderJournalError(InputError):
    """A journal lacks a dialogue that it had when its agent last ran."""


class _Latest(msgspec.Struct, frozen=True):
    dialogue: str
    opened_at_us: int


@asynccontextmanager
async def refusing_older_journal(
    journal: SqlJournal, path: Path, restored: RestoreMark | None
) -> AsyncIterator[None]:
    """Check a journal, and name its latest dialogue before and after a block.

    Raises:
        OlderJournalError: The journal is an older copy, and `tangleway restore` did not put it
            there.
    """
    file = path.with_name(path.name + ENDING)
    present = await journal.transact(_latest_in)
    known = _read(file)
    since_us = max(present.opened_at_us, restored.restored_at_us if restored else 0)
    is_older = known is not None and known.opened_at_us > since_us
    if known and is_older and not await journal.session(known.dialogue):
        raise OlderJournalError(
            f"{path} is an older copy, which lacks the latest sessions: put the newer one back, or"
            " use tangleway restore BACKUP; to start with this one all the same, run"
            f" rm {shlex.quote(str(file))}"
        )
    _write(file, present)
    try:
        yield
    finally:
        with suppress(TanglewayError):
            _write(file, await journal.transact(_latest_in))


def forget_latest_dialogue(path: Path) -> None:
    """Accept the new, empty journal at a path."""
    path.with_name(path.name + ENDING).unlink(missing_ok=True)


def _latest_in(connection: Connection) -> _Latest:
    columns = table_of(DialogueRow).c
    query = select(columns.dialogue, columns.opened_at_us).order_by(literal_column("rowid").desc())
    return _Latest(*connection.execute(query.limit(1)).first() or ("", 0))


def _read(file: Path) -> _Latest | None:
    try:
        return msgspec.json.decode(file.read_bytes(), type=_Latest)
    except (OSError, msgspec.DecodeError):
        return None


def _write(file: Path, latest: _Latest) -> None:
    if latest != (_read(file) or _Latest("", 0)):
        with suppress(OSError):  # On a full disk, an earlier dialogue stays named.
            write_whole(file, msgspec.json.encode(latest))
