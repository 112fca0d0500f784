"""The balances of a stored ledger, computed from its records."""

from collections import Counter
from contextlib import closing
from itertools import takewhile
from pathlib import Path

from ledger_core import InputError
from tangleway.node.audit.inspection import Inspector
from tangleway.node.audit.snapshots import StoredSnapshots
from tangleway.node.audit.stored_ledger import open_log


def stored_balances(data: Path, *, before: int | None = None) -> Counter[bytes]:
    """Return the money of each account that has any; open holds count for their payers.

    Args:
        data: The data directory.
        before: A position. The batch with this record, and all later ones, are left out.

    Raises:
        InputError: The records before this position were pruned.
        DamagedError: The stored data cannot be read.
        DivergedError: A record breaks the ledger's rules.
    """
    with closing(open_log(data)) as log:
        end = log.size if before is None else before
        start = StoredSnapshots(data).start(log, [])
        earliest = 1 if start.snapshot is None else start.snapshot.size
        if end < earliest:
            raise InputError(f"{data} has no balances before position {earliest}: name a later one")

        inspector = Inspector(log, start=start)
        entries = takewhile(lambda entry: entry.first + entry.count <= end, log.entries())
        for _ in inspector.check(entries):
            pass
        state = inspector.state()

    balances = Counter({row["key"].tobytes(): int(row["balance"]) for row in state.accounts})
    for hold in state.open_holds():
        balances[hold.payer] += hold.amount
    return +balances
