"""What is missing after a restore, for each kind of data that it has restored."""

from collections.abc import Collection, Iterator
from pathlib import Path

from tangleway.basics.commands import command_line
from tangleway.operations.folders.program_files import ItemKind, OwnedProgram

TREASURERS_LOSS = (
    "later names of holders and records of bank transfers are missing: `ledger statement` asks you"
    " to confirm the cash-outs that you may have paid since"
)


def losses_of(
    program: OwnedProgram, restored: Collection[Path], *, has_old_ledger: bool
) -> Iterator[str]:
    """Yield what a program's journals lack.

    Args:
        restored: The original paths of all restored items.
        has_old_ledger: Whether any ledger is that of the backup.
    """
    kiosks = {key.parent for key in program.paths(ItemKind.KEY) if key.name == "kiosk.key"}
    journals = [each for each in program.paths(ItemKind.JOURNAL) if each in restored]
    if any(each.parent in kiosks for each in journals):
        spending = "the kiosk's log says what may have been spent since"
        if has_old_ledger:
            spending = "what visitors have spent since is on their cards again"
        yield f"{spending}; later cards, and members' later charges, are unknown"
    if any(each.parent not in kiosks for each in journals):
        if program.verb in {"card", "vehicle"}:
            yield "later purchases are missing in its reports; the card's money is on the ledger"
        else:
            yield "later sales are missing, and those that were open end at their saved state"


def ledger_losses(*, has_validators: bool) -> Iterator[str]:
    """Yield what a town's ledger lacks if it is that of the backup."""
    yield "the ledger lacks all later payments, top-ups and cash-outs"
    if has_validators:
        yield "if a validator has survived, repeat this command with --newer and its folder"
    command = command_line("ledger", "renew", "INVITATION", "MEMBER", "--accept-copy")
    yield (
        "tell all members: a card, a car or a seller with later payments refuses this ledger,"
        f" until its owner runs: {command}"
    )
