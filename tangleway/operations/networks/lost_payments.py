"""Lets a member of a town go on with a restored ledger that has lost some of its final payments.

A member refuses a ledger without the payment of its latest receipt, because the node could let that
money be spent again. Only the member's owner can accept that.
"""

from pathlib import Path

from ledger_core import InputError, log_key
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.folders.program_files import ItemKind, OwnedProgram, program_of, search
from tangleway.runtime import ReceiptFolder, SystemClock


def accept_lost_payments(member: Path, network: KnownNetwork) -> bool:
    """Accept the loss for a card, a car or a seller; return whether it has receipts of the network.

    Raises:
        InputError: The path is no member's, or its receipts cannot be written.
    """
    found = search(member.resolve(), depth=0) if member.is_dir() else [program_of(member)]
    programs = [each for each in found if isinstance(each, OwnedProgram)]
    if not programs:
        raise InputError(f"{member} is no card, car or seller that has run: name its settings file")

    signer = log_key(network.name, network.node.key)
    has_receipts = False
    for folder in {path for each in programs for path in each.paths(ItemKind.RECEIPTS)}:
        receipts = ReceiptFolder(folder)
        if (latest := receipts.latest()) is not None and latest.note.signatures_of(signer):
            has_receipts = True
            try:
                receipts.accept_losses(until_us=SystemClock().now_us())
            except OSError as error:
                raise InputError(
                    f"cannot write to {folder} ({error.strerror}): run this as its owner"
                ) from error
    return has_receipts
