"""The mark by which a restored journal knows that it is old."""

from msgspec.structs import replace

from tangleway.runtime import Entry, RestoreMark, SqlJournal, mark_restored
from tangleway.runtime.journal.restore_tables import read_restore_mark

OPEN = Entry(
    dialogue="aa",
    role="seller",
    service="charging",
    partner="01",
    state="delivering",
    opened_at_us=1,
    changed_at_us=2,
)


async def save(file, *entries):
    journal = await SqlJournal.open(file)
    await journal.boot_number()
    for entry in entries:
        await journal.save(entry)
    await journal.close()


async def test_mark_names_the_sessions_of_the_latest_backup_and_outlasts_each_start(tmp_path):
    file = tmp_path / "journal.db"
    await save(file, OPEN, replace(OPEN, dialogue="bb", ended=True))
    assert read_restore_mark(file) is None

    mark_restored(file, backup_at_us=10, restored_at_us=20)
    await save(file, replace(OPEN, ended=True), replace(OPEN, dialogue="cc"))
    first = RestoreMark(backup_at_us=10, restored_at_us=20, dialogues=frozenset({"aa"}))
    assert read_restore_mark(file) == first

    mark_restored(file, backup_at_us=30, restored_at_us=40)
    second = read_restore_mark(file)
    assert (second.backup_at_us, second.restored_at_us) == (30, 40)
    assert [second.has_open(each) for each in (b"\xaa", b"\xcc")] == [False, True]


def test_file_that_is_no_journal_can_be_marked(tmp_path):
    file = tmp_path / "other.db"
    assert read_restore_mark(file) is None
    mark_restored(file, backup_at_us=10, restored_at_us=20)
    assert read_restore_mark(file) == RestoreMark(backup_at_us=10, restored_at_us=20)
