"""Adds the owner and the remedy to an error that a lack of rights has caused."""

import os
import re
from collections.abc import Iterator, Sequence

from tangleway.basics.denied_files import denial_advice

PATH = re.compile(r"[^\s'\"(),;:]*/[^\s'\"(),;:]*[^\s'\"(),;:.]")
"""Matches a path in a sentence. SQLite and a command's other processes report only texts."""

SIGNS = re.compile("Permission denied|unable to open database|readonly database")
"""Matches the errors of Linux and SQLite about missing permissions."""


def with_owner_and_remedy(sentence: str, error: BaseException, arguments: Sequence[str]) -> str:
    """Return an error's sentence; if a file was denied, followed by its owner and the remedy."""
    for path in _suspects(sentence, error, arguments):
        if advice := denial_advice(path):
            return sentence if advice in sentence else f"{sentence}; {advice}"
    return sentence


def _suspects(sentence: str, error: BaseException, arguments: Sequence[str]) -> Iterator[str]:
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, PermissionError) and isinstance(cause.filename, str | os.PathLike):
            yield os.fspath(cause.filename)
        cause = cause.__cause__
    if SIGNS.search(sentence):
        for path in PATH.findall(sentence):
            files = (path, f"{path}-wal", f"{path}-shm")
            yield from filter(os.path.lexists, files)
    # A folder that cannot be entered looks like one that does not exist, or has no site.
    yield from filter(_is_closed, arguments)


def _is_closed(word: str) -> bool:
    try:
        os.stat(os.path.join(word, "."))  # noqa: PTH116, PTH118 (`Path` would drop the dot)
    except (OSError, ValueError) as error:
        return "/" in word and isinstance(error, PermissionError)
    return False
