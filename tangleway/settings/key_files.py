"""Key files: the 32-byte secret of an identity and its account, as 64 hexadecimal digits.

Everybody who reads such a file controls the account. So only its owner can read it (mode 0600),
files with other permissions are refused, and no error shows the content.
"""

import os
from pathlib import Path

from ledger_core import KeyPair
from tangleway.basics.commands import command_line
from tangleway.basics.denied_files import why_unreadable
from tangleway.basics.platforms import GROUP_AND_OTHERS, is_open_to
from tangleway.basics.private_files import write_new_private
from tangleway.basics.user_files import FileTooLargeError, read_opened
from tangleway.settings.errors import KeyFileError

SEED_SIZE = 32
"""Size of an Ed25519 seed. [bytes]"""

KEY_FILE_SIZE_MAX = 128
"""Largest key file: 64 digits, a line end and some spaces. A longer file is something else.
[bytes]"""


def read_key(path: str | Path, *, needed_by: Path | None = None) -> KeyPair:
    """Return the key pair in a key file.

    Args:
        path: The file.
        needed_by: The journal or ledger that belongs to this key. If it exists and the key does
            not, the error advises a restore instead of a new key.

    Raises:
        KeyFileError: The file is missing or unreadable, other users can read it, or it does not
            contain 64 hexadecimal digits.
    """
    if needed_by is not None and needed_by.exists() and not Path(path).exists():
        raise KeyFileError(
            f"{path}: this key file does not exist: bring it back from your backup (tangleway"
            f" restore BACKUP), because {needed_by} has data; if the key is lost or was never made,"
            " see the manual on backups"
        )
    return KeyPair.from_seed(_parse_seed(_read_private(Path(path)), path))


def write_key(path: str | Path, key_pair: KeyPair) -> None:
    """Write a key pair to a new file that only its owner can read.

    The file is either complete or does not exist.

    Raises:
        KeyFileError: The file exists already, or cannot be written. An existing file is never
            overwritten, because the money of a lost key is lost too.
    """
    try:
        write_new_private(Path(path), f"{key_pair.seed.hex()}\n".encode())
    except FileExistsError as error:
        raise KeyFileError(
            f"{path}: this key file exists: move it away before you create a new key"
        ) from error
    except OSError as error:
        raise KeyFileError(f"{path}: cannot write the key file: {error.strerror}") from error


def _read_private(path: Path) -> bytes:
    """Return the content of a key file, after checking that no other user can read it."""
    try:
        with path.open("rb") as file:
            if is_open_to(GROUP_AND_OTHERS, os.fstat(file.fileno())):
                raise KeyFileError(
                    f"{path}: other users can read this key file: run chmod 600 {path}"
                )
            return read_opened(file, KEY_FILE_SIZE_MAX)
    except FileTooLargeError as error:
        raise KeyFileError(f"{_not_a_key(path)} ({error.strerror})") from error
    except FileNotFoundError as error:
        raise KeyFileError(
            f"{path}: this key file does not exist: name another one, or create it with"
            f" {command_line('key', 'new', path)}"
        ) from error
    except OSError as error:
        raise KeyFileError(f"{path}: cannot read the key file: {why_unreadable(error)}") from error


def _not_a_key(path: str | Path) -> str:
    return (
        f"{path}: a key file must contain exactly {2 * SEED_SIZE} hexadecimal digits: restore it"
        " from a copy, or create a new one"
    )


def _parse_seed(text: bytes, path: str | Path) -> bytes:
    """Return the seed in a key file's text."""
    invalid = KeyFileError(_not_a_key(path))
    digits = text.strip()
    if len(digits) != 2 * SEED_SIZE:
        raise invalid
    try:
        return bytes.fromhex(digits.decode("ascii"))
    except ValueError:
        raise invalid from None
