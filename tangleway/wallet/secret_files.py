"""Files with secrets: readable by their owner only, written atomically, never overwritten.

These are a wallet's keystore, its saved words, and password files. If other users can read a file,
it is refused, so that the owner notices the mistake.
"""

import os
from pathlib import Path

from tangleway.basics.platforms import GROUP_AND_OTHERS, is_open_to
from tangleway.basics.private_files import write_new_private
from tangleway.basics.user_files import read_opened
from tangleway.basics.whole_files import settle_folder
from tangleway.wallet.errors import (
    SecretFileError,
    SecretFileExistsError,
    SecretFileExposedError,
    SecretFileMissingError,
)

SECRET_FILE_SIZE_MAX = 4096
"""Maximum size of a secret file: several times the size of the largest valid one. [bytes]"""


def check_absent(path: Path) -> None:
    """Check that a file can be created, before the user is asked for words or a password.

    Raises:
        SecretFileExistsError: The file exists already.
        SecretFileError: The file's folder does not exist, or cannot be written.
    """
    if path.exists() or path.is_symlink():
        raise _exists_error(path)
    if not os.access(path.parent, os.W_OK | os.X_OK):
        raise SecretFileError(
            f"{path}: you cannot write to the folder {path.parent}: name another place."
        )


def write_secret(path: Path, content: bytes) -> None:
    """Write a new file and wait until it is on disk.

    Raises:
        SecretFileExistsError: The file exists already.
        SecretFileError: The file cannot be written.
    """
    try:
        write_new_private(path, content)
        settle_folder(path.parent)
    except FileExistsError as error:
        raise _exists_error(path) from error
    except OSError as error:
        raise SecretFileError(f"{path}: cannot be written: {error.strerror}.") from error


def read_secret(path: Path) -> bytes:
    """Return the content of a file, after checking that no other user can read it.

    Args:
        path: A file, or a pipe such as /dev/fd/3.

    Raises:
        SecretFileMissingError: The file does not exist.
        SecretFileExposedError: Other users can read or change it.
        SecretFileError: The file cannot be read, or is too large.
    """
    try:
        with path.open("rb") as file:
            if is_open_to(GROUP_AND_OTHERS, os.fstat(file.fileno())):
                raise SecretFileExposedError(
                    f"{path}: other users can read or change this file: run chmod 600 {path}"
                )
            return read_opened(file, SECRET_FILE_SIZE_MAX)
    except FileNotFoundError as error:
        raise SecretFileMissingError(
            f"{path}: this file does not exist: name another one."
        ) from error
    except OSError as error:
        raise SecretFileError(f"{path}: cannot be read: {error.strerror}.") from error


def _exists_error(path: Path) -> SecretFileExistsError:
    return SecretFileExistsError(
        f"{path}: this file exists and may be the only copy of a secret: name another one, or"
        " move it away."
    )
