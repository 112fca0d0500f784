"""Finds the network in which a site's owner does business now.

A site that has joined a network stands for that network. Only its data folder stands for the ledger
that it keeps for its kiosk.
"""

from contextlib import suppress
from pathlib import Path

from ledger_core import InputError
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.folders.network_folder import TREASURY, KnownNetwork, node_in
from tangleway.operations.folders.watched_site import WatchedSite
from tangleway.operations.sites.layout import SiteLayout, whole_site


def network_at(path: Path) -> tuple[KnownNetwork, Path]:
    """Return the network of a network's or a site's folder, and the folder with its policy."""
    site = site_at(path)
    if site is None or (site.has_own_ledger and (path / AGENTS).exists()):
        return KnownNetwork.read(path), path
    if site.has_own_ledger or (path.resolve() == site.data and site.kept_ledger):
        return KnownNetwork.read(site.data), site.data
    return joined_network(site)


def joined_network(site: SiteLayout) -> tuple[KnownNetwork, Path]:
    """Return the network in a site's file, and the folder with its policy."""
    joined = site.load("site", WatchedSite, is_part=True)
    node = node_in(joined.ledger)
    folder = node.policy_file.parent if node.policy_file else site.folder
    return KnownNetwork(joined.network, node, site.currency), folder


def network_of_key(file: Path) -> KnownNetwork | None:
    """Return the network of a key in a site's or a network's folder; None for any other key."""
    for folder in file.absolute().parents[:2]:  # A car park has its folder in the site's data.
        if (site := site_at(folder)) and file.resolve().is_relative_to(site.data):
            is_own = site.has_own_ledger or file.name == TREASURY
            return KnownNetwork.read(site.data) if is_own else joined_network(site)[0]
    return KnownNetwork.beside(file)


def site_at(path: Path) -> SiteLayout | None:
    """Return the site of a folder or its current data folder, if its file can be read."""
    with suppress(InputError):
        if (site := whole_site(path)) and path.resolve() in {site.folder, site.data}:
            return site
    return None
