"""Replaces a former member's name in the journals of a stopped site.

The sales stay in the books, and a receipt that was issued never changes.
"""

import re
import secrets
import sqlite3
from collections.abc import Sequence
from contextlib import AsyncExitStack, closing
from functools import partial
from pathlib import Path

from sqlalchemy import Connection, inspect, or_, select

from charger_agent.staff.events import EVENTS
from ledger_core import InputError
from tangleway.basics.add_ons import load_add_on
from tangleway.kiosk import KioskSettings
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.runtime import JournalUnavailableError, is_journal_missing
from tangleway.runtime.journal.access import stopped_journal


async def erase_member(name: str, kiosk: KioskSettings, *, chargers: Sequence[Path]) -> str:
    """Give a former member a pseudonym in all journals, and return it.

    Args:
        chargers: The journals of the kiosk's charging sites.

    Raises:
        InputError: The journals have no such member.
        RefusedError: The member is still listed, or has an open sale.
        JournalInUseError: The site is running.
    """
    members = load_add_on("kiosk", "erasing")
    members.refuse_if_listed(name, Path(kiosk.members))
    pseudonym = f"former member {secrets.token_hex(3)}"
    own = Path(kiosk.data, JOURNAL)
    files = [each for each in (*chargers, own) if not is_journal_missing(each)]
    count = 0
    async with AsyncExitStack() as stack:
        advice = "stop the site, then repeat this"
        journals = {
            each: await stack.enter_async_context(stopped_journal(each, advice=advice))
            for each in files
        }
        if own in journals:
            count += await members.rename_member(journals.pop(own), name, to=pseudonym)
        for journal in journals.values():
            count += await journal.transact(partial(_rename_in_events, name=name, to=pseudonym))
    for each in files:  # Also without a match, so that a repetition completes an interrupted run.
        _overwrite_free_space(each)
    if not count:
        raise InputError(f"the journals have no member {name!r}: check the spelling")
    return pseudonym


def _rename_in_events(file: Connection, *, name: str, to: str) -> int:
    """Return the number of changed events. A refund's reason may name the member, too."""
    if not inspect(file).has_table(EVENTS.name):
        return 0
    columns = [EVENTS.c[key] for key in ("who", "text", "reason")]
    has_name = or_(*(each.contains(name, autoescape=True) for each in columns))
    whole_name = re.compile(rf"(?<!\w){re.escape(name)}(?!\w)")
    count = 0
    for number, who, *texts in file.execute(select(EVENTS.c.id, *columns).where(has_name)).all():
        if who != name and name in who:
            continue  # Another member has a longer name.
        text, reason = (whole_name.sub(to, each) for each in texts)
        values = {"who": to if who == name else who, "text": text, "reason": reason}
        if [*values.values()] != [who, *texts]:
            file.execute(EVENTS.update().where(EVENTS.c.id == number).values(values)).close()
            count += 1
    return count


def _overwrite_free_space(journal: Path) -> None:
    """Rewrite a journal's file, whose unused pages still have the old values."""
    try:
        with closing(sqlite3.connect(journal, isolation_level=None)) as file:
            file.execute("VACUUM")
            file.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    except sqlite3.Error as error:
        raise JournalUnavailableError(
            f"cannot rewrite {journal} ({error}): check its disk, then repeat this"
        ) from error
