"""Secret files: their owner's alone, whole or not at all, never overwritten."""

import os
import stat
from pathlib import Path

import pytest

from ledger_core import InputError
from tangleway.wallet import check_absent, read_secret, write_secret
from tangleway.wallet.errors import (
    SecretFileError,
    SecretFileExistsError,
    SecretFileExposedError,
    SecretFileMissingError,
)
from tangleway.wallet.secret_files import SECRET_FILE_SIZE_MAX


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """Return where a secret is to be kept."""
    return tmp_path / "secret"


def test_secret_round_trips_with_mode_600_regardless_of_the_umask(path: Path) -> None:
    before = os.umask(0)
    try:
        check_absent(path)
        write_secret(path, b"secret\n")
    finally:
        os.umask(before)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert read_secret(path) == b"secret\n"
    assert [entry.name for entry in path.parent.iterdir()] == ["secret"]


def test_existing_file_is_never_overwritten(path: Path) -> None:
    """This holds even if it appears after the check."""
    write_secret(path, b"old")
    with pytest.raises(SecretFileExistsError, match="may be the only copy"):
        check_absent(path)
    with pytest.raises(SecretFileExistsError, match="may be the only copy"):
        write_secret(path, b"new")
    assert path.read_bytes() == b"old"
    assert [entry.name for entry in path.parent.iterdir()] == ["secret"]


def test_dangling_symlink_is_not_written_through(path: Path) -> None:
    path.symlink_to(path.with_name("elsewhere"))
    with pytest.raises(SecretFileExistsError):
        check_absent(path)
    with pytest.raises(SecretFileExistsError):
        write_secret(path, b"new")
    assert not path.exists()


def test_failed_write_leaves_neither_file_nor_temporary_file(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def refuse(descriptor: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", refuse)
    with pytest.raises(SecretFileError, match="cannot be written: No space left"):
        write_secret(path, b"secret")
    assert list(path.parent.iterdir()) == []


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o620, 0o602, 0o660])
def test_file_accessible_to_others_is_refused_with_a_chmod_hint(path: Path, mode: int) -> None:
    write_secret(path, b"secret")
    path.chmod(mode)
    with pytest.raises(SecretFileExposedError, match=f"chmod 600 {path}") as caught:
        read_secret(path)
    assert "secret\n" not in str(caught.value)


def test_missing_file_raises_secret_file_missing_error(path: Path) -> None:
    with pytest.raises(SecretFileMissingError, match="this file does not exist") as caught:
        read_secret(path)
    assert isinstance(caught.value, InputError)


def test_reading_a_folder_or_writing_into_a_missing_one_raises_an_error(path: Path) -> None:
    with pytest.raises(SecretFileError, match="cannot be read: Is a directory"):
        read_secret(path.parent)
    with pytest.raises(SecretFileError, match="you cannot write to the folder"):
        check_absent(path / "inside")
    with pytest.raises(SecretFileError, match="cannot be written: No such file"):
        write_secret(path / "inside", b"secret")


def test_file_is_read_up_to_the_size_limit_and_refused_above_it(path: Path) -> None:
    write_secret(path, bytes(SECRET_FILE_SIZE_MAX))
    assert len(read_secret(path)) == SECRET_FILE_SIZE_MAX
    write_secret(path.with_name("large"), bytes(SECRET_FILE_SIZE_MAX + 1))
    with pytest.raises(SecretFileError, match="larger than the limit of 4,096 bytes"):
        read_secret(path.with_name("large"))


def test_secret_can_be_read_from_a_pipe() -> None:
    """No other user can open a script's file descriptor."""
    receiving, sending = os.pipe()
    try:
        os.write(sending, b"secret\n")
        os.close(sending)
        assert read_secret(Path(f"/dev/fd/{receiving}")) == b"secret\n"
    finally:
        os.close(receiving)
