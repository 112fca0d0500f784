"""Lets a command change the shared files of a town from any of its machines."""

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

from ledger_core import InputError, UnavailableError
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.node.store import (
    FAILURES,
    PostgresDatabase,
    StoreAddress,
    first_line,
    open_beside_node,
    seize_lock,
)
from tangleway.operations.machines.machine import is_machine, store_of
from tangleway.operations.machines.presence import read_reports
from tangleway.operations.machines.shared_files import LOCK, exchange_files, revision_of

PATIENCE_S = 30.0
"""How long to wait for the folder, and for all machines to stop their outdated nodes. [s]"""

POLL_INTERVAL_S = 0.2


@contextmanager
def changing_town(folder: Path, *, pauses_ledger: bool = False) -> Iterator[None]:
    """Update a machine's files before a block, and share its changes afterwards.

    For any other folder, this does nothing.

    Args:
        pauses_ledger: Whether no node may serve until it has the changes.

    Raises:
        UnavailableError: The database cannot be used; the message says whether anything changed.
    """
    if not is_machine(folder):
        yield
        return
    address = store_of(folder)
    with ExitStack() as stack:
        with closing(_lock_folder(folder)):
            try:
                database = stack.enter_context(closing(open_beside_node(address)))
                exchange_files(folder, database, schema=address.schema)
                if pauses_ledger:
                    seize_lock(database.session, address.schema)
            except (UnavailableError, *FAILURES) as error:
                raise UnavailableError(
                    "the town's database does not answer, so nothing was changed: start ledger run"
                    " on the machines, and repeat this"
                ) from error
            yield
            try:
                exchange_files(folder, database, schema=address.schema)
            except FAILURES as error:
                raise UnavailableError(
                    f"only this machine has the change yet ({first_line(error)}): keep its ledger"
                    " run running, which passes it on when the database is back"
                ) from error
        if pauses_ledger:
            with suppress(*FAILURES):
                _wait_for_nodes(database, address, revision_of(folder))


def _lock_folder(folder: Path) -> ProcessLock:
    end_s = time.monotonic() + PATIENCE_S
    while True:
        try:
            return ProcessLock(folder / LOCK)
        except LockHeldError as error:
            if time.monotonic() > end_s:
                raise UnavailableError(
                    f"process {error.process_id} is changing {folder}: repeat this later"
                ) from error
        except OSError as error:
            raise InputError(
                f"cannot write {folder} ({error.strerror}): run this as its owner"
            ) from error
        time.sleep(POLL_INTERVAL_S)


def _wait_for_nodes(database: PostgresDatabase, address: StoreAddress, revision: str) -> None:
    """Wait until no machine reports a node with other files."""
    end_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < end_s:
        if all(
            each.revision in {"", revision} for each in read_reports(database, address).values()
        ):
            return
        time.sleep(POLL_INTERVAL_S)
