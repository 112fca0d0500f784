"""The notes that format 5 gives one form."""

import pytest

from tangleway.runtime import MemoryJournal
from tests.support.old_journals import convert, plant


@pytest.mark.parametrize(
    ("name", "before", "after"),
    [
        ("queue ends", b"17", b"[17]"),
        ("queue ends", b"[17,19]", b"[17,19]"),
        ("wish", b'{"spent":2000000}', None),
        ("wish", b'{"dialogues":null}', None),
        ("wish", b'{"dialogues":[]}', b'{"dialogues":[]}'),
        ("wish", b'{"dialo', b'{"dialo'),
    ],
)
async def test_only_the_older_form_changes(name, before, after):
    journal = MemoryJournal()
    await plant(journal, {name: before})
    await convert(journal)
    assert await journal.read_note(name) == after
