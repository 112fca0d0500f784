"""Key files: written for the owner alone, read back, refused in one sentence without the secret."""

import stat
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.settings import KeyFileError, read_key, write_key

SEED = bytes(range(32))


def key_file(folder: Path, text: str, mode: int = 0o600) -> Path:
    """Return the path of a new file with the given text and mode."""
    path = folder / "car.key"
    path.write_text(text, encoding="ascii")
    path.chmod(mode)
    return path


def test_key_round_trips_through_a_file_with_mode_600(tmp_path: Path) -> None:
    path = tmp_path / "car.key"
    write_key(path, KeyPair.from_seed(SEED))
    assert read_key(path).public_key == KeyPair.from_seed(SEED).public_key
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert [file.name for file in tmp_path.iterdir()] == ["car.key"]


def test_existing_key_file_is_never_overwritten(tmp_path: Path) -> None:
    """Losing the key means losing the account."""
    path = tmp_path / "car.key"
    write_key(path, KeyPair.from_seed(SEED))
    with pytest.raises(KeyFileError, match="this key file exists"):
        write_key(path, KeyPair.generate())
    assert read_key(path).public_key == KeyPair.from_seed(SEED).public_key
    assert [file.name for file in tmp_path.iterdir()] == ["car.key"]


def test_writing_into_a_missing_folder_raises_key_file_error(tmp_path: Path) -> None:
    with pytest.raises(KeyFileError, match=r"cannot write .*: No such file or directory"):
        write_key(tmp_path / "nowhere" / "car.key", KeyPair.generate())


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o660])
def test_key_file_readable_by_others_is_refused_with_a_chmod_hint(
    tmp_path: Path, mode: int
) -> None:
    path = key_file(tmp_path, SEED.hex(), mode)
    with pytest.raises(KeyFileError, match=f"chmod 600 {path}$"):
        read_key(path)


@pytest.mark.parametrize(
    "text",
    ["", SEED.hex()[:-1], SEED.hex() + "00", "x" * 64, SEED.hex() + " " * 100],
    ids=["empty", "short", "long", "not hexadecimal", "too large"],
)
def test_damaged_key_file_is_refused_without_showing_its_content(tmp_path: Path, text: str) -> None:
    path = key_file(tmp_path, text)
    with pytest.raises(KeyFileError) as caught:
        read_key(path)
    assert (
        ": a key file must contain exactly 64 hexadecimal digits: restore it from a copy, or"
        " create a new one" in str(caught.value)
    )
    assert SEED.hex()[:16] not in str(caught.value)
    assert caught.value.__context__ is None or SEED.hex()[:16] not in repr(caught.value.__context__)


def test_missing_or_unreadable_key_file_raises_key_file_error(tmp_path: Path) -> None:
    with pytest.raises(
        KeyFileError,
        match=r"car.key: this key file does not exist: name another one, or create it with"
        r" tangleway key new ",
    ):
        read_key(tmp_path / "car.key")
    with pytest.raises(KeyFileError, match=r"cannot read .*: Is a directory"):
        read_key(tmp_path)
