"""Common parts of the verbs for auditors: trust policies, progress, and results."""

import logging
import sys
import time
from pathlib import Path
from typing import Any

import structlog

from ledger_core import CheckFailedError, Note, Policy
from tangleway.cli.terminal.lines import remark, say, say_json
from tangleway.node.cosigning import read_changes, read_policy

PROGRESS_EVERY_S = 1.0
"""Interval between progress lines. [s]"""


class AuditProgress:
    """Prints how many records are done, once a second, on standard error.

    Args:
        what: What was done to the records, such as `judged`.
        of: The noun for the records in these lines.
    """

    def __init__(self, what: str, *, of: str = "transactions") -> None:
        self._what = f"{of} {what}"
        self._next_s = time.monotonic() + PROGRESS_EVERY_S

    def __call__(self, done: int, total: int | None) -> None:
        """Print the progress, unless a line was printed less than a second ago.

        Args:
            done: Number of records that were checked.
            total: Number of all records, or None if unknown.
        """
        now_s = time.monotonic()
        if now_s >= self._next_s:
            self._next_s = now_s + PROGRESS_EVERY_S
            of = "" if total is None else f" of {total}"
            remark(f"{done}{of} {self._what}")


def log_to_stderr() -> None:
    """Log only warnings and errors, to standard error: standard output may receive a document."""
    structlog.configure(
        wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING),
        # Created for each message, so that it uses the present standard error.
        logger_factory=lambda *_: structlog.PrintLogger(sys.stderr),
    )


def say_facts(facts: dict[str, Any], *, as_json: bool) -> None:
    """Print facts: one line for each fact or list item, or one JSON object."""
    if as_json:
        say_json(facts)
        return
    for name, value in facts.items():
        for text in value if isinstance(value, list) else [value]:
            say(f"{name:<12} {text}")


def report_check(found: dict[str, Any], *, as_json: bool) -> int:
    """Print the result of a check, and return the exit code.

    Args:
        found: The result, with the keys `ok`, `reason` and `position`. For `verify`, it also
            contains what was checked and what was not checked.
        as_json: Whether to print one JSON object.
    """
    if as_json:
        say_json(found)
    else:
        verdict = "valid" if found["ok"] else "unknown" if found.get("unknown") else "invalid"
        say(f"{verdict}: {found['reason']}")
        for name, label in (("checked", "checked"), ("unchecked", "not checked")):
            for text in found.get(name, ()):
                say(f"  {label}: {text}")
    return 0 if found["ok"] else CheckFailedError.exit_code


def read_trusted_policy(path: Path | None) -> Policy | None:
    """Read a policy file; return None if no file was named."""
    return None if path is None else read_policy(path)


def read_known_changes(policy: Path | None) -> tuple[Note, ...]:
    """Read the signed policy changes in the folder of a policy file.

    The result is empty if no file was named.
    """
    return () if policy is None else read_changes(policy.parent)
