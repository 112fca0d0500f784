"""What the members of a town must do after `ledger new --from` has made its new folders."""

from collections.abc import Iterator
from pathlib import Path

from tangleway.basics.commands import command_line
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.protocol import OperatorAddress
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.networks.accepting import VALIDATOR_RISK


def rejoining_steps(folder: Path, *, former: OperatorAddress) -> Iterator[str]:
    """Yield the steps for a town's new folder, whose node had other addresses or the same."""
    file = folder / INVITATION
    invitation = Invitation.read(file)
    # Devices learn only of further machines by themselves.
    has_moved = not set(former.node.split(",")) <= set(invitation.operators[0].node.split(","))
    if validators := invitation.trusted.validators:
        verb = "restart" if has_moved else "start"
        yield f"no payment is accepted until the validators answer: {verb} each beside its folder"
        for key in validators:
            command = command_line("validator", "--name", key.name, "--join", file)
            yield f"  {key.name}: {command}"
        yield "  validators that were restored or moved wait for each other: add --accept-copy once"
        yield f"  do that only for a validator's latest copy: {VALIDATOR_RISK}"
    if has_moved:
        yield f"members still know {former.node}: stop each one, and give it the new invitation"
        yield f"  a gate: {command_line('toll', '--name', 'NAME', '--join', file)}"
        yield f"  a car park: {command_line('parking', '--name', 'NAME', '--join', file)}"
        yield f"  a site and its kiosk: {command_line('site', 'join', 'FOLDER', file)}"
        yield f"  a card: {command_line('ledger', 'renew', file, 'CARD')}"
        yield f"  the treasurer: copy {file} and {folder / AGENTS} into the treasurer's folder"
