"""Files that appear whole or not at all."""

import errno
import os
from pathlib import Path

import pytest

from tangleway.node.errors import ExportError
from tangleway.node.store.whole_files import make_folder, whole_file, write_whole


def test_new_content_replaces_the_file_only_when_the_with_block_ends(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(b"old")
    with whole_file(path) as file:
        file.write(b"new")
        assert path.read_bytes() == b"old"
    assert path.read_bytes() == b"new"
    assert [one.name for one in tmp_path.iterdir()] == ["file"]


def test_failed_write_leaves_no_file_behind(tmp_path: Path) -> None:
    path = tmp_path / "file"
    with pytest.raises(ValueError, match="closed"), whole_file(path) as file:
        file.close()
    assert list(tmp_path.iterdir()) == []


def test_temporary_file_is_synced_before_its_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    done: list[str] = []

    def noted(handle: int) -> None:
        done.append(str(Path(f"/proc/self/fd/{handle}").readlink()))

    monkeypatch.setattr(os, "fsync", noted)
    write_whole(tmp_path / "a" / "file", b"x")
    assert done[0] == str(tmp_path)
    assert done[1].endswith(".part")
    assert done[2] == str(tmp_path / "a")


def test_full_disk_raises_export_error_and_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def full(_handle: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(ExportError, match="No space left on device"), whole_file(tmp_path / "f"):
        pass
    assert list(tmp_path.iterdir()) == []


def test_make_folder_creates_parents_and_fails_if_a_file_is_in_the_path(tmp_path: Path) -> None:
    make_folder(tmp_path / "a" / "b")
    make_folder(tmp_path / "a" / "b")
    assert (tmp_path / "a" / "b").is_dir()
    (tmp_path / "file").touch()
    with pytest.raises(ExportError, match="cannot be created"):
        make_folder(tmp_path / "file" / "c")
