"""The file with an operator's key at Stripe."""

import re
from contextlib import suppress
from pathlib import Path

from tangleway.basics.user_files import read_file
from tangleway.settings import KeyFileError, text_of

KEY_SIZE_MAX = 1024
"""Maximum size of a key file; Stripe's keys have up to 255 characters. [bytes]"""


def is_test_key(key: str) -> bool:
    return key.startswith(("rk_test_", "sk_test_"))


def has_test_key(file: Path) -> bool:
    with suppress(KeyFileError):  # The kiosk reports that when it starts.
        return is_test_key(read_stripe_key(file))
    return False


def read_stripe_key(file: Path) -> str:
    """Return the key in a file.

    Raises:
        KeyFileError: The file cannot be read, other users can read it, or it has no such key.
    """
    try:
        is_private = not file.stat().st_mode & 0o077
        key = text_of(read_file(file, KEY_SIZE_MAX)).strip()
    except UnicodeError as error:
        raise KeyFileError(f"{file}: {error}") from None
    except OSError as error:
        raise KeyFileError(
            f"cannot read {file} ({error.strerror}): correct the setting stripe_key_file"
        ) from error

    if not is_private:
        raise KeyFileError(f"{file}: other users can read this key file: run chmod 600 {file}")
    if not re.fullmatch(r"[rs]k_\w+", key, re.ASCII):
        raise KeyFileError(
            f"{file} contains no secret key of Stripe: save only the key, which starts with rk_"
            " or sk_"
        )
    return key
