"""Copies a folder's many small files, and waits for the disk once instead of once for each.

The copies are *drafts* in a folder that nothing reads, and that a later run deletes. They get their
final names only when they are on the disk.
"""

import ctypes
import os
import sys
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from shutil import copyfileobj

from tangleway.basics.whole_files import settle_folder, settle_tree

FEW_FILES = 20
"""Up to this number, files are synced one by one, which does not wait for other programs' data."""

SYNCED_AS_A_WHOLE = frozenset(
    {"btrfs", "ext2", "ext3", "ext4", "f2fs", "nfs", "nfs4", "overlay", "tmpfs", "xfs", "zfs"}
)
"""File systems on which `syncfs` is as safe as syncing each file. On FUSE, it does nothing."""

MOUNTS = Path("/proc/self/mountinfo")


def file_sizes(folder: Path) -> dict[str, int]:
    """Return the sizes of a folder's files, apart from hidden ones; it may be missing. [bytes]"""
    with suppress(FileNotFoundError), os.scandir(folder) as found:
        return {it.name: it.stat().st_size for it in found if it.name[0] != "." and it.is_file()}
    return {}


def copy_drafts(names: Collection[str], source: Path, drafts: Path) -> None:
    """Copy some files of a folder with their times, and wait until they are on the disk."""
    drafts.mkdir(parents=True, exist_ok=True)
    # Paths would cost more than the copying.
    old = f"{source}{os.sep}"
    new = f"{drafts}{os.sep}"
    for name in names:
        with open(old + name, "rb", 0) as content, open(new + name, "wb") as copy:  # noqa: PTH123
            changed_ns = os.fstat(content.fileno()).st_mtime_ns
            copyfileobj(content, copy)
        os.utime(new + name, ns=(changed_ns, changed_ns))

    if len(names) > FEW_FILES and sys.platform == "linux":
        _settle_file_system(drafts)
    elif names:
        settle_tree(drafts)


def move_drafts(drafts: Path, target: Path) -> None:
    """Give a folder's drafts their places in another folder, and wait until that is on the disk."""
    if not target.exists():
        drafts.rename(target)
        settle_folder(target.parent)
        return

    with os.scandir(drafts) as found:  # Databases come last, because they refer to the files.
        entries = sorted(found, key=lambda each: each.name.endswith(".db"))
    for each in entries:
        if each.is_dir():
            move_drafts(Path(each), target / each.name)
        else:
            os.replace(each, f"{target}{os.sep}{each.name}")  # noqa: PTH105 (as above)
    drafts.rmdir()
    settle_folder(target)


def _settle_file_system(folder: Path) -> None:
    """Wait until a folder's files are on the disk, with one call if its file system allows that."""
    handle = os.open(folder, os.O_RDONLY)
    try:
        if _file_system_of(handle) not in SYNCED_AS_A_WHOLE:
            settle_tree(folder)
        elif ctypes.CDLL(None, use_errno=True).syncfs(handle):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(folder))
    finally:
        os.close(handle)


def _file_system_of(handle: int) -> str:
    """Return the type of an open file's file system; empty if it is unknown."""
    with suppress(OSError):
        facts = Path(f"/proc/self/fdinfo/{handle}").read_text("ascii").splitlines()
        for line in MOUNTS.read_text("utf-8", "replace").splitlines():
            if f"mnt_id:\t{line.partition(' ')[0]}" in facts:
                return line.partition(" - ")[2].partition(" ")[0]
    return ""
