"""Keeps a command's signed payment until its result has been shown, so that a repetition is safe.

A file has the 256 bytes of one transaction, and is named after the `PaymentOrder`.
"""

import os
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from ledger_core import RECORD_SIZE, DamagedError, Records, id_of_record, parse_records
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.basics.terminal_lines import remark
from tangleway.basics.whole_files import write_whole
from tangleway.dashboard import state_folder

FOLDER = "unreported"
"""The folder in the user's state folder."""

SUFFIX = ".payment"

LOCK_INTERVAL_S = 0.05
"""How often a command looks whether another one of its payer has ended. [s]"""


class PaymentOrder(NamedTuple):
    """What a user has asked for. Commands with equal orders are repetitions of each other."""

    network: str
    payer: bytes
    payee: bytes
    """Empty for a cash-out, which goes to whichever key the treasury has."""
    amount: int | None
    """As it was typed; None for all. [base units]"""

    @property
    def file(self) -> Path:
        text = f"{self.network} {self.payer.hex()} {self.payee.hex()} {self.amount}"
        return _folder() / f"{sha256(text.encode()).hexdigest()}{SUFFIX}"

    def saved(self) -> Records | None:
        """Return the transaction of an earlier command whose result was not shown.

        Raises:
            DamagedError: Its file has no transaction.
        """
        try:
            content = self.file.read_bytes()
        except OSError:
            return None
        if len(content) != RECORD_SIZE:
            raise DamagedError(
                f"{self.file} is damaged, so this command may have paid before: look at the"
                " account's history, and delete that file"
            )
        (record,) = parse_records(content)
        return record  # type: ignore[no-any-return]  # NumPy does not type its elements.

    def save(self, record: Records) -> None:
        """Save a transaction before it is sent. Without a writable folder, it is only sent."""
        try:
            write_whole(self.file, record.tobytes())
        except OSError as error:
            remark(
                f"tangleway: cannot write to {_folder()} ({error.strerror}), so a repetition of"
                " this command would pay again: set XDG_STATE_HOME to another folder"
            )

    def forget(self) -> None:
        with suppress(OSError):  # It was never saved.
            self.file.unlink()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Wait for the payer's commands that still run: this one is no repetition of those."""
        # Lock files are never deleted, so an account has only one for all its orders.
        path = _folder() / f"{self.payer.hex()}.lock"
        lock = None
        with suppress(OSError):  # `save` reports the folder.
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            while lock is None:
                try:
                    lock = ProcessLock(path)
                except LockHeldError:
                    time.sleep(LOCK_INTERVAL_S)
        with closing(lock) if lock else nullcontext():
            yield


def forget_reported(transaction: bytes) -> None:
    """Let a command pay again, because its user has looked up the result of its payment."""
    for file in _folder().glob(f"*{SUFFIX}"):
        with suppress(OSError):
            content = file.read_bytes()
            if len(content) == RECORD_SIZE and id_of_record(content) == transaction:
                file.unlink()


def _folder() -> Path:
    return state_folder(os.environ) / FOLDER
