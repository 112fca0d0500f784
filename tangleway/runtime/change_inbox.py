"""Passes a run's changes to one of its sellers, as files in the seller's private folder.

A file waits while its seller is offline. The seller deletes it once its journal has the change.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

import msgspec

from ledger_core import InputError
from tangleway.basics.private_files import write_private
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.seller_changes import SellerChange, save_change

INBOX_FOLDER = "changes"

POLL_INTERVAL_S = 0.1
"""How often a seller looks for new files. [real s]"""


def send_change(folder: Path, change: SellerChange, *, number: int) -> None:
    """Leave a change in a seller's folder. Changes are applied in the order of their numbers."""
    inbox = folder / INBOX_FOLDER
    inbox.mkdir(exist_ok=True)
    write_private(inbox / f"{number:09}.json", msgspec.json.encode(change))


async def save_waiting_changes(runtime: Runtime) -> None:
    """Put the changes into the journal of a seller that has not started to sell yet."""
    await _empty_inbox(runtime, partial(save_change, runtime.journal, runtime.settings))


async def follow_changes(runtime: Runtime) -> None:
    """Apply each new change to a running seller, until cancelled."""
    while True:
        await runtime.clock.sleep(POLL_INTERVAL_S)
        await _empty_inbox(runtime, runtime.seller_control.change)


async def _empty_inbox(runtime: Runtime, apply: Callable[[SellerChange], Awaitable[None]]) -> None:
    assert runtime.folder is not None, "the agents of a run have folders"
    for file in sorted((runtime.folder / INBOX_FOLDER).glob("[0-9]*.json")):
        try:
            await apply(msgspec.json.decode(file.read_bytes(), type=SellerChange))
        except (InputError, msgspec.DecodeError) as error:  # Its files were edited by hand.
            runtime.log.warning("a change was refused", alerts={"change": str(error)})
        file.unlink()
