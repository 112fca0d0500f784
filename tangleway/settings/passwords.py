"""Reads passwords from files, and hides secrets in settings and addresses."""

import re
from pathlib import Path
from urllib.parse import unquote

from tangleway.basics.private_files import narrow
from tangleway.basics.user_files import read_file
from tangleway.settings.errors import SettingsError
from tangleway.settings.texts import text_of

HIDDEN = "***"
"""Replacement for a secret."""

PASSWORD_SIZE_MAX = 4_096
"""Maximum size of a password file. Access tokens have about a thousand characters. [bytes]"""

_SECRET = re.compile(
    r"passw|passphrase|pwd|secret|token|credential|api_?key|(^|_)pin$", re.IGNORECASE
)
"""Matches names of values that may be secret."""

_FILE = re.compile(r"_?file$", re.IGNORECASE)
"""Matches names of settings with the path of a file. The path itself is not secret."""

_PARAMETER = re.compile(r"([?&;#])([^=&;#?]+)=([^&;#]*)")
"""Matches a parameter in an address."""


def is_secret(name: str) -> bool:
    """Return whether a key's value is secret.

    Args:
        name: A key of the settings, or a parameter in an address.
    """
    return _SECRET.search(name) is not None and _FILE.search(name) is None


def without_secrets(text: str) -> str:
    """Return an address without its secrets; any other text is unchanged.

    A password without escapes may contain any separator of an address. So everything before the
    last `@` is hidden, which may be too much but never too little.

    >>> without_secrets("mqtt://joe:p@ss/word?@hub:1883")
    'mqtt://***@hub:1883'

    Args:
        text: Any value from any settings.
    """
    scheme, mark, rest = text.partition("://")
    if not mark:
        return text
    rest = _PARAMETER.sub(_without_secret, rest)
    _, at, place = rest.rpartition("@")
    return f"{scheme}://{HIDDEN}@{place}" if at else f"{scheme}://{rest}"


def read_password(path: str | Path) -> str:
    """Remove other users' access to a password file, then return the password in it.

    Args:
        path: The file. Access can be removed only if this user owns the file.

    Returns:
        The password; empty if the file is empty.

    Raises:
        SettingsError: The file is missing, unreadable, or not a password file.
    """
    file = Path(path).expanduser()
    try:
        narrow(file)
        return text_of(read_file(file, PASSWORD_SIZE_MAX)).strip()
    except OSError as error:
        raise SettingsError(
            f"{path}: cannot read the password ({error.strerror}): name the file that has it"
        ) from error
    except UnicodeError:
        raise SettingsError(
            f"{path}: there is no password in this file: write it there, and nothing else, as UTF-8"
            " text"
        ) from None


def _without_secret(found: re.Match[str]) -> str:
    """Return a parameter of an address with its secret hidden."""
    mark, name, _ = found.groups()
    return f"{mark}{name}={HIDDEN}" if is_secret(unquote(name)) else found[0]
