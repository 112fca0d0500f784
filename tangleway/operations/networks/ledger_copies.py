"""Continues a town's ledger from copies that may be longer, such as those of its validators."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from ledger_core import InputError, RefusedError
from tangleway.basics.terminal_lines import remark
from tangleway.node import read_policy
from tangleway.node.audit import audit
from tangleway.node.cosigning import read_changes
from tangleway.node.exports import back_up
from tangleway.node.store import has_ledger
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.folders.network_folder import POLICY


def valid_copies(copies: Sequence[Path], *, trusted: Path) -> dict[Path, int]:
    """Verify some data directories, and return the sizes of the valid ones, the shortest first.

    Args:
        trusted: The folder with the policy and its changes.
    """
    policy = read_policy(trusted / POLICY)
    changes = read_changes(trusted)
    sizes = dict[Path, int]()
    for copy in copies:
        result = audit(copy, policy=policy, changes=changes, progress=AuditProgress("judged"))
        if result.ok:
            sizes[copy] = result.size
        else:
            remark(f"tangleway: WARNING: {copy} is left out: {result.reason}")
    return dict(sorted(sizes.items(), key=lambda each: each[1]))


def extend_ledger(ledger: Path, copies: Sequence[Path]) -> None:
    """Extend a data directory by each copy in turn: a longer one may have pruned its beginning.

    Raises:
        RefusedError: A copy has other transactions than the ledger so far.
    """
    first = ledger if has_ledger(ledger) else None
    for before, copy in zip([first, *copies], copies, strict=False):
        try:
            asyncio.run(back_up(copy, ledger, progress=AuditProgress("copied")))
        except InputError as error:
            if before is None:
                raise
            raise RefusedError(
                f"{copy} does not continue the ledger in {before}: leave one of them out"
            ) from error
