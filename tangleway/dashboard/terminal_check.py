"""Checks whether the dashboard can run in this terminal, before Textual is loaded."""

import os
import sys


def terminal_trouble() -> str:
    """Return why the dashboard cannot run here, in a sentence; empty if it can."""
    if not all(
        stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr)
    ):
        return (
            "The dashboard needs a terminal: without one, use `tangleway watch --jsonl` or"
            " `tangleway status --json`."
        )
    without_name = "console" if sys.platform == "win32" else "dumb"  # Windows does not set TERM.
    if os.environ.get("TERM", without_name) == "dumb":
        return "This terminal only shows lines (TERM=dumb): use `tangleway watch --plain`."
    return ""


def check_terminal(*, instead: str = "") -> None:
    """Check that there is a suitable terminal.

    Args:
        instead: The remedy for the error, if the usual commands are none.

    Raises:
        TerminalError: There is no terminal, or it cannot move its cursor.
    """
    trouble = terminal_trouble()
    if trouble:
        from tangleway.dashboard.errors import TerminalError

        raise TerminalError(f"{trouble.partition(':')[0]}: {instead}." if instead else trouble)
