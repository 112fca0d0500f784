"""Finds a card's node, with the policy by which it follows takeovers."""

from contextlib import suppress
from pathlib import Path

from tangleway.basics.private_files import FOLDER_MODE
from tangleway.basics.whole_files import write_whole
from tangleway.buying import PrepaidCard
from tangleway.operations.folders.network_folder import POLICY
from tangleway.operations.networks.addresses import NodeAddress


def node_of_card(card: PrepaidCard) -> NodeAddress:
    """Return a card's node. What is known of its successors is saved in the card's folder."""
    from tangleway.scripting.checkout import folder_of

    file: Path | None = None
    with suppress(OSError):
        (folder := folder_of(card)).mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        write_whole(folder / POLICY, card.policy.encode())
        file = folder / POLICY
    return NodeAddress(card.node, bytes.fromhex(card.node_key), file)
