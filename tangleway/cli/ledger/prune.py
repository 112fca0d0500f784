"""The verb `ledger prune`: deletes old parts of a stored ledger."""

import asyncio
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

import typer
from typer import Option

from ledger_core import InputError, Policy
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Directory, Json, PolicyFile
from tangleway.cli.terminal.check_output import log_to_stderr, read_trusted_policy
from tangleway.cli.terminal.elapsed_notice import elapsed_notice
from tangleway.node import PruneSettings
from tangleway.node.audit import find_ledger
from tangleway.node.cosigning import known_policy
from tangleway.node.process import now_us
from tangleway.node.snapshots import prune_stored
from tangleway.operations.machines.machine import is_machine

BYTES = {"": 1, "b": 1, "kb": 10**3, "mb": 10**6, "gb": 10**9, "tb": 10**12}
"""Units of sizes. [bytes]"""

SECONDS = {"s": 1.0, "min": 60.0, "h": 3_600.0, "d": 86_400.0, "w": 604_800.0}
"""Units of ages. [s]"""

_NUMBER = re.compile(r"(\d+(?:\.\d+)?) ?([a-z]*)")

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger prune data --budget 200MB --age 7d")
def prune(
    directory: Directory,
    *,
    budget: Annotated[
        str | None, Option(metavar="SIZE", help="Maximum size of all data, such as 200MB.")
    ] = None,
    age: Annotated[
        str | None, Option(metavar="TIME", help="Maximum age of transactions, such as 7d.")
    ] = None,
    policy: PolicyFile = None,
    json: Json = False,
) -> None:
    """Delete old payloads and transactions.

    Only deletes transactions that are older than the latest snapshot signed by a quorum. Keeps
    balances, open holds and the tree. Without a budget and an age, it deletes as much as possible,
    and all payloads. Stop the node or validator first: while it runs, it prunes by its own
    settings.
    """
    log_to_stderr()
    data = find_ledger(directory)
    if is_machine(data.absolute().parent):
        raise InputError(
            "a town on several machines cannot prune, because each node needs all transactions:"
            " give the machines larger disks"
        )
    limits = PruneSettings(
        budget_bytes=None
        if budget is None
        else int(_parse_quantity(budget, BYTES, "a size like 200MB")),
        age_s=None if age is None else _parse_quantity(age, SECONDS, "a time like 7d or 12h"),
    )

    trust = read_trusted_policy(policy) or _stored_policy(data)
    with elapsed_notice("pruning"):
        done = asyncio.run(prune_stored(data, limits, policy=trust, clock=now_us))

    if json:
        names = ("first", "payloads_from", "limit", "bytes_before", "bytes_after")
        say_json({name: getattr(done, name) for name in names})
        return
    say(f"kept: transactions from position {done.first} on, payloads from {done.payloads_from}")
    say(f"{done.bytes_before} bytes before, {done.bytes_after} now")
    if not done.limit:
        deleted = "only payloads were" if done.payloads_from else "nothing was"
        say(f"{deleted} deleted: no snapshot is signed by a quorum yet")
    elif budget is not None and limits.budget_bytes and done.bytes_after > limits.budget_bytes:
        say(
            "nothing more can be deleted: the latest snapshot signed by a quorum is at position"
            f" {done.limit}"
        )


def _stored_policy(data: Path) -> Policy:
    found = known_policy(data)
    if found is None:
        raise InputError(f"there is no policy beside {data}: name one with --policy")
    policy, _file = found
    return policy


def _parse_quantity(text: str, units: Mapping[str, float], example: str) -> float:
    """Read a number with a unit."""
    found = _NUMBER.fullmatch(text.strip().lower())
    if found is None or found[2] not in units:
        raise InputError(f"{text!r} is not valid: write {example}")
    return float(found[1]) * units[found[2]]
