"""Writes the result of a scenario to a file, or to standard output for `--json -`.

Standard output then has only that document, and text for people goes to standard error.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from pathlib import Path

import msgspec

import scenarios
from tangleway.basics.terminal_lines import say_encoded

PRINTED = Path("-")
"""The path that stands for standard output, as in other commands."""


def check_result(path: Path) -> None:
    """Check that a result can be written, before the run starts.

    Raises:
        ResultFileError: The result cannot be written.
    """
    if path != PRINTED:
        scenarios.check_result_file(path)


def output_result(path: Path, result: "scenarios.RunResult | dict[str, object]") -> None:
    """Write a result to its file, or print it.

    Raises:
        ResultFileError: The file system refuses it.
    """
    if path != PRINTED:
        scenarios.write_result(path, result)
        return
    say_encoded(msgspec.json.format(msgspec.json.encode(result), indent=2))


@contextmanager
def messages_to_stderr(path: Path | None) -> Iterator[None]:
    """Keep standard output free for the result: print messages to standard error.

    This applies during a `with` block, and only if the result goes to standard output.

    Args:
        path: The file for the result.
    """
    if path != PRINTED:
        yield
        return
    with redirect_stdout(sys.stderr):
        yield
