"""Waits until a run's last checkpoint has all signatures, and false checkpoints were detected."""

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress

from ledger_core import Note, NoteFormatError, UnavailableError
from tangleway.basics.python_versions import time_limit
from tangleway.node import Finality, LedgerClient
from tangleway.node.cosigning import HEARTBEAT_EVERY_S

PATIENCE_S = 15.0
"""How long the validators may take to sign the last checkpoint: one that was killed needs a second
or two to restart, and must read what it has missed. [s]"""

POLL_INTERVAL_S = 0.1
"""How often to check what the validators have signed: as often as checkpoints are created. [s]"""


LIE_DETECTED_S = 5 * HEARTBEAT_EVERY_S
"""How long it may take until a lie is detected. The validator lies about the next checkpoint, so
this includes the wait for it. A few messages may be lost, but each heartbeat repeats the
checkpoint. [s]"""


async def wait_for_lies(unheard: Callable[[], Collection[str]]) -> None:
    """Wait until every lying validator has been detected, even one that started late.

    Args:
        unheard: Returns the lying validators that were not detected yet.
    """
    for _ in range(round(LIE_DETECTED_S / POLL_INTERVAL_S)):
        if not unheard():
            return
        await asyncio.sleep(POLL_INTERVAL_S)


async def wait_for_last_checkpoint(client: LedgerClient, names: frozenset[str]) -> Finality | None:
    """Wait until the given validators have signed the whole ledger. Return its finality.

    Args:
        client: Client of the node; no more records may be submitted.
        names: The validators that must sign.

    Returns:
        The node's latest answer, even if signatures are missing after the time limit; None if the
        node never answered.
    """
    answer: Finality | None = None
    with suppress(TimeoutError):
        async with time_limit(PATIENCE_S):
            while answer is None or not _is_signed(answer, names):
                await asyncio.sleep(POLL_INTERVAL_S)
                with suppress(UnavailableError):
                    answer = await client.checkpoint()
    return answer


def _is_signed(answer: Finality, names: frozenset[str]) -> bool:
    """Return whether the whole ledger is final, and signed by all named validators."""
    if answer.final_size < answer.size:
        return False
    try:
        signatures = Note.parse(answer.final_note).signatures
    except NoteFormatError:
        return False
    return names <= {signature.name for signature in signatures}
