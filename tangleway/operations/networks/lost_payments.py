"""Lets a member of a town go on with a restored ledger that has lost some of its final payments.

A member refuses a ledger without the payment of its latest receipt, because the node could let that
money be spent again. Only the member's owner can accept that.
"""

from pathlib import Path

from ledger_core import InputError, Receipt, id_of_record, log_key
from tangleway.node import LedgerClient
from tangleway.node.client import PrunedError
from tangleway.operations.folders.program_files import ItemKind, OwnedProgram, program_of, search
from tangleway.runtime import ReceiptFolder, SystemClock


def receipt_folders(member: Path) -> set[Path]:
    """Return the folders with the receipts of a card, a car or a seller.

    Raises:
        InputError: The path is no member's.
    """
    found = search(member.resolve(), depth=0) if member.is_dir() else [program_of(member)]
    programs = [each for each in found if isinstance(each, OwnedProgram)]
    if not programs:
        raise InputError(f"{member} is no card, car or seller that has run: name its settings file")
    return {path for each in programs for path in each.paths(ItemKind.RECEIPTS)}


async def accept_lost_payments(
    folders: set[Path], client: LedgerClient, *, network: str
) -> int | None:
    """Accept the loss for one member, and record which of its payments the ledger lacks.

    Returns:
        The number of those payments; None if the member has no receipts of the network.

    Raises:
        InputError: Its receipts cannot be written.
        UnavailableError: The node is offline.
    """
    signer = log_key(network, client.node_key)
    count = None
    for folder in folders:
        receipts = ReceiptFolder(folder)
        if not (own := [each for each in receipts.all() if each.note.signatures_of(signer)]):
            continue
        lost = await _lost_among(own, client, accepted=receipts.lost_transactions())
        try:
            receipts.accept_losses(lost, until_us=SystemClock().now_us())
        except OSError as error:
            raise InputError(
                f"cannot write to {folder} ({error.strerror}): run this as its owner"
            ) from error
        count = (count or 0) + len(lost)
    return count


async def _lost_among(
    receipts: list[Receipt], client: LedgerClient, *, accepted: set[str]
) -> list[bytes]:
    """Return the ids of the transactions that the ledger lacks, apart from the accepted ones."""
    lost = []
    for receipt in sorted(receipts, key=lambda each: each.position, reverse=True):
        transaction = id_of_record(receipt.record)
        if transaction.hex() in accepted:
            continue
        try:
            position = await client.position(transaction)
        except PrunedError as error:
            if error.first > receipt.position:
                break
            position = None
        if position == receipt.position:  # A copy of a ledger has all earlier records, too.
            break
        if position is None:
            lost.append(transaction)
    return lost
