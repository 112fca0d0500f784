"""Reads several lines from a terminal without showing them.

`getpass` discards what is waiting each time, so it would lose all but the first of pasted lines.
"""

import os
import select
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

PASTE_S = 0.05
"""How long the next line of a pasted text may take. [real s]"""

LINE_SIZE_MAX = 4096
"""A terminal's longest line. [bytes]"""


@contextmanager
def hidden_lines(otherwise: Callable[[str], str]) -> Iterator[Callable[[str], str]]:
    """Yield a function that shows a prompt, and returns a typed line or all pasted ones.

    Args:
        otherwise: The function for Windows, and for an input that is no real terminal.
    """
    if sys.platform == "win32" or not _is_terminal():
        yield otherwise
        return

    import termios

    terminal = sys.stdin.fileno()
    shown = termios.tcgetattr(terminal)
    hidden = [*shown[:3], shown[3] & ~termios.ECHO, *shown[4:]]
    termios.tcsetattr(terminal, termios.TCSADRAIN, hidden)
    try:
        yield _read_lines
    finally:
        termios.tcsetattr(terminal, termios.TCSAFLUSH, shown)  # No secret is left for the shell.


def _is_terminal() -> bool:
    try:
        return os.isatty(sys.stdin.fileno())
    except OSError:
        return False


def _read_lines(prompt: str) -> str:
    terminal = sys.stdin.fileno()
    print(prompt, end="", file=sys.stderr, flush=True)  # noqa: T201 (the terminal's)
    typed = b""
    while (line := os.read(terminal, LINE_SIZE_MAX)) and len(typed := typed + line) < LINE_SIZE_MAX:
        if not select.select([terminal], [], [], PASTE_S)[0]:
            break
    print(file=sys.stderr)  # noqa: T201
    return typed.decode(errors="replace").strip()
