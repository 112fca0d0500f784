"""The ledger that a site keeps for its kiosk after it has joined a network.

Up to release 0.3.0, such a kiosk paid on the network's ledger, with credit that its owner bought.
It *moves* to the site's own ledger at the first start at which it has nothing left to pay there.
"""

from pathlib import Path

from ledger_core import parse_records
from tangleway.basics.commands import command_line
from tangleway.basics.private_files import private_files
from tangleway.basics.whole_files import write_whole
from tangleway.kiosk import has_open_business
from tangleway.node import read_genesis
from tangleway.node.operators import INVITATION, SAVED_NETWORK, Invitation
from tangleway.operations.folders.network_folder import BROKER
from tangleway.operations.folders.site_folder import GENESIS
from tangleway.operations.networks.new import OWN_LEDGER_NUMBER
from tangleway.operations.processes.part_runner import emit, warn
from tangleway.operations.sites.site_file import PartSettings, read_parts

NETWORK_CARD = "network-money.toml"
"""The card with the credit that a kiosk had on the network's ledger when it moved."""


def on_own_ledger(site: PartSettings) -> PartSettings | None:
    """Return a joined site with the settings of its own ledger, and prepare its kiosk's move.

    Returns:
        None if the site has not joined a network, has no kiosk, or its kiosk must pay there.
    """
    layout = site.layout.unjoined
    kiosk = site.kiosk
    if layout is None or kiosk is None or len(kiosk.sellers) > len(site.sellers):
        return None
    if _has_networks_number(site):
        warn("the network began as a site's own ledger, so the kiosk must pay there, with credit")
        return None

    if site.layout.kiosk_pays_on_network:
        if has_open_business(Path(kiosk.data)):
            warn(
                "the kiosk still needs the network for its open sales: to sell without the"
                " internet, restart the site when they have ended"
            )
            return None
        _keep_credit(Path(kiosk.card), folder=Path(kiosk.data))
    if site.layout.kept_ledger is None:
        (layout.data / BROKER).unlink(missing_ok=True)  # It names the network's broker.
    return read_parts(layout)


def _has_networks_number(site: PartSettings) -> bool:
    """Return whether a record for the site's own ledger would also be valid on the network's."""
    genesis = site.layout.data / GENESIS
    own = int(read_genesis(genesis)["network"]) if genesis.exists() else OWN_LEDGER_NUMBER
    invitation = Invitation.read(site.layout.folder / INVITATION)
    return own == int(parse_records(bytes.fromhex(invitation.genesis))[0]["network"])


@private_files()
def _keep_credit(card: Path, *, folder: Path) -> None:
    """Copy a kiosk's card before it is written for the own ledger. Repeating this is harmless."""
    write_whole(folder / NETWORK_CARD, card.read_bytes())
    for name in (INVITATION, SAVED_NETWORK):
        (folder / name).unlink(missing_ok=True)
    emit(
        "the kiosk needs no credit any more: to get the rest back, run"
        f" {command_line('ledger', 'cash-out', folder / NETWORK_CARD)}"
    )
