"""Fits an earlier backup to the programs of today, before it is updated.

Their folder may have moved. A new program beside the others widens the backup's root, which gives
all files new places. A program that is gone on purpose gets a backup of its own in `gone`.
"""

import os
import shlex
import shutil
from collections.abc import Callable, Collection, Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path

from msgspec.structs import replace

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.basics.terminal_lines import remark
from tangleway.basics.whole_files import settle_tree
from tangleway.operations.backups.backup_folder import (
    FILES,
    GONE,
    NEXT_FILES,
    NEXT_MANIFEST,
    BackupManifest,
    finish_rearranging,
    read_manifest,
    write_manifest,
)
from tangleway.operations.folders.program_files import (
    MANIFEST,
    Item,
    ItemKind,
    OwnedProgram,
    has_had_key,
)
from tangleway.runtime import marker_of


def fit_earlier_backup(output: Path, today: BackupManifest) -> BackupManifest:
    """Return the earlier backup's manifest with today's paths, and a root that contains both.

    Raises:
        RefusedError: It has a program that today's backup lacks, and nobody has confirmed that.
    """
    stored = read_manifest(output)
    base = _present_root(stored, today, output / FILES)
    state = Path(today.state)

    def moved(path: str | Path) -> Path:
        return stored.moved(path, root=base, state=state)

    earlier = with_paths(stored, moved, root=os.path.commonpath([base, today.root]), state=state)
    gone = {each: _confirmed_place(each, output) for each in _vanished(earlier, today)}
    # A site that has never run is no program yet, but its files were copied.
    needed = {item for each in earlier.programs for item in each.items}
    folders = {lost_folder(item.path) for item in earlier.items if item not in needed}
    places = {*gone.values(), *(each for each in folders if each and marker_of(each).exists())}
    if earlier == stored and not places:  # Nothing has moved.
        return earlier

    copies = {
        moved(stored.original(file.relative_to(output / FILES))): file
        for file in (output / FILES).rglob("*")
        if file.is_file()
    }
    for place in places:
        programs = tuple(each for each in gone if gone[each] == place)
        items = _keep_apart(replace(earlier, programs=programs), place, copies, output=output)
        dropped = {item.path for item in items} - {item.path for item in today.items}
        earlier = replace(
            earlier,
            programs=tuple(each for each in earlier.programs if each not in programs),
            items=tuple(item for item in earlier.items if item.path not in dropped),
        )
        copies = {path: file for path, file in copies.items() if not _is_within(path, dropped)}

    if places or any(earlier.place(path, output / FILES) != file for path, file in copies.items()):
        _fill(output / NEXT_FILES, earlier, copies, copy=_link_or_copy)
        write_manifest(output / NEXT_MANIFEST, earlier)
        finish_rearranging(output)
    return earlier


def lost_folder(path: str) -> Path | None:
    """Return the outermost folder of a path that does not exist; None if all of them do."""
    return next((each for each in reversed(Path(path).parents) if not each.exists()), None)


def confirmation_advice(place: Path) -> str:
    """Return how to confirm that a file or folder is gone on purpose."""
    return f"if it is gone on purpose, run touch {shlex.quote(str(marker_of(place)))}"


def _present_root(stored: BackupManifest, today: BackupManifest, files: Path) -> Path:
    """Return the folder that the earlier backup's root is today: that with most of its programs."""
    labels = _labels(today)

    def is_found(program: OwnedProgram, root: Path) -> bool:
        if stored.place(program.label, root) not in labels:
            return False
        if root == Path(stored.root):
            return True
        # Another site has a `site.toml`, too.
        keys = [
            (stored.place(key, root), stored.place(key, files))
            for key in program.paths(ItemKind.KEY)
        ]
        same = [
            has_had_key(key, copy.read_bytes())
            for key, copy in keys
            if key.exists() and copy.exists()
        ]
        return any(same) if same else root == Path(today.root)

    roots = [Path(stored.root), Path(today.root)]
    roots += sorted({folder for label in labels for folder in label.parents})
    return max(roots, key=lambda root: sum(is_found(each, root) for each in stored.programs))


def _labels(manifest: BackupManifest) -> set[Path]:
    paths = (path for each in manifest.programs for path in (each.settings_file, each.site_folder))
    return set(map(Path, filter(None, paths)))


def with_paths(
    manifest: BackupManifest, moved: Callable[[str], Path], *, root: str, state: Path
) -> BackupManifest:
    """Return a manifest in which all paths have moved."""

    def new_items(items: Iterable[Item]) -> tuple[Item, ...]:
        return tuple(Item(str(moved(item.path)), item.kind) for item in items)

    programs = tuple(
        replace(
            each,
            settings_file=each.settings_file and str(moved(each.settings_file)),
            site_folder=each.site_folder and str(moved(each.site_folder)),
            items=new_items(each.items),
        )
        for each in manifest.programs
    )
    items = new_items(manifest.items)
    return replace(manifest, root=root, state=str(state), programs=programs, items=items)


def _vanished(earlier: BackupManifest, today: BackupManifest) -> Iterator[OwnedProgram]:
    labels = _labels(today)
    # Cards are handed out, so only a backup of nothing else insists on them.
    may_lose_cards = any(each.verb != "card" for each in earlier.programs)
    for program in earlier.programs:
        if Path(program.label) not in labels and not (program.verb == "card" and may_lose_cards):
            yield program


def _confirmed_place(program: OwnedProgram, output: Path) -> Path:
    """Return the file or folder of a vanished program whose marker confirms the loss."""
    label = Path(program.label)
    places = [label, *(each for each in label.parents if not each.exists())]
    for place in places:
        if marker_of(place).exists():
            return place
    problem = "was not found this time: name it too," if label.exists() else "is missing:"
    raise RefusedError(
        f"{output} has the backup of {label}, which {problem} restore it, or name a new folder;"
        f" {confirmation_advice(places[-1])}"
    )


def _keep_apart(
    gone: BackupManifest, place: Path, copies: dict[Path, Path], *, output: Path
) -> tuple[Item, ...]:
    """Write the last backup of the programs at a place into a folder of its own.

    Returns:
        Its items.
    """
    needed = {item.path for each in gone.programs for item in each.items} | {str(place)}
    items = tuple(item for item in gone.items if _is_within(Path(item.path), needed))
    paths = [*(Path(item.path) for item in items), *map(Path, needed - {str(place)})]
    paths += _labels(gone)
    root = os.path.commonpath([each.parent for each in paths if each.is_relative_to(gone.root)])
    manifest = replace(gone, root=root, items=items)

    made_at = datetime.fromtimestamp(gone.made_at_us // US_PER_S, UTC)
    name = "-".join(place.relative_to(gone.root).parts) or place.name
    folder = output / GONE / f"{name}-{made_at:%Y%m%d-%H%M%S}"
    own = {path: file for path, file in copies.items() if _is_within(path, needed)}
    _fill(folder / FILES, manifest, own, copy=shutil.copy2)  # A shared ledger may still grow.
    write_manifest(folder / MANIFEST, manifest)
    remark(f"tangleway: {place} is gone on purpose, and {folder} keeps its last backup")
    return items


def _is_within(path: Path, places: Collection[str]) -> bool:
    return any(str(each) in places for each in (path, *path.parents))


def _fill(
    folder: Path,
    manifest: BackupManifest,
    copies: dict[Path, Path],
    *,
    copy: Callable[[Path, Path], object],
) -> None:
    """Give a folder the files of a backup, at the places that they have in a manifest."""
    shutil.rmtree(folder, ignore_errors=True)  # left by a crash
    folder.mkdir(parents=True)
    for item in manifest.items:
        if item.kind is ItemKind.RECEIPTS:  # It may be empty.
            manifest.place(item.path, folder).mkdir(parents=True, exist_ok=True)
    for path, file in copies.items():
        target = manifest.place(path, folder)
        target.parent.mkdir(parents=True, exist_ok=True)
        copy(file, target)
    settle_tree(folder)


def _link_or_copy(file: Path, target: Path) -> None:
    try:
        target.hardlink_to(file)
    except OSError:  # Some file systems, such as exFAT, have no links.
        shutil.copy2(file, target)
