"""Finds the node and broker of a site from its own files."""

from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from ledger_core import InputError, UnavailableError
from tangleway.node import read_policy
from tangleway.node.operators import INVITATION, Invitation
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.folders.network_folder import (
    POLICY,
    KnownNetwork,
    read_broker_url,
    saved_policy,
    usual_broker,
)
from tangleway.operations.folders.settings_files import kind_of
from tangleway.operations.folders.site_folder import site_folder
from tangleway.operations.sites.layout import NOT_STARTED, site_file_at, whole_site
from tangleway.runtime import BrokerSettings, LedgerSettings
from tangleway.settings import FilePath, load, read_table

if TYPE_CHECKING:
    from tangleway.buying import PrepaidCard


class WatchedSite(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of an agent that tell a dashboard where to find its node and broker."""

    name: str = ""
    """The agent's name."""
    network: str
    """The ledger's network."""
    ledger: LedgerSettings
    """The ledger's node."""
    broker: BrokerSettings = BrokerSettings()
    """The broker for adverts and telemetry."""
    journal: FilePath = "journal.db"
    """The file with the agent's dialogues. It does not exist if the site was only started with
    `--with-ledger`, which keeps its journal elsewhere."""


def watched_site(path: Path, *, in_town: bool = False) -> WatchedSite:
    """Return the node and broker of a site.

    Args:
        path: The settings of an agent or a kiosk, or the folder or data folder of a site. A
            network's folder or invitation stands for the whole town.
        in_town: For a site that has joined a network: that network, instead of its own ledger.

    Raises:
        InputError: The path is neither a settings file nor such a folder.
    """
    if (layout := whole_site(path)) is not None:
        if not in_town:
            layout = layout.kept_ledger or layout  # Its broker has all sales, also in an outage.
        whole = layout.load(layout.sellers[0], WatchedSite, is_part=True)
        if whole.ledger.endpoint == NOT_STARTED:
            raise UnavailableError(f"{whole.name} has never run: start it with tangleway site run")
        return whole
    if is_town(path):
        return _read_town(path)
    if path.is_dir():
        file = None if (path / AGENTS).exists() else site_file_at(path)
        return _read_site_with_own_ledger(path) if file is None else watched_site(file)

    if "card" in read_table(path):
        return _read_card_holder(path)

    site = load(path, WatchedSite, is_part=True)
    folder = site_folder(path)
    if folder is not None and (folder / AGENTS).exists():
        own = _read_site_with_own_ledger(folder)
        if own.ledger.endpoint == site.ledger.endpoint:
            return own
    site.ledger.check_node_key()
    return site


def is_town(path: Path) -> bool:
    """Return whether a path is a network's invitation, or a folder with it but without a site."""
    if path.is_dir():
        return (path / INVITATION).exists() and site_file_at(path) is None
    return "operators" in read_table(path)


def _read_town(path: Path) -> WatchedSite:
    """Return the node and broker of an invitation. Its policy is saved, to follow takeovers."""
    file = path / INVITATION if path.is_dir() else path
    invitation = Invitation.read(file)
    folder = file.parent
    first = invitation.operators[0]
    policy = invitation.trusted
    key = policy.log.public_key.hex()
    if not (folder / POLICY).exists() or read_policy(folder / POLICY) != policy:
        folder = saved_policy(invitation).parent
    ledger = LedgerSettings(endpoint=first.node, node_key=key, policy_file=str(folder / POLICY))
    broker = usual_broker(path, first.node) if path.is_dir() else first.broker
    return WatchedSite(network=invitation.network, ledger=ledger, broker=BrokerSettings(url=broker))


class _CardSetting(msgspec.Struct, frozen=True, kw_only=True):
    """The setting of a kiosk or car that names its card, which has the addresses of its network."""

    card: FilePath


def is_car(path: Path) -> bool:
    """Return whether a path is the file of a real car with a card."""
    return path.is_file() and "card" in read_table(path) and kind_of(path) == "vehicle"


def card_in(path: Path) -> "PrepaidCard":
    """Return the card that the file of a kiosk or car names."""
    from tangleway.buying import read_card

    return read_card(load(path, _CardSetting, is_part=True).card)


def _read_card_holder(path: Path) -> WatchedSite:
    from tangleway.operations.folders.card_node import node_of_card

    card = card_in(path)
    policy = node_of_card(card).policy_file if is_car(path) else None  # It follows takeovers.
    ledger = LedgerSettings(
        endpoint=card.node, node_key=card.node_key, policy_file=str(policy) if policy else None
    )
    return WatchedSite(network=card.network, ledger=ledger, broker=BrokerSettings(url=card.broker))


class _JournalSetting(msgspec.Struct, frozen=True, kw_only=True):
    """The setting of an agent that names its journal."""

    journal: FilePath = "journal.db"


def journal_or_folder(path: Path) -> Path:
    """Return the journal of an agent, or the folder with it, for the agent's settings file.

    Any other path is returned unchanged.
    """
    if (layout := whole_site(path)) is not None:
        journal = Path(layout.load(layout.sellers[0], _JournalSetting, is_part=True).journal)
        return (
            layout.data if journal.parent in {layout.data, *layout.gate_folders} else layout.folder
        )
    if path.suffix != ".toml":
        return path
    return site_folder(path) or Path(load(path, _JournalSetting, is_part=True).journal)


def _read_site_with_own_ledger(folder: Path) -> WatchedSite:
    """Return the settings of a site that was started with `--with-ledger`."""
    if not (folder / AGENTS).exists():
        raise InputError(
            f"{folder} has no {AGENTS}: name the site's --data folder or its settings file"
        )
    network = KnownNetwork.read(folder)
    broker = read_broker_url(folder)
    if broker is None:
        raise InputError(f"{folder} names no broker: name the site's settings file")
    ledger = LedgerSettings(endpoint=network.node.endpoint, node_key=network.node.key.hex())
    return WatchedSite(network=network.name, ledger=ledger, broker=BrokerSettings(url=broker))
