"""Common parts of the verbs for auditors: trust policies, progress, and results."""

import logging
import sys
from pathlib import Path
from typing import Any

import structlog

from ledger_core import CheckFailedError, Note, Policy
from tangleway.basics.terminal_lines import say, say_json
from tangleway.node.cosigning import read_changes, read_policy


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
