"""Makes a backup: copies running programs into a folder, with their keys and settings.

Journals are copied first, then receipts, and ledgers last. So the backup's ledger has every payment
that the rest of it knows. New files wait in a folder of their own until the ledgers are copied: a
backup that fails leaves the earlier one usable.

An *item* is a file or folder of a program; `program_files` finds both. The *manifest* lists what a
backup has; `backup_folder` describes it, and the folder's layout.
"""

import asyncio
import os
import shutil
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.basics.commands import command_line
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.basics.whole_files import settle_folder, write_whole
from tangleway.dashboard import state_folder
from tangleway.node.exports import back_up
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.backups.backup_folder import (
    FILES,
    BackupManifest,
    check_plain_files,
    checked_starts,
    copy_file,
    copy_journal,
    is_card_data,
    write_manifest,
)
from tangleway.operations.backups.earlier_backup import fit_earlier_backup
from tangleway.operations.backups.many_files import copy_drafts, file_sizes, move_drafts
from tangleway.operations.folders.network_folder import NAMES, TREASURY
from tangleway.operations.folders.program_files import (
    MANIFEST,
    SHARED_MEMORY,
    Item,
    ItemKind,
    OwnedProgram,
    has_had_key,
    program_of,
    search,
    unique,
)
from tangleway.operations.folders.settings_files import kind_of
from tangleway.operations.folders.site_folder import journal_changed_ns
from tangleway.operations.folders.watched_site import is_car
from tangleway.operations.networks.account_names import AccountNames
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime import JournalReader, SystemClock, marker_of
from tangleway.runtime.accounts import (
    BOOK_FILE,
    FIRST_START_NOTE,
    GIVEN_BACK_FILE,
    PERIOD_NOTE,
    ReceiptBook,
)
from tangleway.settings import read_table

NEW_FILES = "unfinished"
LOCK = "backup.lock"

FILE_TIME_STEP_US = 2 * US_PER_S
"""Two changes of a file within this time may get the same time; FAT has the largest steps. [µs]"""

ADVICE = "restore it, or name a new folder for the backup"


class BackupRunningError(UnavailableError):
    """Another backup is writing to the same folder."""


def find_items(paths: Sequence[Path]) -> tuple[list[OwnedProgram], tuple[Item, ...]]:
    """Return the programs behind some paths, and all items to copy.

    Raises:
        InputError: A path leads to no program.
    """
    found: list[OwnedProgram | Item] = []
    for path in paths:
        of_path = list(search(path.resolve())) if path.is_dir() else [program_of(path)]
        if not any(isinstance(each, OwnedProgram) for each in of_path):
            raise InputError(
                f"{path} leads to no treasury, and no program that has run: name its settings file"
            )
        found += filter(None, of_path)

    # A site folder may be found twice, the second time with its settings.
    programs = sorted((each for each in found if isinstance(each, OwnedProgram)), key=_has_settings)
    by_place = {each.site_folder or each.label: each for each in programs}  # The last one counts.
    programs = list(by_place.values())
    loose = [each for each in found if isinstance(each, Item)]
    items = [*(item for program in programs for item in program.items), *loose]
    # `unique` keeps the first item of a path: a key that is also found as a file stays a key.
    return programs, unique(sorted(items, key=lambda item: item.kind is ItemKind.FILE))


def root_of(named: Sequence[Path], programs: Sequence[OwnedProgram], items: Sequence[Item]) -> str:
    """Return the folder that contains all items, except for distant ones that have fixed places."""
    own = [*(path.resolve() for path in named), *(Path(each.label).parent for each in programs)]
    state = state_folder(os.environ)

    def is_distant(item: Item) -> bool:
        path = Path(item.path)
        is_in_memory = item.kind is ItemKind.FILE and path.is_relative_to(SHARED_MEMORY)
        has_place = is_in_memory or is_card_data(path, state)
        return has_place and not any(map(path.is_relative_to, own))

    return os.path.commonpath([Path(item.path).parent for item in items if not is_distant(item)])


def history_folders(programs: Iterable[OwnedProgram]) -> Iterator[Path]:
    """Yield the folders in which sites and nodes keep the history of their backups."""
    for program in programs:
        if program.site_folder:
            yield Path(program.site_folder)
        elif program.verb == "node":
            yield Path(program.settings_file).parent
        elif program.verb == "site":
            with suppress(InputError):  # The earlier backup's site may have a mistake by now.
                if layout := whole_site(Path(program.settings_file)):
                    yield layout.data


def _has_settings(program: OwnedProgram) -> bool:
    return bool(program.settings_file)


@contextmanager
def locked_folder(output: Path) -> Iterator[None]:
    """Create the folder of a backup, and keep other backups out of it during a block."""
    output.mkdir(parents=True, exist_ok=True)
    names = {each.name for each in output.iterdir()} - {"lost+found"}
    if names and not names & {MANIFEST, LOCK}:
        raise InputError(f"{output} has other files: name a new folder for the backup")
    try:
        lock = ProcessLock(output / LOCK)
    except LockHeldError as error:
        raise BackupRunningError(f"another backup is writing to {output}: wait for it") from error

    try:
        shutil.rmtree(output / NEW_FILES, ignore_errors=True)  # left by a crash
        yield
    finally:
        shutil.rmtree(output / NEW_FILES, ignore_errors=True)
        lock.close()


def write_backup(
    programs: list[OwnedProgram], items: tuple[Item, ...], output: Path, *, root: str
) -> BackupManifest:
    """Copy the items that exist; of missing ones, the copy of an earlier backup is kept."""
    files = output / FILES
    new_files = output / NEW_FILES
    manifest = BackupManifest(
        made_at_us=SystemClock().now_us(),
        root=root,
        state=str(state_folder(os.environ)),
        programs=tuple(programs),
        items=tuple(filter(Item.exists, items)),
    )
    check_plain_files(files)
    copied_until_us = 0
    if (output / MANIFEST).exists():
        earlier = fit_earlier_backup(output, manifest)
        manifest = msgspec.structs.replace(manifest, root=earlier.root)
        items += _lost_data(earlier)
        copied_until_us = earlier.made_at_us - FILE_TIME_STEP_US

    order = list(ItemKind)
    for item in sorted(manifest.items, key=lambda item: order.index(item.kind)):
        new = manifest.place(item.path, new_files)
        _copy_item(item, new, manifest.place(item.path, files), copied_until_us=copied_until_us)

    # Everything is copied, so the new files replace the earlier ones.
    if new_files.exists():
        move_drafts(new_files, files)
    saved = [item for item in unique(items) if manifest.place(item.path, files).exists()]
    folders = {folder for item in saved for folder in manifest.place(item.path, files).parents}
    for folder in folders - set(output.parents):
        settle_folder(folder)

    manifest = msgspec.structs.replace(manifest, items=tuple(saved))
    write_manifest(output / MANIFEST, manifest)
    return manifest


def _lost_data(earlier: BackupManifest) -> tuple[Item, ...]:
    """Return the items of the earlier backup whose originals have disappeared.

    This covers only items whose loss cannot be seen from any program's settings.
    """
    lost = []
    for item in earlier.items:
        path = Path(item.path)
        is_treasurers = path.name == NAMES or (path.name == TREASURY and item.kind is ItemKind.KEY)
        is_cards = item.kind is ItemKind.JOURNAL and is_card_data(path, earlier.state)
        is_needed = (is_treasurers or is_cards) and not marker_of(path).exists()
        if path.exists():
            continue
        if is_needed or item.kind is ItemKind.RECEIPTS or not path.parent.exists():
            lost.append(item)
    return tuple(lost)


def _copy_item(item: Item, new: Path, earlier: Path, *, copied_until_us: int) -> None:
    """Copy what has changed in an item.

    Args:
        new: The place at which changed files wait.
        earlier: The item's place in the backup; a ledger is extended there.
        copied_until_us: The earlier backup has all changes before this time. [µs since 1970]

    Raises:
        RefusedError: The copy would replace a good key, journal or book of receipts.
    """
    source = Path(item.path)
    match item.kind:
        case ItemKind.KEY if earlier.exists() and not has_had_key(source, earlier.read_bytes()):
            raise RefusedError(f"{source} is not the key in the earlier backup: {ADVICE}")
        case ItemKind.FILE if earlier.exists() and _is_other_kiosk_card(source, earlier):
            raise RefusedError(f"{source} has lost the key in the earlier backup: {ADVICE}")
        case ItemKind.FILE if source.name == NAMES:  # A command may be writing to it.
            _check_names(source, earlier)
            copy_journal(source, new)
        case ItemKind.KEY | ItemKind.FILE:
            copy_file(source, new)
        case ItemKind.JOURNAL if _is_unchanged(source, earlier, until_us=copied_until_us):
            pass
        case ItemKind.JOURNAL:
            copy_journal(source, new)
            starts = checked_starts(new, name=source)
            if earlier.exists() and starts < checked_starts(earlier, name=earlier):
                raise RefusedError(f"{source} is older than in the earlier backup: {ADVICE}")
            if earlier.exists() and not _first_notes(earlier).items() <= _first_notes(new).items():
                raise RefusedError(f"{source} is not the journal in the earlier backup: {ADVICE}")
        case ItemKind.RECEIPTS:
            _copy_receipts(source, new, earlier, copied_until_us=copied_until_us)
        case ItemKind.LEDGER:
            asyncio.run(back_up(source, earlier, progress=AuditProgress("copied")))


def _is_unchanged(database: Path, copy: Path, *, until_us: int) -> bool:
    """Return whether a SQLite file was last written before a time, and its copy has that state."""
    changed_ns = journal_changed_ns(database)
    return changed_ns < until_us * 1_000 and copy.exists() and copy.stat().st_mtime_ns == changed_ns


def _check_names(source: Path, earlier: Path) -> None:
    """Refuse to copy a list of card holders that was started again after a loss.

    Such a list has none of the accounts that have names in the earlier backup. An account whose
    name was deleted on purpose still counts, because the list keeps the check value of its key.
    """
    named = {key for key, each in AccountNames(earlier.parent).all().items() if each.search_name}
    names = AccountNames(source.parent)
    given = {key for key, each in names.all().items() if each.search_name}
    if named and named.isdisjoint({*given, *names.key_checks()}):
        raise RefusedError(
            f"{source} has none of the names in the earlier backup: move it away and {ADVICE}"
        )


def _is_other_kiosk_card(source: Path, earlier: Path) -> bool:
    is_card = source.name == "money.toml"
    return is_card and read_table(source).get("key") != read_table(earlier).get("key")


def _first_notes(journal: Path) -> dict[str, bytes]:
    """Return the entries that identify a journal, to tell it from a recreated one.

    These are the entry of its first start, and that of its first period, which a rebuilt journal
    has instead.
    """
    with JournalReader(journal) as reader:
        return reader.named_notes(FIRST_START_NOTE, f"{PERIOD_NOTE}{0:06}")


def _copy_receipts(source: Path, new: Path, earlier: Path, *, copied_until_us: int) -> None:
    """Copy what has changed in a folder of receipts; see `_copy_item`."""
    book = source / BOOK_FILE
    has_same_book = _is_unchanged(book, earlier / BOOK_FILE, until_us=copied_until_us)
    # First, so that each of its receipts has its proof.
    if ReceiptBook(source).exists() and not has_same_book:
        copy_journal(book, new / BOOK_FILE)
        has_earlier_book = ReceiptBook(earlier).exists()
        if has_earlier_book and ReceiptBook(new).lacks_documents_of(ReceiptBook(earlier)):
            raise RefusedError(f"{book} lacks receipts that the earlier backup has: {ADVICE}")

    sizes = file_sizes(source)
    copied = file_sizes(earlier)
    changed = {name for name, _ in sizes.items() - copied.items() if not name.startswith(BOOK_FILE)}
    copy_drafts(changed, source, new)
    if GIVEN_BACK_FILE in sizes and GIVEN_BACK_FILE in copied:  # It may have begun again.
        texts = [(each / GIVEN_BACK_FILE).read_bytes() for each in (earlier, source)]
        lines = dict.fromkeys(line for text in texts for line in text.splitlines())
        write_whole(new / GIVEN_BACK_FILE, b"\n".join(lines))


def left_out(manifest: BackupManifest) -> Iterator[str]:
    """Yield what the programs of a backup rely on, but the backup does not contain."""
    programs = manifest.programs
    paths = {item.path for item in manifest.items}
    own_nodes = {each.node_key for each in programs if each.paths(ItemKind.LEDGER)}
    for node in sorted({each.node for each in programs if each.node_key not in {"", *own_nodes}}):
        yield f"the ledger at {node}: back it up on its machine"
    has_treasury = any(each.verb in {"node", "treasury"} or each.site_folder for each in programs)
    if has_treasury and not any(Path(path).name == TREASURY for path in paths):
        yield "the treasury's key: keep a copy of it elsewhere"
    node_folders = {Path(each.label).parent.parent for each in programs if each.verb == "node"}
    for folder in sorted(node_folders):
        if (folder / NAMES).exists() and str(folder / NAMES) not in paths:
            yield f"the holders' names in {folder / NAMES}: name {folder}, too"

    others = paths - {each.settings_file for each in programs}
    for file in sorted(Path(each) for each in others if each.endswith(".toml")):
        with suppress(InputError):
            yield from _uncopied_journal(file)
    for program in programs:
        if not program.settings_file:
            yield f"the settings of {program.site_folder}: name their file, too"


def _uncopied_journal(file: Path) -> Iterator[str]:
    """Yield why the journal of a car or a card was not found."""
    holder = "car" if is_car(file) else kind_of(file)
    if holder not in {"car", "card"}:
        return
    try:
        program_of(file)
    except InputError as error:
        yield f"the journal of the {holder} {file}: {error}"
    else:
        if holder == "car":
            yield f"the journal of the car {file}: back it up as the user who runs its agent"


def neighbours(manifest: BackupManifest, named: Sequence[Path], output: Path) -> Iterator[str]:
    """Yield the other programs beside the named settings, with a command that copies them all."""
    paths = {item.path for item in manifest.items}
    others = dict[str, OwnedProgram]()
    folders = {Path(each.settings_file).parent for each in manifest.programs if each.settings_file}
    for folder in sorted(folders):
        with suppress(InputError):  # The settings of another program may be invalid.
            for other in search(folder, depth=0):
                if isinstance(other, OwnedProgram) and other.verb != "card":
                    data = other.data_paths() or other.paths(ItemKind.KEY) or [folder / NAMES]
                    if paths.isdisjoint(map(str, data)):
                        others[other.label] = other
    if not others:
        return

    command = command_line("backup", *named, *map(Path, others), "-o", output)
    yield f"{', '.join(others)}: to copy everything, run {command}"
