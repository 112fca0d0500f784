"""Commands in messages, which must work as they are printed.

Code that names a command with values builds it with `command_line`. It leaves out the site's
folder, which a seller cannot know: only the process that prints a message knows where its user is.
So `with_site` adds the folder, to every line that a command prints. Where a command needs its
folder even if that is the current one, the message has a dot. A word in capitals is for the user to
fill in.
"""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_FOR_SITE = re.compile(
    r"(?<![\w./-])tangleway ("
    r"(?:site|gate|kiosk|sessions) (?!new\b|join\b|instead\b)[a-z]+(?:-[a-z]+)*"
    r"|doctor(?: charger| gate)?|status|dashboard|watch|receipt show"
    r")(?![\w-])"
)
"""The commands that take a site's folder as their first argument."""

_WITH_DOT = re.compile(r"(?<![\w./-])(tangleway (?:ledger [a-z-]+|doctor --site)) \.(?=[ `,]|$)")

_NEXT_WORD = re.compile(r" ('[^']*'|[^\s,;:`)]+)")

_WITHOUT_FOLDER = {
    "--help",
    "--config",
    "--site",
    "--data",
    "--run",
    "--ledger",
    "--mqtt",
    "--replay",
}

_SITE = ContextVar("site", default="")


def command_line(*words: object) -> str:
    """Return a command of Tangleway that can be pasted into a shell.

    >>> command_line("site", "stop", "bay 1")
    "tangleway site stop 'bay 1'"
    """
    return shlex.join(["tangleway", *map(str, words)])


@contextmanager
def naming_site(path: str) -> Iterator[None]:
    """Let `with_site` add a path during a block: the site as the user has typed it, if at all."""
    token = _SITE.set(path)
    try:
        yield
    finally:
        _SITE.reset(token)


def with_site(line: str) -> str:
    """Return a line in which each command for a site names the user's site, unless it has one."""
    if not (site := _SITE.get()) or "tangleway " not in line:
        return line
    folder = shlex.quote(site)
    own = re.compile(rf" {re.escape(folder)}(?=[.,;:`)]*(?:\s|$))")

    def complete(command: re.Match[str]) -> str:
        word = found[1] if (found := _NEXT_WORD.match(line, command.end())) else ""
        is_named = own.match(line, command.end())
        has_site = is_named or word in _WITHOUT_FOLDER or _is_path(word.strip("'"))
        return command[0] if has_site else f"{command[0]} {folder}"

    return _FOR_SITE.sub(complete, _WITH_DOT.sub(lambda it: f"{it[1]} {folder}", line))


def _is_path(word: str) -> bool:
    return "/" in word or word.endswith(".toml") or os.path.isdir(word)  # noqa: PTH112 (never raises)
