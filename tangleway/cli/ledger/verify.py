"""The verbs `ledger verify` and `ledger info`: check or describe a stored ledger."""

from enum import StrEnum
from typing import Annotated

import typer
from typer import Option

from tangleway.cli.arguments.options import Directory, Json, PolicyFile
from tangleway.cli.terminal.check_output import (
    log_to_stderr,
    read_known_changes,
    read_trusted_policy,
    report_check,
    say_facts,
)
from tangleway.node import audit
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.folders.network_currency import adopt_currency, stored_ledger_currency


class Engine(StrEnum):
    """Engines that verify signatures."""

    AUTO = "auto"
    """The vector engine, if it works on this machine and is faster."""
    SODIUM = "sodium"
    """libsodium."""
    LANES = "lanes"
    """Our own vector engine, which verifies eight signatures at a time."""


verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger verify data --policy policy.toml --json")
def verify(
    directory: Directory,
    *,
    policy: PolicyFile = None,
    engine: Annotated[Engine, Option(help="Engine that verifies signatures.")] = Engine.AUTO,
    json: Json = False,
) -> int:
    """Check every transaction and every signed checkpoint again.

    The exit code is 0 if everything is valid. Otherwise, it is 6, and the first bad position is
    printed.
    """
    log_to_stderr()
    adopt_currency(stored_ledger_currency(directory))
    result = audit.audit(
        audit.find_ledger(directory),
        policy=read_trusted_policy(policy),
        changes=read_known_changes(policy),
        engine=engine.value,
        progress=AuditProgress("judged"),
    )
    found = {
        "ok": result.ok,
        "reason": result.reason,
        "position": result.position,
        "first": result.first,
        "records": result.size - result.first,
        "checked": [finding.text for finding in result.findings if finding.is_checked],
        "unchecked": [finding.text for finding in result.findings if not finding.is_checked],
    }
    return report_check(found, as_json=json)


@verbs.command(epilog="Example: tangleway ledger info data --json")
def info(directory: Directory, *, json: Json = False) -> None:
    """Show what a stored ledger contains, without checking it."""
    log_to_stderr()
    if not json:
        adopt_currency(stored_ledger_currency(directory))
    say_facts(audit.stored_facts(audit.find_ledger(directory)), as_json=json)
